//! Tests MKE backups.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet::HostId;

use crate::backup::files::open_with_gpg;
use crate::site::{Site, assert_has, settle};
use crate::{CONFIG, Given, PASSWORD, bare, installed, msr, run, run_in, sent};

/// Returns the file of the generated key.
pub(crate) fn key(home: &Path) -> PathBuf {
    home.join(".mirantis-launchpad/cluster/toy/backup.key")
}

/// Lists the files in the default backup directory, except manifests.
pub(crate) fn backups(home: &Path) -> Vec<PathBuf> {
    let directory = home.join(".mirantis-launchpad/cluster/toy/backups");
    let entries = std::fs::read_dir(directory).into_iter().flatten();
    let mut found: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    found.retain(|path| path.extension().is_none_or(|end| end != "json"));
    found.sort();
    found
}

#[tokio::test(start_paused = true)]
async fn backup_is_encrypted_and_private() {
    let hosts = installed().await;

    let ran = run(&hosts, CONFIG, "backup").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let files = backups(ran.home.path());
    assert_eq!(files.len(), 2, "{files:?}");
    let key = key(ran.home.path());
    for file in files.iter().chain([&key]) {
        let mode = std::fs::metadata(file).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{}", file.display());
    }
    assert_has(&ran.stderr, key.to_str().unwrap());
    assert_eq!(files[1], files[0].with_added_extension("swarm.gpg"));
    assert_eq!(ran.stdout, format!("{}\n", files[0].display()));
    let backup = std::fs::read_to_string(&files[0]).unwrap();
    assert!(backup.starts_with("-----BEGIN PGP MESSAGE-----"));
}

#[tokio::test(start_paused = true)]
async fn user_passphrase_is_not_stored_or_logged() {
    const PASSPHRASE: &str = "correct horse battery";
    let hosts = installed().await;
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("passphrase");
    std::fs::write(&file, format!("{PASSPHRASE}\n")).unwrap();
    let line = format!("backup --trace --passphrase-file {}", file.display());

    let ran = run_in(home, &hosts, CONFIG, &line).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(!key(ran.home.path()).exists());
    assert!(!ran.stderr.contains(PASSPHRASE), "{}", ran.stderr);
    for (path, text) in ran.files() {
        assert!(
            path == file || !text.contains(PASSPHRASE),
            "{}",
            path.display()
        );
    }
}

#[tokio::test(start_paused = true)]
async fn backup_fails_early_without_mke_or_a_usable_directory() {
    let without_mke = run(&bare(), CONFIG, "backup").await;
    assert_eq!(without_mke.status, 1, "{}", without_mke.stderr);
    let told = "there is nothing to back up";
    assert!(without_mke.stderr.contains(told), "{}", without_mke.stderr);

    let hosts = installed().await;
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("file");
    std::fs::write(&file, "").unwrap();
    let line = format!("backup --backup-dir {}/backups", file.display());
    let without_place = run_in(home, &hosts, CONFIG, &line).await;

    let said = &without_place.stderr;
    assert_eq!(without_place.status, 1, "{said}");
    assert!(said.contains("is not a directory"), "{said}");
    assert_eq!(sent(&hosts).1, 0, "{said}");
}

#[tokio::test(start_paused = true)]
async fn backup_uses_the_installed_image_after_image_repo_has_changed() {
    let hosts = installed().await;
    let moved = "version: 3.8.8\n    imageRepo: registry.example.net/mirantis";

    let ran = run(&hosts, &CONFIG.replace("version: 3.8.8", moved), "backup").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn backup_loads_a_collected_installer_from_image_dir() {
    let images = crate::images::archives::saved("/ucp:").await;
    let hosts = installed().await;
    let collect = "docker rmi mirantis/ucp:3.8.8";
    assert_eq!(hosts.run_script(fleet::HostId(0), collect).await, 0);
    let own = format!("user: lab}}\n    imageDir: {}", images.path().display());
    let moved = "version: 3.8.8\n    imageRepo: registry.example.net/mirantis";
    let config = CONFIG.replace("user: lab}", &own);

    let ran = run(&hosts, &config.replace("version: 3.8.8", moved), "backup").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn dead_hosts_are_left_out() {
    let site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    site.fleet.power_off(site.id("m1"));
    site.fleet.power_off(site.id("w1"));
    settle().await;
    let start = tokio::time::Instant::now();

    let ran = site.expect("backup", 0).await;

    assert!(start.elapsed() < Duration::from_secs(45), "{}", ran.stderr);
    assert_eq!(
        ran.stderr.matches("the host is skipped").count(),
        2,
        "{}",
        ran.stderr
    );
    assert_has(&ran.stderr, "Not included: images; volumes\n");
}

#[tokio::test(start_paused = true)]
async fn healthy_manager_makes_the_backup_instead_of_the_leader() {
    let site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.on("m1", "docker stop ucp-controller").await;

    assert_eq!(site.executor("backup", "back up MKE").await, "m2");
    site.expect("backup", 0).await;
}

#[tokio::test(start_paused = true)]
async fn msr_is_backed_up_from_a_reachable_replica_and_gpg_opens_it() {
    let hosts = msr::lifecycle::installed().await;
    hosts.power_off(HostId(2));
    settle().await;

    let ran = run(&hosts, msr::lifecycle::CONFIG, "backup").await;

    assert_has(&ran.stderr, "objects; the MSR metadata; the swarm's");
    let files = backups(ran.home.path());
    assert_eq!(ran.stdout, format!("{}\n", files[0].display()));
    let paths = open_with_gpg(&files[1], &key(ran.home.path()));
    assert_eq!(paths, ["dtr-backup-v2.9.28/rethink/properties/0"]);
    assert!(!hosts.command_lines().concat().concat().contains(PASSWORD));
    let verified = run_in(ran.home, &hosts, msr::lifecycle::CONFIG, "backup verify").await;
    assert_has(&verified.stdout, "MKE,MSR");
}

#[tokio::test(start_paused = true)]
async fn failure_of_the_msr_part_fails_the_run_after_the_swarm_and_keeps_older_backups() {
    let hosts = msr::lifecycle::installed().await;
    let complete = run(&hosts, msr::lifecycle::CONFIG, "backup").await;
    let wrong = msr::lifecycle::CONFIG.replace("${PASSWORD}", "not-the-password");

    let ran = run_in(complete.home, &hosts, &wrong, "backup --keep 1").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert_has(&ran.stderr, "the backup does not include MSR");
    assert_has(&ran.stderr, "objects; the swarm's services");
    assert_has(&ran.stderr, "images; volumes; the MSR metadata");
    assert!(Path::new(complete.stdout.trim()).exists());
    let status = run_in(ran.home, &hosts, msr::lifecycle::CONFIG, "status --all").await;
    assert_has(
        &status.stdout,
        "does not include the cluster's MSR [backup-contents]",
    );
    let verified = run_in(
        status.home,
        &hosts,
        msr::lifecycle::CONFIG,
        "backup verify --quiet",
    )
    .await;
    assert_has(&verified.stderr, "does not include the cluster's MSR");
    assert_eq!((status.status, verified.status), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn msr_is_backed_up_before_its_upgrade_unless_a_fresh_backup_includes_it() {
    let hosts = msr::lifecycle::installed().await;
    let newer = msr::lifecycle::CONFIG.replace("2.9.28", "2.9.29");
    let wrong = msr::lifecycle::CONFIG.replace("${PASSWORD}", "not-the-password");

    let complete = run(&hosts, msr::lifecycle::CONFIG, "backup").await;
    let plan = run_in(complete.home, &hosts, &newer, "plan").await;
    let partial = run(&hosts, &wrong, "backup").await;
    let ran = run_in(partial.home, &hosts, &newer, "apply").await;

    assert_has(&plan.stdout, "relies on the backup");
    assert!(!plan.stdout.contains("back up"), "{}", plan.stdout);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let files = backups(ran.home.path());
    assert_eq!(open_with_gpg(&files[3], &key(ran.home.path())).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn msr_is_not_upgraded_if_its_backup_fails() {
    let mut site = Site::installed(&["m1", "r1"], &[]).await;
    let fail = r#"case "$*" in *' backup '*) exit 1 ;; esac"#;
    crate::assumptions::beliefs::wrap(&site, "r1", "docker", fail).await;
    site.msr = "2.9.28";

    let failed = site.expect("apply", 1).await;
    let repeated = site.expect_after(failed, "apply", 1).await;

    assert_has(&repeated.stderr, "with `--no-backup`");
    site.on("r1", "docker ps | grep dtr-rethink:2.9.27").await;
    site.expect("apply --no-backup", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_backup_fails_if_no_replica_of_msr_answers() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    site.fleet.power_off(site.id("r1"));
    settle().await;

    let ran = site.expect("backup", 1).await;

    assert_has(&ran.stderr, "does not include MSR: no replica answers");
}

/// Presses Ctrl-C `count` times as soon as MKE has recorded the start of a backup.
fn interrupting(site: &Site, count: usize) -> Given {
    let (sender, signals) = tokio::sync::mpsc::unbounded_channel();
    let site = site.clone();
    tokio::spawn(async move {
        let has_begun = "docker config ls | grep -i backup";
        while site.fleet.run_script(site.id("m1"), has_begun).await != 0 {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        (0..count).for_each(|_| sender.send(2).unwrap());
    });
    Given {
        signals: Some(signals),
        ..Given::default()
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_signal_lets_a_backup_finish() {
    let site = Site::installed(&["m1", "w1"], &[]).await;

    let ran = site
        .expect_with(interrupting(&site, 1), "backup", 130)
        .await;

    assert_has(&ran.stderr, "The backup of MKE 3.8.8 is in");
    assert!(!ran.stderr.contains("discarded"), "{}", ran.stderr);
    site.expect_after(ran, "backup", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_next_backup_waits_for_the_tool_that_a_second_signal_has_left() {
    let site = Site::installed(&["m1", "w1"], &[]).await;

    let ran = site
        .expect_with(interrupting(&site, 2), "backup", 130)
        .await;

    assert_has(&ran.stderr, "MKE's backup tool keeps running");
    assert!(ran.stdout.is_empty(), "{}", ran.stdout);
    site.expect_after(ran, "backup", 0).await;
}
