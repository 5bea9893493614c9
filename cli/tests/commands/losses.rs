//! Plans, confirmation prompts and `spec.cluster.protect` account for everything a run destroys.

use serde_json::{Value, json};

use crate::site::{Site, assert_has, settle};
use crate::{Given, sent};

fn answering(answer: &'static str) -> Given {
    Given {
        answer: Some(answer),
        ..Given::default()
    }
}

#[tokio::test(start_paused = true)]
async fn node_removals_are_listed_and_require_confirmation() {
    let mut site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    site.hosts.retain(|name, _| *name == "m1");
    site.cluster = "prune: true";

    let plan = site.expect("plan --output json", 3).await;
    let declined = site.expect_with(answering("n"), "apply", 1).await;

    let plan: Value = serde_json::from_str(&plan.stdout).unwrap();
    let sizes = json!([{"group": "managers", "from": 3, "to": 1}]);
    assert_eq!(plan["sizes"], sizes);
    let losses = plan["losses"].as_array().unwrap().iter();
    let kinds: Vec<&Value> = losses.map(|loss| &loss["kind"]).collect();
    assert_eq!(kinds, ["manager", "manager", "worker"]);
    assert_eq!(plan["steps"][0]["host"], "m1");
    assert_has(&declined.asked, "3 nodes are removed; managers: 3 → 1");
    assert_has(&declined.asked, "Destroys the worker node `w1`");
    assert_eq!(sent(&site.fleet).1, 0);
}

#[tokio::test(start_paused = true)]
async fn restart_prompt_announces_the_outage() {
    let mut site = Site::installed(&["m1"], &["w1"]).await;
    site.hosts.insert("w1", "");
    let joined = site.expect_with(answering("n"), "apply", 0).await;
    site.hosts.insert("m1", "mcrConfig: {debug: true}");

    let restarted = site.expect_with(answering("y"), "apply", 0).await;

    assert_eq!(joined.asked, "");
    assert_has(&restarted.asked, "while the only manager restarts");
}

#[tokio::test(start_paused = true)]
async fn reset_prompt_lists_all_losses() {
    let mut site = Site::installed(&["m1", "r1", "w1"], &[]).await;
    site.hosts.remove("w1");

    let declined = site.expect_with(answering("n"), "reset", 1).await;

    for part in [
        "all images in the registry",
        "1 node that is not in the configuration: w1",
        "Destroy the cluster `toy`?",
    ] {
        assert_has(&declined.asked, part);
    }
    site.hosts.remove("r1");
    let plan = site.expect("reset --dry-run", 3).await;
    assert_has(&plan.stdout, "r1, w1. MSR runs there");
    assert_eq!(sent(&site.fleet).1, 0);
}

#[tokio::test(start_paused = true)]
async fn a_reset_needs_every_running_manager() {
    let mut site = Site::installed(&["m1", "m2"], &[]).await;
    site.hosts.remove("m2");

    site.expect_refusal("reset --force", "is a running manager")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_reset_without_a_quorum_warns_that_it_cannot_check_the_cluster() {
    let mut site = Site::installed(&["m1", "m2"], &[]).await;
    site.fleet.power_off(site.id("m2"));
    settle().await;
    site.hosts.remove("m2");

    let plan = site.expect("reset --dry-run", 3).await;

    assert_has(&plan.stderr, "its other nodes are unknown");
}

#[tokio::test(start_paused = true)]
async fn protected_cluster_allows_only_non_destructive_changes() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.cluster = "prune: true, protect: true";
    site.hosts.insert("w1", "mcrConfig: {debug: true}");
    site.expect("apply", 0).await;
    site.hosts.remove("w1");

    for command in ["plan", "apply --yes", "reset --force"] {
        site.expect_refusal(command, "`spec.cluster.protect` is set")
            .await;
    }
}
