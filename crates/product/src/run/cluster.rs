//! Cluster-wide facts, derived from the facts of all hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use config::{Role, Stack, Version};
use phase::{Domain, Failure, HostId, HostState, Known, States};
use serde::Serialize;

use crate::facts::{
    EngineState, Facts, LABEL_DRAINED, LABEL_PENDING_HOOKS, MkeInputs, MsrOnHost, Node, Notes,
    SwarmState,
};
use crate::run::situation::{OldManagers, Situation};
use crate::run::standing::{Membership, Standing, Unread};
use crate::run::{Run, strays};
use crate::tool::{LABEL_OPERATION, LABEL_VERSION, MKE, MSR, UPGRADE_OPERATION};

/// Facts that depend on all hosts. Phases need these because they see only the hosts in scope.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Cluster {
    /// The manager that runs cluster-wide commands: the raft leader, or the first configured
    /// manager if there is no swarm.
    pub leader: Option<HostId>,
    pub swarm_id: Option<Known<String>>,
    /// The address and port that nodes use to join.
    pub join_address: Option<String>,
    /// The nodes that the leader lists, by node id.
    pub nodes: BTreeMap<String, Node>,
    pub mke: Mke,
    /// The version being installed, if an installer from an earlier run is still present.
    pub install_under_way: Option<String>,
    /// Whether a manager has an upgrade container from an earlier run.
    pub has_upgrade_under_way: bool,
    /// Whether an upgrade of MKE or MSR has begun, and has not reached all hosts.
    #[serde(skip)]
    pub is_mixed: bool,
    /// The version of MSR, if it is older than the configured one and its upgrade has not begun.
    #[serde(skip)]
    pub outdated_msr: Option<String>,
    /// The version of MSR, if all replicas have the same one and no upgrade is under way.
    #[serde(skip)]
    pub steady_msr: Option<String>,
    /// The hash of the flags that MKE was installed with. Only the host that ran the installer has it.
    #[serde(skip)]
    pub mke_install_flags: Option<String>,
    #[serde(skip)]
    pub mke_inputs: MkeInputs,
    /// Whether any host joins. With MKE, only those count that need images to be pulled.
    pub hosts_to_join: bool,
    /// The MKE images, once the installer has listed them.
    pub images: Vec<String>,
    pub windows_images: Vec<String>,
    #[serde(skip)]
    pub has_windows: bool,
    /// Whether MKE runs the kubelet as a container on a manager.
    #[serde(skip)]
    pub has_kubelets: bool,
    /// The internal addresses of all hosts.
    #[serde(skip)]
    pub addresses: Vec<IpAddr>,
    /// Whether the MKE upgrade covers only the managers, deferring the workers.
    pub holds_workers: bool,
    /// Hosts that have an MSR replica, but are configured as workers.
    #[serde(skip)]
    pub workers_with_replica: BTreeSet<HostId>,
    /// The hosts whose hooks of `maintenance.after` have not succeeded since their last downtime.
    #[serde(skip)]
    pub pending_hooks: BTreeSet<HostId>,
    /// The hosts that the run may change, and whose nodes launchpad has drained.
    #[serde(skip)]
    pub drained: BTreeSet<HostId>,
    /// Why an `apply` must leave these half-changed nodes drained, by their ids.
    #[serde(skip)]
    pub(crate) held_back: BTreeMap<String, Failure>,
    #[serde(skip)]
    pub situation: Situation,
    /// The standing of each configured host.
    #[serde(skip)]
    standings: Vec<Standing>,
    /// The node ids of the hosts that `--only` selects, or `None` without that flag.
    #[serde(skip)]
    pub selected_nodes: Option<BTreeSet<String>>,
    /// The hosts that collect packages for a bundle: one per operating system and architecture.
    #[serde(skip)]
    pub collectors: BTreeSet<HostId>,
    /// Whether this run made a change that may affect the health of MKE.
    pub is_disturbed: bool,
}

/// The installation state of MKE.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mke {
    #[default]
    Absent,
    /// The managers do not respond, or have no leader.
    Unknown,
    /// An unfinished installation left some components behind.
    Partial,
    /// MKE is installed at the given version.
    Installed(String),
    /// The configuration has `kind: swarm`.
    NotWanted,
}

impl Cluster {
    pub fn mke_version(&self) -> Option<&str> {
        match &self.mke {
            Mke::Installed(version) => Some(version),
            Mke::Absent | Mke::Unknown | Mke::Partial | Mke::NotWanted => None,
        }
    }

    /// Returns the installed version of MKE if it is older than the configured one.
    pub fn outdated_mke(&self, run: &Run) -> Option<&str> {
        let installed = self.mke_version()?;
        let version = Version::parse(installed).ok()?;
        (version < run.config.mke.as_ref()?.version).then_some(installed)
    }

    /// Returns whether the run completes what earlier ones have left on a node.
    pub(crate) fn is_selected(&self, node: &str) -> bool {
        let selected = self.selected_nodes.as_ref();
        selected.is_none_or(|selected| selected.contains(node)) && !self.stays_drained(node)
    }

    pub(crate) fn stays_drained(&self, node: &str) -> bool {
        self.held_back.contains_key(node)
    }

    pub fn has_swarm(&self) -> bool {
        self.swarm_id.is_some()
    }

    /// Returns the nodes on which a label has a value, each with that value. An empty value counts
    /// as absent.
    pub(crate) fn marked<'c>(&'c self, label: &'c str) -> impl Iterator<Item = (&'c str, &'c str)> {
        self.nodes.iter().filter_map(move |(id, node)| {
            let value = node.labels.get(label).filter(|value| !value.is_empty())?;
            Some((id.as_str(), value.as_str()))
        })
    }

    pub(crate) fn is_marked(&self, label: &str) -> bool {
        self.marked(label).next().is_some()
    }

    pub fn standing(&self, host: HostId) -> Standing {
        self.standings[host.0]
    }

    /// Returns the configured hosts that have a standing.
    pub(crate) fn with_standing(&self, wanted: Standing) -> impl Iterator<Item = HostId> {
        let all = self.standings.iter().enumerate();
        all.filter(move |(_, one)| **one == wanted)
            .map(|(index, _)| HostId(index))
    }

    pub(crate) fn old_managers(&self) -> &OldManagers {
        &self.situation.old_managers
    }
}

/// Derives the cluster-wide facts from the host facts.
pub fn summarise<D>(run: &Run, hosts: &States<D>) -> Cluster
where
    D: Domain<Facts = Facts, Notes = Notes>,
{
    let mut managers: Vec<_> = run
        .managers()
        .into_iter()
        .filter_map(|id| Some((id, &**hosts.get(&id)?)))
        .collect();
    let old_managers = OldManagers::of(hosts.iter().map(|(id, host)| (*id, &**host)));
    let current = hosts
        .iter()
        .filter(|(id, _)| !old_managers.returned.contains(id));
    let strays = strays::find(run, &current.map(|(id, host)| (*id, &host.facts)).collect());
    managers.retain(|(id, _)| !old_managers.returned.contains(id) && !strays.contains(id));
    let in_swarm = || {
        managers
            .iter()
            .filter(|(_, host)| host.facts.swarm.is_manager)
    };
    // If leadership has moved to a manager with stale facts, use the most recent node list.
    let rank = |facts: &Facts| {
        let refreshed_at = facts.refreshed_at.filter(|_| !facts.nodes.is_empty());
        (facts.swarm.is_leader, refreshed_at)
    };
    let leader = in_swarm()
        .reduce(
            |best, other| match rank(&other.1.facts) > rank(&best.1.facts) {
                true => other,
                false => best,
            },
        )
        .or_else(|| managers.first());
    let swarm_id = in_swarm().find_map(|(_, host)| host.facts.swarm.cluster_id.clone());
    // A manager that joins in this run has no node list yet.
    let nodes = leader
        .into_iter()
        .chain(in_swarm())
        .map(|(_, host)| &host.facts.nodes);
    let installers = managers
        .iter()
        .filter_map(|(_, host)| host.facts.installers.get(MKE.container));
    let install = installers
        .clone()
        .find(|found| found.label(LABEL_OPERATION) == "install");
    let has_upgrade_under_way = installers
        .into_iter()
        .any(|found| found.label(LABEL_OPERATION) == UPGRADE_OPERATION);
    let joins = |(&id, host): (&HostId, _)| {
        let host: &HostState<D> = host;
        let is_new = run.is_new_in_role(id, &host.facts) && run.may_change(id);
        is_new && (run.needs_pulled_images(id, &host.facts) || !run.has(Stack::Mke))
    };
    let steady_msr = msr_version(run, hosts, |msr, first| msr.version == first.version);
    let has_replica = |id: &HostId| hosts.get(id).is_some_and(|host| host.facts.has_replica());
    let releases = hosts.values().map(|host| &host.facts.mke.proxy_version);
    let mut releases = releases.flatten();
    let first_release = releases.next();
    let nodes = nodes.clone().find(|nodes| !nodes.is_empty());
    let nodes = nodes.cloned().unwrap_or_default();
    let has_swarm = in_swarm().next().is_some() || !strays.is_empty();
    let situation = Situation::of(run, hosts, &nodes, old_managers, strays);
    let membership = Membership::new(run, &situation, &nodes);
    let standing = |id| {
        let facts = hosts.get(&id).map(|host| &host.facts);
        match (Unread::of(run, id, facts), facts) {
            (None, Some(facts)) => membership.standing(id, facts),
            (cause, _) => Standing::NotRead(cause.unwrap_or(Unread::Host)),
        }
    };
    Cluster {
        standings: run.ids().map(standing).collect(),
        situation,
        held_back: BTreeMap::new(),
        pending_hooks: labelled(hosts, &nodes, LABEL_PENDING_HOOKS)
            .filter(|id| !run.host_config(*id).hooks.maintenance.after.is_empty())
            .collect(),
        drained: labelled(hosts, &nodes, LABEL_DRAINED)
            .filter(|id| run.may_change(*id))
            .collect(),
        is_mixed: has_upgrade_under_way
            || releases.any(|release| Some(release) != first_release)
            || steady_msr.is_none() && run.msr_hosts().iter().any(has_replica),
        leader: leader
            .map(|(id, _)| *id)
            .or_else(|| run.managers().into_iter().next()),
        // Without a quorum, managers do not report the swarm id.
        swarm_id: swarm_id.or(has_swarm.then_some(Known::AfterApply)),
        join_address: leader.map(|(id, host)| run.swarm_address(*id, &host.facts)),
        nodes,
        mke: if run.has(Stack::Mke) {
            mke_state(managers.iter().map(|(_, host)| &host.facts))
        } else {
            Mke::NotWanted
        },
        install_under_way: install.map(|found| found.label(LABEL_VERSION).to_owned()),
        has_upgrade_under_way,
        outdated_msr: msr_version(run, hosts, |msr, _| run.is_msr_outdated(Some(msr))),
        steady_msr,
        mke_install_flags: hosts
            .values()
            .find_map(|host| host.facts.files.owned.mke_install_flags.clone()),
        mke_inputs: hosts
            .values()
            .find_map(|host| host.notes.mke_inputs.or(host.facts.probed.mke_inputs))
            .unwrap_or_default(),
        hosts_to_join: hosts.iter().map(|(id, host)| (id, &**host)).any(joins),
        images: listed(&managers, |notes| &notes.images),
        windows_images: listed(&managers, |notes| &notes.windows_images),
        has_windows: hosts.values().any(|host| host.facts.is_windows()),
        has_kubelets: managers
            .iter()
            .any(|(_, host)| host.facts.mke.has_kubelet()),
        addresses: hosts
            .values()
            .filter_map(|host| host.facts.network.internal_address.parse().ok())
            .collect(),
        holds_workers: managers.iter().any(|(_, host)| host.notes.holds_workers),
        workers_with_replica: hosts
            .iter()
            .filter(|(id, host)| run.role(**id) == Role::Worker && host.facts.has_replica())
            .map(|(id, _)| *id)
            .collect(),
        selected_nodes: run.inputs.only.as_ref().map(|only| {
            let nodes = only.iter().filter_map(|id| hosts.get(id)?.facts.node_id());
            nodes.map(str::to_owned).collect()
        }),
        collectors: match run.collects_packages() {
            true => collectors(hosts.iter().map(|(id, host)| (*id, &host.facts))),
            false => BTreeSet::new(),
        },
        is_disturbed: managers.iter().any(|(_, host)| host.notes.mke_disturbed),
    }
}

/// Returns the hosts whose nodes have a label.
fn labelled(
    hosts: &States<impl Domain<Facts = Facts>>,
    nodes: &BTreeMap<String, Node>,
    label: &str,
) -> impl Iterator<Item = HostId> {
    hosts.iter().filter_map(move |(id, host)| {
        let node = nodes.get(host.facts.node_id()?)?;
        node.labels.contains_key(label).then_some(*id)
    })
}

/// Returns the version of the first MSR replica, unless an upgrade is under way or a replica fails
/// `test`, which also gets the first replica.
fn msr_version(
    run: &Run,
    hosts: &States<impl Domain<Facts = Facts>>,
    test: impl Fn(&MsrOnHost, &MsrOnHost) -> bool,
) -> Option<String> {
    let all = hosts.iter().filter(|(id, _)| run.role(**id) == Role::Msr);
    let all = all.map(|(_, host)| &host.facts);
    let is_upgrading = |facts: &Facts| {
        let installer = facts.installers.get(MSR.container);
        installer.is_some_and(|found| found.label(LABEL_OPERATION) == UPGRADE_OPERATION)
    };
    let mut replicas = all.clone().filter(|facts| facts.has_replica());
    let first = replicas.clone().next()?.msr.as_ref()?;
    let is_untouched = !all.clone().any(is_upgrading)
        && replicas.all(|facts| facts.msr.as_ref().is_some_and(|msr| test(msr, first)));
    first.version.clone().filter(|_| is_untouched)
}

/// Returns the first non-empty image list in the notes of the managers.
fn listed(
    managers: &[(HostId, &HostState<impl Domain<Notes = Notes>>)],
    of: impl Fn(&Notes) -> &Vec<String>,
) -> Vec<String> {
    let mut lists = managers.iter().map(|(_, host)| of(&host.notes));
    let found = lists.find(|images| !images.is_empty());
    found.cloned().unwrap_or_default()
}

/// Returns the installation state. MKE counts as installed if a manager runs the proxy and the
/// swarm has the agent service that maintains the proxy. If an engine does not respond, the state
/// is [`Mke::Unknown`] unless another manager confirms the installation.
fn mke_state<'a>(mut managers: impl Iterator<Item = &'a Facts> + Clone) -> Mke {
    let has_agent = managers.clone().any(|facts| !facts.mke.services.is_empty());
    // Managers are upgraded one at a time, so the cluster's version is the lowest one.
    let version = managers
        .clone()
        .filter_map(|facts| facts.mke.proxy_version.clone())
        .min_by_key(|version| Version::parse(version).ok());
    let has_parts = managers
        .clone()
        .any(|facts| !facts.mke.containers.is_empty());
    // A running engine always reports a swarm state. An unknown state means that this run will
    // start the engine, and has not queried it yet.
    let silent = managers.any(|facts| match &facts.engine.state {
        EngineState::Silent(_) => true,
        // Services cannot be listed while the swarm has no leader.
        EngineState::Running => {
            facts.swarm.state == SwarmState::Unknown
                || facts.is_without_leader()
                || facts.has_dormant_manager()
        }
        EngineState::Absent => false,
    });
    match version {
        Some(version) if has_agent => Mke::Installed(version),
        _ if silent => Mke::Unknown,
        Some(_) => Mke::Partial,
        None if has_agent || has_parts => Mke::Partial,
        None => Mke::Absent,
    }
}

/// Selects one host per system to collect packages.
fn collectors<'f>(hosts: impl Iterator<Item = (HostId, &'f Facts)>) -> BTreeSet<HostId> {
    let mut systems = BTreeSet::new();
    let is_first = |(_, facts): &(HostId, &Facts)| {
        let platform = facts.platform();
        platform.is_ok_and(|platform| systems.insert(platform.support().system))
    };
    hosts.filter(is_first).map(|(id, _)| id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::MkeOnHost;

    fn manager(proxy: Option<&str>, services: &[&str], state: EngineState) -> Facts {
        let mut facts = Facts::default();
        facts.engine.state = state;
        facts.swarm.state = SwarmState::Active;
        facts.mke = MkeOnHost {
            proxy_version: proxy.map(str::to_owned),
            services: services.iter().map(ToString::to_string).collect(),
            ..MkeOnHost::default()
        };
        facts
    }

    #[test]
    fn mke_state_is_unknown_if_the_engine_does_not_respond() {
        let silent = manager(None, &[], EngineState::Silent("no answer".into()));

        assert_eq!(mke_state([&silent].into_iter()), Mke::Unknown);
    }

    #[test]
    fn mke_state_is_unknown_without_a_leader() {
        let mut manager = manager(Some("3.8.8"), &[], EngineState::Running);
        manager.swarm.is_manager = true;
        manager.swarm.error = Some("The swarm does not have a leader.".to_owned());

        assert_eq!(mke_state([&manager].into_iter()), Mke::Unknown);
    }

    #[test]
    fn one_responsive_manager_confirms_the_installation() {
        let silent = manager(None, &[], EngineState::Silent("no answer".into()));
        let healthy = manager(Some("3.8.8"), &["ucp-agent"], EngineState::Running);

        assert_eq!(
            mke_state([&silent, &healthy].into_iter()),
            Mke::Installed("3.8.8".into())
        );
    }

    #[test]
    fn the_mke_version_is_the_lowest_of_all_managers() {
        let new = manager(Some("3.8.12"), &["ucp-agent"], EngineState::Running);
        let old = manager(Some("3.8.8"), &["ucp-agent"], EngineState::Running);

        assert_eq!(
            mke_state([&new, &old].into_iter()),
            Mke::Installed("3.8.8".into())
        );
    }

    #[test]
    fn a_proxy_without_the_agent_service_is_a_partial_installation() {
        let half = manager(Some("3.8.8"), &[], EngineState::Running);

        assert_eq!(mke_state([&half].into_iter()), Mke::Partial);
    }
}
