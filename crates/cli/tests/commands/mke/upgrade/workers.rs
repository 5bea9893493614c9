//! Tests what an upgrade reports about workers that do not follow the managers.

use std::time::Duration;

use fake_mke::quirk::Quirk;

use crate::Given;
use crate::site::{Site, assert_has, settle};

const PLAIN: (&str, &str) = (
    "mke: {",
    "mke: {upgradeFlags: [--manual-worker-upgrade=false], ",
);

async fn plain_upgrade(names: &[&'static str]) -> Site {
    let mut site = Site::installed(names, &[]).await;
    site.mke = "3.8.12";
    site.edits.push(PLAIN);
    site
}

async fn until_upgraded(site: &Site, name: &str) {
    site.on(
        name,
        "until docker ps -f name=ucp-proxy | grep 3.8.12; do sleep 1; done",
    )
    .await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_plain_upgrade_warns_of_a_second_agent_and_an_unready_node() {
    let site = plain_upgrade(&["m1", "w1"]).await;
    site.on("w1", "docker run --detach --name ucp-worker-agent-z nginx")
        .await;
    let fail = async {
        until_upgraded(&site, "m1").await;
        site.fleet.set_down_in_mke(site.id("w1"), Some("pending"));
    };

    let (ran, ()) = tokio::join!(site.expect("apply", 0), fail);

    assert_has(&ran.stderr, "(waiting for MKE 3.8.12 to be ready on w1)");
    assert_has(&ran.stderr, "[mke-worker-agent]");
    assert_has(&ran.stderr, "[mke-node-ready]");
}

#[tokio::test(start_paused = true)]
async fn a_signal_ends_the_wait_of_a_plain_upgrade() {
    let site = plain_upgrade(&["m1", "w1"]).await;
    site.on("w1", "docker run --detach --name ucp-worker-agent-z nginx")
        .await;
    let (sender, signals) = tokio::sync::mpsc::unbounded_channel();
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };
    let interrupt = async {
        until_upgraded(&site, "w1").await;
        tokio::time::sleep(Duration::from_mins(5)).await;
        sender.send(2).unwrap();
    };

    let (ran, ()) = tokio::join!(site.expect_with(given, "apply", 130), interrupt);

    assert_has(
        &ran.stderr,
        "stopped waiting for MKE 3.8.12 to be ready on w1",
    );
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_plain_upgrade_names_each_failed_worker_with_its_cause() {
    let site = plain_upgrade(&["m1", "w1", "w2"]).await;
    let fail = async {
        until_upgraded(&site, "m1").await;
        site.fleet.power_off(site.id("w2"));
        site.on("w1", "systemctl stop docker.socket docker").await;
    };

    let (ran, ()) = tokio::join!(site.expect("apply", 1), fail);

    assert_has(&ran.stderr, "last seen: its engine is stopped");
    assert_has(&ran.stderr, "run again with `--allow-unreachable 1`");
    site.on("w1", "systemctl start docker").await;
    until_upgraded(&site, "w1").await;
    settle().await;
    let partial = site.expect("apply --allow-unreachable 1", 1).await;
    assert_has(&partial.stderr, "without 1 host (w2)");
    site.fleet.power_on(site.id("w2")).await;
    settle().await;
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_plan_leads_to_an_unknown_hold_label() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet.set_quirk(Quirk::OtherHoldLabel, true);
    site.mke = "3.8.12";
    site.edits = vec![("mke: {", "mke: {upgradeFlags: [--manual-worker-upgrade], ")];
    site.expect("apply", 0).await;

    let manual = site.expect("plan", 0).await;
    site.edits = vec![PLAIN];
    let plain = site.expect("plan", 3).await;

    assert_has(&manual.stderr, "has no label `com.docker.ucp.upgrade-hold`");
    assert_has(&manual.stderr, "`docker node update --label-rm LABEL w1`");
    assert_has(&plain.stdout, "no longer applies");
    site.on("m1", "docker node inspect w1 | grep com.docker.ucp.held")
        .await;
    site.on("m1", "docker node update --label-rm com.docker.ucp.held w1")
        .await;
    settle().await;
    settle().await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn several_hops_only_need_a_drained_worker_to_be_activated() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("m1", "docker node update --availability drain w1")
        .await;
    site.mke = "3.9.7";
    let activate = "docker node update --availability active w1";

    let ran = site
        .expect_refusal("plan --multi-hop", "would miss MKE")
        .await;

    assert_has(
        &ran.stderr,
        &format!("`{activate}` on a manager, then run the same command"),
    );
    site.on("m1", activate).await;
    settle().await;
    site.expect("plan --multi-hop", 3).await;
}
