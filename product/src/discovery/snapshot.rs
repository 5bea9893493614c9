//! What `plan --facts` saves of a cluster: enough for simulated hosts to take its place, and no secrets.

use std::collections::BTreeMap;

use phase::HostId;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::facts::Facts;
use crate::run::Hosts;

/// The form of the files.
pub const FORMAT: u32 = 1;

/// Labels that MKE and launchpad set by themselves.
const OWN_LABELS: [&str; 2] = ["com.docker.ucp.", "com.mirantis.launchpad."];

/// A cluster as it was found.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The form of the file.
    pub snapshot: u32,
    /// Name of the cluster.
    pub cluster: String,
    /// The release of MKE, if it is installed.
    pub mke: Option<String>,
    /// The hosts that have answered.
    pub hosts: Vec<HostSnapshot>,
}

/// A host as it was found.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct HostSnapshot {
    /// Its address in the configuration.
    pub address: String,
    /// Its system, as `ubuntu-22.04`.
    pub os: String,
    /// Its architecture, as `uname -m` names it.
    pub architecture: String,
    /// How many processors it has.
    pub processors: u64,
    /// Its main memory in bytes.
    pub memory_bytes: u64,
    /// Free bytes where the engine keeps its data.
    pub free_disk_bytes: u64,
    /// Its init system.
    pub init: String,
    /// Whether SELinux is enforcing.
    pub selinux_enforcing: bool,
    /// The version of its engine, if there is one that answers.
    pub engine: Option<String>,
    /// Whether the engine comes from a channel for FIPS.
    pub is_fips: bool,
    /// The settings of the engine, without those that hold a secret.
    pub settings: BTreeMap<String, Value>,
    /// Settings that are left out.
    pub withheld_settings: Vec<String>,
    /// Its node, if it is in the swarm.
    pub node: Option<NodeSnapshot>,
}

/// A node as its managers know it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSnapshot {
    /// Whether it is a manager.
    pub is_manager: bool,
    /// Whether it leads the others.
    pub is_leader: bool,
    /// `active`, `pause` or `drain`.
    pub availability: String,
    /// Its labels, without those that MKE and launchpad set.
    pub labels: BTreeMap<String, String>,
}

impl Snapshot {
    /// Takes a snapshot of what was read from the hosts.
    pub fn of(hosts: &Hosts) -> Self {
        Self {
            snapshot: FORMAT,
            cluster: hosts.run.config.name.clone(),
            mke: hosts.cluster.mke_version().map(str::to_owned),
            hosts: hosts
                .facts()
                .map(|(id, facts)| host(hosts, id, facts))
                .collect(),
        }
    }
}

fn host(hosts: &Hosts, id: HostId, facts: &Facts) -> HostSnapshot {
    let text = facts.files.texts.daemon_json.as_deref().unwrap_or_default();
    let settings: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
    let (withheld, settings): (Vec<_>, Vec<_>) = settings
        .into_iter()
        .partition(|(key, value)| config::holds_secret(key, value));
    let channel = facts.files.texts.repository.as_deref();
    let channel = channel.and_then(configurer::repository::channel_of);
    HostSnapshot {
        address: hosts.run.host_config(id).address().to_owned(),
        os: format!("{}-{}", facts.system.os.id, facts.system.os.version),
        architecture: facts.system.architecture.clone(),
        processors: facts.system.machine.processors,
        memory_bytes: facts.system.machine.memory_bytes,
        free_disk_bytes: facts.system.machine.free_disk_bytes,
        init: facts.system.init.to_string(),
        selinux_enforcing: facts.system.selinux_enforcing,
        engine: facts.engine_version().map(str::to_owned),
        is_fips: channel.is_some_and(config::is_fips),
        settings: settings.into_iter().collect(),
        withheld_settings: withheld.into_iter().map(|(key, _)| key).collect(),
        node: node(hosts, facts),
    }
}

fn node(hosts: &Hosts, facts: &Facts) -> Option<NodeSnapshot> {
    let node = hosts.cluster.nodes.get(facts.node_id()?)?;
    let is_own = |label: &str| OWN_LABELS.iter().any(|start| label.starts_with(start));
    let labels = node.labels.iter().filter(|(label, _)| !is_own(label));
    Some(NodeSnapshot {
        is_manager: facts.swarm.is_manager,
        is_leader: facts.swarm.is_leader,
        availability: node.availability.to_string(),
        labels: labels
            .map(|(label, value)| (label.clone(), value.clone()))
            .collect(),
    })
}
