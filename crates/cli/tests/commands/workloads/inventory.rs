//! Tests what counts as data, and what else ties a service to its node.

use super::storage::{
    DATABASE, VOLUME, assert_intact, assert_runs_on, create_on, disposable, swarm,
};
use super::*;

const ROLL_W1: &str = "roll --yes --reboot --only w1";
const ANONYMOUS: &str = "--mount type=volume,dst=/data";
const WRITE: &str = "for it in /var/lib/docker/volumes/*/_data; do echo row >$it/table; done";

#[tokio::test(start_paused = true)]
async fn an_anonymous_volume_with_data_costs_only_its_own_host() {
    let mut site = swarm(TWO).await;
    create_on(&site, "w1", "db", ANONYMOUS).await;
    site.on("w1", WRITE).await;
    let before = boot_ids(&site);

    let status = site.expect("status", 0).await;
    let ran = site.expect(ROLL, 1).await;

    assert_has(&status.stdout, "anonymous volume at /data");
    assert_has(&ran.stderr, "`db:/data`");
    assert_eq!(rebooted(&site, &before), ["w2"]);
    site.on("w1", "grep row /var/lib/docker/volumes/*/_data/table")
        .await;
    site.edits.push(disposable("db:/data"));
    site.expect(ROLL_W1, 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_refusal_names_every_service_that_causes_it() {
    let site = swarm(TWO).await;
    for name in ["cache", "queue"] {
        create_on(&site, "w1", name, ANONYMOUS).await;
    }
    site.on("w1", WRITE).await;

    let refused = site.expect_refusal(ROLL_W1, "for 2 reasons").await;

    assert_has(&refused.stderr, "`cache:/data`");
    assert_has(&refused.stderr, "`queue:/data`");
}

#[tokio::test(start_paused = true)]
async fn an_unused_anonymous_volume_stops_nothing() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", ANONYMOUS).await;

    let ran = site.expect(ROLL, 0).await;

    assert!(!ran.stderr.contains("anonymous"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn an_ignored_service_stays_with_its_data() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", DATABASE).await;

    site.expect(&format!("{ROLL_W1} --ignore-workload db"), 0)
        .await;
    settle().await;

    assert_intact(&site, "w1").await;
}

#[tokio::test(start_paused = true)]
async fn disposable_data_moves_even_with_protect() {
    for entry in ["db", "data", "db:/data"] {
        let mut site = swarm(TWO).await;
        create_on(&site, "w1", "db", VOLUME).await;
        site.cluster = "protect: true";
        site.edits.push(disposable(entry));

        site.expect(ROLL_W1, 0).await;

        site.on("w1", "! docker ps | grep db").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_service_waits_for_the_only_node_with_its_image() {
    let site = swarm(TWO).await;
    let build = "docker pull nginx && docker tag nginx built-here:1";
    site.on("w1", build).await;
    let start = "docker node update --availability pause w2 && \
                 docker service create --quiet --name app --constraint node.role==worker \
                 built-here:1 && docker node update --availability active w2";
    site.on("m1", start).await;

    let ran = site.expect(ROLL, 0).await;

    assert_has(&ran.stderr, "image built-here:1");
    assert_runs_on(&site, "w1", "app").await;
}

#[tokio::test(start_paused = true)]
async fn the_plan_says_that_a_host_port_gets_another_address() {
    let site = swarm(TWO).await;
    let flags = "--publish mode=host,published=8080,target=80";
    create_on(&site, "w1", "proxy", flags).await;

    let plan = site.expect(&format!("{ROLL_W1} --dry-run"), 3).await;

    assert_has(&plan.stdout, "proxy (port 8080)");
}
