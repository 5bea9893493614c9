//! The custom resources of operators that create their pods directly.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::pod::uid;
use super::status::Failure;
use super::{Kubernetes, key};
use crate::http::Answer;

/// The kind of a custom resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Operator {
    /// It has the subresource `scale`.
    Cluster,
    /// It has no such subresource, so only its operator knows the desired size.
    Proxy,
}

impl Operator {
    /// The group and version of all kinds.
    pub const API_VERSION: &str = "example.com/v1";

    /// Returns the name of the kind.
    pub fn kind(self) -> &'static str {
        match self {
            Self::Cluster => "Cluster",
            Self::Proxy => "Proxy",
        }
    }

    /// Returns the name in paths.
    pub fn plural(self) -> &'static str {
        match self {
            Self::Cluster => "clusters",
            Self::Proxy => "proxies",
        }
    }
}

impl Kubernetes {
    /// Answers a GET request for a path below [`Operator::API_VERSION`].
    pub(super) fn custom_resource(&self, path: &[&str]) -> Result<Answer, Failure> {
        let (namespace, plural, name, rest) = match path {
            [] => return Ok(discovery()),
            ["namespaces", namespace, plural, name, rest @ ..] => (namespace, plural, name, rest),
            _ => return Err(Failure::not_simulated("lists of custom resources")),
        };
        let not_found = || Failure::not_found(&format!("{plural}.example.com"), name);
        let workload = self
            .workloads
            .get(&key(namespace, name))
            .ok_or_else(not_found)?;
        let operator = workload
            .operator
            .filter(|one| one.plural() == *plural)
            .ok_or_else(not_found)?;
        let mut object = json!({
            "apiVersion": Operator::API_VERSION, "kind": operator.kind(),
            "metadata": { "name": name, "namespace": namespace, "uid": uid(operator.kind(), name, workload.created) },
            "spec": { "instances": workload.replicas },
        });
        match (rest, operator) {
            ([], _) => {}
            (["scale"], Operator::Cluster) => {
                object["apiVersion"] = json!("autoscaling/v1");
                object["kind"] = json!("Scale");
                // The API server omits a zero.
                object["spec"] = match workload.replicas {
                    0 => json!({}),
                    replicas => json!({ "replicas": replicas }),
                };
            }
            _ => return Err(not_found()),
        }
        Ok(Answer::json(200, &object))
    }
}

fn discovery() -> Answer {
    let resources = [
        ("clusters", "Cluster"),
        ("clusters/scale", "Scale"),
        ("proxies", "Proxy"),
    ];
    let resources =
        resources.map(|(name, kind)| json!({ "name": name, "kind": kind, "namespaced": true }));
    let list = json!({ "kind": "APIResourceList", "groupVersion": Operator::API_VERSION, "resources": resources });
    Answer::json(200, &list)
}
