//! Tests that plans, prompts and `spec.cluster.protect` cover every resource that a run destroys.

use insta::assert_snapshot;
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
    assert_snapshot!(declined.transcript());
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
    assert_snapshot!(restarted.transcript());
}

#[tokio::test(start_paused = true)]
async fn reset_prompt_lists_all_losses() {
    let mut site = Site::installed(&["m1", "r1", "w1"], &[]).await;
    site.hosts.remove("w1");

    let declined = site.expect_with(answering("n"), "reset", 1).await;

    assert_snapshot!(declined.transcript());
    site.hosts.remove("r1");
    let plan = site.expect("reset --dry-run", 3).await;
    assert_snapshot!(plan.transcript());
    assert_eq!(sent(&site.fleet).1, 0);
}

#[tokio::test(start_paused = true)]
async fn reset_is_refused_if_a_running_manager_is_not_configured() {
    let mut site = Site::installed(&["m1", "m2"], &[]).await;
    site.hosts.remove("m2");

    let refused = site.refused("reset --force").await;

    assert_snapshot!(refused.transcript());
}

#[tokio::test(start_paused = true)]
async fn a_reset_without_a_quorum_warns_that_it_cannot_check_the_cluster() {
    let mut site = Site::installed(&["m1", "m2"], &[]).await;
    site.fleet.power_off(site.id("m2"));
    settle().await;
    site.hosts.remove("m2");

    let plan = site.expect("reset --dry-run", 3).await;

    assert_snapshot!(plan.transcript());
}

#[tokio::test(start_paused = true)]
async fn protected_cluster_allows_only_non_destructive_changes() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.cluster = "prune: true, protect: true";
    site.hosts.insert("w1", "mcrConfig: {debug: true}");
    site.expect("apply", 0).await;
    site.hosts.remove("w1");

    let mut transcripts = Vec::new();
    for command in ["plan", "apply --yes", "reset --force"] {
        let refused = site.refused(command).await;

        transcripts.push(refused.transcript());
    }
    assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn a_protected_cluster_loses_only_the_named_nodes() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    let entry = format!("`- {} # w2`", site.node_id("w2"));
    site.on(
        "m1",
        "docker node update --label-rm com.mirantis.launchpad.managed w1",
    )
    .await;
    site.permit_removal(&["w1"]);
    site.expect_refusal("apply", "[listed-node]").await;
    site.hosts.retain(|name, _| *name == "m1");
    let mut pruning = site.clone();
    pruning.edits.push(("protect:", "prune: true, protect:"));
    pruning.expect_refusal("apply", &entry).await;
    site.expect_refusal("reset --force", "`spec.cluster.protect` is set")
        .await;
    site.expect("plan --only m1", 0).await;

    let plan = site.expect("plan --output json", 3).await;
    site.expect_with(answering("n"), "apply", 1).await;
    let ran = site.expect("apply", 0).await;

    let plan: Value = serde_json::from_str(&plan.stdout).unwrap();
    assert_eq!(plan["losses"].as_array().unwrap().len(), 1);
    assert_has(&ran.stderr, &entry);
    site.assert_nodes("m1 w2").await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_named_node_of_a_reinstalled_manager_is_replaced_once() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.permit_removal(&["m3"]);
    site.wipe("m3").await;

    site.expect("apply", 0).await;

    site.assert_nodes("m1 m2 m3").await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_named_manager_stays_if_the_quorum_needs_it() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.permit_removal(&["m2"]);
    site.fleet.power_off(site.id("m3"));
    settle().await;
    site.hosts.retain(|name, _| *name == "m1");

    site.expect_refusal(
        "apply",
        "refusing to demote, drain and remove the node `m2`",
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn only_full_ids_can_name_a_node() {
    let mut site = Site::bare(&["m1"], &[]);
    for keys in [
        "remove: [w1]",
        "remove: [10.77.1.11]",
        "remove: [qhsk9kz506vb]",
    ] {
        site.cluster = keys;

        assert_has(
            &site.expect("plan", 2).await.stderr,
            "expected the full id of a node",
        );
    }
}
