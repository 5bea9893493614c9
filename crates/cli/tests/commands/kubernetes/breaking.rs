//! A change that breaks the pods of a controller stops at the first worker, however often it is repeated.

use fake_mke::kubernetes::{Breakage, Kind, Workload};

use super::control_plane::{Client, ControlPlane};
use super::scenarios::Scenario;
use super::{get, kubelet, populate};
use crate::site::fragile::{BREAKING_COMMAND, CURING_COMMAND, break_nodes_with_hosts, is_broken};
use crate::site::{Site, assert_has, settle};

const ROLL: &str = "roll --yes --only worker --drain-timeout 1m --sudo --";

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn fake_pods_survive_a_breaking_change() {
    break_and_cure(None).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs real Kubernetes: ./dev kubernetes"]
async fn real_pods_survive_a_breaking_change() {
    for minor in [20, 34] {
        let servers = ControlPlane::start(minor);
        break_and_cure(Some(&servers.client)).await;
    }
}

/// The first drain moves both pods to w2, so the change of w1 shows only when one of them moves back.
async fn break_and_cure(real: Option<&Client>) {
    let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    let web = Workload {
        replicas: 2,
        on_broken_node: Some(Breakage::InitFails),
        // The stand-in for the kubelets starts pods at once.
        starts_in: std::time::Duration::ZERO,
        ..Workload::new(Kind::ReplicaSet, "web")
    };
    populate(&site, &Scenario::new("breaking", vec![web]), "w1", real);
    break_nodes_with_hosts(&site);
    settle().await;

    let mut printed = String::new();
    for _ in 0..3 {
        printed += &site
            .expect(&format!("{ROLL} {BREAKING_COMMAND}"), 1)
            .await
            .stderr;
        settle().await;

        assert!(!is_broken(&site.fleet, site.id("w2")), "{printed}");
        assert!(ready_pods(&site) > 0, "{printed}");
    }
    assert_has(&printed, "workload-down");

    site.expect(&format!("{ROLL} {CURING_COMMAND}"), 0).await;
    assert_eq!(ready_pods(&site), 2);
}

fn ready_pods(site: &Site) -> usize {
    let mut pods = get(site, "/api/v1/namespaces/breaking/pods");
    pods.retain(|pod| kubelet::is_ready(pod) && pod["metadata"]["deletionTimestamp"].is_null());
    pods.len()
}
