//! The plan names the pods that will not run again after the maintenance of their node.

use fake_mke::kubernetes::{Kind, Workload};

use super::control_plane::{Client, ControlPlane};
use super::scenarios::{Scenario, Trouble};
use super::{cause_trouble, populate};
use crate::site::{Site, assert_has, settle};

const ROLL: &str = "roll --yes --reboot --drain-timeout 1m --only";

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_plan_names_a_one_time_pod_without_a_controller() {
    build(None).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_plan_names_a_pod_whose_volume_is_on_a_cordoned_node() {
    parked(None).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs real Kubernetes: ./dev kubernetes"]
async fn real_pods_that_cannot_return_are_named() {
    for minor in [20, 34] {
        let servers = ControlPlane::start(minor);
        build(Some(&servers.client)).await;
        parked(Some(&servers.client)).await;
    }
}

async fn with_build(real: Option<&Client>) -> Site {
    let site = Site::installed(&["m1", "w4", "w5"], &[]).await;
    let build = Workload {
        never_restarts: true,
        ..Workload::new(Kind::Nothing, "build")
    };
    let workloads = vec![build, Workload::new(Kind::Nothing, "shell")];
    populate(&site, &Scenario::new("ci", workloads), "w4", real);
    settle().await;
    site
}

async fn build(real: Option<&Client>) {
    let site = with_build(real).await;

    let other = site.expect(&format!("{ROLL} w5 --dry-run"), 3).await;
    let own = site.expect(&format!("{ROLL} w4"), 0).await;

    assert_has(&own.stderr, "running-job");
    assert_has(&own.stderr, "may never run again: ci/build");
    assert!(!own.stderr.contains("ci/shell"), "{}", own.stderr);
    assert!(!other.stderr.contains("ci/build"), "{}", other.stderr);
}

async fn parked(real: Option<&Client>) {
    let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    let db = Workload {
        has_local_volume: true,
        ..Workload::new(Kind::StatefulSet, "db")
    };
    populate(&site, &Scenario::new("parked", vec![db]), "w1", real);
    settle().await;

    let open = site.expect(&format!("{ROLL} w1 --dry-run"), 3).await;
    cause_trouble(&site, Trouble::NodeIsCordoned, "w1").await;
    let cordoned = site.expect(&format!("{ROLL} w1"), 1).await;

    assert_has(&cordoned.stderr, "will-not-return");
    assert_has(&cordoned.stderr, "parked/db (w1)");
    assert_has(&cordoned.stderr, "`kubectl uncordon w1`");
    assert_has(&open.stdout, "pinned to the node of their data");
    assert!(!open.stderr.contains("will-not-return"), "{}", open.stderr);
}
