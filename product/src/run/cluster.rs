//! The facts of the cluster as a whole, derived from those of its hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use config::{Role, Version};
use phase::{Domain, HostId, HostState, Known, States};
use serde::Serialize;

use crate::facts::{EngineState, Facts, Node, Notes, SwarmState};
use crate::run::Run;
use crate::tool::{LABEL_OPERATION, LABEL_VERSION, MKE, UPGRADE_OPERATION};

/// What is known about the cluster.
///
/// A phase sees only the hosts in its scope. Questions about all hosts are answered here.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Cluster {
    /// The manager that cluster-wide commands go to: the raft leader where there is a swarm, else
    /// the first manager of the configuration.
    pub leader: Option<HostId>,
    /// Id of the swarm.
    pub swarm_id: Option<Known<String>>,
    /// The address by which nodes join, with its port.
    pub join_address: Option<String>,
    /// The nodes as the leader sees them, by node id.
    pub nodes: BTreeMap<String, Node>,
    /// What is known of MKE.
    pub mke: Mke,
    /// The version that an installer, which an earlier run has started, is installing.
    pub install_under_way: Option<String>,
    /// Whether a manager has the container of an upgrade that an earlier run has started.
    pub has_upgrade_under_way: bool,
    /// Whether hosts will join for which images have to be pulled.
    pub hosts_to_join: bool,
    /// The images of MKE, once the installer has listed them.
    pub images: Vec<String>,
    /// Those for workers with Windows.
    pub windows_images: Vec<String>,
    /// Whether any host runs Windows.
    #[serde(skip)]
    pub has_windows: bool,
    /// The internal addresses of all hosts.
    #[serde(skip)]
    pub addresses: Vec<IpAddr>,
    /// Whether workers will wait for their upgrade of MKE, once the managers are upgraded.
    pub holds_workers: bool,
    /// Hosts with a replica of MSR that the configuration has as workers.
    #[serde(skip)]
    pub workers_with_replica: BTreeSet<HostId>,
    /// The hosts that collect packages for a bundle: one for each system.
    #[serde(skip)]
    pub collectors: BTreeSet<HostId>,
    /// Whether this run has changed something that MKE's health may depend on.
    pub is_disturbed: bool,
}

/// Whether MKE is on the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mke {
    /// Nothing of it is there.
    #[default]
    Absent,
    /// The managers cannot say: their engine does not answer.
    Unknown,
    /// Parts of it are there, left by an install that did not end.
    Partial,
    /// It is installed, in this version.
    Installed(String),
}

impl Cluster {
    /// Returns the version of MKE that is installed.
    pub fn mke_version(&self) -> Option<&str> {
        match &self.mke {
            Mke::Installed(version) => Some(version),
            Mke::Absent | Mke::Unknown | Mke::Partial => None,
        }
    }

    /// Returns the installed version of MKE if it is older than the configured one.
    pub fn outdated_mke(&self, run: &Run) -> Option<&str> {
        let installed = self.mke_version()?;
        let version = Version::parse(installed).ok()?;
        (version < run.config.mke.version).then_some(installed)
    }

    /// Returns whether there is a swarm.
    pub fn has_swarm(&self) -> bool {
        self.swarm_id.is_some()
    }
}

/// Derives what is known of the cluster from its hosts.
pub fn summarise<D>(run: &Run, hosts: &States<D>) -> Cluster
where
    D: Domain<Facts = Facts, Notes = Notes>,
{
    let managers: Vec<_> = run
        .managers()
        .into_iter()
        .filter_map(|id| Some((id, &**hosts.get(&id)?)))
        .collect();
    let in_swarm = || {
        managers
            .iter()
            .filter(|(_, host)| host.facts.swarm.is_manager)
    };
    // If the leader has moved to a manager that was not asked since, the newest list of nodes counts.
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
    // A manager that joins in this run does not know the nodes yet.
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
        let is_new = !host.facts.swarm.is_member() && run.may_change(id);
        is_new && run.needs_pulled_images(id, &host.facts)
    };
    Cluster {
        leader: leader
            .map(|(id, _)| *id)
            .or_else(|| run.managers().into_iter().next()),
        // Without a quorum managers do not know the id of their swarm.
        swarm_id: swarm_id.or_else(|| in_swarm().next().map(|_| Known::AfterApply)),
        join_address: leader.map(|(id, host)| run.swarm_address(*id, &host.facts)),
        nodes: nodes
            .clone()
            .find(|nodes| !nodes.is_empty())
            .cloned()
            .unwrap_or_default(),
        mke: judge_mke(managers.iter().map(|(_, host)| &host.facts)),
        install_under_way: install.map(|found| found.label(LABEL_VERSION).to_owned()),
        has_upgrade_under_way,
        hosts_to_join: hosts.iter().map(|(id, host)| (id, &**host)).any(joins),
        images: listed(&managers, |notes| &notes.images),
        windows_images: listed(&managers, |notes| &notes.windows_images),
        has_windows: hosts.values().any(|host| host.facts.is_windows()),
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
        collectors: match run.inputs.collects_bundle {
            true => collectors(hosts.iter().map(|(id, host)| (*id, &host.facts))),
            false => BTreeSet::new(),
        },
        is_disturbed: managers.iter().any(|(_, host)| host.notes.mke_disturbed),
    }
}

/// Returns the images that the installer has listed on one of the managers.
fn listed(
    managers: &[(HostId, &HostState<impl Domain<Notes = Notes>>)],
    of: impl Fn(&Notes) -> &Vec<String>,
) -> Vec<String> {
    let mut lists = managers.iter().map(|(_, host)| of(&host.notes));
    let found = lists.find(|images| !images.is_empty());
    found.cloned().unwrap_or_default()
}

/// Judges whether MKE is installed.
///
/// Installed means: a manager runs the proxy, and the swarm has the service that keeps it there.
/// An engine that does not answer says nothing: then the answer is [`Mke::Unknown`], unless
/// another manager knows.
fn judge_mke<'a>(mut managers: impl Iterator<Item = &'a Facts> + Clone) -> Mke {
    let has_agent = managers.clone().any(|facts| !facts.mke.services.is_empty());
    // Managers are upgraded one after the other: the cluster is at the release of the last one.
    let version = managers
        .clone()
        .filter_map(|facts| facts.mke.proxy_version.clone())
        .min_by_key(|version| Version::parse(version).ok());
    let has_parts = managers
        .clone()
        .any(|facts| !facts.mke.containers.is_empty());
    // An engine that runs knows the state of its swarm: one that does not will be started by this
    // run, and has not been asked since.
    let silent = managers.any(|facts| match &facts.engine.state {
        EngineState::Silent(_) => true,
        // Nor does it know services while the swarm has no leader.
        EngineState::Running => {
            facts.swarm.state == SwarmState::Unknown || facts.is_without_leader()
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

/// Returns the hosts that collect packages: one for each system.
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
    fn a_silent_engine_is_not_an_absent_mke() {
        let silent = manager(None, &[], EngineState::Silent("no answer".into()));

        assert_eq!(judge_mke([&silent].into_iter()), Mke::Unknown);
    }

    #[test]
    fn managers_without_a_leader_do_not_know_whether_mke_is_whole() {
        let mut manager = manager(Some("3.8.8"), &[], EngineState::Running);
        manager.swarm.is_manager = true;
        manager.swarm.error = Some("The swarm does not have a leader.".to_owned());

        assert_eq!(judge_mke([&manager].into_iter()), Mke::Unknown);
    }

    #[test]
    fn another_manager_can_tell_for_a_silent_one() {
        let silent = manager(None, &[], EngineState::Silent("no answer".into()));
        let well = manager(Some("3.8.8"), &["ucp-agent"], EngineState::Running);

        assert_eq!(
            judge_mke([&silent, &well].into_iter()),
            Mke::Installed("3.8.8".into())
        );
    }

    #[test]
    fn mke_is_upgraded_when_the_last_manager_is() {
        let new = manager(Some("3.8.12"), &["ucp-agent"], EngineState::Running);
        let old = manager(Some("3.8.8"), &["ucp-agent"], EngineState::Running);

        assert_eq!(
            judge_mke([&new, &old].into_iter()),
            Mke::Installed("3.8.8".into())
        );
    }

    #[test]
    fn a_proxy_without_its_service_is_half_an_install() {
        let half = manager(Some("3.8.8"), &[], EngineState::Running);

        assert_eq!(judge_mke([&half].into_iter()), Mke::Partial);
    }
}
