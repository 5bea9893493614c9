//! Tests that a node is changed only after its drain is confirmed to be complete, and that a
//! drained node is either returned to service or reported.

use std::time::Duration;

use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;
use fleet::{Fleet, HostId};

use crate::engine::packages::downloads::fail_halfway;
use crate::reset::cleanups::assert_succeeds;
use crate::safety::failed_queries::fail_program;
use crate::{CONFIG, installed, run};

const MANAGER: HostId = HostId(0);
const WORKER: HostId = HostId(1);
const HAS_OLD_ENGINE: &str = "docker version --format '{{.Server.Version}}' | grep -q '^20'";

/// Returns a cluster, and a configuration that upgrades its engines.
async fn outdated() -> (Fleet, String) {
    let hosts = installed().await;
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    tokio::time::sleep(Duration::from_secs(60)).await;
    (hosts, CONFIG.replace("stable-20.10", "stable-25.0"))
}

fn is_cordoned(hosts: &Fleet) -> bool {
    let has_it = |host| hosts.snapshot(host).contains_key("kubernetes");
    [MANAGER, WORKER].into_iter().any(has_it)
}

fn answer(hosts: &Fleet, path: &str, status: u16, time: Option<Duration>) {
    let text = "<html>".to_owned();
    let fault = Fault::ApiAnswers(path.to_owned(), ApiResponse { status, text }, time);
    hosts.schedule_fault(MANAGER, Trigger::At(hosts.elapsed()), fault);
}

#[tokio::test(start_paused = true)]
async fn failed_uncordon_is_reported_and_retried_by_the_next_run() {
    let (hosts, config) = outdated().await;
    let outage = Duration::from_mins(20);
    let watched = hosts.clone();
    tokio::spawn(async move {
        while watched.run_script(WORKER, HAS_OLD_ENGINE).await == 0 {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        answer(&watched, "/api/v1/nodes/w1", 503, Some(outage));
    });

    let failed = run(&hosts, &config, "apply").await;
    tokio::time::sleep(outage).await;
    assert!(is_cordoned(&hosts), "{}", failed.stderr);
    let again = run(&hosts, &config, "apply").await;

    assert_eq!(again.status, 0, "{}", again.stderr);
    assert!(!is_cordoned(&hosts), "{}", again.stderr);
    let named = "cannot return the node `w1` to service";
    assert!(failed.stderr.contains(named), "{}", failed.stderr);
}

#[tokio::test(start_paused = true)]
async fn failed_upgrade_reports_that_the_node_stays_drained() {
    let (hosts, config) = outdated().await;
    fail_halfway(&hosts, WORKER).await;

    let failed = run(&hosts, &config, "apply").await;
    hosts.power_off(WORKER);
    tokio::time::sleep(Duration::from_secs(60)).await;
    let plan = run(&hosts, &config, "plan --allow-unreachable 1").await;

    for (ran, named) in [
        (failed, "10.77.1.11: the node `w1` stays drained"),
        (plan, "the node `w1` (host 10.77.1.11) stays drained"),
    ] {
        assert!(ran.stderr.contains(named), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn failed_task_query_does_not_count_as_drained() {
    let (hosts, config) = outdated().await;
    fail_program(&hosts, MANAGER, "docker", "'node ps'*").await;

    let ran = run(&hosts, &config, "apply --drain-timeout 2m").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    let cause = "cannot read the tasks of the node";
    assert!(ran.stderr.contains(cause), "{}", ran.stderr);
    assert_succeeds(&hosts, WORKER, HAS_OLD_ENGINE).await;
    assert_succeeds(&hosts, MANAGER, "! docker node ls | grep Drain").await;
}

#[tokio::test(start_paused = true)]
async fn unreadable_pod_list_does_not_count_as_drained() {
    let (hosts, config) = outdated().await;
    answer(&hosts, "/api/v1/pods", 200, None);

    let ran = run(&hosts, &config, "apply --drain-timeout 2m").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert_succeeds(&hosts, WORKER, HAS_OLD_ENGINE).await;
    assert!(!is_cordoned(&hosts), "{}", ran.stderr);
}
