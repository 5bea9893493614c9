//! Derives the output of `describe` from the facts. A value that a host did not report is `None`.

use config::Version;
use phase::{Failure, Finding, Manager};
use serde::Serialize;

use crate::commands::lists::command;
use crate::diagnosis;
use crate::discovery::gather_facts::Use;
use crate::facts::{EngineState, Health, NodeState};
use crate::host::checks::privilege;
use crate::msr;
use crate::run::cluster::Mke;
use crate::run::connect::Connecting;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm;

/// Returns the phases of `describe`, which are read-only.
pub fn describe(connecting: Connecting) -> Manager<ClusterDomain> {
    command(connecting, Use::Report)
}

/// Returns the phases of `describe hosts`. Their facts suffice for [`host_rows`] and [`gaps`], and to
/// find unlisted nodes.
pub fn describe_hosts(connecting: Connecting) -> Manager<ClusterDomain> {
    command(connecting, Use::HostTable)
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HostRow {
    /// The name in the configuration, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The address in the configuration.
    pub address: String,
    pub internal_address: Option<String>,
    pub hostname: Option<String>,
    pub role: String,
    pub os: Option<String>,
    /// The engine's version, `-` if no engine is installed, `not answering`, or `no sudo` if the
    /// query needs root privileges that are unavailable.
    pub engine: Option<String>,
    /// The node's state as reported by the managers (`ready`, `down`).
    pub node: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MkeStatus {
    /// One of `installed`, `not installed`, `partly installed` and `unknown`.
    pub state: String,
    /// The installed version.
    pub version: Option<String>,
    /// The configured version. `None` for `kind: swarm`, like `url`.
    pub wanted_version: Option<String>,
    pub url: Option<String>,
    /// The number of managers that responded to `/_ping` with 200.
    pub managers_healthy: usize,
    /// The number of managers in the configuration.
    pub managers: usize,
    pub nodes_ready: usize,
    pub nodes: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MsrStatus {
    /// One of `installed`, `not installed` and `unknown`.
    pub state: String,
    /// The installed version, or the oldest one if the replicas differ.
    pub version: Option<String>,
    /// The configured version.
    pub wanted_version: Option<String>,
    pub url: Option<String>,
    /// The number of replicas that responded to `/_ping` with 200.
    pub replicas_healthy: usize,
    /// The number of replicas on the configured MSR hosts.
    pub replicas: usize,
}

pub fn msr_status(hosts: &Hosts) -> MsrStatus {
    let all = || msr::hosts_of_msr(hosts).filter_map(|(_, msr)| msr);
    let replicas = || all().filter(|msr| msr.replica.is_some());
    let versions = replicas().filter_map(|msr| msr.version.clone());
    let version = versions.min_by_key(|version| Version::parse(version).ok());
    let registries = hosts.run.msr_hosts();
    let state = match replicas().next() {
        Some(_) => "installed",
        None if all().count() < registries.len() => "unknown",
        None => "not installed",
    };
    MsrStatus {
        state: state.to_owned(),
        version,
        wanted_version: hosts
            .run
            .config
            .msr
            .as_ref()
            .map(|msr| msr.version.to_string()),
        url: hosts.run.config.msr_url(),
        replicas_healthy: replicas()
            .filter(|msr| Health::of_ping(msr.ping).is_healthy())
            .count(),
        replicas: replicas().count(),
    }
}

/// Returns one row for each configured host.
pub fn host_rows(hosts: &Hosts) -> Vec<HostRow> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let addresses = run.config.host_addresses();
    run.ids()
        .zip(addresses)
        .map(|(id, address)| {
            let config = run.host_config(id);
            let known = hosts.facts_of(id);
            let engine = known.and_then(|facts| match &facts.engine.state {
                EngineState::Silent(_) if !facts.has_root() => Some("no sudo".to_owned()),
                EngineState::Running => facts.engine_version().map(str::to_owned),
                EngineState::Absent => Some("-".to_owned()),
                EngineState::Silent(_) => Some("not answering".to_owned()),
            });
            HostRow {
                name: config.name.clone(),
                address,
                internal_address: known.map(|facts| facts.network.internal_address.clone()),
                hostname: known.map(|facts| facts.system.hostname.clone()),
                role: config.role.to_string(),
                os: known.map(|facts| facts.system.os.name.clone()),
                engine,
                node: known.and_then(|facts| {
                    let mut nodes = cluster.nodes.iter();
                    let own =
                        nodes.find(|(id, node)| swarm::unlisted_nodes::belongs_to(facts, id, node));
                    own.map(|(_, node)| node.state.to_string())
                }),
            }
        })
        .collect()
}

pub fn mke_status(hosts: &Hosts) -> MkeStatus {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let state = match &cluster.mke {
        Mke::Installed(_) => "installed",
        Mke::Absent if hosts.is_empty() => "unknown",
        Mke::Absent | Mke::NotWanted => "not installed",
        Mke::Partial => "partly installed",
        Mke::Unknown => "unknown",
    };
    MkeStatus {
        state: state.to_owned(),
        version: cluster.mke_version().map(str::to_owned),
        wanted_version: run.config.mke.as_ref().map(|mke| mke.version.to_string()),
        url: run.config.mke_url(),
        managers_healthy: hosts
            .facts()
            .filter(|(_, facts)| facts.mke_health().is_healthy())
            .count(),
        managers: run.managers().len(),
        nodes_ready: cluster
            .nodes
            .values()
            .filter(|node| node.state == NodeState::Ready)
            .count(),
        nodes: cluster.nodes.len(),
    }
}

/// Returns the reasons why the report is incomplete, each with a hint.
pub fn gaps(hosts: &Hosts) -> Vec<Failure> {
    let run = &hosts.run;
    let unasked = hosts
        .facts()
        .filter(|(_, facts)| facts.is_unresponsive() && !facts.has_root());
    let findings = unasked.flat_map(|(id, facts)| privilege(id, facts));
    let findings = findings.chain(diagnosis::cluster::no_leader(hosts));
    let failure = |finding: Finding| {
        let mut failure = Failure::new(finding.message);
        failure.host = finding.host.map(|id| run.name(id).to_owned());
        failure.hint = finding.hint;
        failure
    };
    findings.map(failure).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_values_are_serialised_as_null() {
        let row = serde_json::to_value(HostRow {
            name: None,
            address: "10.0.0.1".into(),
            internal_address: None,
            hostname: None,
            role: "worker".into(),
            os: None,
            engine: None,
            node: None,
        });

        assert_eq!(
            row.ok().and_then(|row| row.get("engine").cloned()),
            Some(serde_json::Value::Null)
        );
    }
}
