//! Tests that no command returns a host to service that lacks its command or its reboot.

use super::roll::{boot_ids, rebooted};
use crate::engine::turns::intercept;
use crate::site::kind::Kind;
use crate::site::{Site, assert_has, settle};

const TUNE: &str = "--sudo -- sh /root/tune";

/// Installs a swarm whose hosts count the runs of `/root/tune`. The script fails on `broken`.
async fn site(names: &[&'static str], broken: &[&str]) -> Site {
    let site = Site::installed_as(Kind::Debian13, names, &[], &[]).await;
    for name in names {
        let tune = "echo x >>/root/tuned; sleep 30; test ! -e /root/broken";
        site.on(name, &format!("echo '{tune}' >/root/tune")).await;
    }
    for name in broken {
        site.on(name, "touch /root/broken").await;
    }
    site
}

async fn assert_availability(site: &Site, name: &str, wanted: &str) {
    let read = "docker node inspect --format '{{.Spec.Availability}}'";
    site.on("m1", &format!("test $({read} {name}) = {wanted}"))
        .await;
}

async fn assert_runs(site: &Site, name: &str, count: usize) {
    site.on(name, &format!("test $(wc -l </root/tuned) = {count}"))
        .await;
}

#[tokio::test(start_paused = true)]
async fn apply_changes_the_other_hosts_and_fails() {
    let mut site = site(&["m1", "w1", "w2"], &["w1"]).await;
    site.expect(&format!("roll --yes --only w1 {TUNE}"), 1)
        .await;

    let idle = site.expect("apply", 1).await;
    for name in ["w1", "w2"] {
        site.hosts.insert(name, "mcrConfig: {debug: true}");
    }
    site.expect("apply", 1).await;

    assert_has(&idle.stderr, "half-changed hosts stay drained: w1");
    assert_availability(&site, "w1", "drain").await;
    site.on("w2", "grep debug /etc/docker/daemon.json").await;
    site.expect("apply --only w2", 0).await;
    site.expect("roll --yes --only w1 -- true", 0).await;
    site.expect("apply", 0).await;
    assert_availability(&site, "w1", "active").await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_reboot_outlasts_all_other_commands() {
    let site = site(&["m1", "w1"], &[]).await;
    for program in ["systemctl", "shutdown", "reboot"] {
        intercept(&site, "w1", program, "*reboot*|*-r*|''", "exit 1").await;
    }
    site.expect(&format!("roll --yes --reboot --only w1 {TUNE}"), 1)
        .await;
    site.on("w1", "cd /usr/local/bin; rm systemctl shutdown reboot")
        .await;
    let before = boot_ids(&site);

    for line in ["patch --yes", "roll --yes -- true"] {
        site.expect_refusal(line, "still lacks the reboot").await;
    }
    site.expect("apply", 1).await;
    let status = site.expect("status --output json", 1).await.stdout;

    assert_availability(&site, "w1", "drain").await;
    let (_, hint) = status.split_once("or run `launchpad ").unwrap();
    let (line, _) = hint.split_once('`').unwrap();
    site.expect(&line.replacen("roll", "roll --yes", 1), 0)
        .await;
    assert_eq!(rebooted(&site, &before), ["w1"]);
    assert_availability(&site, "w1", "active").await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_update_reaches_no_further_host() {
    let site = site(&["m1", "m2", "m3"], &[]).await;
    site.make_leader("m1");
    site.fleet.offer_update("tzdata", "exit 1");
    site.expect("patch --yes --only !m1", 1).await;

    for line in [
        "patch --yes --only !m2",
        "roll --yes -- true",
        "roll --yes --reboot --only m2",
    ] {
        site.expect_refusal(line, "[failed-command]").await;
    }
}

#[tokio::test(start_paused = true)]
async fn resume_keeps_sudo_and_includes_a_node_that_has_joined_again() {
    let site = site(&["m1", "w1", "w2", "w3"], &["w1", "w3"]).await;
    site.expect(&format!("roll --yes {TUNE}"), 1).await;
    let old = site.node_id("w2");
    site.on("w2", "docker swarm leave").await;
    settle().await;
    site.on("m1", &format!("docker node rm {old}")).await;
    site.expect("apply", 1).await;
    site.on("w1", "rm /root/broken").await;

    site.expect("roll --yes --resume -- sh /root/tune", 1).await;
    site.on("w3", "rm /root/broken").await;
    site.expect("roll --yes --resume -- sh /root/tune", 0).await;

    for (name, count) in [("m1", 1), ("w1", 2), ("w2", 1), ("w3", 2)] {
        assert_runs(&site, name, count).await;
    }
}

#[tokio::test(start_paused = true)]
async fn one_resume_completes_five_workers_that_have_failed_at_once() {
    let workers = ["w1", "w2", "w3", "w4", "w5"];
    let site = site(&["m1", "w1", "w2", "w3", "w4", "w5", "w6"], &workers).await;
    let line = format!("roll --yes --reboot --only worker --concurrency 5 {TUNE}");
    site.expect(&line, 1).await;
    for name in workers {
        site.on(name, "rm /root/broken").await;
    }

    site.expect(&line.replace("--yes", "--yes --resume"), 0)
        .await;

    for name in workers {
        assert_runs(&site, name, 2).await;
        assert_availability(&site, name, "active").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_roll_that_fails_after_its_last_turn_advises_no_second_run() {
    let site = site(&["m1", "m2", "m3", "w1"], &[]).await;
    site.make_leader("m1");
    site.on("w1", "echo 'sleep 200' >>/root/tune").await;
    let line = format!("roll --yes --reboot --only w1 {TUNE}");
    let reboot = async {
        site.on("w1", "until test -e /root/tuned; do sleep 1; done")
            .await;
        site.fleet.run_script(site.id("m2"), "reboot").await;
    };

    let (ran, ()) = tokio::join!(site.expect(&line, 1), reboot);

    assert_has(&ran.stderr, "The roll has finished on all hosts");
    assert!(!ran.stderr.contains("command again"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_slow_only_manager_keeps_the_lock() {
    let site = site(&["m1", "w1"], &[]).await;
    site.on("w1", "echo 'sleep 200' >>/root/tune").await;
    intercept(&site, "m1", "touch", "*lock/record*", "sleep 20").await;

    site.expect(&format!("roll --yes --only w1 {TUNE}"), 0)
        .await;
}

#[tokio::test(start_paused = true)]
async fn the_wait_for_an_engine_names_a_missing_client() {
    let site = site(&["m1", "w1"], &[]).await;

    let ran = site
        .expect("roll --yes --only w1 --sudo -- rm /usr/bin/docker", 1)
        .await;

    assert_has(&ran.stderr, "the `docker` command is missing");
}

#[tokio::test(start_paused = true)]
async fn a_huge_line_of_a_failed_command_is_shortened() {
    let site = site(&["m1"], &[]).await;
    site.on(
        "m1",
        "echo \"seq 50000 | tr -d '\\n' >&2; exit 1\" >/root/tune",
    )
    .await;

    let ran = site.expect(&format!("roll --yes --quiet {TUNE}"), 1).await;

    assert_has(&ran.stderr, "bytes omitted");
    assert!(ran.stderr.len() < 20_000, "{}", ran.stderr.len());
}
