//! Detects a configuration whose `kind` contradicts its cluster.

use config::Stack;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::{Facts, LABEL_KIND};
use crate::run::{Hosts, Run};
use crate::tool::names::POD_PREFIX;

/// Returns the value of [`LABEL_KIND`] for the node of a host.
pub(super) fn record(run: &Run, id: HostId) -> Option<String> {
    (run.is_manager(id) && !run.has(Stack::Mke)).then(|| run.config.kind.clone())
}

/// Returns why the configuration must not be used with these hosts.
pub(crate) fn mismatch(hosts: &Hosts) -> Option<Finding> {
    let found = hosts.facts().filter(|(_, facts)| has_mke_or_msr(facts));
    let names = Vec::from_iter(found.map(|(id, _)| hosts.run.name(id)));
    if hosts.run.has(Stack::Mke) {
        let is_plain_swarm = names.is_empty() && hosts.cluster.is_marked(LABEL_KIND);
        return is_plain_swarm.then(|| {
            let kind = &hosts.run.config.kind;
            CheckId::ClusterKind.error(
                None,
                format!("the cluster was set up with `kind: swarm`, but the configuration has `kind: {kind}`"),
                "check the addresses in `spec.hosts`. If they are correct, set `kind: swarm`",
            )
        });
    }
    // Such a run would restart managers without regard to etcd, so there is no override.
    (!names.is_empty()).then(|| {
        CheckId::MkePresent.error(
            None,
            format!(
                "the configuration has `kind: swarm`, but MKE or MSR is installed on {}",
                phase::fold::some(&names)
            ),
            "use this cluster's configuration with `kind: mke`. If a host belongs to another cluster, remove it \
             from `spec.hosts`",
        )
    })
}

pub(crate) fn has_mke_or_msr(facts: &Facts) -> bool {
    // A volume may be left from a removed MKE, so it counts only if the containers are unknown.
    let is_hidden = facts.is_unresponsive() && facts.mke.has_controller_volume;
    // Another Kubernetes may use the engine, so pods are no evidence.
    let mut containers = facts.mke.containers.iter();
    let has_mke =
        containers.any(|name| !name.starts_with(POD_PREFIX)) || !facts.mke.services.is_empty();
    has_mke || facts.has_replica() || !facts.installers.is_empty() || is_hidden
}
