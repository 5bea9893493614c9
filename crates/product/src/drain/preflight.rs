//! Finds out before the first change whether Kubernetes can drain the nodes of a plan.

use std::time::Duration;

use config::DrainPolicy;
use phase::fold::some;
use phase::{Context, Failure, HostId, Polled, Polling};

use crate::check_id::CheckId;
use crate::drain::{DrainScope, Node};
use crate::kubernetes::objects::KubeNode;
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::ClusterDomain;
use crate::run::failure::Classify as _;
use crate::tool::names::MKE_KUBELET;

/// Timeout for the queries, and for the kubelet of a new node to register.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Checks that Kubernetes knows every node, and that no removal destroys a pod without a controller.
///
/// # Errors
///
/// Fails with the first such problem, unless the drain policy lets the run continue.
pub(crate) async fn check(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    kubernetes: &Kubernetes,
    drains: &[(Node, DrainScope)],
) -> Result<(), Failure> {
    let what = "Kubernetes to list the nodes that will be drained";
    let listed = cx.wait_until(manager, what, Polling::until(TIMEOUT), || async {
        Ok(match bare_pods(kubernetes, drains).await {
            Ok(pods) => Polled::Done(pods),
            Err(error) => error.polled(),
        })
    });
    let listed = listed.await;
    let check = match listed {
        Ok(_) => CheckId::PodEviction,
        Err(_) => CheckId::KubernetesAccess,
    };
    let failure = match listed {
        Ok(pods) if pods.is_empty() => return Ok(()),
        Ok(pods) => Failure::new(format!(
            "removing nodes would destroy pods that no controller recreates: {}",
            pods.join(", ")
        ))
        .hint("move or delete these pods, or pass `--force-drain` to discard them"),
        Err(failure) => failure.or_hint(
            format!("compare `kubectl get nodes -o wide` with the hosts, and see `docker logs {MKE_KUBELET}` \
             on a host that is missing; `--force-drain` continues without moving its pods"),
        ),
    };
    if cx.run.drain_policy() == DrainPolicy::Stop {
        return Err(failure);
    }
    cx.warn_of(check.as_str(), None, failure.message, None);
    Ok(())
}

/// Returns the pods without a controller on the nodes that will be removed. Fails if any node is
/// unknown.
async fn bare_pods(
    kubernetes: &Kubernetes,
    drains: &[(Node, DrainScope)],
) -> Result<Vec<String>, KubernetesError> {
    let all = kubernetes.nodes().await?;
    let (mut bare, mut unknown) = (Vec::new(), Vec::new());
    for (node, scope) in drains {
        match KubeNode::position(&all, &node.hostname, &node.addresses) {
            None if node.may_lack_kubelet => {}
            None => unknown.push(node.hostname.as_str()),
            Some(index) if *scope == DrainScope::Removal => {
                let mut pods = kubernetes.pods(&all[index]).await?;
                pods.retain(|pod| pod.controller().is_none() && !pod.is_terminating());
                bare.extend(pods.iter().map(|pod| format!("{pod} on {}", node.hostname)));
            }
            Some(_) => {}
        }
    }
    match unknown.is_empty() {
        true => Ok(bare),
        false => Err(KubernetesError::UnknownNode(some(&unknown))),
    }
}
