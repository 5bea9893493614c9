//! Tests the removal of replicas, of their nodes, and of the manager that MSR depends on.

use std::time::Duration;

use crate::site::{Site, assert_has, settle};

const PRUNE: &str = "prune: true";

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn two_lost_replicas_of_five_are_replaced_in_one_run() {
    let mut site = Site::installed(&["m1", "r1", "r2", "r3", "r4", "r5"], &["r6", "r7"]).await;
    for (lost, new) in [("r1", "r6"), ("r5", "r7")] {
        site.fleet.power_off(site.id(lost));
        site.hosts.remove(lost);
        site.hosts.insert(new, "");
    }
    site.cluster = PRUNE;
    settle().await;

    site.expect("apply", 0).await;

    assert_has(&site.expect("status", 0).await.stdout, "5 of 5 healthy");
    site.assert_nodes("m1 r2 r3 r4 r6 r7").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn healthy_replicas_leave_after_their_replacements_have_joined_or_the_plan_warns() {
    for lost in [None, Some("r1")] {
        let mut site = Site::installed(&["m1", "r1", "r2", "r3"], &["r4", "r5"]).await;
        if let Some(lost) = lost {
            site.fleet.power_off(site.id(lost));
            settle().await;
        }
        site.hosts = ["m1", "r3", "r4", "r5"].map(|name| (name, "")).into();
        site.order = vec!["m1", "r4", "r5", "r3"];
        site.cluster = PRUNE;

        let plan = site.expect("plan", 3).await.stdout;
        site.expect("apply", 0).await;

        let adds_first =
            plan.rfind("add a replica").unwrap() < plan.find("remove the replica").unwrap();
        assert_eq!(adds_first, lost.is_none(), "{plan}");
        assert_eq!(
            plan.contains("only 1 of its 3 replicas"),
            lost.is_some(),
            "{plan}"
        );
        assert_has(&site.expect("status", 0).await.stdout, "3 of 3 healthy");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_replica_that_is_lost_after_the_plan_is_replaced_by_the_next_run() {
    let mut site = Site::installed(&["m1", "r1", "r2", "r3"], &["r4"]).await;
    site.hosts.remove("r3");
    site.hosts.insert("r4", "");
    site.cluster = PRUNE;
    let lose_during_the_install = async {
        tokio::time::sleep(Duration::from_secs(10)).await;
        site.fleet.power_off(site.id("r3"));
    };

    let (first, ()) = tokio::join!(site.expect("apply", 1), lose_during_the_install);
    let second = site.expect("apply", 0).await;

    assert_has(&first.stderr, "does not answer");
    assert_has(&first.stderr, "run the same command again");
    assert_has(&second.stderr, "remove the lost replica");
    assert_has(&site.expect("status", 0).await.stdout, "3 of 3 healthy");
}

#[tokio::test(start_paused = true)]
async fn a_host_is_pruned_after_msr_was_removed_from_it() {
    let mut site = Site::installed(&["m1", "r1"], &[]).await;
    site.cluster = PRUNE;
    let mut without = site.clone();
    without.hosts.remove("r1");
    site.edits = vec![
        ("role: msr", "role: worker"),
        ("msr: {version: 2.9.27}", ""),
    ];
    site.expect("apply", 0).await;
    without.expect_refusal("apply", "--label-rm").await;
    site.on("r1", "docker rm -f $(docker ps -q -f name=dtr-)")
        .await;

    site.expect("apply", 0).await;
    without.expect("apply", 0).await;

    without.assert_nodes("m1").await;
}

#[tokio::test(start_paused = true)]
async fn the_dead_host_of_the_only_replica_can_be_pruned() {
    let mut site = Site::installed(&["m1", "r1"], &["r2"]).await;
    site.fleet.power_off(site.id("r1"));
    settle().await;
    site.hosts = [("m1", ""), ("r2", "")].into();
    site.expect_refusal("apply", "# r1` to `spec.cluster.remove`")
        .await;
    site.cluster = PRUNE;

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "an empty registry replaces them");
    site.assert_nodes("m1 r2").await;
}

#[tokio::test(start_paused = true)]
async fn only_the_removal_of_the_manager_that_msr_uses_warns() {
    let mut installed = Site::installed(&["m1", "m2", "m3", "r1"], &[]).await;
    installed.cluster = PRUNE;
    // The new address does not reach the installed MSR.
    installed
        .edits
        .push(("msr: {", "msr: {installFlags: [--ucp-url=10.77.1.2], "));
    for (removed, warns) in [("m1", true), ("m3", false)] {
        let mut site = installed.clone();
        site.hosts.remove(removed);

        let plan = site.expect("plan", 3).await;

        assert_eq!(
            plan.stderr.contains("`reconfigure --ucp-url"),
            warns,
            "{}",
            plan.stderr
        );
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_named_node_leaves_a_protected_cluster_with_its_replica() {
    for (is_lost, is_labelled) in [(false, true), (true, true), (false, false), (true, false)] {
        let mut site = Site::installed(&["m1", "r1", "r2", "r3", "w1"], &["r4"]).await;
        site.permit_removal(&["r3"]);
        if !is_labelled {
            let flag = "--label-rm com.mirantis.launchpad.managed";
            site.on("m1", &format!("docker node update {flag} {flag}.dtr r3"))
                .await;
        }
        if is_lost {
            site.fleet.power_off(site.id("r3"));
            settle().await;
        }
        site.hosts.remove("r3");
        site.hosts.insert("r4", "");

        site.expect("apply", 0).await;

        assert_has(&site.expect("status", 0).await.stdout, "3 of 3 healthy");
        site.assert_nodes("m1 r1 r2 r4 w1").await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_replicas_of_nodes_that_are_not_named_stay() {
    let mut site = Site::installed(&["m1", "r1", "r2", "r3", "w1"], &["r4"]).await;
    site.hosts = [("m1", ""), ("r1", "")].into();

    site.permit_removal(&["r3"]);
    site.expect_refusal("apply", "cannot tell which MSR replica")
        .await;

    site.permit_removal(&["w1"]);
    let plan = site.expect("plan", 3).await.stdout;
    assert!(!plan.contains("remove the replica"), "{plan}");

    site.fleet.power_off(site.id("r3"));
    settle().await;
    site.hosts.insert("r2", "");
    site.expect_refusal("apply", "this would destroy the MSR replica")
        .await;
}
