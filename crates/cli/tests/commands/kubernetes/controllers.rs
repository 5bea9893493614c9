//! Workloads that are scaled, updated or deleted while their nodes are rolled.
//!
//! The scenarios share a real control plane, so their workers need different names.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use fake_mke::kubernetes::{Breakage, Kind, Operator, Workload};

use super::cluster::Cluster;
use super::control_plane::{Client, ControlPlane};
use super::scenarios::Scenario;
use super::{get, kubelet, populate, with};
use crate::site::fragile::{BREAKING_COMMAND, CURING_COMMAND, break_nodes_with_hosts, is_broken};
use crate::site::{Site, assert_has, settle};

const ROLL: &str = "roll --yes --drain-timeout 1m --sudo";
const THREE: &[&str] = &["m1", "w1", "w2", "w3"];

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_scale_up_does_not_hide_pods_that_hang_on_a_changed_node() {
    growing(None).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_stuck_rollout_does_not_stop_a_harmless_change() {
    stuck_rollout(None).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn pods_that_an_operator_no_longer_wants_are_not_awaited() {
    shrinking(None).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs real Kubernetes: ./dev kubernetes"]
async fn real_controllers_may_change_during_a_rollout() {
    for minor in [20, 34] {
        let servers = ControlPlane::start(minor);
        growing(Some(&servers.client)).await;
        stuck_rollout(Some(&servers.client)).await;
        shrinking(Some(&servers.client)).await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_scale_up_does_not_stop_a_harmless_change() {
    for flags in ["worker", "worker --concurrency 2"] {
        let slow = Workload {
            on_broken_node: None,
            starts_in: Duration::from_secs(40),
            ..web(2)
        };
        let trial = Trial::start("harmless", THREE, vec![slow], None).await;

        tokio::join!(
            trial.patch(flags, 0),
            trial.resize_during("w2", &[("web", Some(8))])
        );

        assert_eq!(trial.ready_pods(), 8);
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_ready_pods_of_an_incomplete_workload_are_evicted_one_at_a_time() {
    let trial = Trial::start("incomplete", &THREE[..3], vec![web(3)], None).await;
    trial.site.on("w2", BREAKING_COMMAND).await;
    settle().await;
    trial.resize_during("w2", &[("web", Some(5))]).await;
    settle().await;

    for _ in 0..3 {
        let printed = trial.patch("w1", 1).await;

        assert_eq!(trial.ready_pods(), 2, "{printed}");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_hint_for_pods_that_never_become_ready_lists_the_changed_hosts() {
    // With two workers, the second drain stalls. With three, the wait after it fails.
    for (names, changed) in [(&THREE[..3], "w1"), (THREE, "w1, w2")] {
        let trial = Trial::start("hanging", names, vec![web(2)], None).await;

        let printed = trial.patch("worker", 1).await;

        assert_has(
            &printed,
            &format!("revert or correct the change on {changed}, and"),
        );
    }
}

async fn growing(real: Option<&Client>) {
    let trial = Trial::start("growing", THREE, vec![web(2)], real).await;

    let (printed, ()) = tokio::join!(
        trial.patch("worker", 1),
        trial.resize_during("w2", &[("web", Some(8))])
    );
    let ready = trial.ready_pods();
    let resumed = trial.patch("w3", 1).await;

    assert!(ready >= 2, "{printed}");
    assert_eq!(trial.ready_pods(), ready, "{resumed}");
    assert_has(&printed, "no ready replica on w1: ContainerCreating");
    assert_has(&printed, "revert or correct the change on w1, w2");

    trial
        .site
        .expect(&format!("{ROLL} --only w1,w2 -- {CURING_COMMAND}"), 0)
        .await;
    assert_eq!(trial.ready_pods(), 8);
}

/// The pod of the broken ReplicaSet is listed first.
async fn stuck_rollout(real: Option<&Client>) {
    let revision = |hash: &str, lacks_image| {
        let mut set = Workload {
            lacks_image,
            starts_in: Duration::ZERO,
            ..Workload::new(Kind::ReplicaSet, &format!("wiki-{hash}"))
        };
        set.labels
            .insert("pod-template-hash".to_owned(), hash.to_owned());
        set
    };
    let sets = vec![revision("5d", true), revision("7f", false)];
    let trial = Trial::start("typo", &["m1", "w4", "w5"], sets, real).await;

    trial.patch("worker", 0).await;

    assert_eq!(trial.ready_pods(), 1);
}

async fn shrinking(real: Option<&Client>) {
    let owned = |name, operator, replicas| Workload {
        operator: Some(operator),
        replicas,
        ..Workload::new(Kind::StatefulSet, name)
    };
    let workloads = vec![
        owned("shrunk", Operator::Cluster, 3),
        owned("paused", Operator::Cluster, 1),
        owned("opaque", Operator::Proxy, 2),
    ];
    let trial = Trial::start("shrinking", &["m1", "w6", "w7"], workloads, real).await;
    let sizes = [("shrunk", Some(2)), ("paused", Some(0))];

    tokio::join!(trial.patch("worker", 0), trial.resize_during("w6", &sizes));

    assert_eq!(trial.ready_pods(), 4);

    // Without `scale`, a missing pod may be a fault, until its owner is deleted.
    trial.site.on("w6", CURING_COMMAND).await;
    let (printed, ()) = tokio::join!(
        trial.patch("w6", 1),
        trial.resize_during("w6", &[("opaque", Some(1))])
    );
    assert_has(&printed, "`shrinking/opaque` has 1 of 2 replicas ready");
    trial.resize_during("w6", &[("opaque", None)]).await;
    trial.patch("w7", 0).await;
}

fn web(replicas: usize) -> Workload {
    Workload {
        replicas,
        on_broken_node: Some(Breakage::NoNetwork),
        // The stand-in for the kubelets starts pods at once.
        starts_in: Duration::ZERO,
        ..Workload::new(Kind::ReplicaSet, "web")
    }
}

struct Trial {
    site: Site,
    namespace: &'static str,
    real: Option<Arc<Mutex<Cluster>>>,
}

impl Trial {
    /// Starts the workloads on the first worker.
    async fn start(
        namespace: &'static str,
        names: &[&'static str],
        workloads: Vec<Workload>,
        real: Option<&Client>,
    ) -> Self {
        let site = Site::installed(names, &[]).await;
        let real = populate(&site, &Scenario::new(namespace, workloads), names[1], real);
        for name in &names[1..] {
            site.on(
                name,
                &format!("echo '{BREAKING_COMMAND}; sleep 10' >/root/patch"),
            )
            .await;
        }
        break_nodes_with_hosts(&site);
        settle().await;
        Self {
            site,
            namespace,
            real,
        }
    }

    /// Rolls out a patch that breaks the workloads with `on_broken_node`, and returns the output.
    async fn patch(&self, only: &str, status: u8) -> String {
        let line = format!("{ROLL} --only {only} -- sh /root/patch");
        Box::pin(self.site.expect(&line, status)).await.stderr
    }

    /// Scales workloads as soon as a host has the patch. `None` deletes one.
    async fn resize_during(&self, host: &str, sizes: &[(&str, Option<usize>)]) {
        let patched = async {
            while !is_broken(&self.site.fleet, self.site.id(host)) {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_hours(1), patched)
            .await
            .unwrap();
        for &(name, size) in sizes {
            match (&self.real, size) {
                (Some(cluster), _) => cluster.lock().unwrap().resize(name, size),
                (None, Some(size)) => {
                    with(&self.site, |fake| fake.resize(self.namespace, name, size))
                }
                (None, None) => with(&self.site, |fake| fake.remove(self.namespace, name)),
            }
        }
    }

    fn ready_pods(&self) -> usize {
        let mut pods = get(
            &self.site,
            &format!("/api/v1/namespaces/{}/pods", self.namespace),
        );
        pods.retain(|pod| kubelet::is_ready(pod) && pod["metadata"]["deletionTimestamp"].is_null());
        pods.len()
    }
}
