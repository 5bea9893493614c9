//! Tests the messages about a node whose host has another name in the configuration.

use crate::plain_swarm::installed;
use crate::site::{Site, assert_has};
use crate::{Ran, run};

/// Runs a command with a configuration in which the node `w1` has the host name `edge`.
async fn renamed(site: &Site, line: &str) -> Ran {
    let config = site.config().replace("name: w1", "name: edge");
    run(&site.fleet, &config, line).await
}

#[tokio::test(start_paused = true)]
async fn messages_about_a_drained_node_give_both_names() {
    let site = installed(&["m1", "w1", "w2"], &[]).await;
    let drain = "docker node update --availability drain \
                 --label-add com.mirantis.launchpad.drained=true \
                 --label-add com.mirantis.launchpad.mounts='[\"/\"]' w1";
    site.on("m1", drain).await;

    let plan = renamed(&site, "plan").await;
    let partial = renamed(&site, "plan --only w2").await;
    let status = renamed(&site, "status --all").await;

    assert_has(&plan.stdout, "return nodes to service: w1 (host edge)");
    assert_has(&partial.stderr, "the node `w1` (host edge) stays drained");
    assert_has(&status.stdout, "edge: file systems that workloads");
}
