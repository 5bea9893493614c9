//! Rolls two workers, of which the second has a real kubelet and container runtime.
//!
//! A pod's readiness probe looks for a file, which appears after a delay in virtual time. Each
//! request waits until the kubelet has reported that, so the result does not depend on the load.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::cluster::Cluster;
use super::control_plane::{Client, ControlPlane, wait_until};
use super::scenarios::Scenario;
use super::with;
use crate::site::{Site, assert_has};

pub(super) const NODE: &str = "w2";
const NAME: &str = "slow";
const STARTS_IN: Duration = Duration::from_mins(3);
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";

/// The files that the readiness probes look for.
pub(super) struct Probes {
    directory: tempfile::TempDir,
    /// When each pod was first seen on the node.
    started: Mutex<BTreeMap<String, Instant>>,
}

impl Probes {
    /// Lets the probe of a pod succeed when it is due. Returns whether the pod is still changing.
    pub(super) fn is_changing(&self, pod: &Value) -> bool {
        let name = pod["metadata"]["name"].as_str().unwrap();
        let mut started = self.started.lock().unwrap();
        let started = started.entry(name.to_owned()).or_insert_with(Instant::now);
        let is_due = started.elapsed() >= STARTS_IN;
        if is_due {
            std::fs::write(self.directory.path().join(name), "").unwrap();
        }
        pod["metadata"]["deletionTimestamp"].is_string()
            || pod["status"]["phase"] != "Running"
            || is_ready(pod) != is_due
    }

    fn deployment(&self) -> Value {
        let labels = json!({ "app": NAME, "scenario": NAME });
        let probe = ["/busybox", "sh", "-c", "test -e /probes/$POD"];
        let pod = json!({
            "hostNetwork": true,
            "terminationGracePeriodSeconds": 1,
            "volumes": [{ "name": "probes", "hostPath": { "path": self.directory.path() } }],
            "containers": [{
                "name": NAME, "image": "localhost/idle:1", "imagePullPolicy": "Never",
                "env": [{ "name": "POD", "valueFrom": { "fieldRef": { "fieldPath": "metadata.name" } } }],
                "volumeMounts": [{ "name": "probes", "mountPath": "/probes" }],
                "readinessProbe": { "exec": { "command": probe }, "periodSeconds": 1, "timeoutSeconds": 60 },
            }],
        });
        json!({ "metadata": { "name": NAME }, "spec": {
            "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": pod },
        } })
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "needs real Kubernetes and root: ./dev kubernetes"]
async fn real_kubelet_makes_a_rollout_wait_for_a_readiness_probe() {
    let mut servers = ControlPlane::start(34);
    let client = servers.client.clone();
    let site = Site::installed(&["m1", "w1", NODE], &[]).await;
    let mut kubelets = with(&site, |kubernetes| kubernetes.kubelets());
    kubelets.retain(|kubelet| kubelet.node == "w1");
    let mut cluster = Cluster::new(
        &client,
        &Scenario::new(NAME, Vec::new()),
        &kubelets[0],
        crate::EPOCH,
    );
    let probes = Probes {
        directory: tempfile::tempdir().unwrap(),
        started: Mutex::default(),
    };
    client.expect("POST", DEPLOYMENTS, &probes.deployment());
    cluster.expect_pods(NAME, 1);
    servers.start_kubelet(NODE, &format!("scenario={NAME}"));
    cluster.use_real_kubelet(probes);
    add_replica_on_second_node(&client, &mut cluster).await;
    let ready = Arc::new(Mutex::new(Vec::new()));
    let (counts, cluster) = (Arc::clone(&ready), Mutex::new(cluster));
    with(&site, |kubernetes| {
        kubernetes.forward_to(move |request, kubelets| {
            let answer = cluster.lock().unwrap().answer(request, kubelets);
            counts.lock().unwrap().push(ready_pods(&client));
            answer
        });
    });

    let ran = site.expect("roll --yes --reboot --only worker", 0).await;

    assert_has(&ran.stderr, "has 1 of 2 replicas ready");
    let ready = ready.lock().unwrap();
    assert_eq!((ready.iter().min(), ready.last()), (Some(&1), Some(&2)));
}

async fn add_replica_on_second_node(client: &Client, cluster: &mut Cluster) {
    let change = |path: &str, spec| client.expect("PATCH", path, &json!({ "spec": spec }));
    change("/api/v1/nodes/w1", json!({ "unschedulable": true }));
    change(&format!("{DEPLOYMENTS}/{NAME}"), json!({ "replicas": 2 }));
    cluster.expect_pods(NAME, 2);
    tokio::time::sleep(STARTS_IN).await;
    cluster.expect_pods(NAME, 2);
    change("/api/v1/nodes/w1", json!({ "unschedulable": false }));
    assert_eq!(ready_pods(client), 2);
}

/// Waits until the real kubelet has renewed the lease at `path`.
pub(super) fn wait_for_renewal(client: &Client, path: &str) {
    let renewed = || client.send("GET", path, &Value::Null).1["spec"]["renewTime"].clone();
    let first = renewed();
    wait_until(|| match renewed() == first {
        true => Err(format!("the lease is still that of {first}")),
        false => Ok(()),
    });
}

fn ready_pods(client: &Client) -> usize {
    let pods = client.expect("GET", "/api/v1/pods", &Value::Null);
    let serves = |pod: &&Value| is_ready(pod) && pod["metadata"]["deletionTimestamp"].is_null();
    pods["items"]
        .as_array()
        .unwrap()
        .iter()
        .filter(serves)
        .count()
}

/// Returns whether a pod or a node is ready.
pub(super) fn is_ready(object: &Value) -> bool {
    let mut conditions = object["status"]["conditions"]
        .as_array()
        .into_iter()
        .flatten();
    conditions.any(|one| one["type"] == "Ready" && one["status"] == "True")
}
