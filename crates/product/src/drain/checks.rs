//! Reports drains that are incomplete, cannot evict pods, or affect inactive nodes.

use config::DrainPolicy;
use phase::{Finding, HostId};

use crate::baseline::broken_nodes;
use crate::check_id::CheckId;
use crate::drain::{RETURN_HINT, STAYS_DRAINED};
use crate::engine::versions::outdated;
use crate::facts::{Availability, Facts, LABEL_DRAINED, NodeState};
use crate::kubernetes::Kubernetes;
use crate::mke::api::login::Credentials;
use crate::mke::worker_upgrade::WorkerUpgrade;
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::swarm::node_changes::chosen_availability;
use crate::swarm::prune;
use crate::swarm::unlisted_nodes::host_suffix;

/// Warns if workers will be upgraded without admin credentials, which are needed to evict pods.
pub(crate) fn pods(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    if run.config.mcr.keeps_engines() || !Kubernetes::is_installed(hosts) {
        return None;
    }
    let is_drained =
        |(id, facts): (HostId, &Facts)| !run.is_manager(id) && outdated(run, id, facts).is_some();
    let is_new = hosts.cluster.outdated_mke(run).is_some()
        && WorkerUpgrade::of(run) == WorkerUpgrade::Rolling
        && !run.workers().is_empty();
    let is_needed =
        matches!(hosts.cluster.mke, Mke::Installed(_)) && (is_new || hosts.facts().any(is_drained));
    (is_needed && Credentials::of(run.config.mke.as_ref()?).is_err()).then(|| {
        CheckId::PodEviction.warning(
            None,
            "pods are restarted in place during the worker upgrade: moving them needs a login to \
             MKE",
            "set `spec.mke.adminUsername` and `spec.mke.adminPassword`",
        )
    })
}

/// Reports running nodes that would be removed with their pods, because there are no credentials.
pub(crate) fn removals(hosts: &Hosts) -> Vec<Finding> {
    if !Kubernetes::is_installed(hosts) || Kubernetes::is_used(hosts) {
        return Vec::new();
    }
    let set = "set `spec.mke.adminUsername` and `spec.mke.adminPassword`";
    let nodes = prune::wanted(hosts).into_iter();
    let running = nodes.filter(|(_, node)| !prune::is_gone(hosts, node));
    let findings = running.map(|(_, node)| {
        let message = format!(
            "pods cannot be moved off the node `{}` before it is removed: that needs a login to MKE",
            node.hostname
        );
        match hosts.run.drain_policy() {
            DrainPolicy::Force => CheckId::PodEviction.warning(None, message, set),
            DrainPolicy::Stop | DrainPolicy::Skip => {
                let hint = format!("{set}, or pass `--force-drain` to remove the node with its pods");
                CheckId::PodEviction.error(None, message, hint)
            }
        }
    });
    findings.collect()
}

/// Names the paused and drained workers whose engines will be upgraded.
pub(crate) fn inactive(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let finding = |(id, facts): (HostId, &Facts)| {
        let node = hosts.cluster.nodes.get(facts.node_id()?)?;
        let availability = chosen_availability(node);
        let is_upgraded = run.may_change(id) && outdated(run, id, facts).is_some();
        (is_upgraded && !run.is_manager(id) && availability != Availability::Active).then(|| {
            let message = format!(
                "the node `{}` has the availability `{availability}`: it is drained for the engine \
                 upgrade, and returns to that availability afterwards",
                node.hostname
            );
            CheckId::NodeInactive.warning(
                id,
                message,
                "to keep its engine, set `mcrupgradeskip: true` on this host",
            )
        })
    };
    hosts.facts().filter_map(finding).collect()
}

/// Warns about nodes that an earlier run drained, if they stay drained.
pub(crate) fn left_drained(hosts: &Hosts) -> Vec<Finding> {
    let broken = broken_nodes(&hosts.run);
    let nodes = hosts.cluster.nodes.iter();
    let drained = nodes.filter(|(_, node)| node.labels.contains_key(LABEL_DRAINED));
    let findings = drained.filter_map(|(id, node)| {
        let host = host_suffix(hosts, id, &node.hostname);
        let (why, hint) = if node.state != NodeState::Ready {
            (format!(" while it is {}", node.state), RETURN_HINT)
        } else if hosts.cluster.stays_drained(id) {
            return None;
        } else if broken.contains(id) {
            (" until its host is repaired".to_owned(), STAYS_DRAINED)
        } else if !hosts.cluster.is_selected(id) {
            let why = ", because `--only` excludes it; workloads have one node fewer to run on";
            let hint = "check the host; an `apply` or `roll` that selects it returns it to service";
            (why.to_owned(), hint)
        } else {
            return None;
        };
        let name = &node.hostname;
        let state = if node.availability == Availability::Pause {
            "paused"
        } else {
            "drained"
        };
        let message = format!("the node `{name}`{host} stays {state} from an earlier run{why}");
        Some(CheckId::LeftDrained.warning(None, message, hint))
    });
    findings.collect()
}
