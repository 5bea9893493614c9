//! Tests `restore`, and the backup of the swarm below MKE.

use std::io::Write as _;
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;

use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;
use fleet::port::Firewall;
use insta::assert_snapshot;

use crate::backup::create::key;
use crate::backup::files::open_with_gpg;
use crate::engine::turns::intercept;
use crate::host::windows::mixed;
use crate::recovery::recover::{ALL_READY, CREATE, HAS_ALL, WORKERS};
use crate::site::{Site, assert_has, settle};
use crate::{CONFIG, Ran, run, sent};

const PRINT_CA: &str = "curl -sk https://127.0.0.1/ca";

/// A backup in a directory that outlives the runs.
pub(crate) struct Backup {
    pub(crate) directory: tempfile::TempDir,
    pub(crate) file: PathBuf,
}

impl Backup {
    pub(crate) async fn of(site: &Site, command: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let line = format!("{command} --backup-dir {}", directory.path().display());
        let file = site.expect(&line, 0).await.stdout.trim().into();
        settle().await;
        Self { directory, file }
    }

    pub(crate) fn restore(&self, flags: &str) -> String {
        format!("restore {} {flags}", self.file.display())
    }

    /// Returns the transcript of a run without the random parts of the backup's name.
    pub(crate) fn transcript(&self, ran: &Ran) -> String {
        let name = self.file.file_name().unwrap().to_str().unwrap();
        let text = ran.transcript().replace(name, "[BACKUP]");
        text.replace(self.directory.path().to_str().unwrap(), "[DIRECTORY]")
    }
}

#[tokio::test(start_paused = true)]
async fn undoes_an_upgrade_and_keeps_the_swarm_and_the_ca() {
    let mut site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    site.on("m1", &format!("{CREATE} && {PRINT_CA} >/root/ca"))
        .await;
    let backup = Backup::of(&site, "backup").await;
    site.mke = "3.8.12";
    site.expect("apply", 0).await;
    let other_release = "set `spec.mke.version` to 3.8.8";
    site.expect_refusal(&backup.restore("--yes"), other_release)
        .await;
    site.mke = "3.8.8";

    let plan = site.expect(&backup.restore("--dry-run"), 3).await;
    assert_eq!(sent(&site.fleet).1, 0);
    site.expect(&backup.restore("--verbose"), 2).await;
    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_snapshot!(backup.transcript(&plan));
    assert_has(&ran.stderr, "The backup of MKE 3.8.12 is in");
    assert_has(&ran.stderr, "made after the backup are invalid");
    site.on(
        "m1",
        &format!("{HAS_ALL} && test \"$({PRINT_CA})\" = \"$(cat /root/ca)\""),
    )
    .await;
    settle().await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn restores_on_bare_hosts_and_joins_the_others() {
    let mut site = Site::installed(&["m1"], &["m2", "m3", "m4", "w1"]).await;
    let backup = Backup::of(&site, "backup").await;
    // Backups of earlier versions have no manifest.
    std::fs::remove_file(backup.file.with_added_extension("json")).unwrap();
    site.fleet.power_off(site.id("m1"));
    site.hosts = [("m2", ""), ("m3", ""), ("m4", ""), ("w1", "")].into();

    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "all administrator client bundles are invalid");
    site.assert_nodes("m2 m3 m4 w1").await;
    site.expect("client-config", 0).await;
    site.expect("plan", 0).await;
    // The new swarm has another id, and is still the same cluster.
    site.expect(&backup.restore("--yes"), 0).await;
}

#[tokio::test(start_paused = true)]
async fn refuses_wrong_backups_before_any_change() {
    let mut site = Site::installed(&["m1"], &["m2"]).await;
    let backup = Backup::of(&site, "backup").await;
    let restore = backup.restore("--yes");
    let wrong = backup.directory.path().join("wrong");
    std::fs::write(&wrong, "not the passphrase\n").unwrap();

    site.expect_refusal(
        &backup.restore("--yes --swarm"),
        "never replaces an existing one",
    )
    .await;
    let line = format!("{restore} --passphrase-file {}", wrong.display());
    site.expect_refusal(&line, "passphrase").await;
    site.name = "other";
    site.expect_refusal(&restore, "belong to the cluster `toy`")
        .await;
    site.name = "toy";
    site.on("m1", "docker swarm update --autolock=true").await;
    let partial = Backup::of(&site, "backup --skip-check backup-incomplete").await;
    site.hosts = [("m2", "")].into();
    site.expect_refusal(
        &partial.restore("--yes --swarm"),
        "does not include the swarm",
    )
    .await;
    site.expect("apply", 0).await;
    site.expect_refusal(&restore, "the hosts are in the swarm")
        .await;
    let bytes = std::fs::read(&backup.file).unwrap();
    std::fs::write(&backup.file, &bytes[..bytes.len() / 2]).unwrap();
    site.expect_refusal(&restore, "damaged").await;
}

#[tokio::test(start_paused = true)]
async fn keeps_mke_if_the_images_cannot_be_pulled() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    site.edits = vec![("version: 3.8.8", "version: 3.8.8, imageRepo: gone.lab/mke")];

    site.expect(&backup.restore("--yes"), 1).await;

    site.on("m1", "curl -fk https://127.0.0.1/_ping").await;
}

#[tokio::test(start_paused = true)]
async fn apply_installs_no_empty_mke_after_a_failed_restore() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    site.on("m1", "docker service rm ucp-agent").await;
    let fails = [("UCP_SIM_FAIL".to_owned(), "no space left".to_owned())];
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet
        .schedule_fault(site.id("m1"), now, Fault::Bootstrapper(fails.into()));

    let failed = site.expect(&backup.restore("--yes"), 1).await;
    let refused = site.expect_refusal("apply", "has not finished").await;
    assert_has(&refused.stderr, "repeat `restore` with the path");
    site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&failed.stderr, "no space left");
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn restores_the_swarm_on_a_new_host_with_the_same_address() {
    let mut site = Site::installed(&["m1", "m2", "m3", "w1"], &["m4"]).await;
    site.on("m1", CREATE).await;
    site.make_leader("m3");
    let backup = Backup::of(&site, "backup --swarm --yes").await;
    site.wipe("m1").await;
    site.wipe("m2").await;
    site.fleet.power_off(site.id("m3"));
    let restore = backup.restore("--swarm --yes");
    site.hosts = [("m4", ""), ("w1", "")].into();
    site.expect_refusal(&restore, "no manager has this address")
        .await;
    site.hosts.extend([("m1", ""), ("m2", "")]);
    site.channel = "stable-26.1";
    site.expect_refusal(&restore, "was backed up with the engine 25.0")
        .await;
    site.channel = "stable-25.0";

    site.expect(&restore, 0).await;

    site.assert_nodes("m1 m2 m4 w1").await;
    site.on("m4", HAS_ALL).await;
    site.on("m1", "test ! -e /var/lib/docker/launchpad-restore")
        .await;
    settle().await;
    site.expect("plan", 0).await;
    // A run that is interrupted in its last steps leaves the same state.
    let repeated = site.expect(&restore, 0).await;
    assert_has(&repeated.stderr, "Back up the current MKE: done");
}

#[tokio::test(start_paused = true)]
async fn removes_mke_from_a_restored_swarm_only_after_the_workers_have_reconnected() {
    let mut site = Site::installed(&[&["m1", "m2", "m3"], &WORKERS[..]].concat(), &[]).await;
    site.make_leader("m3");
    let backup = Backup::of(&site, "backup --swarm --yes").await;
    site.wipe("m1").await;
    site.wipe("m2").await;
    site.fleet.power_off(site.id("m3"));
    site.hosts.remove("m3");

    let ran = site.expect(&backup.restore("--swarm --yes"), 0).await;

    let (before, _) = ran.stderr.split_once("phase: Uninstall MKE").unwrap();
    assert_has(before, "Wait for workers: done");
    site.on("m1", ALL_READY).await;
}

#[tokio::test(start_paused = true)]
async fn json_is_the_only_output_and_names_the_backup_of_the_replaced_mke() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;

    let ran = site.expect(&backup.restore("--yes --output json"), 0).await;

    let result: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(result["command"], "restore");
    assert_eq!(result["result"], "done");
    assert_has(&ran.stderr, result["backups"][0].as_str().unwrap());
}

#[tokio::test(start_paused = true)]
async fn accepts_the_name_that_backup_list_shows() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let directory = format!("--backup-dir {}", backup.directory.path().display());
    let listed = site.expect(&format!("backup list {directory}"), 0).await;
    let name = listed.stdout.lines().nth(1).unwrap().trim();

    let verify = format!("backup verify {name} {directory}");
    site.expect(&verify, 0).await;
    let restore = format!("restore {name} --dry-run {directory}");
    site.expect(&restore, 3).await;

    let other = site.expect(&restore.replace("toy-", "no-"), 1).await;
    assert_has(&other.stderr, &name.replace("toy-", "no-"));
}

#[tokio::test(start_paused = true)]
async fn a_backup_of_the_swarm_needs_no_consent_and_no_spare_manager() {
    let site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    let plan = site.expect("backup --dry-run", 3).await;
    site.fleet.power_off(site.id("m3"));
    settle().await;

    let ran = site.expect("backup", 0).await;

    assert_snapshot!(plan.transcript());
    let swarm = PathBuf::from(ran.stdout.trim()).with_added_extension("swarm.gpg");
    let members = open_with_gpg(&swarm, &key(ran.home.path()));
    assert!(members.contains(&"swarm/docker-state.json".to_owned()));
    assert!(!members.contains(&"swarm/worker/".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn keep_spares_the_newest_backup_of_the_swarm() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    site.on("m1", "docker swarm update --autolock=true").await;

    let line = "backup --keep 1 --skip-check backup-incomplete";
    backup.expect(&site, line, 0).await;

    assert!(backup.file.exists());
}

#[tokio::test(start_paused = true)]
async fn reads_the_passphrase_from_a_pipe_only_once() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(crate::PASSPHRASE.as_bytes()).unwrap();
    drop(writer);

    let flags = format!("--dry-run --passphrase-file /dev/fd/{}", reader.as_raw_fd());

    site.expect(&backup.restore(&flags), 3).await;
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_does_not_rely_on_the_backup_of_a_replaced_mke() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let directory = format!("--backup-dir {}", backup.directory.path().display());
    site.expect(&backup.restore(&format!("--yes {directory}")), 0)
        .await;
    site.mke = "3.8.12";

    let plan = site.expect(&format!("plan {directory}"), 3).await;

    assert_has(&plan.stdout, "back up MKE 3.8.8");
}

/// Makes MKE on a manager report that it is unhealthy, for ever without `time`.
pub(crate) async fn fail_pings(site: &Site, name: &str, time: Option<std::time::Duration>) {
    let (status, text) = (500, "no".to_owned());
    let fault = Fault::ApiAnswers("/_ping".into(), ApiResponse { status, text }, time);
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet.schedule_fault(site.id(name), now, fault);
    settle().await;
}

#[tokio::test(start_paused = true)]
async fn backs_up_the_current_mke_on_a_healthy_manager() {
    let site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    site.make_leader("m1");
    fail_pings(&site, "m1", None).await;

    let executor = site
        .executor(backup.restore("").trim_end(), "back up MKE")
        .await;

    assert_eq!(executor, "m2");
}

#[tokio::test(start_paused = true)]
async fn checks_new_hosts_as_apply_does() {
    let mut site = Site::installed(&["m1"], &["m2", "w1"]).await;
    let backup = Backup::of(&site, "backup").await;
    let restore = backup.restore("--yes");
    site.hosts = [("m2", ""), ("w1", "")].into();
    let wall = Firewall {
        reject: ["2377/tcp".parse().unwrap()].into_iter().collect(),
        ..Firewall::default()
    };
    site.fleet.set_firewall(site.id("m2"), wall);

    let closed = site.expect(&restore, 1).await;
    site.fleet
        .add_engine_repository(config::REPO_URL, "stable-20.10");
    site.channel = "stable-20.10";
    let old = site.refused(&restore).await;
    let config = CONFIG.replace("role: worker", "role: manager");
    let windows = run(&mixed("windows-2022"), &config, &restore).await;

    assert_has(&closed.stderr, "phase: Check ports");
    assert_has(&old.stderr, "phase: Validate the restore");
    assert_has(&windows.stderr, "requires Linux");
}

#[tokio::test(start_paused = true)]
async fn starts_stopped_engines_unless_the_swarm_is_to_be_restored() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    let backup = Backup::of(&site, "backup --swarm --yes").await;
    for name in ["m1", "w1"] {
        site.on(name, "systemctl stop docker.socket docker.service")
            .await;
    }

    site.expect_refusal(&backup.restore("--yes --swarm"), "does not answer")
        .await;
    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "Restore MKE: done");
}

#[tokio::test(start_paused = true)]
async fn keeps_mke_if_the_release_of_the_backup_does_not_fit_the_installed_engines() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    site.mke = "3.8.12";
    site.expect("apply", 0).await;
    site.fleet
        .add_engine_repository(config::REPO_URL, "stable-29.8.0");
    site.channel = "stable-29.8.0";
    site.expect("apply", 0).await;
    (site.mke, site.channel) = ("3.8.8", "stable-25.0");

    let reason = "MKE 3.8.8 is not known to run on the engine 29.8.0";
    site.expect_refusal(&backup.restore("--yes"), reason).await;
    site.edits = vec![("--san=", "--force-minimums, --san=")];
    let forced = site.expect(&backup.restore("--dry-run"), 3).await;

    assert_has(&forced.stderr, reason);
}

#[tokio::test(start_paused = true)]
async fn swarm_flag_is_refused_after_a_restore_in_a_new_swarm() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup --swarm --yes").await;
    let with_swarm = backup.restore("--swarm --yes");

    site.wipe("m1").await;
    site.expect(&backup.restore("--yes"), 0).await;
    site.expect_refusal(&with_swarm, "never replaces an existing one")
        .await;
    fail_pings(&site, "m1", None).await;
    site.expect_refusal(&with_swarm, "never replaces an existing one")
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_swarm_restore_is_not_continued_with_another_backup() {
    let site = Site::installed(&["m1"], &[]).await;
    let first = Backup::of(&site, "backup --swarm --yes").await;
    let second = Backup::of(&site, "backup --swarm --yes").await;
    let name = first.file.file_name().unwrap().to_str().unwrap();
    site.wipe("m1").await;
    intercept(&site, "m1", "docker", "pull*", "exit 1").await;
    site.expect(&first.restore("--swarm --yes"), 1).await;
    site.on("m1", "rm /usr/local/bin/docker && docker node ls")
        .await;

    site.expect_refusal(&second.restore("--swarm --yes"), name)
        .await;
    let ran = site.expect(&first.restore("--swarm --yes"), 0).await;

    let runs = site.expect_after(ran, "runs", 0).await;
    assert_has(&runs.stdout, &format!("MKE 3.8.8 restored from {name}"));
}

#[tokio::test(start_paused = true)]
async fn swarm_flag_in_the_swarm_of_the_backup_warns_and_backs_up_mke() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup --swarm --yes").await;
    fail_pings(&site, "m1", None).await;

    let plan = site.expect(&backup.restore("--swarm --dry-run"), 3).await;

    assert_has(&plan.stderr, "only MKE is restored");
    assert_has(&plan.stdout, "Back up the current MKE");
}

#[tokio::test(start_paused = true)]
async fn keeps_mke_if_its_backup_cannot_be_stored() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;

    let flags = format!("--yes --backup-dir {}/below", backup.file.display());
    let ran = site
        .expect_refusal(&backup.restore(&flags), "is not a directory")
        .await;

    assert_has(&ran.stderr, "choose another directory with `--backup-dir`");
    assert!(!ran.stderr.contains("--no-backup"), "{}", ran.stderr);

    let unmounted = backup.directory.path().join("share");
    std::os::unix::fs::symlink("missing", &unmounted).unwrap();
    let flags = format!("--yes --backup-dir {}", unmounted.display());
    site.expect_refusal(&backup.restore(&flags), "is not a directory")
        .await;

    // This name fails only when the directory is created.
    let flags = format!("--yes --backup-dir {}", "x".repeat(300));
    let ran = site.expect(&backup.restore(&flags), 1).await;
    assert!(!ran.stderr.contains("phase: Uninstall"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn status_and_plan_point_to_the_backups_after_the_removal_of_mke() {
    let site = Site::installed(&["m1"], &[]).await;
    let remove = "docker service rm $(docker service ls -q); docker rm -f $(docker ps -aq)";
    site.on("m1", remove).await;

    let status = site.expect("status", 1).await;
    let plan = site.expect("plan", 3).await;

    assert_has(&status.stdout, "MKE was removed");
    assert_has(&plan.stderr, "MKE was removed");
    assert_has(&plan.stderr, "`restore` a backup; none was found (searched");
}

#[tokio::test(start_paused = true)]
async fn removes_the_remains_of_mke_from_a_worker_that_moves_to_the_new_swarm() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    site.wipe("m1").await;
    site.on("w1", "docker swarm leave --force").await;

    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "remove the remains of MKE");
    site.assert_nodes("m1 w1").await;
}

#[tokio::test(start_paused = true)]
async fn configures_and_licenses_new_hosts_but_reconfigures_no_running_node() {
    let mut site = Site::installed(&["m1"], &["w1"]).await;
    let backup = Backup::of(&site, "backup").await;
    site.hosts = ["m1", "w1"]
        .map(|name| (name, "mcrConfig: {debug: true}"))
        .into();
    site.edits
        .push(("mcr: {", "mcr: {license: text-of-the-license, "));

    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "`mcrConfig` differs on m1,");
    site.hosts.insert("m1", "");
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn prunes_the_old_node_of_a_reinstalled_manager_before_it_joins() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    site.wipe("m3").await;
    site.expect_refusal(&backup.restore("--yes"), "its old manager node")
        .await;
    site.cluster = "prune: true";

    site.expect(&backup.restore("--yes"), 0).await;

    site.assert_nodes("m1 m2 m3").await;
}
