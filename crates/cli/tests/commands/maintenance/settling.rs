//! Tests how long a rollout watches the tasks that have kept running through a change.

use std::time::Duration;

use tokio::time::Instant;

use super::patch::updated;
use crate::site::fragile::{BREAKING_COMMAND, Failure, Fragile, Shape};
use crate::site::kind::Kind;
use crate::site::{Site, assert_has};

const HOSTS: [&str; 7] = ["m1", "w1", "w2", "w3", "w4", "w5", "w6"];

const PATCH: &str = "patch --yes --concurrency 1 --drain-timeout 1m";

const FRAGILE: Fragile = Fragile {
    shape: Shape::Global,
    failure: Failure::Exit(1),
};

async fn swarm() -> Site {
    Site::installed_as(Kind::Debian13, &HOSTS, &[], &[]).await
}

/// Returns the simulated time of a successful run.
async fn duration_of(site: &Site, line: &str) -> Duration {
    let started = Instant::now();
    site.expect(line, 0).await;
    started.elapsed()
}

#[tokio::test(start_paused = true)]
async fn a_patch_that_restarts_nothing_settles_only_twice() {
    let site = swarm().await;
    site.fleet.offer_update("tzdata", "");
    let without_tasks = duration_of(&site, PATCH).await;
    FRAGILE.deploy(&site).await;
    site.fleet.offer_update("tzdata", "");

    let with_tasks = duration_of(&site, PATCH).await;

    let added = with_tasks.saturating_sub(without_tasks).as_secs();
    assert!((8..15).contains(&added), "{added} s");
}

#[tokio::test(start_paused = true)]
async fn a_task_that_dies_soon_after_the_update_of_any_host_fails_the_run() {
    for (host, spared) in [("w1", "w2"), ("w2", "w5"), ("w6", "")] {
        let site = swarm().await;
        FRAGILE.deploy(&site).await;
        let harm = format!("sleep 3; {BREAKING_COMMAND}; docker kill $(docker ps --quiet)");
        let script = format!(
            "touch /root/updated
             [ $(hostname) != {host} ] || setsid sh -c '{harm}' >/dev/null 2>&1 </dev/null &"
        );
        site.fleet.offer_update("tzdata", &script);

        let ran = site.expect(PATCH, 1).await;

        assert_has(&ran.stderr, "[workload-down]");
        assert!(!updated(&site).contains(&spared), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn the_tasks_of_a_manager_settle_during_its_gate() {
    const ROLL: &str = "roll --yes --only m1 -- true";
    let site = swarm().await;
    let without_tasks = duration_of(&site, ROLL).await;
    let service = "docker service create --name agent --mode global busybox sleep 86400";
    site.on("m1", service).await;
    crate::site::settle().await;

    let with_tasks = duration_of(&site, ROLL).await;

    let added = with_tasks.saturating_sub(without_tasks);
    assert!(added < Duration::from_secs(3), "{added:?}");
}

#[tokio::test(start_paused = true)]
async fn the_new_tasks_of_a_worker_settle_while_its_kubelet_is_awaited() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    let service = "docker service create --name agent --mode global busybox sleep 86400";
    site.on("m1", service).await;
    crate::site::settle().await;

    let words = ["roll", "--yes", "--reboot", "--only", "w1"];
    let trace = site.run(&words, None).await.unwrap();

    let time = |event: serde_json::Value| event["at_ms"].as_u64().unwrap();
    let mut events = trace.events();
    let returned = events.rfind(|event| event["step"]["change"] == "return");
    let mut events = trace.events();
    let ended = events.rfind(|event| event["event"] == "step-finished");
    let mut events = trace
        .events()
        .skip_while(|event| Some(event) != returned.as_ref());
    let released = events.find(|event| event["command"] == "list the containers");
    let [returned, released, ended] = [returned, released, ended].map(|it| time(it.unwrap()));
    assert!(released - returned > 3000, "{returned} to {released}");
    assert!(ended - released < 4000, "{released} to {ended}");
    assert!(ended - returned >= 5000, "{returned} to {ended}");
}
