//! Kubernetes on a swarm of one manager and two workers, with a virtual clock.

mod store;
mod version;

use std::time::Duration;

use fake_mke::http::{Answer, Body, Request};
use fake_mke::kubernetes::{Budget, Call, Kind, Kubernetes, Limit, Member, Workload};
use serde_json::{Value, json};

/// A cluster whose clock and node reachability the test controls.
struct Cluster {
    kubernetes: Kubernetes,
    now: Duration,
    members: Vec<Member>,
}

impl Cluster {
    fn new() -> Self {
        let now = Duration::from_secs(1_795_000_000);
        let member = |name: &str, number: u8| Member {
            id: format!("node-{number}"),
            host_name: name.to_owned(),
            address: format!("10.0.0.{number}"),
            is_manager: number == 1,
            silent_since: None,
        };
        let mut cluster = Self {
            kubernetes: Kubernetes::new(now),
            now,
            members: vec![member("m1", 1), member("W1.lab", 2), member("w2", 3)],
        };
        cluster.wait(10);
        cluster
    }

    fn wait(&mut self, seconds: u64) {
        self.now += Duration::from_secs(seconds);
        self.kubernetes.observe(self.now, &self.members);
    }

    fn fall_silent(&mut self, member: usize) {
        self.members[member].silent_since = Some(self.now);
        self.wait(0);
    }

    fn send(&mut self, release: &str, request: Request) -> Answer {
        self.kubernetes.observe(self.now, &self.members);
        let release = release.to_owned();
        self.kubernetes.answer(&Call { request, release })
    }

    fn ask(&mut self, method: &str, target: &str, body: &Value) -> (u16, Value) {
        let answer = self.send("3.8.8", request(method, target, body));
        (answer.status, document(&answer))
    }

    fn get(&mut self, target: &str) -> Value {
        let (status, document) = self.ask("GET", target, &Value::Null);
        assert_eq!(status, 200, "{target}: {document}");
        document
    }

    fn patch(&mut self, node: &str, patch: &Value) -> (u16, Value) {
        self.ask("PATCH", &format!("/api/v1/nodes/{node}"), patch)
    }

    fn cordon(&mut self, node: &str) {
        let patch = json!({ "spec": { "unschedulable": true } });
        assert_eq!(self.patch(node, &patch).0, 200);
    }

    fn evict(&mut self, pod: &str) -> (u16, Value) {
        let (namespace, name) = pod.split_once('/').unwrap();
        let target = format!("/api/v1/namespaces/{namespace}/pods/{name}/eviction");
        self.ask("POST", &target, &eviction("policy/v1", name))
    }

    /// Creates the ReplicaSet `web`, waits until it is ready, and returns the pod names.
    fn web(&mut self, replicas: usize, nodes: &[&str]) -> Vec<String> {
        self.kubernetes.run(Workload {
            replicas,
            nodes: nodes.iter().map(|&node| node.to_owned()).collect(),
            ..Workload::new(Kind::ReplicaSet, "web")
        });
        self.wait(5);
        self.names("/api/v1/namespaces/default/pods")
    }

    fn names(&mut self, target: &str) -> Vec<String> {
        let list = self.get(target);
        let items = list["items"].as_array().unwrap().iter();
        let name = |item: &Value| {
            let metadata = &item["metadata"];
            let name = metadata["name"].as_str().unwrap();
            match metadata["namespace"].as_str() {
                Some(namespace) => format!("{namespace}/{name}"),
                None => name.to_owned(),
            }
        };
        items.map(name).collect()
    }

    fn condition(&mut self, node: &str) -> (String, String) {
        let node = self.get(&format!("/api/v1/nodes/{node}"));
        let conditions = node["status"]["conditions"].as_array().unwrap();
        let ready = conditions
            .iter()
            .find(|one| one["type"] == "Ready")
            .unwrap();
        let text = |field: &str| ready[field].as_str().unwrap().to_owned();
        (text("status"), text("reason"))
    }
}

fn request(method: &str, target: &str, body: &Value) -> Request {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    Request {
        method: method.to_owned(),
        path: path.to_owned(),
        query: (!query.is_empty()).then(|| query.to_owned()),
        content_type: Some("application/strategic-merge-patch+json".to_owned()),
        body: if body.is_null() {
            Vec::new()
        } else {
            body.to_string().into_bytes()
        },
        ..Request::default()
    }
}

fn document(answer: &Answer) -> Value {
    match &answer.body {
        Body::Json(bytes) => serde_json::from_slice(bytes).unwrap(),
        other => json!(format!("{other:?}")),
    }
}

fn eviction(version: &str, name: &str) -> Value {
    json!({
        "apiVersion": version, "kind": "Eviction",
        "metadata": { "name": name, "namespace": "default" },
    })
}

fn budget(name: &str, limit: Limit) -> Budget {
    let labels = [("app".to_owned(), "web".to_owned())].into();
    Budget {
        labels,
        ..Budget::new(name, limit)
    }
}

#[test]
fn nodes_have_lowercase_names_and_role_labels() {
    let mut cluster = Cluster::new();

    assert_eq!(cluster.names("/api/v1/nodes"), ["m1", "w1.lab", "w2"]);
    let managers = "/api/v1/nodes?labelSelector=node-role.kubernetes.io%2Fmaster%3D";
    assert_eq!(cluster.names(managers), ["m1"]);
    let worker = cluster.get("/api/v1/nodes/w1.lab");
    assert_eq!(worker["status"]["addresses"][0]["address"], "10.0.0.2");
    assert_eq!(worker["spec"], json!({}));
    let (status, missing) = cluster.ask("GET", "/api/v1/nodes/W1.lab", &Value::Null);
    assert_eq!(
        (status, missing["message"].as_str()),
        (404, Some("nodes \"W1.lab\" not found"))
    );
}

#[test]
fn node_status_is_unknown_after_40_seconds_without_a_heartbeat() {
    let mut cluster = Cluster::new();
    cluster.fall_silent(1);

    cluster.wait(39);
    assert_eq!(cluster.condition("w1.lab").0, "True");
    cluster.wait(1);
    let unknown = ("Unknown".to_owned(), "NodeStatusUnknown".to_owned());
    assert_eq!(cluster.condition("w1.lab"), unknown);

    cluster.members[1].silent_since = None;
    assert_eq!(cluster.condition("w1.lab").0, "True");
}

#[test]
fn pods_of_a_removed_node_are_rescheduled() {
    let mut cluster = Cluster::new();
    cluster.web(2, &["w2"]);
    cluster.members.pop();

    cluster.wait(5);

    assert_eq!(cluster.names("/api/v1/nodes"), ["m1", "w1.lab"]);
    assert_eq!(cluster.kubernetes.pods_on("w1.lab").len(), 2);
}

#[test]
fn lost_node_pods_are_replaced_after_five_minutes_and_deleted_on_recovery() {
    let mut cluster = Cluster::new();
    let old = cluster.web(1, &["w2"]);
    cluster.fall_silent(2);

    cluster.wait(339);
    assert_eq!(cluster.names("/api/v1/namespaces/default/pods"), old);
    cluster.wait(1);
    assert_eq!(cluster.kubernetes.pods_on("w1.lab").len(), 1);
    cluster.wait(600);
    assert_eq!(cluster.kubernetes.pods_on("w2"), old);

    cluster.members[2].silent_since = None;
    cluster.wait(0);
    assert_eq!(cluster.kubernetes.pods_on("w2").len(), 0);
}

#[test]
fn a_patch_cordons_and_uncordons() {
    let mut cluster = Cluster::new();
    let before = cluster.get("/api/v1/nodes/w2");

    let patch = json!({
        "spec": { "unschedulable": true }, "metadata": { "annotations": { "by": "launchpad" } },
    });
    let (status, node) = cluster.patch("w2", &patch);

    assert_eq!(status, 200);
    assert_eq!(node["spec"]["unschedulable"], true);
    assert_eq!(node["metadata"]["annotations"]["by"], "launchpad");
    assert_ne!(
        node["metadata"]["resourceVersion"],
        before["metadata"]["resourceVersion"]
    );
    assert_eq!(
        cluster.patch("w2", &patch).1,
        node,
        "nothing is changed twice"
    );
    assert_eq!(cluster.kubernetes.cordoned().collect::<Vec<_>>(), ["w2"]);

    let undo = json!({
        "spec": { "unschedulable": null }, "metadata": { "annotations": { "by": null } },
    });
    let (_, node) = cluster.patch("w2", &undo);
    assert_eq!(node["spec"], before["spec"]);
    assert_eq!(
        node["metadata"]["annotations"],
        before["metadata"]["annotations"]
    );
}

#[test]
fn a_patch_of_an_older_version_is_a_conflict() {
    let mut cluster = Cluster::new();
    let version = cluster.get("/api/v1/nodes/w2")["metadata"]["resourceVersion"].clone();
    let patch = |unschedulable: bool| {
        json!({
            "metadata": { "resourceVersion": version },
            "spec": { "unschedulable": unschedulable },
        })
    };
    assert_eq!(cluster.patch("w2", &patch(true)).0, 200);

    let (status, refusal) = cluster.patch("w2", &patch(false));

    assert_eq!(
        (status, refusal["reason"].as_str()),
        (409, Some("Conflict"))
    );
    let text = refusal["message"].as_str().unwrap();
    assert!(
        text.contains("the object has been modified; please apply"),
        "{text}"
    );
}

#[test]
fn a_kubelet_changes_the_version_of_its_node_every_five_minutes() {
    let mut cluster = Cluster::new();
    let version = |cluster: &mut Cluster| {
        cluster.get("/api/v1/nodes/w2")["metadata"]["resourceVersion"].clone()
    };
    let first = version(&mut cluster);

    cluster.wait(200);
    assert_eq!(version(&mut cluster), first);
    cluster.wait(100);
    assert_ne!(version(&mut cluster), first);
}

#[test]
fn patches_that_cannot_be_applied_are_refused() {
    let mut cluster = Cluster::new();
    let cordon = json!({ "spec": { "unschedulable": true } });
    let taint = json!({ "spec": { "taints": [] } });
    let text = json!({ "spec": { "unschedulable": "yes" } });

    let mut plain = request("PATCH", "/api/v1/nodes/w2", &cordon);
    plain.content_type = Some("application/json".to_owned());
    assert_eq!(cluster.send("3.8.8", plain).status, 415);
    assert_eq!(cluster.patch("w9", &cordon).0, 404);
    assert_eq!(cluster.patch("w2", &text).0, 400);
    assert_eq!(cluster.patch("w2", &taint).0, 501);
    assert_eq!(cluster.kubernetes.cordoned().count(), 0);
}

#[test]
fn pods_of_mke_are_on_every_node() {
    let mut cluster = Cluster::new();

    let on = |node: &str| format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{node}");
    let worker = cluster.get(&on("w2"));
    let pods = worker["items"].as_array().unwrap();

    assert_eq!(pods.len(), 1);
    assert_eq!(
        pods[0]["metadata"]["ownerReferences"][0]["kind"],
        "DaemonSet"
    );
    assert_eq!(cluster.names(&on("m1")).len(), 4);
}

#[test]
fn pods_expose_the_fields_needed_for_a_drain() {
    let mut cluster = Cluster::new();
    let place = |kind, name: &str| Workload {
        nodes: vec!["w2".to_owned()],
        ..Workload::new(kind, name)
    };
    cluster.kubernetes.run(Workload {
        has_empty_dir: true,
        grace: Duration::from_secs(90),
        ..place(Kind::StatefulSet, "db")
    });
    cluster.kubernetes.run(place(Kind::Nothing, "alone"));
    cluster.kubernetes.run(place(Kind::Job, "backup"));
    cluster.kubernetes.run(place(Kind::File, "etcd"));
    cluster.wait(5);

    let db = cluster.get("/api/v1/namespaces/default/pods/db-0");
    assert_eq!(db["spec"]["terminationGracePeriodSeconds"], 90);
    assert_eq!(db["spec"]["volumes"][1]["emptyDir"], json!({}));
    assert_eq!(db["metadata"]["ownerReferences"][0]["controller"], true);
    let alone = cluster.get("/api/v1/namespaces/default/pods/alone");
    assert_eq!(alone["metadata"].get("ownerReferences"), None);
    assert_eq!(alone["status"]["conditions"][0]["status"], "True");
    let done = cluster.names("/api/v1/pods?fieldSelector=status.phase=Succeeded");
    assert!(
        done.len() == 1 && done[0].starts_with("default/backup-"),
        "{done:?}"
    );
    let mirror = cluster.get("/api/v1/namespaces/default/pods/etcd-w2");
    assert!(mirror["metadata"]["annotations"]["kubernetes.io/config.mirror"].is_string());
}

#[test]
fn pod_list_is_paginated() {
    let mut cluster = Cluster::new();
    let all = cluster.web(5, &[]);
    let target = "/api/v1/namespaces/default/pods?limit=2";

    let first = cluster.get(target);
    assert_eq!(first["metadata"]["remainingItemCount"], 3);
    let mut found = cluster.names(target);
    let mut token = first["metadata"]["continue"].clone();
    while let Some(next) = token
        .as_str()
        .map(|token| format!("{target}&continue={token}"))
    {
        found.extend(cluster.names(&next));
        token = cluster.get(&next)["metadata"]["continue"].clone();
    }

    assert_eq!(found, all);
    assert_eq!(
        cluster
            .ask("GET", &format!("{target}&continue=x"), &Value::Null)
            .0,
        400
    );
    assert_eq!(
        cluster.ask("GET", "/api/v1/pods?limit=x", &Value::Null).0,
        400
    );
    assert_eq!(
        cluster
            .ask("GET", "/api/v1/pods?fieldSelector=a=b", &Value::Null)
            .0,
        400
    );
    assert_eq!(
        cluster.ask("GET", "/api/v1/pods?watch=1", &Value::Null).0,
        501
    );
}

#[test]
fn evicted_pod_terminates_and_is_rescheduled() {
    let mut cluster = Cluster::new();
    let pod = cluster.web(1, &["w2"]).remove(0);
    cluster.cordon("w2");

    let (status, answer) = cluster.evict(&pod);

    assert_eq!((status, answer["status"].as_str()), (201, Some("Success")));
    let (namespace, name) = pod.split_once('/').unwrap();
    let target = format!("/api/v1/namespaces/{namespace}/pods/{name}");
    assert_eq!(
        cluster.get(&target)["metadata"]["deletionGracePeriodSeconds"],
        30
    );
    assert_eq!(cluster.kubernetes.pods_on("w1.lab").len(), 1);
    assert_eq!(cluster.evict(&pod).0, 201, "once more does no harm");
    cluster.wait(2);
    assert_eq!(cluster.kubernetes.pods_on("w2").len(), 0);
    assert_eq!(cluster.evict(&pod).0, 404);
}

#[test]
fn pod_stays_pending_without_a_schedulable_node() {
    let mut cluster = Cluster::new();
    let pod = cluster.web(1, &["w2"]).remove(0);
    cluster.cordon("w1.lab");
    cluster.cordon("w2");

    cluster.evict(&pod);
    cluster.wait(60);

    let pending = "/api/v1/pods?fieldSelector=status.phase=Pending,spec.nodeName=";
    assert_eq!(cluster.names(pending).len(), 1);
    let undo = json!({ "spec": { "unschedulable": false } });
    cluster.patch("w1.lab", &undo);
    assert_eq!(cluster.kubernetes.pods_on("w1.lab").len(), 1);
}

#[test]
fn stateful_pod_is_recreated_after_the_old_one_terminates() {
    let mut cluster = Cluster::new();
    cluster.kubernetes.run(Workload {
        nodes: vec!["w2".to_owned()],
        ends_in: Duration::from_secs(20),
        ..Workload::new(Kind::StatefulSet, "db")
    });
    cluster.wait(5);
    cluster.cordon("w2");
    let target = "/api/v1/namespaces/default/pods/db-0";
    let old = cluster.get(target)["metadata"]["uid"].clone();

    cluster.evict("default/db-0");
    cluster.wait(19);
    assert_eq!(cluster.get(target)["metadata"]["uid"], old);
    cluster.wait(1);

    assert_ne!(cluster.get(target)["metadata"]["uid"], old);
    assert_eq!(cluster.kubernetes.pods_on("w1.lab"), ["default/db-0"]);
}

#[test]
fn a_pod_with_a_finalizer_never_ends() {
    let mut cluster = Cluster::new();
    cluster.kubernetes.run(Workload {
        has_finalizer: true,
        nodes: vec!["w2".to_owned()],
        ..Workload::new(Kind::Nothing, "stuck")
    });
    cluster.wait(5);

    assert_eq!(cluster.evict("default/stuck").0, 201);
    cluster.wait(3600);

    assert_eq!(cluster.kubernetes.pods_on("w2"), ["default/stuck"]);
}

#[test]
fn a_budget_forbids_an_eviction_until_enough_pods_are_healthy() {
    let mut cluster = Cluster::new();
    let pods = cluster.web(2, &["w2"]);
    cluster
        .kubernetes
        .protect(budget("web", Limit::MinAvailable(1)));
    cluster.wait(1);
    cluster.cordon("w2");
    assert_eq!(cluster.evict(&pods[0]).0, 201);

    let name = pods[1].split_once('/').unwrap().1;
    let target = format!("/api/v1/namespaces/default/pods/{name}/eviction");
    let answer = cluster.send(
        "3.8.8",
        request("POST", &target, &eviction("policy/v1", name)),
    );

    let refusal = document(&answer);
    assert_eq!((answer.status, answer.retry_after), (429, None));
    assert_eq!(
        refusal["message"],
        "Cannot evict pod as it would violate the pod's disruption budget."
    );
    assert_eq!(
        refusal["details"]["causes"],
        json!([{
            "reason": "DisruptionBudget",
            "message": "The disruption budget web needs 1 healthy pods and has 1 currently",
        }])
    );
    cluster.wait(3);
    assert_eq!(
        cluster.evict(&pods[1]).0,
        201,
        "the other pod is ready elsewhere"
    );
}

#[test]
fn eviction_under_a_new_budget_returns_retry_after_ten_seconds() {
    let mut cluster = Cluster::new();
    let pod = cluster.web(2, &["w2"]).remove(0);
    cluster
        .kubernetes
        .protect(budget("web", Limit::MinAvailable(1)));
    let name = pod.split_once('/').unwrap().1;
    let target = format!("/api/v1/namespaces/default/pods/{name}/eviction");

    let answer = cluster.send(
        "3.8.8",
        request("POST", &target, &eviction("policy/v1", name)),
    );

    assert_eq!((answer.status, answer.retry_after), (429, Some(10)));
    assert_eq!(document(&answer)["details"]["retryAfterSeconds"], 10);
}

#[test]
fn several_budgets_are_an_internal_error() {
    let mut cluster = Cluster::new();
    let pod = cluster.web(3, &["w2"]).remove(0);
    for name in ["one", "two"] {
        cluster
            .kubernetes
            .protect(budget(name, Limit::MinAvailable(1)));
    }
    cluster.wait(1);

    let (status, answer) = cluster.evict(&pod);

    assert_eq!((status, answer["code"].as_u64()), (500, Some(500)));
    assert_eq!(answer["status"], "Failure");
    assert_eq!(cluster.kubernetes.pods_on("w2").len(), 3);
    cluster.kubernetes.unprotect("default", "two");
    assert_eq!(cluster.evict(&pod).1["status"], "Success");
}

#[test]
fn eviction_with_the_uid_of_another_pod_is_a_conflict() {
    let mut cluster = Cluster::new();
    let pod = cluster.web(1, &["w2"]).remove(0);
    let name = pod.strip_prefix("default/").unwrap();
    let mut body = eviction("policy/v1", name);
    body["deleteOptions"] = json!({ "preconditions": { "uid": "another" } });

    let target = format!("/api/v1/namespaces/default/pods/{name}/eviction");

    assert_eq!(cluster.ask("POST", &target, &body).0, 409);
}

#[test]
fn lease_is_renewed_only_while_the_kubelet_runs() {
    let mut cluster = Cluster::new();
    let lease = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/w2";
    let first = cluster.get(lease);

    cluster.wait(10);
    let second = cluster.get(lease);
    cluster.kubernetes.stop_kubelet("w2");
    cluster.wait(30);

    assert_ne!(first, second);
    assert_eq!(cluster.get(lease), second);
    assert_eq!(cluster.condition("w2").0, "True");
}

#[test]
fn budget_status_matches_the_disruption_controller() {
    let mut cluster = Cluster::new();
    cluster.web(3, &[]);
    cluster.kubernetes.run(Workload {
        labels: [("app".to_owned(), "bare".to_owned())].into(),
        ..Workload::new(Kind::Nothing, "bare")
    });
    for (name, limit) in [
        ("a", Limit::MinAvailable(2)),
        ("b", Limit::MinAvailablePercent(50)),
        ("c", Limit::MaxUnavailable(1)),
        ("d", Limit::MaxUnavailablePercent(50)),
        ("e", Limit::MinAvailable(3)),
    ] {
        cluster.kubernetes.protect(budget(name, limit));
    }
    cluster
        .kubernetes
        .protect(Budget::new("bare", Limit::MaxUnavailable(1)));
    cluster.wait(5);

    let list = cluster.get("/apis/policy/v1/poddisruptionbudgets");

    let items = list["items"].as_array().unwrap().iter();
    let allowed: Vec<(&str, u64, u64)> = items
        .map(|item| {
            let status = |field: &str| item["status"][field].as_u64().unwrap();
            let name = item["metadata"]["name"].as_str().unwrap();
            (name, status("desiredHealthy"), status("disruptionsAllowed"))
        })
        .collect();
    assert_eq!(
        allowed,
        [
            ("a", 2, 1),
            ("b", 2, 1),
            ("bare", 0, 0),
            ("c", 2, 1),
            ("d", 1, 2),
            ("e", 3, 0)
        ]
    );
}

#[test]
fn eviction_in_a_terminating_namespace_is_forbidden() {
    let mut cluster = Cluster::new();
    cluster.kubernetes.run(Workload {
        namespace: "old".to_owned(),
        has_finalizer: true,
        ..Workload::new(Kind::ReplicaSet, "web")
    });
    cluster.wait(5);
    let pod = cluster.names("/api/v1/namespaces/old/pods").remove(0);
    cluster.kubernetes.end_namespace("old");

    let name = pod.split_once('/').unwrap().1;
    let target = format!("/api/v1/namespaces/old/pods/{name}/eviction");
    let body = json!({ "metadata": { "name": name } });
    let (status, refusal) = cluster.ask("POST", &target, &body);

    assert_eq!(status, 403);
    assert_eq!(
        refusal["details"]["causes"][0]["reason"],
        "NamespaceTerminating"
    );
    assert_eq!(cluster.names("/api/v1/namespaces/old/pods"), [pod]);
}

#[test]
fn a_dry_run_changes_nothing() {
    let mut cluster = Cluster::new();
    let pod = cluster.web(1, &["w2"]).remove(0);
    let before = cluster.kubernetes.clone();
    let name = pod.split_once('/').unwrap().1;
    let pod = format!("/api/v1/namespaces/default/pods/{name}");
    let cordon = json!({ "spec": { "unschedulable": true } });

    let evicted = cluster.ask(
        "POST",
        &format!("{pod}/eviction?dryRun=All"),
        &eviction("policy/v1", name),
    );
    let deleted = cluster.ask("DELETE", &pod, &json!({ "dryRun": ["All"] }));
    let patched = cluster.ask("PATCH", "/api/v1/nodes/w2?dryRun=All", &cordon);

    assert_eq!((evicted.0, deleted.0, patched.0), (201, 200, 200));
    assert_eq!(patched.1["spec"]["unschedulable"], true);
    assert_eq!(cluster.kubernetes, before);
}

#[test]
fn pod_deletion_ignores_disruption_budgets() {
    let mut cluster = Cluster::new();
    let pod = cluster.web(1, &["w2"]).remove(0);
    cluster
        .kubernetes
        .protect(budget("web", Limit::MinAvailable(1)));
    cluster.wait(1);
    assert_eq!(cluster.evict(&pod).0, 429);
    let target = format!(
        "/api/v1/namespaces/default/pods/{}",
        pod.split_once('/').unwrap().1
    );

    let (status, deleted) = cluster.ask(
        "DELETE",
        &format!("{target}?gracePeriodSeconds=1"),
        &Value::Null,
    );

    assert_eq!(status, 200);
    assert_eq!(deleted["metadata"]["deletionGracePeriodSeconds"], 1);
    cluster.wait(1);
    assert_eq!(cluster.ask("GET", &target, &Value::Null).0, 404);
}

#[test]
fn eviction_body_must_match_the_pod_in_the_url() {
    let mut cluster = Cluster::new();
    let pod = cluster.web(1, &["w2"]).remove(0);
    let name = pod.split_once('/').unwrap().1;
    let target = format!("/api/v1/namespaces/default/pods/{name}/eviction");

    for body in [
        eviction("policy/v1", "another"),
        eviction("policy/v2", name),
        json!({ "metadata": { "name": name, "namespace": "kube-system" } }),
        json!({}),
    ] {
        assert_eq!(cluster.ask("POST", &target, &body).0, 400, "{body}");
    }
}

#[test]
fn older_releases_have_the_beta_versions() {
    let mut cluster = Cluster::new();
    let pods = cluster.web(2, &["w2"]);
    let mut evict = |release: &str, version: &str, pod: &str| {
        let name = pod.split_once('/').unwrap().1;
        let target = format!("/api/v1/namespaces/default/pods/{name}/eviction");
        cluster
            .send(release, request("POST", &target, &eviction(version, name)))
            .status
    };

    assert_eq!(evict("3.5.5", "policy/v1", &pods[0]), 400);
    assert_eq!(evict("3.5.5", "policy/v1beta1", &pods[0]), 201);
    assert_eq!(evict("3.9.0", "policy/v1beta1", &pods[1]), 201);

    let mut status = |release: &str, version: &str| {
        let target = format!("/apis/policy/{version}/poddisruptionbudgets");
        cluster
            .send(release, request("GET", &target, &Value::Null))
            .status
    };
    assert_eq!(
        (status("3.3.4", "v1"), status("3.3.4", "v1beta1")),
        (404, 200)
    );
    assert_eq!(
        (status("3.8.8", "v1"), status("3.8.8", "v1beta1")),
        (200, 404)
    );
    let answer = cluster.send("3.5.5", request("GET", "/api/v1", &Value::Null));
    assert_eq!(document(&answer)["resources"][2]["version"], "v1beta1");
}

#[test]
fn state_round_trips_through_json() {
    let mut cluster = Cluster::new();
    cluster.web(2, &[]);
    cluster
        .kubernetes
        .protect(budget("web", Limit::MinAvailable(1)));

    let stored = serde_json::to_vec(&cluster.kubernetes).unwrap();

    let read: Kubernetes = serde_json::from_slice(&stored).unwrap();
    assert_eq!(read, cluster.kubernetes);
}

#[test]
fn unsimulated_endpoint_returns_501() {
    let mut cluster = Cluster::new();

    let (status, answer) = cluster.ask("GET", "/api/v1/services", &Value::Null);

    assert_eq!(status, 501);
    assert_eq!(answer["message"], "not simulated: GET /api/v1/services");
}
