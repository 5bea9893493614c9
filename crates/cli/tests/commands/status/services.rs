//! Tests what `status` says about services and clocks.

use crate::engine::turns::intercept;
use crate::plain_swarm::installed;
use crate::site::{assert_has, settle};

#[tokio::test(start_paused = true)]
async fn a_paused_update_is_reported_although_all_replicas_run() {
    let site = installed(&["m1"], &[]).await;
    let create = "docker service create --quiet --name web --update-order start-first nginx";
    site.on("m1", create).await;
    let before = site.expect("status", 0).await.stdout;
    site.on("m1", "! docker service update --args no-such-program web")
        .await;
    // With `start-first`, a real swarm keeps the old task, which the simulated one has stopped.
    let complete = r#"/usr/bin/docker "$@" | sed 's| 0/1 | 1/1 |'; exit"#;
    intercept(&site, "m1", "docker", "'service ls'*", complete).await;

    let paused = site.expect("status", 0).await.stdout;

    assert_has(&paused, "after failures: web");
    assert_has(&paused, "[paused-update]");
    assert!(!paused.contains("[missing-replicas]"), "{paused}");
    assert!(!before.contains("[paused-update]"), "{before}");
}

#[tokio::test(start_paused = true)]
async fn tasks_on_a_node_that_is_down_do_not_count() {
    let site = installed(&["m1", "w1"], &[]).await;
    for (name, node) in [("db", "w1"), ("web", "m1")] {
        let flags = format!("--name {name} --constraint node.hostname=={node}");
        let create = format!("docker service create --quiet {flags} nginx");
        site.on("m1", &create).await;
    }
    site.fleet.power_off(site.id("w1"));
    settle().await;
    // A real engine lists the last report of the node, and counts its task.
    let edit = "s| 0/1 | 1/1 |; s| Shutdown Shutdown | Shutdown Running |";
    let stale = format!(r#"/usr/bin/docker "$@" | sed '{edit}'; exit"#);
    intercept(&site, "m1", "docker", "service*", &stale).await;
    let list = "docker service ps --format '{{.ID}} {{.DesiredState}} {{.CurrentState}}' db";
    site.on("m1", &format!("{list} | grep -q 'Shutdown Running'"))
        .await;

    let status = site.expect("status --all", 1).await.stdout;

    assert_has(
        &status,
        "services lack replicas: db (0/1) [missing-replicas]",
    );
}

#[tokio::test(start_paused = true)]
async fn a_skewed_clock_is_a_warning() {
    let site = installed(&["m1", "w1", "w2"], &[]).await;
    let ahead = "expr $(/usr/bin/date +%s) + 600; exit";
    intercept(&site, "w2", "date", "+%s.%N", ahead).await;

    let status = site.expect("status", 0).await.stdout;

    assert_has(&status, "warning: w2: the clock is ");
    assert_has(&status, "ahead of those of the other hosts");
}
