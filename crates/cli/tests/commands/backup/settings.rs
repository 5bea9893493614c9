//! Tests `spec.backup`, and follows the guide for scheduled backups.

use fleet::fault::{Fault, Trigger};

use crate::backup::create::{backups, key};
use crate::command_line::hints::suggested;
use crate::site::{Site, assert_has, settle};
use crate::*;

const GUIDE: &str = include_str!("../../../../../docs/backups.md");

const REMOVE_MKE: &str = "docker run --rm -v /var/run/docker.sock:/var/run/docker.sock \
    mirantis/ucp:3.8.8 uninstall-ucp --id $(docker info --format '{{.Swarm.Cluster.ID}}')";

/// An installed cluster, and an operator whose home directory outlives the commands.
struct Operator {
    site: Site,
    home: Option<tempfile::TempDir>,
    /// Stands for `/srv/launchpad`.
    srv: tempfile::TempDir,
    /// The lines at the end of `spec`.
    spec: String,
    environment: BTreeMap<String, String>,
}

impl Operator {
    async fn new() -> Self {
        Self {
            site: Site::installed_with(&["m1", "w1"], &[], &[(PASSWORD, "'${PASSWORD}'")]).await,
            home: Some(tempfile::tempdir().unwrap()),
            srv: tempfile::tempdir().unwrap(),
            spec: String::new(),
            environment: BTreeMap::new(),
        }
    }

    /// Adds the settings of the guide, and writes the passphrase.
    fn configure(&mut self) {
        let lines = block("yaml")
            .skip(1)
            .map(|line| format!("{}\n", &line[3..]));
        self.spec = lines.collect();
        std::fs::write(self.srv.path().join("passphrase"), "open sesame\n").unwrap();
    }

    /// Runs a command, and returns its stdout and all its output.
    async fn run(&mut self, line: &str, status: u8) -> (String, String) {
        let srv = self.srv.path().to_str().unwrap();
        let config = self.site.config() + &self.spec.replace("/srv/launchpad", srv);
        let line = line.replace("/srv/launchpad", srv);
        let given = Given {
            home: self.home.take(),
            environment: self.environment.clone(),
            ..Given::default()
        };
        settle().await;
        self.site.fleet.forget_counts();
        let words = Vec::from_iter(line.split(' '));
        let ran = run_words(&self.site.fleet, &config, &words, given).await;
        let all = format!("{}{}", ran.stdout, ran.stderr);
        assert_eq!(ran.status, status, "{line}: {all}");
        let restore = suggested(&ran).into_iter().find_map(|line| {
            let line = line.strip_prefix("launchpad ")?;
            line.starts_with("restore").then(|| line.to_owned())
        });
        self.home = Some(ran.home);
        (restore.unwrap_or(ran.stdout.trim().to_owned()), all)
    }

    /// Returns the names of the backups in a directory of `/srv/launchpad`.
    fn stored(&self, directory: &str) -> Vec<String> {
        let entries = std::fs::read_dir(self.srv.path().join(directory));
        let entries = entries.into_iter().flatten().flatten();
        let mut names = Vec::from_iter(entries.map(|it| it.file_name().into_string().unwrap()));
        names.retain(|name| !name.ends_with("json") && !name.ends_with("swarm.gpg"));
        names.sort();
        names
    }

    fn in_default_directory(&self) -> usize {
        backups(self.home.as_ref().unwrap().path()).len()
    }
}

/// Returns the lines of the guide's first block in a language.
fn block(language: &str) -> impl Iterator<Item = &'static str> {
    let (_, rest) = GUIDE.split_once(&format!("```{language}\n")).unwrap();
    rest.lines().take_while(|line| !line.contains("```"))
}

#[tokio::test(start_paused = true)]
async fn hint_of_a_plain_status_restores_the_newest_scheduled_backup() {
    let mut operator = Operator::new().await;
    operator.run("backup", 0).await;
    operator.configure();
    let script = block("sh").filter_map(|line| line.trim().strip_prefix("launchpad "));
    let script = Vec::from_iter(script);
    assert_eq!(script, ["backup", "backup verify"]);
    for line in script.repeat(2) {
        operator.run(line, 0).await;
    }
    let newest = operator.stored("backups").pop().unwrap();
    let (json, _) = operator.run("status --output json", 0).await;
    assert_has(&json, &newest);
    operator.site.on("m1", REMOVE_MKE).await;

    let (hint, status) = operator.run("status", 1).await;
    operator.run(&format!("{hint} --yes"), 0).await;

    assert_eq!(hint, format!("restore {newest}"));
    assert_has(
        &status,
        "/backups` and `~/.mirantis-launchpad/cluster/*/backups`)",
    );
    assert!(!status.contains("--backup-dir"), "{status}");
    operator.run("status", 0).await;
}

#[tokio::test(start_paused = true)]
async fn hints_name_the_flag_if_no_directory_is_configured() {
    let mut operator = Operator::new().await;
    let searched = "(searched `~/.mirantis-launchpad/cluster/*/backups`; for backups elsewhere, pass `--backup-dir`)";

    assert_has(&operator.run("status", 0).await.1, searched);
    assert_has(&operator.run("backup list", 0).await.1, searched);
    operator.run("backup", 0).await;
    operator.site.on("m1", REMOVE_MKE).await;
    assert_has(&operator.run("status", 1).await.1, searched);
    assert_has(&operator.run("plan", 3).await.1, searched);

    operator.configure();
    assert_has(&operator.run("status", 1).await.1, "cannot list `");
}

#[tokio::test(start_paused = true)]
async fn keep_applies_only_to_backup_in_the_configured_directory() {
    let mut operator = Operator::new().await;
    operator.run("backup", 0).await;
    operator.spec = "  backup: {directory: /srv/launchpad/backups, keep: 1}\n".to_owned();
    operator.environment = [("MKE_BACKUP_PASSPHRASE".into(), "open sesame".into())].into();

    for _ in 0..2 {
        operator.run("backup", 0).await;
        operator
            .run("backup --backup-dir /srv/launchpad/usb", 0)
            .await;
    }

    assert_eq!(operator.stored("backups").len(), 1);
    assert_eq!(operator.stored("usb").len(), 2);
    let (file, _) = operator.run("backup --keep 2", 0).await;
    assert_eq!(operator.stored("backups").len(), 2);
    operator.run(&format!("restore {file} --yes"), 0).await;
    assert_eq!(operator.stored("backups").len(), 3);
    assert_eq!(operator.in_default_directory(), 2);
}

#[tokio::test(start_paused = true)]
async fn errors_in_the_settings_stop_backup_but_not_status() {
    let mut operator = Operator::new().await;

    for spec in [
        "  backups: {directory: /srv/launchpad/backups}\n",
        "  backup: {directroy: /srv/launchpad/backups}\n",
        "  backup: {directory: '${UNSET}'}\n",
        "  backup: {keep: 0}\n",
        "  update: {backup: {keep: 1}}\n",
    ] {
        spec.clone_into(&mut operator.spec);

        operator.run("backup", 2).await;

        assert_eq!(sent(&operator.site.fleet).0, 0, "{spec}");
        assert_has(&operator.run("status", 0).await.1, "[ignored-errors]");
    }
    operator.spec = "  backup: {directory: backups}\n  update: {drain: x}\n".to_owned();
    operator.environment = [("MKE_BACKUP_PASSPHRASE".into(), "open sesame".into())].into();
    assert_has(&operator.run("backup", 0).await.1, "[LP-C0104]");
}

#[tokio::test(start_paused = true)]
async fn missing_passphrase_file_blocks_only_what_needs_it() {
    let mut operator = Operator::new().await;
    let (with_key, _) = operator.run("backup", 0).await;
    operator.configure();
    let (file, _) = operator.run("backup", 0).await;
    for backup in [&with_key, &file] {
        operator.run(&format!("backup verify {backup}"), 0).await;
    }
    std::fs::remove_file(operator.srv.path().join("passphrase")).unwrap();
    // The backups become too old for an upgrade.
    tokio::time::sleep(Duration::from_secs(3600)).await;

    for line in ["apply", "backup list", &format!("backup verify {with_key}")] {
        assert!(!operator.run(line, 0).await.1.contains("warning"), "{line}");
    }
    assert_has(&operator.run("backup verify", 2).await.1, "passphraseFile");
    operator.environment = [("MKE_BACKUP_PASSPHRASE".into(), "open sesame".into())].into();
    operator.run("backup verify", 0).await;
    operator.site.mke = "3.8.9";
    assert_has(&operator.run("plan", 3).await.1, "[backup-passphrase]");
    for line in ["apply", "backup", &format!("restore {file} --yes")] {
        assert_has(&operator.run(line, 1).await.1, "[backup-passphrase]");
        assert_eq!(sent(&operator.site.fleet).1, 0, "{line}");
        operator.site.mke = "3.8.8";
    }
    assert_eq!(operator.stored("backups").len(), 1);
    let key = key(operator.home.as_ref().unwrap().path());
    operator
        .run(&format!("backup --passphrase-file {}", key.display()), 0)
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_chosen_directory_needs_a_passphrase_without_a_terminal() {
    let mut operator = Operator::new().await;
    operator.spec = "  backup: {directory: /srv/launchpad/backups}\n".to_owned();

    let (_, refusal) = operator.run("backup", 1).await;

    assert_has(&refusal, "may not outlive this job [backup-passphrase]");
    assert_eq!(operator.stored("backups"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_key_beside_a_backup_of_an_earlier_release_opens_it() {
    let mut operator = Operator::new().await;
    let (file, _) = operator.run("backup", 0).await;
    let key = key(operator.home.as_ref().unwrap().path());
    std::fs::rename(key, format!("{file}.key")).unwrap();
    operator.configure();

    operator.run(&format!("backup verify {file}"), 0).await;
}

#[tokio::test(start_paused = true)]
async fn rehearsal_uses_neither_the_directory_nor_the_passphrase() {
    let mut operator = Operator::new().await;
    operator.configure();
    std::fs::remove_file(operator.srv.path().join("passphrase")).unwrap();

    operator.run("rehearse --command restore", 0).await;

    assert_eq!(operator.stored(""), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_leader_with_a_full_disk_blocks_neither_backup_nor_roll() {
    let site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    site.make_leader("m1");
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet
        .schedule_fault(site.id("m1"), now, Fault::FillDisk(None));
    settle().await;

    let ran = site.expect("backup", 0).await;

    assert_has(&ran.log(), "m2: the backup is in");
    site.expect("roll --only w1 --yes -- true", 0).await;
}
