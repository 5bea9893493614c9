//! Evicts the pods of one node.

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use phase::{Context, HostId};

use crate::drain::{DrainScope, Node};
use crate::kubernetes::objects::Pod;
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::ClusterDomain;
use crate::workloads::wait::moves::Pace;

const ENDING: &str = "is terminating";
const WAITS: &str = "stays until another pod of its workload has moved and is ready";

/// The Kubernetes part of one drain.
pub(super) struct Eviction<'a> {
    kubernetes: &'a Kubernetes,
    node: &'a Node,
    scope: DrainScope,
    /// The uids of the pods that were on the node when it was cordoned. Later pods tolerate the
    /// cordon, so their replacements would come back after every eviction.
    due: OnceLock<BTreeSet<String>>,
    pace: Pace,
    /// Whether a pod was evicted that had waited for the replacement of another.
    has_progress: AtomicBool,
}

impl<'a> Eviction<'a> {
    pub(super) fn new(
        kubernetes: &'a Kubernetes,
        node: &'a Node,
        scope: DrainScope,
        pace: Pace,
    ) -> Self {
        Self {
            kubernetes,
            node,
            scope,
            due: OnceLock::new(),
            pace,
            has_progress: AtomicBool::new(false),
        }
    }

    /// Returns whether paced evictions have progressed since the last call.
    pub(super) fn take_progress(&self) -> bool {
        self.has_progress.swap(false, Relaxed)
    }

    /// Cordons the node, requests the remaining evictions, and describes what is left. Idempotent.
    pub(super) async fn poll(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
    ) -> Result<Vec<String>, KubernetesError> {
        let node = self.node.find(self.kubernetes).await?;
        self.kubernetes.cordon(&node).await?;
        let mut pods = self.kubernetes.pods(&node).await?;
        // If the node comes back, pods without a controller restart there.
        pods.retain(|pod| pod.controller().is_some() || self.scope == DrainScope::Removal);
        pods.retain(|pod| self.pace.includes(pod));
        let is_first = self.due.get().is_none();
        let due = self.due.get_or_init(|| {
            for loss in losses(&pods) {
                cx.warn(Some(host), loss, None);
            }
            pods.iter().map(|pod| pod.metadata.uid.clone()).collect()
        });
        let mut left = Vec::new();
        let mut recovered = self.pace.recovered(&cx.run, self.kubernetes).await?;
        for pod in pods.iter().filter(|pod| due.contains(&pod.metadata.uid)) {
            let paced = self.pace.key(pod);
            if paced.as_ref().is_some_and(|key| !recovered.remove(key)) {
                left.push(format!("the pod {pod} {WAITS}"));
                continue;
            }
            let state = self.evict(pod).await?;
            if paced.is_some() && !is_first && state == ENDING {
                self.has_progress.store(true, Relaxed);
            }
            left.push(format!("the pod {pod} {state}"));
        }
        if !left.is_empty() && !node.is_ready() {
            let cause =
                "the node is not ready in Kubernetes, and pods cannot terminate without a kubelet";
            left.insert(0, cause.to_owned());
        }
        Ok(left)
    }

    /// Evicts a pod if possible, and returns its state. A refusal affects only this pod.
    async fn evict(&self, pod: &Pod) -> Result<String, KubernetesError> {
        if pod.is_terminating() {
            return Ok(ENDING.to_owned());
        }
        if pod.controller().is_none() {
            return Ok("stays: it has no controller that would recreate it".to_owned());
        }
        match self.kubernetes.evict(pod).await {
            Ok(()) => Ok(ENDING.to_owned()),
            Err(KubernetesError::Refused { status, said }) if status != 401 => {
                Ok(format!("stays: {said}"))
            }
            Err(error) => Err(error),
        }
    }
}

/// Names the user's pods whose eviction destroys data or work.
fn losses(pods: &[Pod]) -> impl Iterator<Item = String> {
    let warning = |what: &str, applies: fn(&Pod) -> bool| {
        let is_evicted = |pod: &&Pod| pod.controller().is_some() && !pod.is_terminating();
        let affected = pods
            .iter()
            .filter(is_evicted)
            .filter(|pod| !pod.is_vendor() && applies(pod));
        let names: Vec<String> = affected.map(Pod::to_string).collect();
        (!names.is_empty()).then(|| format!("evicting pods {what}: {}", names.join(", ")))
    };
    let is_job = |pod: &Pod| pod.controller() == Some("Job");
    let all = [
        warning("that lose their `emptyDir` volumes", Pod::has_empty_dir),
        warning("whose Jobs may count this as a failure", is_job),
    ];
    all.into_iter().flatten()
}
