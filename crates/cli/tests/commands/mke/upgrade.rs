//! Tests MKE upgrades and the backups that precede them.

mod hops;
mod workers;

use std::collections::BTreeMap;
use std::path::PathBuf;

use fleet::{Fleet, HostId};
use insta::assert_snapshot;

use crate::backup::create::backups;
use crate::harness::shared::shared;
use crate::site::{Site, assert_has, settle};
use crate::{END, Given, Ran, bare, run, run_in, run_words, sent};

const CONFIG: &str = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: toy}
spec:
  hosts:
  - role: manager
    ssh: {address: 10.77.1.1, user: lab}
  - role: worker
    ssh: {address: 10.77.1.11, user: lab}
  mcr: {channel: stable-25.0}
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: ${PASSWORD}
    installFlags: [--san=10.77.1.1]
";

/// Returns the configuration with the given MKE version.
fn with(version: &str) -> String {
    CONFIG.replace("3.8.8", version)
}

/// Installs the given MKE version on a manager and a worker, and resets the command counts.
async fn installed(version: &str) -> Fleet {
    installed_as(&with(version)).await
}

/// Like [`installed`], with the given configuration.
async fn installed_as(config: &str) -> Fleet {
    shared(config, async || {
        let fleet = bare();
        fleet.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
        let ran = run(&fleet, config, "apply").await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        fleet.forget_counts();
        fleet
    })
}

async fn version(fleet: &Fleet) -> String {
    let ran = run(fleet, CONFIG, "describe mke --output json").await;
    let status: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    status["version"].as_str().unwrap_or_default().to_owned()
}

#[tokio::test(start_paused = true)]
async fn mke_is_upgraded_after_a_backup() {
    let hosts = installed("3.8.8").await;

    let plan = run(&hosts, &with("3.8.12"), "plan").await;
    assert_snapshot!(plan.transcript());
    let ran = run(&hosts, &with("3.8.12"), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(version(&hosts).await, "3.8.12");
    let files = backups(ran.home.path());
    assert_eq!(files.len(), 1, "{files:?}");
    hosts.forget_counts();
    let again = run(&hosts, &with("3.8.12"), "apply").await;
    assert_eq!((again.status, sent(&hosts).1), (0, 0), "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
async fn worker_that_joins_after_the_upgrade_is_not_drained() {
    let mut site = Site::installed(&["m1", "w1"], &["w2"]).await;
    site.mke = "3.8.9";
    site.hosts.insert("w2", "");

    let plan = site.expect("plan --output json", 3).await;
    site.expect("apply", 0).await;
    settle().await;

    let plan: serde_json::Value = serde_json::from_str(&plan.stdout).unwrap();
    let steps = plan["steps"].as_array().unwrap().iter();
    let upgrades = steps.filter(|step| step["phase"] == "upgrade-mke-on-workers");
    let hosts: Vec<_> = upgrades.map(|step| &step["host"]).collect();
    assert_eq!(hosts, ["w1"; 3]);
    site.on("w2", "docker ps --format '{{.Image}}' | grep -q 3.8.9")
        .await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_plain_upgrade_is_announced_and_waits_for_the_workers() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.mke = "3.8.12";
    site.edits.push((
        "mke: {",
        "mke: {upgradeFlags: [--manual-worker-upgrade=F], ",
    ));

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "Outage: the pods of all workers (w1)");
    assert_has(&ran.stderr, "2 restart containers");
    assert!(!ran.stderr.contains("drain the node"), "{}", ran.stderr);
    site.on("w1", "docker ps -f name=ucp-kubelet | grep 3.8.12")
        .await;
}

#[tokio::test(start_paused = true)]
async fn recent_backup_is_reused() {
    let hosts = installed("3.8.8").await;

    let first = run(&hosts, CONFIG, "backup").await;
    assert_eq!(first.status, 0, "{}", first.stderr);
    let files = backups(first.home.path());
    assert_eq!(first.stdout, format!("{}\n", files[0].display()));
    let plan = run_in(first.home, &hosts, &with("3.8.12"), "plan").await;

    assert!(!plan.stdout.contains("back up"), "{}", plan.stdout);
    assert!(plan.stdout.contains("upgrade MKE"), "{}", plan.stdout);
}

#[tokio::test(start_paused = true)]
async fn empty_backups_and_backups_of_other_clusters_are_ignored() {
    let hosts = installed("3.8.8").await;
    let first = run(&hosts, CONFIG, "backup").await;
    assert_eq!(first.status, 0, "{}", first.stderr);

    for file in backups(first.home.path()) {
        // The file name ends with the swarm id.
        let name = file.to_str().unwrap();
        let (start, _) = name.rsplit_once('-').unwrap();
        std::fs::rename(name, format!("{start}-other.tar.gpg")).unwrap();
    }
    let elsewhere = run_in(first.home, &hosts, &with("3.8.12"), "plan").await;
    let second = run_in(elsewhere.home, &hosts, CONFIG, "backup").await;
    for file in backups(second.home.path()) {
        std::fs::write(file, "").unwrap();
    }
    let empty = run_in(second.home, &hosts, &with("3.8.12"), "plan").await;

    for plan in [&elsewhere.stdout, &empty.stdout] {
        assert!(plan.contains("back up MKE 3.8.8"), "{plan}");
    }
}

#[tokio::test(start_paused = true)]
async fn unusable_backup_directory_stops_the_run_before_any_change() {
    let hosts = installed("3.8.8").await;
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("file");
    std::fs::write(&file, "").unwrap();
    let line = format!("apply --backup-dir {}/backups", file.display());

    let ran = run_in(home, &hosts, &with("3.8.12"), &line).await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert!(ran.stderr.contains("is not a directory"), "{}", ran.stderr);
    assert_eq!(sent(&hosts).1, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn no_backup_flag_skips_the_backup() {
    let hosts = installed("3.8.8").await;

    let ran = run(&hosts, &with("3.8.12"), "apply --no-backup").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(version(&hosts).await, "3.8.12");
    assert_eq!(backups(ran.home.path()), Vec::<PathBuf>::new());
}

#[tokio::test(start_paused = true)]
async fn unsupported_upgrade_is_refused_with_the_supported_path() {
    let hosts = installed("3.7.12").await;

    let mut transcripts = Vec::new();
    for version in ["3.9.7", "3.7.1"] {
        let ran = run(&hosts, &with(version), "apply").await;

        transcripts.push(ran.transcript());
        assert_eq!(sent(&hosts).1, 0, "{version}: {}", ran.stderr);
    }
    assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn failed_upgrade_reports_the_running_version() {
    let faults = |point: &str| {
        let fault = [("UCP_SIM_AT", point), ("UCP_SIM_FAIL", "no quorum of etcd")];
        BTreeMap::from(fault.map(|(name, value)| (name.to_owned(), value.to_owned())))
    };
    let mut transcripts = Vec::new();
    for point in ["pulled", "deployed"] {
        let hosts = installed("3.8.8").await;
        hosts.set_bootstrapper_faults(faults(point));

        let failed = run(&hosts, &with("3.8.12"), "apply").await;

        transcripts.push(failed.transcript());
        assert_eq!(version(&hosts).await, "3.8.8");
        hosts.set_bootstrapper_faults(BTreeMap::new());
        let again = run(&hosts, &with("3.8.12"), "apply").await;
        assert_eq!(again.status, 0, "{point}: {}", again.stderr);
    }
    assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn later_run_finishes_upgrading_the_workers() {
    let hosts = installed("3.8.8").await;
    let is_upgraded = "docker ps --format '{{.Image}}' | grep -q '/ucp-agent:3.8.12$'";

    let plan = run(&hosts, &with("3.8.12"), "plan").await;
    let manual = with("3.8.12") + "    upgradeFlags: [--manual-worker-upgrade]\n";
    let managers = run(&hosts, &manual, "apply").await;
    assert_eq!(managers.status, 0, "{}", managers.stderr);
    assert_eq!(hosts.run_script(HostId(1), is_upgraded).await, 1);
    let next = run(&hosts, &with("3.9.7"), "apply").await;
    let workers = run(&hosts, &with("3.8.12"), "apply").await;
    hosts.forget_counts();
    let again = run(&hosts, &with("3.8.12"), "apply").await;

    assert!(plan.stdout.contains("10.77.1.11"), "{}", plan.stdout);
    assert_eq!(next.status, 1, "{}", next.stderr);
    assert!(
        next.stderr
            .contains("the upgrade to MKE 3.8.12 is not finished"),
        "{}",
        next.stderr
    );
    assert_eq!(workers.status, 0, "{}", workers.stderr);
    assert_eq!(hosts.run_script(HostId(1), is_upgraded).await, 0);
    assert_eq!((again.status, sent(&hosts).1), (0, 0), "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
async fn workers_on_upgrade_hold_are_reported_until_released() {
    let hosts = installed("3.8.8").await;
    let manual = with("3.8.12") + "    upgradeFlags: [--manual-worker-upgrade]\n";
    let release = "docker node update --label-rm com.docker.ucp.upgrade-hold w1";

    let ran = run(&hosts, &manual, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(ran.stderr.contains(release), "{}", ran.stderr);
    let held = run(&hosts, &manual, "plan").await;
    assert!(held.stderr.contains(release), "{}", held.stderr);
    assert_eq!(hosts.run_script(HostId(0), release).await, 0);
    tokio::time::sleep(std::time::Duration::from_secs(300)).await;
    let done = run(&hosts, &manual, "plan").await;

    assert_eq!(done.status, 0, "{}{}", done.stdout, done.stderr);
    assert!(!done.stderr.contains(release), "{}", done.stderr);
}

#[tokio::test(start_paused = true)]
async fn upgrade_prompts_on_a_terminal_unless_yes_is_passed() {
    let hosts = installed("3.8.8").await;
    let ask = async |answer: &'static str, words: &[&str]| -> Ran {
        let given = Given {
            answer: Some(answer),
            ..Given::default()
        };
        run_words(&hosts, &with("3.8.12"), words, given).await
    };

    for answer in ["n", "", END] {
        let refused = ask(answer, &["apply"]).await;
        assert_eq!(refused.status, 1, "{answer:?}: {}", refused.stderr);
        let told = "not confirmed";
        assert!(refused.stderr.contains(told), "{}", refused.stderr);
        assert_eq!(sent(&hosts).1, 0, "{answer:?}: {}", refused.stderr);
    }

    let told = ask("n", &["apply", "--yes"]).await;
    assert_eq!(told.status, 0, "{}", told.stderr);
}

#[tokio::test(start_paused = true)]
async fn upgrade_path_lists_hosts_that_need_a_newer_engine() {
    let hosts = crate::installed().await;

    let ran = run(&hosts, crate::CONFIG, "plan --path 3.9.7").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let lines: Vec<Vec<&str>> = ran
        .stdout
        .lines()
        .map(|line| {
            line.split("  ")
                .map(str::trim)
                .filter(|cell| !cell.is_empty())
                .collect()
        })
        .collect();
    let hosts = "10.77.1.1, 10.77.1.11";
    assert_eq!(
        lines[1..],
        [
            ["MKE 3.8.17", "23.0.1 or newer", hosts],
            ["MKE 3.9.7", "25.0.12 or newer", hosts],
        ],
        "{}",
        ran.stdout
    );
}

/// Returns the language and text of each code block of a Markdown page, in order.
fn blocks(page: &str) -> Vec<(&str, &str)> {
    let parts = page.split("\n```").collect::<Vec<_>>();
    let blocks = parts.iter().skip(1).step_by(2);
    blocks
        .map(|block| block.split_once('\n').unwrap())
        .collect()
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn documented_steps_upgrade_from_3_7_to_3_9() {
    let page = include_str!("../../../../../docs/upgrade.md");
    let (_, way) = page.split_once("## From MKE 3.7").unwrap();
    let (way, _) = way.split_once("\n## ").unwrap();
    let mut config = with("3.7.12").replace("stable-25.0", "stable-20.10");
    let hosts = installed_as(&config).await;
    hosts.add_engine_channels(config::REPO_URL);
    let mut home = tempfile::tempdir().unwrap();

    for (language, text) in blocks(way) {
        if language == "yaml" {
            for key in ["channel: ", "version: "] {
                let setting = |text: &str| {
                    let value = text.split_once(key)?.1.split(['\n', '}']).next()?;
                    Some(format!("{key}{value}"))
                };
                if let Some(new) = setting(text) {
                    config = config.replace(&setting(&config).unwrap(), &new);
                }
            }
            continue;
        }
        for line in text.lines().filter_map(|line| line.strip_prefix("$ ")) {
            let Some(words) = line.strip_prefix("launchpad ") else {
                assert_eq!(line, "cp launchpad.yaml before.yaml");
                let work = home.path().join("work");
                std::fs::create_dir_all(&work).unwrap();
                std::fs::write(work.join("before.yaml"), &config).unwrap();
                continue;
            };
            let ran = run_in(home, &hosts, &config, words).await;
            let expected = if words == "plan" { 3 } else { 0 };
            assert_eq!(ran.status, expected, "{line}: {}{}", ran.stdout, ran.stderr);
            home = ran.home;
        }
    }

    assert_eq!(version(&hosts).await, "3.9.7");
}
