//! Tests the decisions of `patch`. The lab tests its scripts with real package managers.

use super::roll::{boot_ids, rebooted};
use crate::site::fragile::{BREAKING_COMMAND, CURING_COMMAND, Failure, Fragile, Shape};
use crate::site::kind::Kind;
use crate::site::{Site, assert_has};
use crate::*;

const HOSTS: [&str; 3] = ["m1", "w1", "w2"];

pub(super) async fn swarm() -> Site {
    Site::installed_as(Kind::Debian13, &HOSTS, &[], &[]).await
}

/// Returns the hosts on which a script of an update has created `/root/updated`.
pub(super) fn updated(site: &Site) -> Vec<&'static str> {
    let has_file = |name: &&str| {
        let id = site.id(name);
        site.fleet
            .host(id, |host| host.files.exists("/root/updated"))
    };
    site.hosts.keys().copied().filter(has_file).collect()
}

#[tokio::test(start_paused = true)]
async fn only_a_core_package_reboots_and_a_repetition_does_nothing() {
    let site = swarm().await;
    let before = boot_ids(&site);
    site.expect("patch --dry-run", 0).await;

    site.fleet.offer_update("tzdata", "touch /root/updated");
    let plan = site.expect("patch --dry-run", 3).await.stdout;
    assert_has(&plan, "No drain: the updates on m1, w1, w2 cause");
    assert!(updated(&site).is_empty());
    site.expect("patch --yes", 0).await;
    assert_eq!(updated(&site), HOSTS);
    assert!(rebooted(&site, &before).is_empty());

    site.fleet.offer_update("libc6", "");
    let ran = site.expect("patch --yes", 0).await;
    assert_eq!(rebooted(&site, &before), HOSTS);
    assert_has(&ran.stderr, "1 update installed, rebooted");
    site.expect("patch --dry-run", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_script_stops_each_run_at_its_host_until_the_package_is_corrected() {
    let site = swarm().await;
    let before = boot_ids(&site);
    site.fleet
        .offer_update("libc6", "touch /root/updated; echo no such user; exit 1");

    for _ in 0..2 {
        let ran = site.expect("patch --yes", 1).await;

        assert_has(&ran.stderr, "an update has failed");
        assert_has(&ran.stderr, "no such user");
        assert_eq!(updated(&site), ["m1"]);
        assert!(rebooted(&site, &before).is_empty());
    }
    site.fleet.offer_update("libc6", "");
    site.expect("patch --yes", 0).await;

    assert_eq!(rebooted(&site, &before), HOSTS);
    site.expect("status --fail-on-warning --skip-check backup-age", 0)
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_later_update_does_not_carry_a_breaking_one_to_the_next_host() {
    let site = swarm().await;
    let fragile = Fragile {
        shape: Shape::OnePerNode,
        failure: Failure::Exit(1),
    };
    fragile.deploy(&site).await;
    site.fleet.offer_update("libc6", BREAKING_COMMAND);
    let line = "patch --yes --drain-timeout 1m";

    site.expect(line, 1).await;
    site.fleet.offer_update("tzdata", "");
    site.expect(line, 1).await;
    assert_eq!(fragile.replicas(&site), 1);

    site.fleet.offer_update("libc6", CURING_COMMAND);
    site.expect(line, 0).await;
    assert_eq!(fragile.replicas(&site), 2);
}

#[tokio::test(start_paused = true)]
async fn a_new_major_version_of_the_engine_needs_the_flag() {
    let site = swarm().await;
    site.fleet.offer_engine(&["docker.io=26.1.9+dfsg1-1"]);
    site.fleet.offer_engine(&["docker.io=27.5.1+dfsg1-1"]);
    let runs = |version| format!("docker version | grep -A 2 Engine: | grep {version}");

    let ran = site.expect("patch --yes", 0).await;
    assert_has(&ran.stderr, "docker.io 27 is held back");
    site.on("w2", &runs("26.1.9")).await;

    site.expect("patch --yes --upgrade-engine", 0).await;
    site.on("w2", &runs("27.5.1")).await;
}

#[tokio::test(start_paused = true)]
async fn a_kernel_that_does_not_start_costs_one_reboot_and_fails_each_run() {
    let site = swarm().await;
    // Simulated hosts always start the same kernel.
    site.on("w1", "mkdir -p /boot && touch /boot/vmlinuz-99.1.0-1-amd64")
        .await;
    let before = boot_ids(&site);

    let first = site.expect("patch --yes", 1).await;
    assert_eq!(rebooted(&site, &before), ["w1"]);
    let before = boot_ids(&site);
    let second = site.expect("patch --yes", 1).await;
    let status = site.expect("status --all", 0).await;

    for text in [first.stderr, second.stderr, status.stdout] {
        assert_has(&text, "after a reboot, the kernel 99.1.0-1-amd64");
    }
    site.expect("patch --dry-run", 3).await;
    site.expect("patch --yes --skip-check reboot-needed", 0)
        .await;
    assert!(rebooted(&site, &before).is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_summary_names_a_reboot_after_which_the_node_has_not_returned() {
    let site = swarm().await;
    site.fleet.offer_update("libc6", "");
    let never = std::time::Duration::from_secs(24 * 60 * 60);
    site.fleet
        .host(site.id("w1"), |host| host.boot_time = never);

    let ran = site.expect("patch --yes --only w1", 1).await;

    assert_has(&ran.stderr, "w1: 1 update installed, reboot requested");
}

#[tokio::test(start_paused = true)]
async fn the_own_host_is_left_out_and_fails_the_run() {
    let site = swarm().await;
    site.fleet.offer_update("libc6", "");
    let before = boot_ids(&site);
    let given = Given {
        boot_id: Some(before["m1"].clone()),
        ..Given::default()
    };

    let ran = site.expect_with(given, "patch --yes", 1).await;

    assert_has(&ran.stderr, "--only '!m1'");
    assert_eq!(rebooted(&site, &before), ["w1", "w2"]);
}

#[tokio::test(start_paused = true)]
async fn a_windows_worker_fails_the_run_at_its_end_and_the_engine_of_a_channel_stays() {
    let site = Site::installed_with_windows(&HOSTS, "w2").await;
    site.fleet.offer_update("libc6", "");
    site.fleet.offer_update("docker-ee", "touch /root/updated");
    let before = boot_ids(&site);

    let ran = site.expect("patch --yes", 1).await;
    site.expect("patch --yes --only !w2", 0).await;

    assert_has(&ran.stderr, "w2: the host is not patched");
    assert_has(&ran.stderr, "--only '!w2'");
    assert_eq!(rebooted(&site, &before), ["m1", "w1"]);
    assert!(updated(&site).is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_failed_roll_must_be_finished_first() {
    let site = swarm().await;
    site.expect("roll --yes --only w1 -- false", 1).await;
    site.fleet.offer_update("tzdata", "touch /root/updated");

    let ran = site.expect("patch --yes", 1).await;

    assert_has(&ran.stderr, "[failed-command]");
    assert!(updated(&site).is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_reboot_waits_for_the_install_of_a_killed_run() {
    let site = swarm().await;
    let install = "job=/run/launchpad-patch/job; mkdir -p $job; echo $$ >$job/pid; sleep 300; \
                   touch /root/updated; echo 0 >$job/status";
    let before = boot_ids(&site);
    let rolls = async {
        let roll = "roll --yes --reboot --only w1";
        let early = site.expect(&format!("{roll} --drain-timeout 1m"), 1).await;
        assert_has(&early.stderr, "an earlier command or install to end");
        assert!(rebooted(&site, &before).is_empty());
        site.expect(roll, 0).await;
    };

    tokio::join!(site.on("w1", install), rolls);

    assert_eq!(updated(&site), ["w1"]);
    assert_eq!(rebooted(&site, &before), ["w1"]);
}
