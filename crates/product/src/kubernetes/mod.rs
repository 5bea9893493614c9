//! A client for the parts of MKE's Kubernetes API that launchpad needs.
//!
//! `connect` and `client` authenticate it. `objects`, `container_status` and `placement` interpret
//! its nodes and pods. `owners` reads the controllers that are not built in, and `volumes` the
//! persistent volumes.

mod client;
pub(crate) mod connect;
pub(crate) mod container_status;
pub(crate) mod objects;
pub(crate) mod owners;
mod placement;
pub(crate) mod volumes;

use std::collections::BTreeMap;

use hyper::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::kubernetes::client::Client;
use crate::kubernetes::objects::{Budget, CORDONED, KubeNode, Metadata, Pod};
use crate::mke::api::Answer;
use crate::mke::api::login::Credentials;
use crate::mke::api::session::SessionError;
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::run::failure::Classify;

pub(crate) const RESOURCES: &str = "/api/v1";
pub(crate) const NODES: &str = "/api/v1/nodes";
pub(crate) const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

/// The number of objects in one response, as `kubectl` requests it.
const PAGE_SIZE: usize = 500;

/// The API, authenticated as the administrator.
pub(crate) struct Kubernetes {
    client: Client,
    port: u16,
    /// The version of the `policy` API group for evictions. Kubernetes 1.22 added `v1`.
    eviction_version: String,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum KubernetesError {
    #[error("Kubernetes does not answer")]
    Session(#[from] SessionError),
    /// The response is not a JSON object of the expected form, such as a proxy's error page.
    #[error("Kubernetes sent an unexpected answer")]
    Unreadable(#[from] serde_json::Error),
    #[error("Kubernetes rejected the request with status {status}: {said}")]
    Refused {
        /// The status code in the body, or else the HTTP status.
        status: u16,
        said: String,
    },
    #[error("no node in Kubernetes matches the name `{0}` or the addresses of its host")]
    UnknownNode(String),
}

impl KubernetesError {
    /// Returns whether the server rejects the credentials, or launchpad rejects its certificate.
    fn is_rejection(&self) -> bool {
        match self {
            Self::Refused { status, .. } => matches!(status, 401 | 403),
            Self::Session(SessionError::Api(error)) => error.is_untrusted(),
            Self::Session(SessionError::Login(_)) | Self::Unreadable(_) | Self::UnknownNode(_) => {
                false
            }
        }
    }
}

impl Classify for KubernetesError {
    /// A refusal is temporary: budgets and admission webhooks use it to defer an eviction.
    fn classify(&self, failure: phase::Failure) -> phase::Failure {
        match self {
            Self::Session(error) => error.classify(failure),
            Self::Refused { .. } | Self::Unreadable(_) | Self::UnknownNode(_) => failure,
        }
    }
}

#[derive(Deserialize)]
struct List<T> {
    items: Vec<T>,
    #[serde(default)]
    metadata: Page,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Page {
    /// The token for the next page, in URL-safe base64. Empty on the last page.
    #[serde(rename = "continue")]
    next: String,
}

/// A ReplicaSet or a StatefulSet.
#[derive(Deserialize)]
struct Controller {
    metadata: Metadata,
    spec: Size,
}

#[derive(Deserialize)]
struct Size {
    replicas: usize,
}

#[derive(Deserialize)]
struct Resources {
    resources: Vec<Value>,
}

impl Kubernetes {
    /// Returns whether drains use Kubernetes: the cluster has it, and credentials are configured.
    /// Validation reports missing credentials.
    pub(crate) fn is_used(hosts: &Hosts) -> bool {
        Self::is_installed(hosts) && Credentials::of(hosts.run.config.expect_mke()).is_ok()
    }

    pub(crate) fn is_installed(hosts: &Hosts) -> bool {
        // Without a raft leader the state of MKE is unknown, and the node may still have pods.
        let has_mke = !matches!(
            hosts.cluster.mke,
            Mke::Absent | Mke::Partial | Mke::NotWanted
        );
        has_mke
            && !hosts
                .run
                .config
                .expect_mke()
                .install_flags
                .is_on("--swarm-only")
    }

    /// Returns a client for the first port that serves Kubernetes: the controller's, or its own.
    async fn on_any_port(
        mke: &config::Mke,
        client: Client,
    ) -> Result<Self, Vec<(u16, KubernetesError)>> {
        let mut errors = Vec::new();
        for port in ports(mke) {
            let answer = client.call(port, Method::GET, RESOURCES, None).await;
            match answer
                .map_err(KubernetesError::from)
                .and_then(|answer| eviction_version(&answer))
            {
                Ok(eviction_version) => {
                    return Ok(Self {
                        client,
                        port,
                        eviction_version,
                    });
                }
                Err(error) => errors.push((port, error)),
            }
        }
        Err(errors)
    }

    /// Returns the node of a host.
    pub(crate) async fn find(
        &self,
        hostname: &str,
        addresses: &[String],
    ) -> Result<KubeNode, KubernetesError> {
        // The list of a large cluster has many megabytes, so try the usual name first.
        let path = format!("/api/v1/nodes/{}", hostname.to_lowercase());
        match self.get::<KubeNode>(&path).await {
            Ok(node) if node.has_address(addresses) && node.is_ready() => return Ok(node),
            Ok(_) | Err(KubernetesError::Refused { status: 404, .. }) => {}
            Err(error) => return Err(error),
        }
        let mut all = self.nodes().await?;
        let found = KubeNode::position(&all, hostname, addresses);
        let found = found.ok_or_else(|| KubernetesError::UnknownNode(hostname.to_owned()))?;
        Ok(all.swap_remove(found))
    }

    pub(crate) async fn nodes(&self) -> Result<Vec<KubeNode>, KubernetesError> {
        Ok(self.get::<List<_>>(NODES).await?.items)
    }

    /// Returns the pods of a node, except those that a drain ignores.
    pub(crate) async fn pods(&self, node: &KubeNode) -> Result<Vec<Pod>, KubernetesError> {
        let mut pods = self.pods_on(&node.metadata.name).await?;
        pods.retain(|pod| !pod.is_ignored());
        Ok(pods)
    }

    /// Returns all pods of the node with this name.
    pub(crate) async fn pods_on(&self, name: &str) -> Result<Vec<Pod>, KubernetesError> {
        let path = format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{name}");
        Ok(self.get::<List<Pod>>(&path).await?.items)
    }

    /// Returns the pods that match a URL-encoded label selector, in one namespace or in all, except
    /// those that a drain ignores.
    pub(crate) async fn pods_with(
        &self,
        namespace: Option<&str>,
        selector: &str,
    ) -> Result<Vec<Pod>, KubernetesError> {
        let scope = namespace
            .map(|name| format!("/namespaces/{name}"))
            .unwrap_or_default();
        let mut pods: Vec<Pod> = self.list(&format!("/api/v1{scope}/pods"), selector).await?;
        pods.retain(|pod| !pod.is_ignored());
        Ok(pods)
    }

    pub(crate) async fn budgets(&self) -> Result<Vec<Budget>, KubernetesError> {
        let path = format!(
            "/apis/policy/{}/poddisruptionbudgets",
            self.eviction_version
        );
        self.list(&path, "").await
    }

    /// Returns the desired number of pods of all `replicasets` or `statefulsets`, by `NAMESPACE/NAME`.
    pub(crate) async fn controller_sizes(
        &self,
        resource: &str,
    ) -> Result<BTreeMap<String, usize>, KubernetesError> {
        let all: Vec<Controller> = self.list(&format!("/apis/apps/v1/{resource}"), "").await?;
        let size = |Controller { metadata, spec }| {
            (
                format!("{}/{}", metadata.namespace, metadata.name),
                spec.replicas,
            )
        };
        Ok(all.into_iter().map(size).collect())
    }

    /// Returns when the kubelet last renewed the lease of a node. It does so every 10 s.
    pub(crate) async fn heartbeat(&self, node: &KubeNode) -> Result<String, KubernetesError> {
        let path = format!("{LEASES}/{}", node.metadata.name);
        renewal(&self.client.read(self.port, &path).await?)
    }

    /// Cordons a node. A node that an administrator has cordoned is not annotated, so it stays
    /// cordoned afterwards.
    pub(crate) async fn cordon(&self, node: &KubeNode) -> Result<(), KubernetesError> {
        if node.is_cordoned() {
            return Ok(());
        }
        self.patch(node, json!("true"), json!(true)).await
    }

    /// Uncordons a node if launchpad cordoned it.
    pub(crate) async fn uncordon(&self, node: &KubeNode) -> Result<(), KubernetesError> {
        if !node.is_cordoned_by_launchpad() {
            return Ok(());
        }
        self.patch(node, Value::Null, Value::Null).await
    }

    /// Requests the eviction of a pod. The precondition protects a newer pod of the same name.
    pub(crate) async fn evict(&self, pod: &Pod) -> Result<(), KubernetesError> {
        let (space, name) = (&pod.metadata.namespace, &pod.metadata.name);
        let path = format!("/api/v1/namespaces/{space}/pods/{name}/eviction");
        let eviction = json!({
            "apiVersion": format!("policy/{}", self.eviction_version),
            "kind": "Eviction",
            "metadata": { "name": name, "namespace": space },
            "deleteOptions": { "preconditions": { "uid": pod.metadata.uid } },
        });
        self.send(Method::POST, &path, "application/json", &eviction)
            .await
    }

    /// Deletes a node. Succeeds if it is already gone.
    pub(crate) async fn delete(&self, node: &KubeNode) -> Result<(), KubernetesError> {
        let path = format!("/api/v1/nodes/{}", node.metadata.name);
        let options = json!({ "preconditions": { "uid": node.metadata.uid } });
        let deleted = self.send(Method::DELETE, &path, "application/json", &options);
        match deleted.await {
            Err(KubernetesError::Refused { status: 404, .. }) => Ok(()),
            deleted => deleted,
        }
    }

    async fn patch(
        &self,
        node: &KubeNode,
        annotation: Value,
        unschedulable: Value,
    ) -> Result<(), KubernetesError> {
        let path = format!("/api/v1/nodes/{}", node.metadata.name);
        let patch = json!({
            "metadata": { "annotations": { CORDONED: annotation } },
            "spec": { "unschedulable": unschedulable },
        });
        self.send(Method::PATCH, &path, "application/merge-patch+json", &patch)
            .await
    }

    async fn list<T: DeserializeOwned>(
        &self,
        path: &str,
        selector: &str,
    ) -> Result<Vec<T>, KubernetesError> {
        let (mut items, mut next) = (Vec::new(), String::new());
        loop {
            let query = format!("labelSelector={selector}&limit={PAGE_SIZE}&continue={next}");
            let page: List<T> = self.get(&format!("{path}?{query}")).await?;
            items.extend(page.items);
            next = page.metadata.next;
            if next.is_empty() {
                return Ok(items);
            }
        }
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, KubernetesError> {
        read(&self.client.read(self.port, path).await?)
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        content_type: &str,
        body: &Value,
    ) -> Result<(), KubernetesError> {
        let body = Some((content_type, body.to_string().into()));
        let answer = self.client.call(self.port, method, path, body).await?;
        read::<serde_json::Map<String, Value>>(&answer).map(drop)
    }
}

/// Returns the ports that may serve Kubernetes.
pub(crate) fn ports(mke: &config::Mke) -> [u16; 2] {
    let own = mke.install_flags.value("--kube-apiserver-port");
    let own = own.and_then(|port| port.parse().ok()).unwrap_or(6443);
    [mke.controller_port(), own]
}

/// Returns the host names, each with its address, that match no node in a list of nodes.
pub(crate) fn missing_nodes<'n>(
    answer: &Answer,
    nodes: impl Iterator<Item = (&'n str, &'n String)>,
) -> Result<Vec<&'n str>, KubernetesError> {
    let all = read::<List<KubeNode>>(answer)?.items;
    let is_missing = |(name, address): &(&str, &String)| {
        KubeNode::position(&all, name, std::slice::from_ref(address)).is_none()
    };
    Ok(nodes.filter(is_missing).map(|(name, _)| name).collect())
}

/// Returns the time at which a lease was last renewed.
pub(crate) fn renewal(answer: &Answer) -> Result<String, KubernetesError> {
    let lease: Value = read(answer)?;
    Ok(String::deserialize(&lease["spec"]["renewTime"])?)
}

/// Reads the version of evictions from the list of resources, which also shows that the port serves
/// Kubernetes.
pub(crate) fn eviction_version(answer: &Answer) -> Result<String, KubernetesError> {
    let list: Resources = read(answer)?;
    let mut all = list.resources.iter();
    let eviction = all.find(|one| one["name"] == "pods/eviction");
    let version = eviction.and_then(|one| one["version"].as_str());
    Ok(version.unwrap_or("v1beta1").to_owned())
}

/// Parses a response. A failure in the body counts even if the HTTP status reports success.
fn read<T: DeserializeOwned>(answer: &Answer) -> Result<T, KubernetesError> {
    let body = match serde_json::from_slice::<Value>(&answer.body) {
        Err(error) if answer.status.is_success() => return Err(error.into()),
        body => body.unwrap_or_default(),
    };
    let is_refused = body["kind"] == "Status" && body["status"] == "Failure";
    if answer.status.is_success() && !is_refused {
        return Ok(serde_json::from_value(body)?);
    }
    let code = body["code"].as_u64().and_then(|code| code.try_into().ok());
    let cause = body["details"]["causes"][0]["message"].as_str();
    let said = cause
        .or(body["message"].as_str())
        .unwrap_or("no reason given");
    Err(KubernetesError::Refused {
        status: code.unwrap_or(answer.status.as_u16()),
        said: said.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use hyper::StatusCode;

    use super::*;

    #[test]
    fn detects_a_failure_in_the_body_of_a_2xx_response() {
        let answer = Answer {
            status: StatusCode::CREATED,
            body: r#"{"kind":"Status","status":"Failure","code":500,"message":"more than one budget"}"#
                .into(),
        };

        let refused = read::<Value>(&answer).unwrap_err().to_string();

        assert_eq!(
            refused,
            "Kubernetes rejected the request with status 500: more than one budget"
        );
    }
}
