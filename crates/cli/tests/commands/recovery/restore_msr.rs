//! Tests `restore --msr`.

use std::time::Duration;

use fleet::fault::{Fault, Trigger};
use fleet::{Fleet, HostId};
use insta::assert_snapshot;
use tokio::sync::mpsc::unbounded_channel;

use crate::msr::lifecycle::{CONFIG, hosts, installed, status};
use crate::recovery::restore::Backup;
use crate::site::{Site, assert_has, settle};
use crate::{Given, PASSWORD, Ran, run, run_words, sent};

/// Creates volumes that no replica uses. They may hold images, too.
const PUSH: &str =
    "docker volume create dtr-images && docker volume create dtr-registry-0000000000ff";
const VOLUMES: &str = "docker volume inspect dtr-images dtr-registry-0000000000ff $(docker volume ls -q | grep dtr-registry-00000000000)";

/// Makes a backup, and returns its run with the command that restores it.
async fn back_up(fleet: &Fleet) -> (Ran, String) {
    let ran = run(fleet, CONFIG, "backup --backup-dir backups").await;
    let restore = format!("restore {} --msr", ran.stdout.trim());
    settle().await;
    (ran, restore)
}

async fn expect(fleet: &Fleet, config: &str, line: &str, status: u8) -> Ran {
    let ran = run(fleet, config, line).await;
    assert_eq!(ran.status, status, "{line}: {}", ran.stderr);
    ran
}

async fn on_replicas(fleet: &Fleet, script: &str) {
    for host in 2..=4 {
        assert_eq!(fleet.run_script(HostId(host), script).await, 0, "{script}");
    }
}

#[tokio::test(start_paused = true)]
async fn undoes_an_upgrade_and_keeps_the_volumes_with_images() {
    let fleet = installed().await;
    let (backup, restore) = back_up(&fleet).await;
    let certificate = fleet.replica_certificate(HostId(2), 4443);
    expect(&fleet, &CONFIG.replace("2.9.28", "2.9.29"), "apply", 0).await;
    on_replicas(&fleet, &format!("{PUSH} && {VOLUMES} >/root/volumes")).await;

    let plan = expect(&fleet, CONFIG, &format!("{restore} --dry-run"), 3).await;
    let ran = expect(&fleet, CONFIG, &format!("{restore} --yes"), 0).await;

    let (_, name) = backup.stdout.trim().rsplit_once('/').unwrap();
    assert_snapshot!(plan.stdout.replace(name, "[BACKUP]"));
    assert!(
        !ran.stderr.contains("does not include MSR"),
        "{}",
        ran.stderr
    );
    assert!(!fleet.command_lines().concat().concat().contains(PASSWORD));
    assert_eq!(status(&fleet, CONFIG).await, ("2.9.28".to_owned(), 3, 3));
    assert_eq!(fleet.replica_certificate(HostId(4), 4443), certificate);
    on_replicas(
        &fleet,
        &format!(r#"test "$({VOLUMES})" = "$(cat /root/volumes)""#),
    )
    .await;
    settle().await;
    expect(&fleet, CONFIG, "plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn restores_on_bare_hosts() {
    let (_backup, restore) = back_up(&installed().await).await;
    let fleet = hosts();
    let config = CONFIG.replace("10.77.1.21", "10.77.1.24");

    let without = expect(&fleet, &config, &restore.replace("--msr", "--dry-run"), 3).await;
    let ran = expect(&fleet, &config, &format!("{restore} --yes"), 0).await;

    assert_has(&without.stderr, "pass `--msr`");
    assert_has(&ran.stderr, "copy the volume `dtr-registry-000000000001`");
    assert_eq!(status(&fleet, &config).await, ("2.9.28".to_owned(), 3, 3));
}

#[tokio::test(start_paused = true)]
async fn refuses_before_any_change() {
    let fleet = installed().await;
    let without_msr = run(
        &fleet,
        &CONFIG.replace("${PASSWORD}", "wrong-password"),
        "backup --backup-dir backups",
    )
    .await;
    let without_msr = format!("restore {} --msr", without_msr.stdout.trim());
    let (_backup, restore) = back_up(&fleet).await;
    let third = "  - role: msr\n    ssh: {address: 10.77.1.23, user: lab}\n";
    let protected = "spec:\n  cluster: {protect: true}\n";
    fleet.forget_counts();

    for (restore, config, reason) in [
        (&without_msr, CONFIG.to_owned(), "does not include MSR"),
        (
            &restore,
            CONFIG.replace("2.9.28", "2.9.29"),
            "`spec.msr.version` to 2.9.28",
        ),
        (
            &restore,
            CONFIG.replace(third, ""),
            "on `r23` cannot be removed",
        ),
        (&restore, CONFIG.replace("spec:\n", protected), "protect"),
    ] {
        let ran = expect(&fleet, &config, &format!("{restore} --yes"), 1).await;

        assert_has(&ran.stderr, reason);
        assert_eq!(sent(&fleet).1, 0, "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn interrupted_restore_blocks_apply_and_can_be_run_again() {
    let fleet = installed().await;
    let (backup, restore) = back_up(&fleet).await;
    let restore = format!("{restore} --yes");
    let (send, signals) = unbounded_channel();
    let watched = fleet.clone();
    let press = tokio::spawn(async move {
        let restores = "docker ps --quiet --filter name=^dtr$ | grep -q .";
        while watched.run_script(HostId(2), restores).await != 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        send.send(2).unwrap();
        std::future::pending::<()>().await;
    });
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };

    let words: Vec<&str> = restore.split(' ').collect();
    let interrupted = run_words(&fleet, CONFIG, &words, given).await;
    press.abort();
    let early = expect(&fleet, CONFIG, &restore, 1).await;
    tokio::time::sleep(Duration::from_secs(600)).await;
    let apply = expect(&fleet, CONFIG, "apply", 1).await;
    expect(&fleet, CONFIG, &restore.replace(" --msr", ""), 0).await;
    let after_mke = expect(&fleet, CONFIG, "apply", 1).await;
    let repeated = expect(&fleet, CONFIG, &restore, 0).await;
    expect(&fleet, CONFIG, "apply", 0).await;

    assert_eq!(interrupted.status, 130, "{}", interrupted.stderr);
    assert_has(&early.stderr, "the MSR installer is still running");
    let (_, name) = backup.stdout.trim().rsplit_once('/').unwrap();
    assert_has(&apply.stderr, name);
    assert_has(&apply.stderr, "repeat `restore --msr` with the path");
    assert_has(&after_mke.stderr, "has not finished");
    assert!(!repeated.stderr.contains("Back up"), "{}", repeated.stderr);
    assert_eq!(status(&fleet, CONFIG).await, ("2.9.28".to_owned(), 3, 3));
}

#[tokio::test(start_paused = true)]
async fn keeps_msr_if_the_restored_mke_rejects_the_password() {
    let fleet = installed().await;
    let (_backup, restore) = back_up(&fleet).await;
    // This password is also a part of the key that the hint names.
    let wrong = CONFIG.replace("${PASSWORD}", "admin");

    let ran = expect(&fleet, &wrong, &format!("{restore} --yes"), 1).await;

    assert_eq!(status(&fleet, CONFIG).await, ("2.9.28".to_owned(), 3, 3));
    assert_has(&ran.stderr, "MSR is left as it is");
    assert_has(&ran.stderr, "`spec.mke.adminPassword`");
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_stops_between_mke_and_msr_is_unfinished() {
    let fleet = installed().await;
    let (backup, restore) = back_up(&fleet).await;
    let (directory, _) = backup.stdout.rsplit_once('/').unwrap();
    let restore = format!("{restore} --yes");
    expect(&fleet, &CONFIG.replace("${PASSWORD}", "wrong"), &restore, 1).await;

    let status = expect(&fleet, CONFIG, "status", 1).await;
    let keep = format!("backup --keep 1 --backup-dir {directory}");
    expect(&fleet, CONFIG, &keep, 0).await;
    let repeated = expect(&fleet, CONFIG, &restore, 0).await;

    assert_has(&status.stdout, "the restore of MSR");
    assert_has(&repeated.stderr, "Back up MSR: done");
    expect(&fleet, CONFIG, "apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn backs_up_msr_even_if_an_earlier_run_has_removed_mke() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let directory = format!("--backup-dir {}", backup.directory.path().display());
    let restore = backup.restore(&format!("--msr --yes {directory}"));
    site.on("m1", "docker service rm ucp-agent").await;
    let fails = [("UCP_SIM_FAIL".to_owned(), "no space left".to_owned())];
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet
        .schedule_fault(site.id("m1"), now, Fault::Bootstrapper(fails.into()));
    site.expect(&restore, 1).await;

    site.expect(&restore, 0).await;

    let list = site.expect(&format!("backup list {directory}"), 0).await;
    assert_eq!(list.stdout.matches("MKE,MSR").count(), 2, "{}", list.stdout);
}

#[tokio::test(start_paused = true)]
async fn asks_to_start_a_listed_host_that_is_off() {
    let site = Site::installed(&["m1", "r1", "r2", "r3"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    site.fleet.power_off(site.id("r1"));
    settle().await;
    let restore = backup.restore("--msr --yes --allow-unreachable 1");

    let ran = site.expect_refusal(&restore, "hint: start its host").await;

    assert!(!ran.stderr.contains("not an MSR host"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_restored_msr_is_backed_up_before_it_is_replaced_again() {
    let mut site = Site::installed(&["m1", "r1"], &["r2", "r3"]).await;
    let backup = Backup::of(&site, "backup").await;
    site.expect(&backup.restore("--msr --yes"), 0).await;
    // This is also the state after an interruption before the other replicas have joined.
    site.hosts.extend([("r2", ""), ("r3", "")]);

    let repeated = site.expect(&backup.restore("--msr --dry-run"), 3).await;
    let apply = site.expect("apply", 0).await;

    assert_has(&repeated.stdout, "back up the metadata of MSR");
    assert_has(&apply.stderr, "Join MSR replicas: done");
}

#[tokio::test(start_paused = true)]
async fn keeps_msr_if_the_release_of_the_backup_does_not_run_on_the_installed_engines() {
    let mut site = Site::bare(&["m1", "r1"], &[]);
    site.mke = "3.8.12";
    site.fleet.add_registry("registry.mirantis.com");
    site.fleet
        .add_engine_repository(config::REPO_URL, "stable-29.8.0");
    site.expect("apply", 0).await;
    let backup = Backup::of(&site, "backup").await;
    (site.msr, site.channel) = ("2.10.0", "stable-29.8.0");
    site.expect("apply --multi-hop", 0).await;
    (site.msr, site.channel) = ("2.9.27", "stable-25.0");

    let reason = "MSR 2.9.27 does not run on the engine 29.8.0";
    site.expect_refusal(&backup.restore("--msr --yes"), reason)
        .await;
}
