//! Tests `spec.update.drain`, which decides whether workers are drained for a changed setting.

use fleet::engine::swarm::history::SwarmEvent;
use fleet::engine::swarm::node::Availability;

use crate::site::{Site, assert_has, settle};
use crate::*;

pub(crate) const UNDRAINED: (&str, &str) = ("  mcr:", "  update: {drain: upgrades}\n  mcr:");
const DEBUG: &str = "mcrConfig: {debug: true}";

/// Returns the drains, stops and returns of a host's node so far.
pub(crate) fn history(site: &Site, name: &str) -> Vec<&'static str> {
    let mut seen: Vec<_> = site.fleet.world(|world| {
        let node = world.engine(site.id(name)).membership.clone().unwrap().node;
        let own = world.swarm(0).history.iter().filter(|one| one.node == node);
        own.filter_map(|one| match one.what {
            SwarmEvent::AvailabilitySet(Availability::Drain) => Some("drained"),
            SwarmEvent::AvailabilitySet(_) => Some("active"),
            SwarmEvent::Stopped => Some("stopped"),
            _ => None,
        })
        .collect()
    });
    // Each update of a label also sets the availability.
    let mut is_drained = false;
    seen.retain(|one| {
        *one == "stopped" || std::mem::replace(&mut is_drained, *one == "drained") != is_drained
    });
    seen.dedup();
    seen
}

#[tokio::test(start_paused = true)]
async fn only_workers_are_drained_for_a_setting_unless_that_is_turned_off() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.hosts.insert("w1", DEBUG);
    site.edits.push(UNDRAINED);
    site.expect("apply", 0).await;
    site.hosts.extend([("m1", DEBUG), ("w2", DEBUG)]);
    site.edits.clear();

    let ran = site.expect("apply", 0).await;

    assert_eq!(history(&site, "m1"), ["stopped"]);
    assert_eq!(history(&site, "w1"), ["stopped"]);
    assert_eq!(history(&site, "w2"), ["drained", "stopped", "active"]);
    assert_has(&ran.stderr, "No drain: containers on m1 stop");
}

#[tokio::test(start_paused = true)]
async fn the_worker_that_tests_a_setting_returns_with_its_previous_ones() {
    let hosts = installed().await;
    settle().await;
    let keys = "user: lab}\n    mcrConfig: {labels: [com.docker.shelf=3]}\n";
    let config = CONFIG.replace("user: lab}\n", keys);

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert_has(&ran.stderr, "it is running with the previous ones again");
    assert_has(&ran.stderr, "the drain of this run was undone");
    let is_active = "docker node ls | grep w1 | grep -q Active";
    assert_eq!(hosts.run_script(HostId(0), is_active).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_stopped_engine_is_started_without_a_drain() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("w1", "systemctl stop docker.socket docker").await;

    site.expect("apply", 0).await;

    assert_eq!(history(&site, "w1"), ["stopped"]);
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_does_not_run_without_its_drains() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.insert("w1", DEBUG);
    let saved = site.expect("plan --out plan.json", 3).await;
    site.edits.push(UNDRAINED);

    let given = Given {
        home: Some(saved.home),
        ..Given::default()
    };
    let ran = site.expect_with(given, "apply --plan plan.json", 1).await;

    assert_has(&ran.stderr, "values differ from the plan: w1: restart");
    assert_eq!(sent(&site.fleet).1, 0);
}

#[tokio::test(start_paused = true)]
async fn the_plan_says_that_pods_stay_without_credentials() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.insert("w1", DEBUG);
    let login = "adminUsername: admin, adminPassword: s3cret-of-admin, ";
    site.edits.push((login, ""));

    let plan = site.expect("plan", 3).await;

    assert_has(&plan.stdout, "No eviction: pods stay on drained workers");
}
