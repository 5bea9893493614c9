//! Follows the guides of the manual on simulated hosts.
//!
//! A test types the `launchpad` commands in the `console` blocks of a section, and makes the edits
//! that its prose describes. Each line below a command must be part of that command's output.

use clap::error::ErrorKind;
use fleet::fault::{Fault, Trigger};

use super::{manual, read};
use crate::images::bundle::install_engine;
use crate::site::{Site, assert_has, settle};
use crate::{Given, plain_swarm, run_words, shrink_images};

const PASSPHRASE: &str = "the-passphrase-of-the-reader";

/// A command of a page, and the lines that the page shows below it.
struct Example {
    line: String,
    shown: Vec<String>,
}

/// Returns the `launchpad` commands in the `console` blocks of `text`, without the program's name.
fn examples(text: &str) -> Vec<Example> {
    let blocks = text.split("```console").skip(1);
    let blocks = blocks.map(|block| block.split("```").next().unwrap());
    let example = |typed: &str| {
        let mut lines = typed.trim_end().lines().map(|line| line.trim().to_owned());
        Some(Example {
            line: lines.next()?.strip_prefix("launchpad ")?.to_owned(),
            shown: lines.collect(),
        })
    };
    let typed = blocks.flat_map(|block| block.split("$ ").skip(1));
    typed.filter_map(example).collect()
}

/// A reader with a cluster, and one home directory for all commands.
struct Reader {
    site: Site,
    home: Option<tempfile::TempDir>,
    /// The values that the reader types in place of those on the page.
    values: Vec<(&'static str, String)>,
}

impl Reader {
    fn of(site: Site) -> Self {
        Self {
            site,
            home: None,
            values: Vec::new(),
        }
    }

    /// Returns the commands of a section.
    fn read(page: &str, heading: &str) -> Vec<Example> {
        let page = read(format!("docs/{page}.md"));
        let (_, section) = page.split_once(&format!("\n## {heading}\n")).unwrap();
        examples(section.split("\n## ").next().unwrap())
    }

    /// Types the commands of a section, and asserts their exit statuses.
    async fn follow(&mut self, page: &str, heading: &str, statuses: &[u8]) -> String {
        self.enter(&Self::read(page, heading), statuses).await
    }

    /// Types commands, asserts their exit statuses, and returns what they have printed.
    async fn enter(&mut self, examples: &[Example], statuses: &[u8]) -> String {
        assert_eq!(examples.len(), statuses.len());
        let mut transcript = String::new();
        for (example, status) in examples.iter().zip(statuses) {
            let fill = |line: String, (old, new): &(&str, String)| line.replace(old, new);
            let line = self.values.iter().fold(example.line.clone(), fill);
            let words = rig::shell::split(&line).unwrap();
            let words = Vec::from_iter(words.iter().map(String::as_str));
            let given = Given {
                home: self.home.take(),
                answer: Some("yes"),
                environment: [("MKE_BACKUP_PASSPHRASE".into(), PASSPHRASE.into())].into(),
                ..Given::default()
            };
            let ran = run_words(&self.site.fleet, &self.site.config(), &words, given).await;
            let printed = format!("{}{}", ran.stdout, ran.stderr);
            assert_eq!(ran.status, *status, "{line}: {printed}");
            for shown in &example.shown {
                assert_has(&printed, shown);
            }
            transcript += &printed;
            self.home = Some(ran.home);
        }
        transcript
    }

    /// Makes a backup, which the reader then types in place of `BACKUP`.
    async fn back_up(&mut self, flags: &str) {
        let typed = Example {
            line: format!("backup {flags}"),
            shown: Vec::new(),
        };
        let printed = self.enter(&[typed], &[0]).await;
        let file = printed.lines().next().unwrap();
        self.values = vec![("BACKUP", file.to_owned())];
    }
}

#[test]
fn every_command_in_the_manual_parses() {
    let mut count = 0;

    for page in manual() {
        for Example { line, .. } in examples(&read(&page)) {
            let words = rig::shell::split(&format!("launchpad {}", line.trim_end_matches(" &")));
            let parsed = cli::definition().try_get_matches_from(words.unwrap());
            let error = parsed
                .err()
                .filter(|it| it.kind() != ErrorKind::DisplayHelp);
            assert!(error.is_none(), "{}: {line}: {error:?}", page.display());
            count += 1;
        }
    }

    assert!(count > 50, "{count}");
}

#[tokio::test(start_paused = true)]
async fn existing_cluster_is_adopted_and_taken_over() {
    let mut reader = Reader::of(Site::installed(&["m1", "w1"], &[]).await);
    reader.values = vec![
        ("ops@10.0.0.11", "lab@10.77.1.1".into()),
        ("launchpad.yaml", "adopted.yaml".into()),
    ];

    let page = "existing-clusters";
    reader.follow(page, "Write the configuration", &[0]).await;
    let mut steps = Reader::read(page, "Take over a cluster");
    for step in &mut steps {
        step.line += " --config adopted.yaml";
    }
    reader.enter(&steps, &[0; 7]).await;
}

#[tokio::test(start_paused = true)]
async fn plain_swarm_is_installed_maintained_restored_and_removed() {
    let mut reader = Reader::of(plain_swarm::bare(
        "debian-13",
        &["m1", "m2", "m3", "w1"],
        &[],
    ));

    reader
        .follow("swarm", "Install a swarm", &[0, 3, 0, 0])
        .await;
    reader
        .follow("patching", "Reboot hosts or run a command", &[3, 0, 0])
        .await;
    reader
        .follow("swarm", "Keep disks from filling up", &[0])
        .await;
    reader.follow("swarm", "Back up the swarm", &[0, 0]).await;
    reader.back_up("--yes").await;
    for name in ["m1", "m2", "m3"] {
        reader.site.wipe(name).await;
    }
    reader
        .follow("swarm", "Recover from a disaster", &[3, 0])
        .await;
    reader.site.assert_nodes("m1 m2 m3 w1").await;
    reader.follow("swarm", "Remove the swarm", &[0]).await;

    reader.site.on("m1", "! docker node ls").await;
}

#[tokio::test(start_paused = true)]
async fn nodes_are_added_promoted_and_removed() {
    let mut reader = Reader::of(Site::installed(&["m1", "w1", "w2"], &["w3"]).await);

    reader.site.hosts.insert("w3", "");
    reader.follow("change", "Add a node", &[0, 3, 0]).await;
    reader.site.assert_nodes("m1 w1 w2 w3").await;

    reader.site.hosts.insert("w1", "mcrConfig: {debug: true}");
    reader
        .follow("change", "Change engine settings", &[0, 0])
        .await;
    reader
        .site
        .on("w1", "grep -q debug /etc/docker/daemon.json")
        .await;

    reader.site.edits = vec![
        ("w1, role: worker", "w1, role: manager"),
        ("w2, role: worker", "w2, role: manager"),
    ];
    reader.follow("change", "Change a role", &[3, 0]).await;
    reader.site.on("w2", "docker node ls").await;

    reader.site.hosts.remove("w3");
    reader.site.permit_removal(&["w3"]);
    reader.follow("change", "Remove a node", &[3, 0]).await;
    reader.site.assert_nodes("m1 w1 w2").await;

    reader.site.cluster = "protect: false";
    reader.follow("change", "Remove the cluster", &[3, 0]).await;
    reader.site.on("m1", "test ! -e /usr/bin/dockerd").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn dead_manager_is_replaced() {
    let mut reader = Reader::of(Site::installed(&["m1", "m2", "m3"], &["m4"]).await);
    reader.site.fleet.power_off(reader.site.id("m3"));
    settle().await;

    reader.site.hosts.remove("m3");
    reader.site.hosts.insert("m4", "");
    reader.site.permit_removal(&["m3"]);
    reader
        .follow("change", "Replace a dead host", &[0, 3, 0, 0])
        .await;

    reader.site.assert_nodes("m1 m2 m4").await;
}

#[tokio::test(start_paused = true)]
async fn full_disk_is_examined() {
    let mut reader = Reader::of(Site::installed(&["m1", "w1"], &[]).await);
    let fleet = &reader.site.fleet;
    fleet.schedule_fault(
        reader.site.id("m1"),
        Trigger::At(fleet.elapsed()),
        Fault::FillDisk(None),
    );
    settle().await;

    let printed = reader
        .follow("troubleshooting", "A disk is full", &[0, 0, 0, 1])
        .await;

    assert_has(&printed, "100%");
    assert_has(&printed, "[file-system]");
}

#[tokio::test(start_paused = true)]
async fn apply_keeps_a_changed_orchestrator() {
    // The fake MKE does not set this label.
    const DEFAULT: &str =
        "docker node update --label-add com.docker.ucp.orchestrator.swarm=true w1";
    const CHANGED: &str = "docker node inspect w1 | grep -q orchestrator.kubernetes \
        && ! docker node inspect w1 | grep -q orchestrator.swarm";
    let mut reader = Reader::of(Site::installed(&["m1", "w1"], &[]).await);
    reader.site.on("m1", DEFAULT).await;

    reader
        .follow("mke", "Choose a node's orchestrator", &[0, 0])
        .await;
    reader.site.hosts.insert("w1", "labels: {zone: east}");
    reader.site.expect("apply", 0).await;

    reader.site.on("m1", CHANGED).await;
}

#[tokio::test(start_paused = true)]
async fn node_is_taken_out_for_repairs_and_returns() {
    let mut reader = Reader::of(Site::installed(&["m1", "w1", "w2"], &[]).await);
    let steps = Reader::read("change", "Take a node out for repairs");
    let host = reader.site.id("w1");

    let drained = reader.enter(&steps[..2], &[0, 0]).await;
    reader.site.fleet.power_off(host);
    settle().await;
    reader.enter(&steps[1..2], &[1]).await;
    let skipped = reader.site.expect("apply --allow-unreachable 1", 1).await;
    reader.site.fleet.power_on(host).await;
    settle().await;
    let returned = reader.enter(&steps[2..], &[0, 0, 0]).await;

    assert_has(&drained, "[node-inactive]");
    assert_has(&skipped.stderr, "w1");
    assert_has(&returned, "3 of 3 ready");
    assert!(!returned.contains("[node-inactive]"), "{returned}");
}

#[tokio::test(start_paused = true)]
async fn status_tests_the_password_that_a_plan_ignores() {
    let mut reader = Reader::of(Site::installed(&["m1", "w1"], &[]).await);
    let steps = Reader::read("mke", "Change the administrator's password");

    reader.site.edits = vec![("adminPassword: ", "adminPassword: outdated-")];
    reader.site.expect("plan", 0).await;
    let rejected = reader.enter(&steps[..1], &[1]).await;
    reader.site.edits.clear();
    reader.enter(&steps, &[0, 0]).await;

    assert_has(&rejected, "[mke-login]");
}

#[tokio::test(start_paused = true)]
async fn hosts_are_rolled_and_the_runs_are_reported() {
    let mut reader = Reader::of(Site::installed(&["m1", "w1", "w2"], &[]).await);

    reader
        .follow("patching", "Reboot hosts or run a command", &[3, 0, 0])
        .await;
    let runs = reader
        .follow("troubleshooting", "Logs and reports", &[0; 3])
        .await;

    assert_has(&runs, "roll");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn upgrade_prints_the_sample_output() {
    let mut reader = Reader::of(Site::installed(&["m1", "m2", "m3", "w1", "w2"], &[]).await);
    reader.follow("troubleshooting", "Status", &[0]).await;
    reader
        .follow("upgrade", "Before you upgrade", &[0; 6])
        .await;
    reader.site.mke = "3.8.17";

    reader
        .follow("upgrade", "Run the upgrade", &[3, 0, 0, 0])
        .await;

    assert_has(&reader.site.expect("status", 0).await.stdout, "MKE 3.8.17");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn backups_are_made_verified_and_limited() {
    let mut reader = Reader::of(Site::installed(&["m1"], &[]).await);

    reader.follow("backups", "Make a backup", &[0]).await;
    reader
        .follow("backups", "Remove old backups", &[3, 0])
        .await;
    let listed = reader.follow("backups", "Verify backups", &[0, 0]).await;

    assert_has(&listed, "swarm");
}

#[tokio::test(start_paused = true)]
async fn several_releases_are_upgraded_in_one_command() {
    let mut reader = Reader::of(Site::installed(&["m1", "w1"], &[]).await);
    reader.site.mke = "3.9.7";

    reader
        .follow("upgrade", "Several releases in one command", &[3, 0])
        .await;

    assert_has(&reader.site.expect("status", 0).await.stdout, "MKE 3.9.7");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn cluster_is_restored_and_recovered() {
    const MANAGERS: [&str; 3] = ["m1", "m2", "m3"];
    let mut reader = Reader::of(Site::installed(&["m1", "m2", "m3", "w1"], &[]).await);
    reader.back_up("--swarm --yes").await;

    reader.follow("backups", "Verify backups", &[0, 0]).await;
    reader
        .follow("recovery", "Restore MKE", &[0, 3, 0, 0, 0])
        .await;

    for name in &MANAGERS[1..] {
        reader.site.fleet.power_off(reader.site.id(name));
    }
    settle().await;
    reader
        .follow("recovery", "Recover a lost quorum", &[3, 0])
        .await;

    for name in &MANAGERS[1..] {
        reader.site.fleet.power_on(reader.site.id(name)).await;
    }
    settle().await;
    reader
        .follow("recovery", "An old manager returns", &[1, 0, 0])
        .await;

    reader.back_up("--swarm --yes").await;
    for name in MANAGERS {
        reader.site.wipe(name).await;
    }
    reader
        .follow("recovery", "Restore on new hosts", &[0])
        .await;
    reader.follow("recovery", "Practise", &[0, 0]).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn cluster_is_prepared_for_mke_4_and_goes_back() {
    // A migrated host whose k0s is stopped: MKE 3 is gone, and the unit is enabled.
    const MIGRATE: &str = r"set -e
        docker run --rm -v /var/run/docker.sock:/var/run/docker.sock mirantis/ucp:3.9.7 \
            uninstall-ucp --id $(docker info --format '{{.Swarm.Cluster.ID}}')
        printf '[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n' \
            > /etc/systemd/system/k0scontroller.service
        systemctl daemon-reload
        systemctl enable k0scontroller";
    let mut reader = Reader::of(Site::installed(&["m1", "w1"], &[]).await);
    reader.site.mke = "3.9.7";
    reader.follow("mke4", "Upgrade to MKE 3.9", &[0, 0]).await;
    reader.follow("mke4", "Check for blockers", &[0]).await;
    let printed = reader.follow("mke4", "Migrate", &[0, 0]).await;
    let is_backup = |line: &&str| line.starts_with('/') && line.contains(".tar.gpg");
    let backup = printed.lines().find(is_backup).unwrap();
    reader.values = vec![("BACKUP", backup.to_owned())];
    reader.site.on("m1", MIGRATE).await;
    settle().await;
    reader.site.expect_refusal("apply", "[mke4]").await;

    let steps = Reader::read("mke4", "Go back to MKE 3");
    reader.enter(&steps[..2], &[3, 0]).await;
    reader
        .site
        .on("m1", "systemctl disable k0scontroller")
        .await;
    let status = reader.enter(&steps[2..], &[0, 0]).await;

    assert_has(&status, "MKE 3.9.7");
}

#[tokio::test(start_paused = true)]
async fn registry_is_repaired_and_restored() {
    let mut reader = Reader::of(Site::installed(&["m1", "r1", "r2", "r3"], &[]).await);
    reader.back_up("--quiet").await;

    for name in ["r2", "r3"] {
        reader.site.fleet.power_off(reader.site.id(name));
        reader.site.hosts.remove(name);
    }
    settle().await;
    reader.site.cluster = "prune: true";
    reader
        .follow("msr", "Most replicas are lost", &[3, 0])
        .await;
    reader.follow("recovery", "Restore MSR", &[0]).await;

    reader.site.expect("status", 0).await;
}

#[tokio::test(start_paused = true)]
async fn cluster_is_installed_without_internet_access() {
    let site = Site::bare(&["m1"], &["w9"]);
    shrink_images(&site.fleet);
    install_engine(&site.fleet, site.id("w9"), site.channel).await;
    let offline = site.id("m1");
    site.fleet
        .world(|world| world.network.without_outside.extend([offline]));
    let mut reader = Reader::of(site);
    reader.values = vec![
        (
            "ubuntu@jammy.example.com --from rocky@el9.example.com",
            "lab@10.77.1.19".into(),
        ),
        ("prod-bundle", "toy-bundle".into()),
    ];

    reader
        .follow("offline", "Install from a bundle", &[0, 0])
        .await;

    reader.site.expect("status", 0).await;
}

#[tokio::test(start_paused = true)]
async fn mke_is_checked_and_a_setting_is_changed() {
    let mut reader = Reader::of(Site::installed(&["m1"], &[]).await);
    assert_has(&reader.follow("mke", "Check etcd", &[0]).await, "1 of 1 up");
    reader.follow("mke", "Renew the license", &[0, 0]).await;
    reader.site.edits.push((
        "mke: {",
        "mke: {configData: 'auth.sessions.lifetime_minutes = 5', ",
    ));
    let commands = Reader::read("mke", "Change a setting");

    reader.enter(&commands[..2], &[3, 3]).await;
    let file = reader
        .home
        .as_ref()
        .unwrap()
        .path()
        .join("work/mke-config.toml");
    crate::mke::settings::edit_in_mke(&reader.site, 1, &std::fs::read_to_string(file).unwrap())
        .await;
    let applied = reader.enter(&commands[2..], &[0]).await;

    assert!(!applied.contains("install-settings"), "{applied}");
}

#[tokio::test(start_paused = true)]
async fn history_is_archived_and_searched() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts
        .insert("m1", "mcrConfig: {log-opts: {max-size: 50m}}");
    let home = site.expect("apply", 0).await.home;
    let blocks = super::snippets::blocks(&read("docs/history.md"), "sh").join("\n");
    let script = format!("launchpad() {{ \"$0\" \"$@\"; }}\n{blocks}");

    let output = std::process::Command::new("bash")
        .args(["-ec", &script, env!("CARGO_BIN_EXE_launchpad")])
        .env("HOME", home.path())
        .env("ARCHIVE", home.path().join("archive"))
        .env("NAME", "toy")
        .output()
        .unwrap();

    assert!(output.status.success(), "{output:?}");
    let printed = String::from_utf8(output.stdout).unwrap();
    assert_has(&printed, "log-opts.max-size: 50m");
    assert_has(&printed, "/events.jsonl");
}
