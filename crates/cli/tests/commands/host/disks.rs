//! Tests that each full or read-only file system is reported once, before any change is made.

use std::time::Duration;

use fleet::fault::{Fault, Trigger};
use fleet::{Fleet, HostId};

use crate::engine::turns::intercept;
use crate::site::{Site, assert_has};
use crate::{CONFIG, bare, installed, run, sent};

const WORKER: HostId = HostId(1);

async fn fill(hosts: &Fleet, host: HostId) {
    hosts.schedule_fault(host, Trigger::At(hosts.elapsed()), Fault::FillDisk(None));
    tokio::time::sleep(Duration::from_secs(1)).await;
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_stops_plan_and_apply_before_any_change() {
    for hosts in [bare(), installed().await] {
        fill(&hosts, WORKER).await;
        let changed = CONFIG.replace("user: lab}\n", "user: lab}\n    mcrConfig: {debug: true}\n");

        for command in ["plan", "apply", "apply --trace"] {
            hosts.forget_counts();
            let ran = run(&hosts, &changed, command).await;

            assert_eq!(ran.status, 1, "{command}: {}", ran.stderr);
            let told = "10.77.1.11: `/` is full: 0 KiB are free";
            assert!(ran.stderr.contains(told), "{command}: {}", ran.stderr);
            assert!(ran.stderr.contains("free disk space"), "{}", ran.stderr);
            // This file system holds five of the checked paths but must be reported only once, so
            // the engine's free space check must not report it too.
            assert!(!ran.stderr.contains("of free disk"), "{}", ran.stderr);
            assert_eq!(sent(&hosts).1, 0, "{command}: {}", ran.stderr);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn read_only_file_systems_stop_the_run_before_any_change() {
    for place in ["/tmp", "/etc", "/var/lib", "/var/lib/docker"] {
        let hosts = bare();
        let mount = format!("mkdir -p {place}; mount -t tmpfs -o ro none {place}");
        assert_eq!(hosts.run_script(WORKER, &mount).await, 0);

        let applied = run(&hosts, CONFIG, "apply").await;
        let reset = run(&hosts, CONFIG, "reset --force").await;

        let told = format!("10.77.1.11: `{place}` is mounted read-only");
        // The reset has nothing to remove, so it only warns.
        for (ran, status) in [(applied, 1), (reset, 0)] {
            assert_eq!(ran.status, status, "{place}: {}", ran.stderr);
            assert!(ran.stderr.contains(&told), "{place}: {}", ran.stderr);
        }
        assert_eq!(sent(&hosts).1, 0);
    }
    let hosts = installed().await;
    hosts
        .run_script(WORKER, "mount -t tmpfs -o ro none /tmp")
        .await;
    let reset = run(&hosts, CONFIG, "reset --force").await;
    assert_eq!((reset.status, sent(&hosts).1), (1, 0), "{}", reset.stderr);
}

#[tokio::test(start_paused = true)]
async fn checks_the_configured_data_root() {
    let hosts = bare();
    let mount = "mkdir /data; mount -t tmpfs -o ro none /data";
    assert_eq!(hosts.run_script(WORKER, mount).await, 0);
    let settings = "user: lab}\n    mcrConfig: {data-root: /data/docker}\n";

    let ran = run(&hosts, &CONFIG.replace("user: lab}\n", settings), "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert!(
        ran.stderr.contains("`/data` is mounted read-only"),
        "{}",
        ran.stderr
    );
    assert_eq!(run(&hosts, CONFIG, "apply").await.status, 0);
}

#[tokio::test(start_paused = true)]
async fn reset_can_be_planned_on_a_full_disk() {
    let hosts = installed().await;
    fill(&hosts, WORKER).await;

    let ran = run(&hosts, CONFIG, "reset --dry-run").await;

    assert_eq!(ran.status, 3, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn mcr_29_warns_if_images_would_not_be_stored_below_data_root() {
    let hosts = bare();
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-29.2");
    let mount = "mkdir /var/lib/docker; mount -t tmpfs none /var/lib/docker";
    assert_eq!(hosts.run_script(WORKER, mount).await, 0);
    let new = CONFIG
        .replace("stable-20.10", "stable-29.2")
        .replace("3.8.8", "3.9.7");
    let off = "user: lab}\n    mcrConfig: {features: {containerd-snapshotter: false}}\n";
    let classic = new.replace("user: lab}\n", off);

    for (config, warns) in [(new.as_str(), true), (&classic, false), (CONFIG, false)] {
        let ran = run(&hosts, config, "plan").await;

        let text = format!("{}{}", ran.stdout, ran.stderr);
        assert_eq!(ran.status, 3, "{text}");
        assert_eq!(text.contains("/var/lib/containerd"), warns, "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn warns_before_an_install_with_different_data_roots() {
    let own = "1.11, user: lab}\n    mcrConfig: {data-root: /data/docker}\n";

    let ran = run(&bare(), &CONFIG.replace("1.11, user: lab}\n", own), "plan").await;

    let text = format!("{}{}", ran.stdout, ran.stderr);
    assert!(text.contains("the same `data-root`"), "{text}");
}

const STORE: (&str, &str) = (
    "user: lab}, ",
    "user: lab}, mcrConfig: {features: {containerd-snapshotter: true}}",
);

/// Makes the last directory that `df` measures on `w1` a small file system. Simulated hosts have one disk.
async fn leave_free(site: &Site, kib: u64) {
    let script = format!(
        r#"printf '%s\n' '#!/bin/sh' '/usr/bin/df "$@" | sed \$d' 'for last; do :; done' \
        'echo /dev/vdb 900000 1 {kib} 50% 99 99 $last' >/usr/local/bin/df; chmod +x /usr/local/bin/df"#
    );
    site.on("w1", &script).await;
}

#[tokio::test(start_paused = true)]
async fn the_containerd_store_is_checked_like_the_data_directory() {
    let site = Site::installed_with(&["m1", "w1"], &[], &[STORE]).await;
    leave_free(&site, 0).await;
    let full = "`/var/lib/containerd` is full";
    assert_has(&site.expect("status", 1).await.transcript(), full);
    site.expect_refusal("roll --reboot --dry-run", full).await;

    let moved = r#"mkdir -p /srv/images /etc/containerd
        printf '%s\n' '#root = "/a"' 'root = "/srv/images"' '[plugins]' 'root = "/b"' >/etc/containerd/config.toml"#;
    site.on("w1", moved).await;
    leave_free(&site, 400_000).await;
    let low = run(&site.fleet, &site.config(), "status").await;
    assert_has(&low.transcript(), "`/srv/images` is nearly full");

    site.on("w1", "docker swarm leave").await;
    site.expect_refusal("plan", "its images in /srv/images")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_on_any_manager_does_not_block_the_reboot_of_a_worker() {
    for full in ["m1", "m3"] {
        let site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
        fill(&site.fleet, site.id(full)).await;

        site.expect("roll --reboot --only w1 --dry-run", 3).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_ca_names_the_manager_that_failed() {
    let site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    for name in ["m1", "m2", "m3"] {
        intercept(&site, name, "cat", "*ca.pem", "exit 1").await;
        let images = "docker rmi $(docker images -q --filter 'reference=*/ucp:*'); true";
        site.on(name, images).await;
    }
    site.on("m2", "docker pull mirantis/ucp:3.8.8").await;
    fill(&site.fleet, site.id("m2")).await;

    let ran = site.expect("roll --reboot --only w1 --dry-run", 1).await;

    assert_has(&ran.stderr, "m2: cannot read the CA certificate of MKE");
    assert_has(&ran.stderr, "[mke-login]");
}

#[tokio::test(start_paused = true)]
async fn status_logs_in_to_mke_despite_a_full_disk() {
    let site = Site::installed(&["m1"], &[]).await;
    fill(&site.fleet, site.id("m1")).await;

    let status = run(&site.fleet, &site.config(), "status").await.stdout;

    assert_has(&status, "[file-system]");
    assert!(!status.contains("[mke-login]"), "{status}");
}
