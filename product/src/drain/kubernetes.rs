//! What draining a node needs of Kubernetes, through the API of MKE.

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

/// How long one request may take.
const REQUEST: Duration = Duration::from_secs(30);

/// How long MKE may take to answer: an engine that was restarted a moment ago brings it back in minutes.
const ANSWER: Duration = Duration::from_secs(300);

/// Annotation of a node that launchpad has cordoned, and lets come back.
const CORDONED: &str = "com.mirantis.launchpad.cordoned";

/// A session of the administrator.
pub(crate) struct Kubernetes {
    api: Api,
    manager: LinuxHost,
    token: SecretString,
}

impl Kubernetes {
    /// Logs in through a manager. Nothing where MKE is not installed, or nobody can log in: a warning of
    /// the validation says what that means.
    ///
    /// # Errors
    ///
    /// Fails where MKE does not answer, or refuses the administrator.
    pub(crate) async fn connect(
        cx: &Context<MkeDomain>,
        leader: HostId,
        hosts: &Hosts,
    ) -> Result<Option<Self>, Failure> {
        let Ok(credentials) = Credentials::of(&cx.run.config.mke) else {
            return Ok(None);
        };
        // Managers without a leader cannot tell whether MKE is installed: the node may have pods.
        if matches!(hosts.cluster.mke, Mke::Absent | Mke::Partial) {
            return Ok(None);
        }
        let manager = cx.run.manager(leader)?;
        let api = ca::client(cx, leader, hosts).await?;
        let (polling, what) = (Polling::until(ANSWER), "MKE's administrator to log in");
        let token = cx.wait_until(leader, what, polling, || async {
            match log_in(&api, &manager, credentials, REQUEST).await {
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

    /// Keeps new pods away from a node and evicts those that have to go; can be repeated. Returns what is
    /// left, each with the reason. One that an administrator has cordoned stays his: it gets no mark.
    ///
    /// # Errors
    ///
    /// Fails where the API does not answer as it should.
    pub(crate) async fn drain(&self, node: &str) -> Result<Vec<String>, KubernetesError> {
        let Some(seen) = self.node(node).await? else {
            // MKE without Kubernetes, or a node that it does not know.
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
            if !has_to_go(pod) {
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

    /// Lets a node take pods again, if it was launchpad that has cordoned it. Returns whether it is ready
    /// for them.
    ///
    /// # Errors
    ///
    /// Fails where the API does not answer as it should.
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

    /// Returns the version of the group `policy` in which evictions are asked for: `v1` came with Kubernetes
    /// 1.22.
    async fn eviction_version(&self) -> Result<&'static str, KubernetesError> {
        let resources = self.call(Method::GET, "/api/v1", None).await?;
        let mut all = resources["resources"].as_array().into_iter().flatten();
        let eviction = all.find(|one| one["name"] == "pods/eviction");
        Ok(match eviction.is_some_and(|one| one["version"] == "v1") {
            true => "v1",
            false => "v1beta1",
        })
    }

    /// Asks for the eviction of a pod; returns why it is refused, if it is.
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
            // It has gone by itself.
            Ok(_) | Err(KubernetesError::Refused { status: 404, .. }) => Ok(None),
            // 429: a disruption budget. 500: several of them, which Kubernetes cannot weigh.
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
            .call(&self.manager, method, path, token, body, REQUEST)
            .await?;
        read(&answer)
    }
}

/// Why Kubernetes has not done what it was asked for.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KubernetesError {
    /// MKE has not answered.
    #[error("Kubernetes does not answer")]
    Api(#[from] ApiError),
    /// The answer is not what was asked for, for example the page of a proxy.
    #[error("Kubernetes sent an unexpected answer")]
    Unreadable,
    /// It has refused.
    #[error("Kubernetes refuses with status {status}: {said}")]
    Refused {
        /// HTTP status, or the one in the body.
        status: u16,
        /// What it has said.
        said: String,
    },
}

/// Reads an answer. A refusal may stand below a good HTTP status: that of an eviction with several budgets
/// does.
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

/// Returns whether a pod has to leave a node before its engine is replaced. Pods of daemon sets and of files
/// belong to the node, and one that nobody would make again is restarted with the engine.
fn has_to_go(pod: &Value) -> bool {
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
    fn pods_that_belong_to_the_node_stay() {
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

            assert_eq!(has_to_go(&pod), goes, "{pod}");
        }
    }

    #[test]
    fn a_refusal_may_stand_below_a_good_status() {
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
