//! Tests that only a host that launchpad has pruned from this swarm is added again.

use crate::site::{Site, assert_has, settle};

#[tokio::test(start_paused = true)]
async fn a_pruned_host_discards_its_state_and_joins_again() {
    let mut site = Site::installed(&["m1", "m2", "w1"], &[]).await;
    let all = site.hosts.clone();
    site.hosts.retain(|name, _| *name == "m1");
    site.cluster = "prune: true";
    site.expect("apply", 0).await;
    settle().await;
    site.hosts = all;

    site.expect_refusal("roll --yes --reboot", "was pruned from this swarm")
        .await;
    site.cluster = "protect: true";
    site.expect_refusal("apply", "`spec.cluster.protect` is set")
        .await;
    site.cluster = "";
    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "Destroys the old swarm state of `w1`");
    site.assert_nodes("m1 m2 w1").await;
    settle().await;
    site.expect("roll --yes --only w1 -- true", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_host_without_a_record_keeps_its_state() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.hosts.remove("w2");
    site.cluster = "prune: true";
    site.expect("apply", 0).await;
    site.on("m1", "docker node rm --force w1").await;

    site.expect_refusal("apply", "was removed from this swarm")
        .await;
}
