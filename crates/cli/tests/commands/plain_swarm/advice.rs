//! Tests that messages name the real state of a swarm, and the real cause of a problem.

use super::installed;
use crate::engine::turns::intercept;
use crate::site::{assert_has, settle};

#[tokio::test(start_paused = true)]
async fn status_ignores_the_services_of_former_managers() {
    let site = installed(&["m1", "m2", "m3"], &[]).await;
    site.on(
        "m1",
        "docker service create -d --name obsolete --constraint node.hostname==none nginx",
    )
    .await;
    for name in ["m2", "m3"] {
        site.fleet.power_off(site.id(name));
    }
    settle().await;
    site.expect("recover --lost m2,m3 --yes", 0).await;
    site.on("m1", "docker service rm obsolete").await;
    site.on(
        "m1",
        "docker service create -d --name wanted --constraint node.hostname==none nginx",
    )
    .await;
    for name in ["m2", "m3"] {
        site.fleet.power_on(site.id(name)).await;
    }
    settle().await;
    intercept(&site, "m1", "curl", "*/info*", "sleep 2").await;

    let status = site.expect("status", 1).await.stdout;

    assert_has(&status, "wanted (0/1)");
    assert!(!status.contains("obsolete"), "{status}");
}

#[tokio::test(start_paused = true)]
async fn status_does_not_call_a_host_lost_that_has_joined_again() {
    let site = installed(&["m1", "w1"], &[]).await;
    site.wipe("w1").await;
    site.expect("apply", 0).await;

    let status = site.expect("status", 1).await.stdout;

    assert_has(&status, "[old-node]");
    assert_has(&status, "`spec.cluster.remove`");
    assert!(!status.contains("[host-lost]"), "{status}");
}

#[tokio::test(start_paused = true)]
async fn recover_says_that_a_manager_is_drained() {
    let site = installed(&["m1", "m2"], &[]).await;
    site.on("m1", "docker node update --availability drain m1")
        .await;
    site.wipe("m2").await;

    let recovered = site.expect("recover --lost m2 --yes", 0).await;

    assert_has(
        &recovered.stderr,
        "`docker node update --availability active m1`",
    );
}

#[tokio::test(start_paused = true)]
async fn a_rejected_option_is_blamed_on_the_configuration_that_has_it() {
    let mut site = installed(&["m1"], &[]).await;
    site.hosts.insert("m1", "mcrConfig: {no-such-key: true}");

    site.expect_refusal("apply", "`mcrConfig` has `no-such-key`")
        .await;
}
