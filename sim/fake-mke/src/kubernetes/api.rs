//! Paths and methods of the API server.

use serde_json::{Value, json};

use super::list::{self, Item, Query};
use super::pod::Pod;
use super::status::Failure;
use super::workload::Kind;
use super::{Kubernetes, version};
use crate::http::{Answer, Request};

/// The simulated subset of the field selectors for pods.
const POD_FIELDS: &[&str] = &[
    "metadata.name",
    "metadata.namespace",
    "spec.nodeName",
    "status.phase",
];

/// The field selectors for other kinds.
const FIELDS: &[&str] = &["metadata.name", "metadata.namespace"];

/// A request to the Kubernetes API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The request.
    pub request: Request,
    /// The version of the MKE that received the request, such as `3.8.8`.
    pub release: String,
}

/// Returns whether a path belongs to the Kubernetes API.
pub fn is_path(path: &str) -> bool {
    ["/api/v1", "/apis"].iter().any(|root| {
        let rest = path.strip_prefix(root);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    })
}

impl Kubernetes {
    /// Answers a request of the administrator.
    pub fn answer(&mut self, call: &Call) -> Answer {
        if let Some(upstream) = &self.upstream {
            return upstream.0(&call.request, &self.kubelets());
        }
        let minor = version::minor(&call.release);
        self.route(&call.request, minor)
            .unwrap_or_else(Answer::from)
    }

    fn route(&mut self, request: &Request, minor: u32) -> Result<Answer, Failure> {
        let query = Query::parse(request.query.as_deref());
        let path: Vec<&str> = request
            .path
            .split('/')
            .filter(|part| !part.is_empty())
            .collect();
        match (request.method.as_str(), path.as_slice()) {
            ("GET", ["api", "v1"]) => Ok(Answer::json(200, &resources(minor))),
            ("GET", ["api", "v1", "nodes"]) => self.list_nodes(&query, minor),
            (method, ["api", "v1", "nodes", name]) => match method {
                "GET" => {
                    let node = self.nodes.get(*name);
                    let node = node.ok_or_else(|| Failure::not_found("nodes", name))?;
                    Ok(Answer::json(200, &node.document(minor)))
                }
                "PATCH" => {
                    let (kind, is_dry_run) = (
                        request.content_type.as_deref(),
                        query.value("dryRun").is_some(),
                    );
                    let node = self.patch_node(name, kind, &request.body, is_dry_run)?;
                    Ok(Answer::json(200, &node.document(minor)))
                }
                "DELETE" => self.delete_node(name),
                _ => Err(unknown(request)),
            },
            (
                "GET",
                [
                    "apis",
                    "coordination.k8s.io",
                    "v1",
                    "namespaces",
                    "kube-node-lease",
                    "leases",
                    name,
                ],
            ) => {
                let node = self.nodes.get(*name);
                let node = node.ok_or_else(|| Failure::not_found("leases", name))?;
                Ok(Answer::json(200, &node.lease(self.now)))
            }
            ("GET", ["apis", "apps", "v1", "replicasets"]) => {
                self.list_controllers(Kind::ReplicaSet, "ReplicaSet", &query)
            }
            ("GET", ["apis", "apps", "v1", "statefulsets"]) => {
                self.list_controllers(Kind::StatefulSet, "StatefulSet", &query)
            }
            ("GET", ["apis", "example.com", "v1", rest @ ..]) => self.custom_resource(rest),
            ("GET", ["api", "v1", "persistentvolumes"]) => self.list_volumes(&query),
            ("GET", ["api", "v1", "pods"]) => self.list_pods(None, &query),
            ("GET", ["api", "v1", "namespaces", namespace, "pods"]) => {
                self.list_pods(Some(namespace), &query)
            }
            (method, ["api", "v1", "namespaces", namespace, "pods", name]) => match method {
                "GET" => {
                    let pod = self.pods.get(&super::key(namespace, name));
                    let document = pod.and_then(|pod| self.pod_document(pod));
                    let document = document.ok_or_else(|| Failure::not_found("pods", name))?;
                    Ok(Answer::json(200, &document))
                }
                "DELETE" => self.delete(namespace, name, &query, &request.body),
                _ => Err(unknown(request)),
            },
            (
                "POST",
                [
                    "api",
                    "v1",
                    "namespaces",
                    namespace,
                    "pods",
                    name,
                    "eviction",
                ],
            ) => self.evict(namespace, name, &query, &request.body, minor),
            ("GET", ["apis", "policy", version @ ("v1" | "v1beta1"), rest @ ..]) => {
                // `policy/v1` was added in 1.21, and `policy/v1beta1` was removed in 1.25.
                let is_served = if *version == "v1" {
                    minor >= 21
                } else {
                    minor < 25
                };
                match rest {
                    _ if !is_served => Ok(Answer::text(404, "404 page not found\n")),
                    ["poddisruptionbudgets"] => self.list_budgets(None, version, &query),
                    ["namespaces", namespace, "poddisruptionbudgets"] => {
                        self.list_budgets(Some(namespace), version, &query)
                    }
                    _ => Err(unknown(request)),
                }
            }
            _ => Err(unknown(request)),
        }
    }

    fn list_nodes(&self, query: &Query, minor: u32) -> Result<Answer, Failure> {
        let kind = list::Kind {
            name: "Node",
            version: "v1",
            fields: FIELDS,
        };
        let items = self.nodes.values().map(|node| Item {
            key: node.name.clone(),
            fields: vec![("metadata.name", node.name.clone())],
            labels: node.all_labels(),
            document: Box::new(move || node.document(minor)),
        });
        list::answer(&kind, self.revision, items, query)
    }

    fn list_pods(&self, namespace: Option<&str>, query: &Query) -> Result<Answer, Failure> {
        let kind = list::Kind {
            name: "Pod",
            version: "v1",
            fields: POD_FIELDS,
        };
        let rest = self.pods.range(query.start()?.unwrap_or_default()..);
        let pods = rest
            .map(|(_, pod)| pod)
            .filter(|pod| namespace.is_none_or(|namespace| pod.namespace == namespace));
        let items = pods.filter_map(|pod| {
            Some(Item {
                key: pod.key(),
                fields: vec![
                    ("metadata.name", pod.name.clone()),
                    ("metadata.namespace", pod.namespace.clone()),
                    ("spec.nodeName", pod.node.clone().unwrap_or_default()),
                    ("status.phase", pod.phase.name().to_owned()),
                ],
                labels: pod.labels(self.workloads.get(&pod.workload)?),
                document: Box::new(move || self.pod_document(pod).unwrap_or_default()),
            })
        });
        list::answer(&kind, self.revision, items, query)
    }

    fn list_controllers(&self, kind: Kind, name: &str, query: &Query) -> Result<Answer, Failure> {
        let workloads = self
            .workloads
            .values()
            .filter(|one| one.kind == kind && one.operator.is_none());
        let items = workloads.map(|one| Item {
            key: one.key(),
            fields: Vec::new(),
            labels: one.labels.clone(),
            document: Box::new(move || {
                json!({
                    "metadata": {
                        "name": one.name, "namespace": one.namespace,
                        "uid": super::pod::uid(name, &one.name, one.created),
                    },
                    "spec": { "replicas": one.replicas },
                })
            }),
        });
        let kind = list::Kind {
            name,
            version: "apps/v1",
            fields: &[],
        };
        list::answer(&kind, self.revision, items, query)
    }

    fn list_budgets(
        &self,
        namespace: Option<&str>,
        version: &str,
        query: &Query,
    ) -> Result<Answer, Failure> {
        let group = format!("policy/{version}");
        let kind = list::Kind {
            name: "PodDisruptionBudget",
            version: &group,
            fields: FIELDS,
        };
        let budgets = self.budgets.values();
        let budgets = budgets
            .filter(|kept| namespace.is_none_or(|namespace| kept.budget.namespace == namespace));
        let items = budgets.map(|kept| Item {
            key: kept.budget.key(),
            fields: vec![
                ("metadata.name", kept.budget.name.clone()),
                ("metadata.namespace", kept.budget.namespace.clone()),
            ],
            labels: std::collections::BTreeMap::new(),
            document: Box::new(move || self.budget_document(kept, version)),
        });
        list::answer(&kind, self.revision, items, query)
    }

    pub(super) fn pod_document(&self, pod: &Pod) -> Option<Value> {
        let workload = self.workloads.get(&pod.workload)?;
        let mut document = pod.document(workload, self.is_ready(pod));
        if let Some(cycle) = self.cycle(pod) {
            cycle.describe(&workload.name, &mut document["status"]);
        }
        Some(document)
    }
}

fn unknown(request: &Request) -> Failure {
    Failure::not_simulated(&format!("{} {}", request.method, request.path))
}

/// Returns the discovery document, from which `kubectl drain` reads the API version for evictions.
fn resources(minor: u32) -> Value {
    let version = if minor >= 22 { "v1" } else { "v1beta1" };
    let resource = |name: &str, kind: &str, is_namespaced: bool, verbs: &[&str]| {
        json!({
            "name": name, "singularName": "", "namespaced": is_namespaced, "kind": kind,
            "verbs": verbs,
        })
    };
    let mut eviction = resource("pods/eviction", "Eviction", true, &["create"]);
    eviction["group"] = json!("policy");
    eviction["version"] = json!(version);
    json!({
        "kind": "APIResourceList", "groupVersion": "v1",
        "resources": [
            resource("nodes", "Node", false, &["delete", "get", "list", "patch"]),
            resource("pods", "Pod", true, &["delete", "get", "list"]),
            eviction,
        ],
    })
}
