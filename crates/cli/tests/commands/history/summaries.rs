//! Tests that `runs`, reports and closing messages claim neither more nor less than has happened.

use serde_json::{Value, json};

use crate::Ran;
use crate::engine::packages::downloads::INSTALL;
use crate::engine::turns::intercept;
use crate::site::{CHANNELS, Site, assert_has, settle};

const DEBUG: &str = "mcrConfig: {debug: true}";

/// Returns the entry of a run in `runs`, and its report.
async fn recorded(site: &Site, ran: Ran) -> (Value, String) {
    let listed = site.expect_after(ran, "runs --all --json", 0).await;
    let run = listed.stdout.parse::<Value>().unwrap()[0].take();
    let line = format!("report {} --out -", run["id"].as_str().unwrap());
    (run, site.expect_after(listed, &line, 0).await.stdout)
}

#[tokio::test(start_paused = true)]
async fn a_run_with_only_does_not_claim_that_the_cluster_is_complete() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.extend([("m1", DEBUG), ("w1", DEBUG)]);

    for (line, summary) in [
        ("apply --only w1", "debug: true; only w1"),
        ("plan --only w1", "no changes; only w1"),
    ] {
        let (run, page) = recorded(&site, site.expect(line, 0).await).await;

        assert_eq!(run["summary"], summary);
        assert_has(&page, "Other hosts may still need changes.");
        assert!(!page.contains("Nothing is left") && !page.contains("cluster matches"));
    }
    let (run, page) = recorded(&site, site.expect("apply", 0).await).await;
    assert_eq!(run["hosts"], json!(["m1"]));
    assert_has(&page, "Nothing is left to do.");
}

#[tokio::test(start_paused = true)]
async fn a_plan_is_listed_with_its_pending_steps() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    let (empty, page) = recorded(&site, site.expect("plan", 0).await).await;
    site.hosts.insert("w1", DEBUG);

    let (drifted, _) = recorded(&site, site.expect("plan", 3).await).await;

    assert_eq!(empty["summary"], "no changes");
    assert_has(&page, "The cluster matches the configuration.");
    assert_eq!(drifted["summary"], "4 steps pending");
}

#[tokio::test(start_paused = true)]
async fn a_postponed_removal_is_named() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.permit_removal(&["w2"]);
    site.hosts.remove("w2");
    let notice = "Postponed: the removal of w2 needs a run without `--only`.";

    let status = site.expect("status", 0).await;
    let planned = site
        .expect("plan --only w1 --fail-on-warning --skip-check LP-C0084", 0)
        .await;
    let applied = site.expect("apply --only w1", 0).await;

    assert_has(&status.stdout, "its removal is pending");
    assert_has(&planned.stdout, notice);
    assert_has(&applied.stderr, notice);
    let (run, page) = recorded(&site, applied).await;
    assert_eq!(run["summary"], "no changes; only w1; removal postponed");
    assert_has(&page, "Postponed: the removal of w2");

    site.fleet.power_off(site.id("w1"));
    settle().await;
    let partial = site.expect("apply --allow-unreachable 1", 1).await;
    assert_has(
        &partial.stderr,
        "the removal of w2 needs a run that reaches all hosts",
    );
}

#[tokio::test(start_paused = true)]
async fn a_failed_removal_records_what_it_has_destroyed() {
    for (node, summary, hosts) in [
        (
            "m3",
            "1 manager demoted, removal of m3 (attempted)",
            &["m3"][..],
        ),
        ("w1", "removal of w1 (attempted)", &[]),
    ] {
        let mut site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
        site.permit_removal(&[node]);
        site.hosts.remove(node);
        for manager in ["m1", "m2"] {
            intercept(&site, manager, "docker", "'node rm'*", "exit 1").await;
        }

        let ran = site.expect("apply --yes", 1).await;

        let is_told = ran
            .stderr
            .contains("m3: was demoted before its step stopped");
        assert_eq!(is_told, node == "m3", "{}", ran.stderr);
        let (run, _) = recorded(&site, ran).await;
        assert_eq!(
            (&run["summary"], &run["hosts"]),
            (&json!(summary), &json!(hosts))
        );
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_removed_replica_is_named_but_is_not_a_host() {
    let mut site = Site::installed(&["m1", "r1", "r2"], &[]).await;
    site.permit_removal(&["r2"]);
    site.hosts.remove("r2");

    let (run, _) = recorded(&site, site.expect("apply --yes", 0).await).await;

    assert_eq!(run["summary"], "1 worker removed, 1 MSR replica removed");
    assert_eq!(run["hosts"], json!(["r1", "r2"]));
}

#[tokio::test(start_paused = true)]
async fn a_reverted_upgrade_is_called_reverted() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.channel = CHANNELS[1];
    intercept(&site, "m1", "apt-get", INSTALL, "exit 1").await;

    let (run, page) = recorded(&site, site.expect("apply", 1).await).await;

    assert!(
        run["summary"].as_str().unwrap().ends_with("(reverted)"),
        "{run}"
    );
    assert_has(&page, "<td>reverted</td>");
    assert!(
        !page.contains("may still be in effect") && !page.contains("not recorded"),
        "{page}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_node_that_stays_drained_or_paused_is_not_back_in_service() {
    for (availability, told) in [
        ("active", "w1: back in service after"),
        ("drain", "its node is still drained"),
        ("pause", "its node is still paused"),
    ] {
        let mut site = Site::installed(&["m1", "w1"], &[]).await;
        site.on(
            "m1",
            &format!("docker node update --availability {availability} w1"),
        )
        .await;
        site.hosts.insert("w1", DEBUG);

        // Only `roll` drains the node, and returns it.
        for line in ["apply", "roll --yes --only w1 -- true"] {
            let ran = site.expect(line, 0).await;

            assert_has(&ran.stderr, told);
            assert_eq!(
                ran.stderr.contains("back in service"),
                availability == "active"
            );
        }
    }
}
