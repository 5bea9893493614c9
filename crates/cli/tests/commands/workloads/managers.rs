//! Tests when the managers of a plain swarm are drained.

use super::breaking::CRASHES;
use super::*;
use crate::site::kind::Kind;

const MANAGERS: &[&str] = &["m1", "m2", "m3"];

async fn with_web_on_m1(rest: &str) -> Site {
    let site = Site::installed_as(Kind::Channel, MANAGERS, &[], &[]).await;
    let script = format!(
        "set -e; others() {{ for node in m2 m3; do docker node update --availability $1 $node; done; }}
         others pause; docker service create --quiet --name web --replicas 2 {rest}; others active"
    );
    site.on("m1", &script).await;
    site
}

/// Returns the hosts that the plan of a command drains, in order.
async fn drained(site: &Site, line: &str) -> Vec<String> {
    let (command, rest) = line.split_once(' ').unwrap();
    let plan = site
        .expect(&format!("{command} --dry-run --output json {rest}"), 3)
        .await;
    let plan: serde_json::Value = plan.stdout.parse().unwrap();
    let steps = plan["steps"].as_array().unwrap().iter();
    let drains = steps.filter(|step| step["change"] == "drain");
    drains
        .map(|step| step["host"].as_str().unwrap().to_owned())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn managers_are_drained_only_for_steps_that_stop_their_containers() {
    let mut site = Site::installed_as(Kind::Channel, MANAGERS, &[], &[]).await;
    site.make_leader("m2");
    let all = ["m1", "m3", "m2"];

    assert_eq!(drained(&site, "roll --reboot").await, all);
    assert_eq!(drained(&site, "roll -- true").await, [""; 0]);
    site.edits
        .push(("role: manager", "role: manager, mcrConfig: {debug: true}"));
    assert_eq!(drained(&site, "apply --yes").await, all);
    site.edits
        .push(("cluster:", "update: {drain: upgrades}\n  cluster:"));
    assert_eq!(drained(&site, "apply --yes").await, [""; 0]);
    site.edits.clear();
    site.channel = "stable-26.1";
    assert_eq!(drained(&site, "apply --yes").await, all);
}

#[tokio::test(start_paused = true)]
async fn the_only_active_node_is_drained_too() {
    let site = Site::installed_as(Kind::Channel, MANAGERS, &[], &[]).await;
    site.on(
        "m1",
        "for node in m2 m3; do docker node update --availability drain $node; done",
    )
    .await;

    assert_eq!(drained(&site, "roll --reboot --only m1").await, ["m1"]);
    site.expect("roll --yes --reboot", 0).await;
}

#[tokio::test(start_paused = true)]
async fn two_replicas_on_one_manager_never_stop_together() {
    let site = with_web_on_m1("--label fleet.serves nginx").await;

    let ran = site.expect("roll --yes --reboot", 0).await;

    assert_snapshot!(ran.transcript());
    assert_eq!(outages(&site), [""; 0]);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_repair_of_a_bad_patch_ends_with_the_manager_that_was_spared() {
    let site = with_web_on_m1(&format!(
        "--mount type=bind,src=/etc,dst=/host,readonly {CRASHES}"
    ))
    .await;
    site.expect("roll --yes --reboot --sudo -- touch /etc/broken", 1)
        .await;
    site.make_leader("m3");
    settle().await;

    site.expect("roll --yes --reboot --sudo -- rm -f /etc/broken", 0)
        .await;

    assert_eq!(outages(&site), [""; 0]);
}
