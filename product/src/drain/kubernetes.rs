//! Cordons nodes and evicts pods through MKE's Kubernetes API.

use std::time::Duration;

use hyper::Method;
use phase::failure::chain;
use phase::{Context, Failure, HostId, Polled, Polling};
use secrecy::{ExposeSecret, SecretString};
use serde_json::{Value, json};

use crate::mke::api::login::{Credentials, log_in};
use crate::mke::api::{Answer, Api, ApiError, ca};
use crate::run::cluster::Mke;
use crate::run::linux_host::LinuxHost;
use crate::run::{Hosts, MkeDomain};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Total timeout for logging in. MKE can take minutes to recover after an engine restart.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(300);

/// The annotation on nodes that launchpad has cordoned, and must uncordon later.
const CORDONED: &str = "com.mirantis.launchpad.cordoned";

/// An API session, authenticated as the administrator.
pub(crate) struct Kubernetes {
    api: Api,
    manager: LinuxHost,
    token: SecretString,
}

impl Kubernetes {
    /// Logs in through a manager. Returns `None` if MKE is not installed or no credentials are
    /// configured. Validation warns that pods cannot be evicted without credentials.
    ///
    /// # Errors
    ///
    /// Fails if MKE does not respond, or rejects the credentials.
    pub(crate) async fn connect(
        cx: &Context<MkeDomain>,
        leader: HostId,
        hosts: &Hosts,
    ) -> Result<Option<Self>, Failure> {
        let Ok(credentials) = Credentials::of(&cx.run.config.mke) else {
            return Ok(None);
        };
        // Without a raft leader the state of MKE is unknown, and the node may still have pods.
        if matches!(hosts.cluster.mke, Mke::Absent | Mke::Partial) {
            return Ok(None);
        }
        let manager = cx.run.manager(leader)?;
        let api = ca::client(cx, leader, hosts).await?;
        let (polling, what) = (
            Polling::until(LOGIN_TIMEOUT),
            "MKE's administrator to log in",
        );
        let token = cx.wait_until(leader, what, polling, || async {
            match log_in(&api, &manager, credentials, REQUEST_TIMEOUT).await {
                Ok(token) => Ok(Polled::Done(token)),
                Err(error) if error.is_final() => Err(error.explain("cannot log in to Kubernetes")),
                Err(error) => Ok(Polled::NotYet(chain(&error))),
            }
        });
        let token = token.await?;
        Ok(Some(Self {
            api,
            manager,
            token,
        }))
    }

    /// Cordons a node, evicts its pods, and returns the status of each remaining pod. Idempotent.
    /// A node that an administrator has cordoned is not annotated, so it stays cordoned afterwards.
    pub(crate) async fn drain(&self, node: &str) -> Result<Vec<String>, KubernetesError> {
        let Some(seen) = self.node(node).await? else {
            // MKE runs without Kubernetes, or the node is not registered there.
            return Ok(Vec::new());
        };
        if seen["spec"]["unschedulable"] != true {
            let mark = json!({
                "metadata": { "annotations": { CORDONED: "true" } },
                "spec": { "unschedulable": true },
            });
            self.patch(node, &mark).await?;
        }
        let version = self.eviction_version().await?;
        let path = format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{node}");
        let pods = self.call(Method::GET, &path, None).await?;
        let pods = pods.get("items").ok_or(KubernetesError::Unreadable)?;
        let mut left = Vec::new();
        for pod in pods.as_array().into_iter().flatten() {
            if !needs_eviction(pod) {
                continue;
            }
            let text = |key: &str| pod["metadata"][key].as_str().unwrap_or_default();
            let (space, name) = (text("namespace"), text("name"));
            if pod["metadata"]["deletionTimestamp"].is_string() {
                left.push(format!("the pod {space}/{name} is ending"));
                continue;
            }
            if let Some(why) = self.evict(space, name, version).await? {
                left.push(format!("the pod {space}/{name} stays: {why}"));
            } else {
                left.push(format!("the pod {space}/{name} is ending"));
            }
        }
        Ok(left)
    }

    /// Uncordons a node if launchpad cordoned it. Returns whether the node is ready.
    pub(crate) async fn return_to_service(&self, node: &str) -> Result<bool, KubernetesError> {
        let Some(seen) = self.node(node).await? else {
            return Ok(true);
        };
        if seen["metadata"]["annotations"][CORDONED].is_string() {
            let mark = json!({
                "metadata": { "annotations": { CORDONED: null } },
                "spec": { "unschedulable": null },
            });
            self.patch(node, &mark).await?;
        }
        let mut conditions = seen["status"]["conditions"]
            .as_array()
            .into_iter()
            .flatten();
        Ok(conditions.any(|one| one["type"] == "Ready" && one["status"] == "True"))
    }

    async fn node(&self, node: &str) -> Result<Option<Value>, KubernetesError> {
        match self
            .call(Method::GET, &format!("/api/v1/nodes/{node}"), None)
            .await
        {
            Ok(seen) => Ok(Some(seen)),
            Err(KubernetesError::Refused { status: 404, .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn patch(&self, node: &str, change: &Value) -> Result<Value, KubernetesError> {
        let path = format!("/api/v1/nodes/{node}");
        let body = Some(("application/merge-patch+json", change));
        self.call(Method::PATCH, &path, body).await
    }

    /// Returns the version of the `policy` API group for evictions. Kubernetes 1.22 added `v1`.
    async fn eviction_version(&self) -> Result<&'static str, KubernetesError> {
        let resources = self.call(Method::GET, "/api/v1", None).await?;
        let mut all = resources["resources"].as_array().into_iter().flatten();
        let eviction = all.find(|one| one["name"] == "pods/eviction");
        Ok(match eviction.is_some_and(|one| one["version"] == "v1") {
            true => "v1",
            false => "v1beta1",
        })
    }

    /// Requests the eviction of a pod. Returns the reason if the request is refused.
    async fn evict(
        &self,
        space: &str,
        name: &str,
        version: &str,
    ) -> Result<Option<String>, KubernetesError> {
        let path = format!("/api/v1/namespaces/{space}/pods/{name}/eviction");
        let eviction = json!({
            "apiVersion": format!("policy/{version}"),
            "kind": "Eviction",
            "metadata": { "name": name, "namespace": space },
        });
        let body = Some(("application/json", &eviction));
        match self.call(Method::POST, &path, body).await {
            // 404: the pod is already gone.
            Ok(_) | Err(KubernetesError::Refused { status: 404, .. }) => Ok(None),
            // 429: a disruption budget blocks the eviction. 500: several budgets match the pod.
            Err(KubernetesError::Refused {
                status: 429 | 500,
                said,
            }) => Ok(Some(said)),
            Err(error) => Err(error),
        }
    }

    async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<(&str, &Value)>,
    ) -> Result<Value, KubernetesError> {
        let token = self.token.expose_secret();
        let body = body.map(|(kind, value)| (kind, value.to_string().into()));
        let answer = self
            .api
            .call(&self.manager, method, path, token, body, REQUEST_TIMEOUT)
            .await?;
        read(&answer)
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum KubernetesError {
    #[error("Kubernetes does not answer")]
    Api(#[from] ApiError),
    /// The response is not a JSON object of the expected form, such as a proxy's error page.
    #[error("Kubernetes sent an unexpected answer")]
    Unreadable,
    #[error("Kubernetes refuses with status {status}: {said}")]
    Refused {
        /// The status code in the body, or else the HTTP status.
        status: u16,
        said: String,
    },
}

/// Parses a response. The body can report a failure despite a successful HTTP status, for example
/// if several disruption budgets match an evicted pod.
fn read(answer: &Answer) -> Result<Value, KubernetesError> {
    let body: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
    let is_refused = body["kind"] == "Status" && body["status"] == "Failure";
    if answer.status.is_success() && !is_refused {
        return match body.is_object() {
            true => Ok(body),
            false => Err(KubernetesError::Unreadable),
        };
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

/// Returns whether a pod must be evicted before the engine is replaced. DaemonSet pods and static
/// pods belong to the node. Pods without a controller would not be recreated, so they stay and
/// restart with the engine.
fn needs_eviction(pod: &Value) -> bool {
    let metadata = &pod["metadata"];
    let is_over = ["Succeeded", "Failed"]
        .iter()
        .any(|phase| pod["status"]["phase"] == *phase);
    let is_mirror = metadata["annotations"]["kubernetes.io/config.mirror"].is_string();
    let mut owners = metadata["ownerReferences"].as_array().into_iter().flatten();
    let owner = owners.find(|owner| owner["controller"] == true);
    !is_over && !is_mirror && owner.is_some_and(|owner| owner["kind"] != "DaemonSet")
}

#[cfg(test)]
mod tests {
    use hyper::StatusCode;

    use super::*;

    #[test]
    fn evicts_only_pods_that_can_be_rescheduled() {
        let owned =
            |kind: &str| json!({ "ownerReferences": [{ "kind": kind, "controller": true }] });
        let mirror = json!({
            "annotations": { "kubernetes.io/config.mirror": "x" },
            "ownerReferences": [{ "kind": "Node", "controller": true }],
        });
        for (metadata, phase, goes) in [
            (owned("ReplicaSet"), "Running", true),
            (owned("StatefulSet"), "Pending", true),
            (owned("Job"), "Succeeded", false),
            (owned("DaemonSet"), "Running", false),
            (mirror, "Running", false),
            (json!({}), "Running", false),
        ] {
            let pod = json!({ "metadata": metadata, "status": { "phase": phase } });

            assert_eq!(needs_eviction(&pod), goes, "{pod}");
        }
    }

    #[test]
    fn detects_a_failure_in_the_body_of_a_2xx_response() {
        let answer = Answer {
            status: StatusCode::CREATED,
            body: r#"{"kind":"Status","status":"Failure","code":500,"message":"more than one budget"}"#
                .into(),
        };

        let refused = read(&answer).unwrap_err().to_string();

        assert_eq!(
            refused,
            "Kubernetes refuses with status 500: more than one budget"
        );
    }
}
