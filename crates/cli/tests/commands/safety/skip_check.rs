//! Tests the ids of checks, what a failed check blocks, and `--skip-check`.

use fleet::fault::{Fault, Trigger};
use fleet::port::Firewall;
use serde_json::{Value, json};

use crate::site::{Site, assert_has, settle};
use crate::*;

const SETTING: &str = "mcrConfig: {debug: true}";

async fn inject(site: &Site, name: &str, fault: Fault) {
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet.schedule_fault(site.id(name), now, fault);
    settle().await;
}

/// Returns a cluster in which the clock of `w1` is wrong.
async fn skewed() -> Site {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    inject(&site, "w1", Fault::SkewClock(60.0)).await;
    site
}

#[tokio::test(start_paused = true)]
async fn a_failed_check_blocks_only_changes_and_can_be_skipped() {
    let mut site = skewed().await;

    let idle = site.expect("apply", 0).await;
    site.hosts.insert("w1", SETTING);
    let refused = site.refused("apply --output json").await;
    let skipped = site
        .expect("apply --skip-check clock-skew --output json", 0)
        .await;

    assert_has(&idle.stderr, "ahead of that of m1 [clock-skew]");
    assert_has(&refused.stderr, "ahead of that of m1 [clock-skew]");
    assert_has(&refused.stderr, "pass `--skip-check clock-skew`");
    let result: Value = serde_json::from_str(&refused.stdout).unwrap();
    assert_eq!(result["failures"][0]["id"], "clock-skew");
    let result: Value = serde_json::from_str(&skipped.stdout).unwrap();
    assert_eq!(result["skipped_checks"], json!(["clock-skew"]));
    assert_has(&skipped.stderr, "because `--skip-check` names this check");
    let report = site.expect_after(skipped, "report --output -", 0).await;
    assert_has(&report.stdout, "<dt>Skipped checks</dt><dd>clock-skew</dd>");
}

#[tokio::test(start_paused = true)]
async fn a_problem_of_one_host_does_not_block_changes_of_another() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    inject(&site, "w2", Fault::FillDisk(None)).await;

    site.hosts.insert("w1", SETTING);
    let other = site.expect("apply", 0).await;
    site.hosts.insert("w2", SETTING);
    let own = site.expect_refusal("apply", "[file-system]").await;

    assert_has(&other.stderr, "[file-system]");
    assert!(!own.stderr.contains("--skip-check"), "{}", own.stderr);
}

#[tokio::test(start_paused = true)]
async fn unknown_and_required_checks_are_usage_errors() {
    let site = Site::bare(&["m1"], &[]);
    for (id, reason) in [
        ("all", "no check has this id"),
        ("clock-skew,clock", "no check has this id"),
        ("other-swarm", "cannot be skipped"),
        ("no-leader", "cannot be skipped"),
    ] {
        let ran = site.expect(&format!("apply --skip-check {id}"), 2).await;

        assert_has(&ran.stderr, reason);
        assert_has(&ran.stderr, "clock-skew, closed-port");
        assert_eq!(sent(&site.fleet).0, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_keeps_its_skips_and_accepts_no_others() {
    let mut site = skewed().await;
    site.hosts.insert("w1", SETTING);

    let plan = site
        .expect("plan --skip-check clock-skew --out plan.json", 3)
        .await;
    assert_has(&plan.stdout, "Skipped checks: clock-skew.");
    let more = site
        .expect_after(plan, "apply --plan plan.json --skip-check disk-space", 2)
        .await;

    assert_has(
        &more.stderr,
        "--skip-check disk-space --skip-check clock-skew`",
    );
    assert_eq!(sent(&site.fleet).0, 0);
    site.expect_after(more, "apply --plan plan.json", 0).await;
    site.on("w1", "grep debug /etc/docker/daemon.json").await;
}

#[tokio::test(start_paused = true)]
async fn a_closed_port_can_be_skipped_and_that_of_bgp_only_warns() {
    let mut site = Site::bare(&["m1", "w1"], &[]);
    let close = |site: &Site, port: &str| {
        let drop = [port.parse().unwrap()].into_iter().collect();
        site.fleet.set_firewall(
            site.id("w1"),
            Firewall {
                drop,
                ..Firewall::default()
            },
        );
    };
    close(&site, "179/tcp");
    site.edits.push(("[--san", "[--calico-vxlan=false, --san"));
    assert_has(
        &site.expect("apply", 1).await.stderr,
        "--skip-check closed-port",
    );

    site.edits.clear();
    assert_has(&site.expect("apply", 0).await.stderr, "179/tcp");

    site.expect("reset --force", 0).await;
    close(&site, "10250/tcp");
    let ran = site.expect("apply --skip-check closed-port", 0).await;
    assert_has(&ran.stderr, "[closed-port]");
}

#[tokio::test(start_paused = true)]
async fn a_newer_release_warns_and_has_the_rules_of_the_newest_known_one() {
    let mut site = Site::bare(&["m1"], &[]);
    site.mke = "3.10.0";
    site.fleet
        .add_engine_repository(config::REPO_URL, "stable-20.10");

    let ran = site.expect("validate", 0).await;
    site.channel = "stable-20.10";

    assert_has(&(ran.stdout + &ran.stderr), "the rules of MKE 3.9 apply");
    site.expect_refusal("apply", "MKE 3.10.0 needs MCR 25.0.12 or newer")
        .await;
}
