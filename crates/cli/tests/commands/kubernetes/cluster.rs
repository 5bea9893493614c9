//! The nodes and workloads of one scenario on a real control plane.
//!
//! launchpad and the hosts run in virtual time, but the controllers run in real time. To keep them
//! in step, each request first copies the state of the simulated kubelets to the API server, and
//! waits until the controllers have caught up. Results therefore do not depend on the load.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::http::{Answer, Request};
use fake_mke::kubernetes::{Budget, Cycle, Kind, Kubelet, Limit, Workload};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::control_plane::{Client, wait_until};
use super::kubelet::{self, Probes};
use super::scenarios::Scenario;
use super::{operator, volumes};

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

pub(super) struct Cluster {
    client: Client,
    /// The value of the label `scenario` on all nodes, pods and budgets.
    scenario: &'static str,
    workloads: Vec<Workload>,
    /// The last reported state of each kubelet.
    kubelets: BTreeMap<String, Kubelet>,
    is_settled: bool,
    /// Set if [`kubelet::NODE`] has a real kubelet.
    real: Option<Probes>,
    /// One moment in virtual time, and as Unix time.
    clock: (Instant, Duration),
    /// When each crashing pod was first seen, by its uid.
    created: RefCell<BTreeMap<String, Duration>>,
}

impl Cluster {
    /// Replaces the nodes of the previous scenario with `first`, and starts the workloads there.
    pub(super) fn new(
        client: &Client,
        scenario: &Scenario,
        first: &Kubelet,
        now: Duration,
    ) -> Self {
        let mut cluster = Self {
            client: client.clone(),
            scenario: scenario.name,
            workloads: scenario.workloads.clone(),
            kubelets: BTreeMap::new(),
            is_settled: false,
            real: None,
            clock: (Instant::now(), now),
            created: RefCell::default(),
        };
        client.expect("DELETE", "/api/v1/nodes", &Value::Null);
        client.expect("DELETE", LEASES, &Value::Null);
        cluster.report(first);
        for workload in &scenario.workloads {
            cluster.create_workload(workload, &first.node);
        }
        // The disruption controller must find the owners of the pods.
        cluster.settle();
        for budget in &scenario.budgets {
            cluster.create_budget(budget);
        }
        cluster
    }

    /// Stops standing in for the kubelet of [`kubelet::NODE`].
    pub(super) fn use_real_kubelet(&mut self, probes: Probes) {
        self.real = Some(probes);
    }

    /// Waits for the pods of a workload that the test has created itself. It replaces all others.
    pub(super) fn expect_pods(&mut self, name: &str, replicas: usize) {
        self.workloads = vec![Workload {
            replicas,
            ..Workload::new(Kind::ReplicaSet, name)
        }];
        self.settle();
    }

    /// Scales a ReplicaSet or a custom resource. `None` deletes the custom resource.
    pub(super) fn resize(&mut self, name: &str, replicas: Option<usize>) {
        let workload = self
            .workloads
            .iter_mut()
            .find(|one| one.name == name)
            .unwrap();
        workload.replicas = replicas.unwrap_or(0);
        let path = match workload.operator {
            Some(_) => format!("{}/{name}", operator::collection(workload)),
            None => format!(
                "/apis/apps/v1/namespaces/{}/replicasets/{name}",
                workload.namespace
            ),
        };
        if replicas.is_some() {
            let field = workload.operator.map_or("replicas", |_| "instances");
            let scale = json!({ "spec": { field: replicas } });
            self.client.expect("PATCH", &path, &scale);
        } else {
            self.client.expect("DELETE", &path, &Value::Null);
        }
        self.settle();
    }

    /// Deletes a namespace. No namespace controller runs, so its pods stay.
    pub(super) fn stall_namespace(&self, name: &str) {
        let path = format!("/api/v1/namespaces/{name}");
        self.client.expect("DELETE", &path, &Value::Null);
        let probe = json!({ "metadata": { "name": "probe" } });
        let path = format!("{path}/configmaps?dryRun=All");
        wait_until(|| match self.client.send("POST", &path, &probe) {
            (403, _) => Ok(()),
            (_, body) => Err(format!("the namespace accepts new objects: {body}")),
        });
    }

    /// Passes a request on to the API server.
    pub(super) fn answer(&mut self, request: &Request, kubelets: &[Kubelet]) -> Answer {
        for kubelet in kubelets {
            if self.probes_of(&kubelet.node).is_none() {
                self.report(kubelet);
            }
        }
        let lease = request.path.strip_prefix(&format!("{LEASES}/"));
        if lease.and_then(|node| self.probes_of(node)).is_some() {
            kubelet::wait_for_renewal(&self.client, &request.path);
        }
        if !self.is_settled || self.real.is_some() || !self.created.borrow().is_empty() {
            self.settle();
        }
        let answer = self.client.exchange(&self.scoped(request)).unwrap();
        self.is_settled = request.method == "GET" || answer.status >= 400;
        answer
    }

    /// Hides the pods of earlier scenarios, which no garbage collector removes.
    fn scoped(&self, request: &Request) -> Request {
        let mut request = request.clone();
        if request.path == "/api/v1/pods" {
            let own = format!("labelSelector=scenario%3D{}", self.scenario);
            let query = request.query.unwrap_or_default();
            request.query = Some(match query.contains("labelSelector=") {
                true => query
                    .replace("labelSelector=", &format!("{own},"))
                    .replace(",&", "&"),
                false => format!("{own}&{query}"),
            });
        }
        request
    }

    fn probes_of(&self, node: &str) -> Option<&Probes> {
        self.real.as_ref().filter(|_| node == kubelet::NODE)
    }

    /// Registers a node, renews its lease, and updates its status.
    fn report(&mut self, kubelet: &Kubelet) {
        let name = &kubelet.node;
        let last = self.kubelets.insert(name.clone(), kubelet.clone());
        if last.is_none() {
            let taint = json!({ "key": "com.docker.ucp.manager", "effect": "NoSchedule" });
            let node = json!({
                "metadata": {
                    "name": name,
                    "labels": { "scenario": self.scenario, "name": name },
                    "annotations": { volumes::MANAGED: "true" },
                },
                "spec": { "taints": kubelet.is_manager.then_some([taint]) },
            });
            self.client.expect("POST", "/api/v1/nodes", &node);
            let lease = json!({ "metadata": { "name": name } });
            self.client.expect("POST", LEASES, &lease);
        }
        if last.as_ref() != Some(kubelet) {
            let lease = json!({ "spec": { "renewTime": kubelet.renewed } });
            let path = format!("{LEASES}/{name}");
            self.client.expect("PATCH", &path, &lease);
        }
        let health = |one: &Kubelet| (one.is_ready, one.is_running);
        if last.as_ref().map(health) != Some(health(kubelet)) {
            let ready = if kubelet.is_ready { "True" } else { "Unknown" };
            let room = json!({ "cpu": "8", "memory": "32Gi", "pods": "110" });
            let status = json!({ "status": {
                "capacity": room, "allocatable": room,
                "addresses": [{ "type": "InternalIP", "address": kubelet.address }],
                "conditions": [{ "type": "Ready", "status": ready }],
            } });
            self.try_send("PATCH", &format!("/api/v1/nodes/{name}/status"), &status);
            self.is_settled = false;
        }
    }

    /// Starts and stops pods until the controllers and the scheduler have nothing left to do.
    fn settle(&self) {
        wait_until(|| {
            let (nodes, mut pods) = (self.list("/api/v1/nodes"), self.list("/api/v1/pods"));
            for workload in self.workloads.iter().filter(|one| one.operator.is_some()) {
                operator::reconcile(&self.client, workload, &pods)?;
            }
            let exists = |name: &Value| nodes.iter().any(|one| one["metadata"]["name"] == *name);
            let is_terminating = |pod: &Value| pod["metadata"]["deletionTimestamp"].is_string();
            let busy = pods.iter().filter(|pod| self.run_pod(pod, &pods)).count();
            if busy > 0 {
                return Err(format!("{busy} pods are not running yet: {pods:?}"));
            }
            pods.retain(|pod| {
                !is_terminating(pod)
                    && (exists(&pod["spec"]["nodeName"]) || volumes::is_stranded(pod))
            });
            let count = |app: &Value| {
                let own = |pod: &&Value| pod["metadata"]["labels"]["app"] == *app;
                pods.iter().filter(own).count()
            };
            let workers = nodes.iter().filter(|one| one["spec"]["taints"].is_null());
            for workload in &self.workloads {
                let wanted = match workload.kind {
                    Kind::DaemonSet => workers.clone().count(),
                    Kind::ReplicaSet | Kind::StatefulSet => workload.replicas,
                    // These pods are not replaced. They must exist only at the start.
                    _ => usize::from(self.kubelets.len() == 1),
                };
                if count(&json!(workload.name)) < wanted {
                    return Err(format!("{} lacks pods: {pods:?}", workload.name));
                }
            }
            for budget in self.list(&format!("{}/poddisruptionbudgets", self.policy())) {
                let status = &budget["status"];
                let is_current = status["observedGeneration"] == 1
                    && status["disruptedPods"].is_null()
                    && status["currentHealthy"]
                        == count(&budget["spec"]["selector"]["matchLabels"]["app"]);
                if !is_current {
                    return Err(format!("the budget is out of date: {budget}"));
                }
            }
            Ok(())
        });
    }

    /// Does what a kubelet would do with a pod. Returns whether the pod is still changing.
    fn run_pod(&self, pod: &Value, all: &[Value]) -> bool {
        let Some(node) = pod["spec"]["nodeName"].as_str() else {
            return !volumes::is_stranded(pod);
        };
        if let Some(probes) = self.probes_of(node) {
            return probes.is_changing(pod);
        }
        let kubelet = &self.kubelets[node];
        let text = |key: &str| pod["metadata"][key].as_str().unwrap();
        let (namespace, name) = (text("namespace"), text("name"));
        let path = format!("/api/v1/namespaces/{namespace}/pods/{name}");
        if let Some(cycle) = self
            .cycle(pod, kubelet)
            .filter(|_| pod["metadata"]["deletionTimestamp"].is_null())
        {
            let ready =
                json!({ "type": "Ready", "status": if cycle.is_up() { "True" } else { "False" } });
            let mut status = json!({ "conditions": [ready] });
            cycle.describe(
                pod["spec"]["containers"][0]["name"].as_str().unwrap(),
                &mut status,
            );
            let is_reported = |key: &str| {
                pod["status"]["containerStatuses"][0][key] == status["containerStatuses"][0][key]
            };
            if is_reported("state") && is_reported("restartCount") {
                return false;
            }
            self.try_send(
                "PATCH",
                &format!("{path}/status"),
                &json!({ "status": status }),
            );
        } else if pod["status"]["phase"] == "Running" && kubelet::is_ready(pod) != kubelet.is_ready
        {
            // The node lifecycle controller does this, also for a dead kubelet.
            let ready = json!({ "type": "Ready", "status": if kubelet.is_ready { "True" } else { "False" } });
            let status = json!({ "status": { "conditions": [ready] } });
            self.try_send("PATCH", &format!("{path}/status"), &status);
        } else if !kubelet.is_running {
            return false;
        } else if pod["metadata"]["deletionTimestamp"].is_string() {
            let now = json!({ "gracePeriodSeconds": 0, "preconditions": { "uid": text("uid") } });
            self.try_send("DELETE", &path, &now);
        } else if pod["status"]["phase"] == "Pending" {
            if !volumes::attach(&self.client, pod) {
                return !volumes::is_refused(&self.client, pod, all);
            }
            let ready = json!({ "type": "Ready", "status": "True" });
            let status = json!({ "status": { "phase": "Running", "conditions": [ready] } });
            self.try_send("PATCH", &format!("{path}/status"), &status);
        } else {
            return false;
        }
        true
    }

    /// Returns the state of a pod whose container crashes.
    fn cycle(&self, pod: &Value, kubelet: &Kubelet) -> Option<Cycle> {
        let workload = self
            .workloads
            .iter()
            .find(|one| pod["metadata"]["labels"]["app"] == *one.name)?;
        if workload.crashes.is_none() && workload.on_broken_node.is_none() && !workload.lacks_image
        {
            return None;
        }
        let now = self.clock.1 + self.clock.0.elapsed();
        let created = *self
            .created
            .borrow_mut()
            .entry(pod["metadata"]["uid"].to_string())
            .or_insert(now);
        workload.cycle(created + workload.starts_in, kubelet.broken_since, now)
    }

    fn create_workload(&self, workload: &Workload, first: &str) {
        let (namespace, name) = (&workload.namespace, &workload.name);
        let created = json!({ "metadata": { "name": namespace } });
        self.try_send("POST", "/api/v1/namespaces", &created);
        let mut labels = json!(workload.labels);
        labels["scenario"] = json!(self.scenario);
        let mut pod = json!({
            "containers": [{ "name": name, "image": name }],
            "nodeSelector": { "scenario": self.scenario },
        });
        if workload.has_empty_dir {
            pod["volumes"] = json!([{ "name": "scratch", "emptyDir": {} }]);
        }
        if workload.never_restarts {
            pod["restartPolicy"] = json!("Never");
        }
        if workload.shares_volume || workload.has_local_volume {
            let node = workload.has_local_volume.then_some(first);
            pod["volumes"] = volumes::create(&self.client, namespace, node);
        }
        if workload.is_pinned {
            pod["nodeSelector"]["name"] = json!(first);
            pod["tolerations"] = json!([{ "operator": "Exists" }]);
        }
        let template = |pod| json!({ "metadata": { "labels": labels }, "spec": pod });
        if workload.operator.is_some() {
            return operator::create(&self.client, workload, &template(pod));
        }
        let selector = json!({ "matchLabels": labels });
        let mut set = json!({ "selector": selector, "template": template(pod.clone()) });
        if workload.kind != Kind::DaemonSet {
            set["replicas"] = json!(workload.replicas);
        }
        let (group, resource, spec) = match workload.kind {
            Kind::ReplicaSet => ("apis/apps", "replicasets", set),
            Kind::StatefulSet => ("apis/apps", "statefulsets", set),
            Kind::DaemonSet => ("apis/apps", "daemonsets", set),
            Kind::RunningJob => {
                pod["restartPolicy"] = json!("Never");
                let job = json!({ "backoffLimit": 0, "template": template(pod) });
                ("apis/batch", "jobs", job)
            }
            Kind::Nothing => ("api", "pods", pod),
            Kind::Job | Kind::File => panic!("{:?} needs a real kubelet", workload.kind),
        };
        let object = json!({ "metadata": { "name": name, "labels": labels }, "spec": spec });
        let path = format!("/{group}/v1/namespaces/{namespace}/{resource}");
        self.client.expect("POST", &path, &object);
    }

    fn create_budget(&self, budget: &Budget) {
        let Limit::MinAvailable(count) = budget.limit else {
            panic!("only `minAvailable` is supported");
        };
        let object = json!({
            "metadata": { "name": budget.name, "labels": { "scenario": self.scenario } },
            "spec": { "minAvailable": count, "selector": { "matchLabels": budget.labels } },
        });
        let (policy, namespace) = (self.policy(), &budget.namespace);
        let path = format!("{policy}/namespaces/{namespace}/poddisruptionbudgets");
        self.client.expect("POST", &path, &object);
    }

    fn policy(&self) -> &'static str {
        match self.client.minor {
            ..=20 => "/apis/policy/v1beta1",
            _ => "/apis/policy/v1",
        }
    }

    /// Lists the objects of this scenario.
    fn list(&self, path: &str) -> Vec<Value> {
        let path = format!("{path}?labelSelector=scenario%3D{}", self.scenario);
        let list = self.client.expect("GET", &path, &Value::Null);
        list["items"].as_array().unwrap().clone()
    }

    /// Sends a request that may find its object gone (404), or already there or replaced (409).
    fn try_send(&self, method: &str, path: &str, body: &Value) {
        let (status, body) = self.client.send(method, path, body);
        assert!(matches!(status, ..300 | 404 | 409), "{path}: {body}");
    }
}
