//! Evicting and deleting pods. An eviction is a deletion that budgets can forbid.
//!
//! It follows `pkg/registry/core/pod/storage/eviction.go` of Kubernetes.

use std::time::Duration;

use serde_json::{Value, json};

use super::list::Query;
use super::pod::{Phase, Pod};
use super::status::{Cause, Failure, success};
use super::{Kubernetes, key};
use crate::http::Answer;

/// The first minor version that accepts `policy/v1` evictions.
const STABLE: u32 = 22;

struct DeleteOptions {
    grace: Option<Duration>,
    is_dry_run: bool,
}

impl DeleteOptions {
    /// Reads the options from the request body and the query string.
    fn read(options: &Value, query: &Query) -> Self {
        let seconds = options["gracePeriodSeconds"].as_u64();
        let seconds = seconds.or_else(|| query.value("gracePeriodSeconds")?.parse().ok());
        let has_option = options["dryRun"]
            .as_array()
            .is_some_and(|all| !all.is_empty());
        Self {
            grace: seconds.map(Duration::from_secs),
            is_dry_run: has_option || query.value("dryRun").is_some(),
        }
    }
}

impl Kubernetes {
    /// Deletes a pod, ignoring disruption budgets.
    pub(super) fn delete(
        &mut self,
        namespace: &str,
        name: &str,
        query: &Query,
        body: &[u8],
    ) -> Result<Answer, Failure> {
        let key = key(namespace, name);
        if !self.pods.contains_key(&key) {
            return Err(Failure::not_found("pods", name));
        }
        let deletion = DeleteOptions::read(&options(body)?, query);
        if !deletion.is_dry_run {
            self.end(&key, deletion.grace);
        }
        let document = self.pods.get(&key).and_then(|pod| self.pod_document(pod));
        self.reconcile();
        Ok(Answer::json(200, &document.unwrap_or_default()))
    }

    /// Evicts a pod, if its budget allows it.
    pub(super) fn evict(
        &mut self,
        namespace: &str,
        name: &str,
        query: &Query,
        body: &[u8],
        minor: u32,
    ) -> Result<Answer, Failure> {
        let eviction = options(body)?;
        check(&eviction, namespace, name, minor)?;
        let has_pods = || self.pods.values().any(|pod| pod.namespace == namespace);
        if self.ending.contains(namespace) && has_pods() {
            return Err(terminating(namespace, name));
        }
        let key = key(namespace, name);
        let Some(pod) = self.pods.get(&key) else {
            return Err(Failure::not_found("pods", name));
        };
        let wanted = eviction["deleteOptions"]["preconditions"]["uid"].as_str();
        if wanted.is_some_and(|uid| uid != pod.uid()) {
            return Err(Failure::conflict("pods", name));
        }
        if !ignores_budgets(pod) {
            if self.budgets_of(pod).len() > 1 {
                return Ok(several_budgets());
            }
            self.judge(pod)?;
        }
        let deletion = DeleteOptions::read(&eviction["deleteOptions"], query);
        if !deletion.is_dry_run {
            self.end(&key, deletion.grace);
            self.reconcile();
        }
        Ok(success(201))
    }

    /// Checks that the pod's budget allows its eviction.
    fn judge(&self, pod: &Pod) -> Result<(), Failure> {
        let Some(kept) = self.budgets_of(pod).first().copied() else {
            return Ok(());
        };
        let (name, health) = (&kept.budget.name, self.health(&kept.budget));
        let refusal = || {
            Failure::too_many_requests(
                "Cannot evict pod as it would violate the pod's disruption budget.",
            )
        };
        let cause = |message: String| Cause {
            reason: "DisruptionBudget",
            message,
            field: None,
        };
        if !kept.is_observed(self.now) {
            let message =
                format!("The disruption budget {name} is still being processed by the server.");
            return Err(refusal().because(&cause(message)).retry_after(10));
        }
        // A pod that is not ready does not count as healthy, so it can be evicted while the budget is met.
        let is_spare = health.current >= health.desired && health.desired > 0;
        if !self.is_ready(pod) && is_spare || health.allowed > 0 {
            return Ok(());
        }
        let message = format!(
            "The disruption budget {name} needs {} healthy pods and has {} currently",
            health.desired, health.current
        );
        Err(refusal().because(&cause(message)))
    }
}

/// Parses a JSON request body, which may be empty.
fn options(body: &[u8]) -> Result<Value, Failure> {
    if body.is_empty() {
        return Ok(Value::Null);
    }
    serde_json::from_slice(body)
        .map_err(|error| Failure::bad_request(format!("the body cannot be read: {error}")))
}

/// Checks that the request body is a valid eviction of this pod.
fn check(eviction: &Value, namespace: &str, name: &str, minor: u32) -> Result<(), Failure> {
    let version = eviction["apiVersion"].as_str();
    match version {
        Some("policy/v1") if minor < STABLE => {
            return Err(Failure::bad_request(
                "no kind \"Eviction\" is registered for version \"policy/v1\" in scheme \
                 \"k8s.io/kubernetes/pkg/api/legacyscheme/scheme.go:30\"",
            ));
        }
        None | Some("policy/v1" | "policy/v1beta1") => {}
        Some(other) => {
            return Err(Failure::bad_request(format!(
                "the API version in the data ({other}) does not match the expected API version \
                 (policy/v1)"
            )));
        }
    }
    let metadata = &eviction["metadata"];
    if metadata["namespace"]
        .as_str()
        .is_some_and(|own| own != namespace)
    {
        return Err(Failure::bad_request(
            "the namespace of the provided object does not match the namespace sent on the request",
        ));
    }
    if metadata["name"].as_str() != Some(name) {
        return Err(Failure::bad_request(
            "name in URL does not match name in Eviction object",
        ));
    }
    Ok(())
}

/// Returns whether a pod can be evicted regardless of budgets.
fn ignores_budgets(pod: &Pod) -> bool {
    pod.end.is_some() || matches!(pod.phase, Phase::Succeeded | Phase::Failed | Phase::Pending)
}

/// Refuses the eviction of a pod that several budgets select.
fn several_budgets() -> Answer {
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "code": 500,
        "message": "This pod has more than one PodDisruptionBudget, which the eviction subresource \
                    does not support.",
    });
    Answer::json(500, &status)
}

/// Nothing can be created in a namespace that is being deleted, not even an eviction.
fn terminating(namespace: &str, name: &str) -> Failure {
    let why = format!(
        "unable to create new content in namespace {namespace} because it is being terminated"
    );
    Failure::forbidden("pods", name, &why).because(&Cause {
        reason: "NamespaceTerminating",
        message: format!("namespace {namespace} is being terminated"),
        field: Some("metadata.namespace"),
    })
}
