//! The cluster snapshot saved by `plan --facts`. It contains enough detail to simulate the hosts,
//! but no secrets.

use std::collections::BTreeMap;

use config::{Config, Section};
use configurer::proxy::is_proxy;
use phase::{Disruption, HostId, PlanReport, PlannedStep};
use rig::redact::REDACTED;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::facts::{Facts, LABEL_CONFIGURED};
use crate::run::Hosts;
use crate::tool::names::MKE_LABEL_PREFIX;

/// The version of the file format.
pub const FORMAT: u32 = 1;

/// Prefixes of the labels that MKE and launchpad set.
const OWN_LABELS: [&str; 2] = [MKE_LABEL_PREFIX, "com.mirantis.launchpad."];

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The version of the file format.
    pub snapshot: u32,
    pub cluster: String,
    /// The MKE version, if MKE is installed.
    pub mke: Option<String>,
    /// The hosts that responded.
    pub hosts: Vec<HostSnapshot>,
    /// The changes that were planned with these facts. Older files of this format lack the key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<SavedStep>,
}

/// A step as the plan shows it, without its values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedStep {
    pub phase: String,
    /// The name of the host that changes. `None` for the cluster or a node.
    pub host: Option<String>,
    pub what: String,
    pub disruption: Disruption,
    /// The names of the files or variables that the step writes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub writes: Vec<String>,
}

impl SavedStep {
    /// Returns `None` for a step that changes nothing.
    pub fn of(step: &PlannedStep) -> Option<Self> {
        let change = &step.change;
        let items = |key: &str| change[key].as_array().into_iter().flatten();
        let writes: Vec<&str> = match step.phase.as_str() {
            "write-files" => items("write")
                .filter_map(|one| one["path"].as_str())
                .collect(),
            // The engine may already have a proxy that only /etc/environment lacks.
            "prepare-hosts" => items("set")
                .filter_map(Value::as_str)
                .filter(|name| !is_proxy(name) || change["proxies"] == true)
                .collect(),
            "install-mke-certificates" => change["files"]
                .as_object()
                .into_iter()
                .flat_map(Map::keys)
                .map(String::as_str)
                .collect(),
            _ => Vec::new(),
        };
        (step.disruption > Disruption::None).then(|| Self {
            phase: step.phase.clone(),
            host: step.changes_host().then(|| step.host.clone()),
            what: step.what.clone(),
            disruption: step.disruption,
            writes: writes.into_iter().map(str::to_owned).collect(),
        })
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct HostSnapshot {
    /// The configured address.
    pub address: String,
    /// For example `ubuntu-22.04`.
    pub os: String,
    /// As printed by `uname -m`.
    pub architecture: String,
    pub processors: u64,
    pub memory_bytes: u64,
    /// Free space in the engine's data directory.
    pub free_disk_bytes: u64,
    pub init: String,
    pub selinux_enforcing: bool,
    /// The engine version, if the engine responds.
    pub engine: Option<String>,
    /// Whether the engine comes from a FIPS channel.
    pub is_fips: bool,
    /// The settings in daemon.json that contain no secrets.
    pub settings: BTreeMap<String, Value>,
    /// The keys of the settings that contain secrets.
    pub withheld_settings: Vec<String>,
    /// `None` if the host is not a swarm member.
    pub node: Option<NodeSnapshot>,
    /// The version of the host's MSR replica. Older files of this format lack the key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub msr: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSnapshot {
    pub is_manager: bool,
    pub is_leader: bool,
    /// `active`, `pause` or `drain`.
    pub availability: String,
    /// Excludes the labels of MKE and launchpad, except for the record of configured labels.
    /// Values that may be secrets are masked.
    pub labels: BTreeMap<String, String>,
}

impl Snapshot {
    pub fn of(hosts: &Hosts) -> Self {
        Self {
            snapshot: FORMAT,
            cluster: hosts.run.config.name.clone(),
            mke: hosts.cluster.mke_version().map(str::to_owned),
            hosts: hosts
                .facts()
                .map(|(id, facts)| host(hosts, id, facts))
                .collect(),
            steps: Vec::new(),
        }
    }

    /// Adds the steps of a redacted plan, which a rehearsal must execute or name.
    #[must_use]
    pub fn with_plan(self, plan: &PlanReport) -> Self {
        let steps = plan.steps.iter().filter_map(SavedStep::of).collect();
        Self { steps, ..self }
    }

    /// Gives masked labels their configured values, so that a rehearsal does not change them.
    #[must_use]
    pub fn assuming(mut self, config: &Config) -> Self {
        for host in &mut self.hosts {
            let configured = config
                .hosts
                .iter()
                .find(|one| one.address() == host.address);
            if let Some((node, configured)) = host.node.as_mut().zip(configured) {
                replace_values(&mut node.labels, |key, value, _| {
                    configured
                        .labels
                        .get(key)
                        .filter(|_| value == REDACTED)
                        .cloned()
                });
            }
        }
        self
    }
}

fn host(hosts: &Hosts, id: HostId, facts: &Facts) -> HostSnapshot {
    let text = facts.files.texts.daemon_json.as_deref().unwrap_or_default();
    let settings: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
    let mask = hosts.run.mask(id, Section::McrConfig);
    // A variable may have supplied a text that the configuration no longer has.
    let wanted = hosts.run.daemon_json(id, facts);
    let is_removed_text = |key: &String, value: &Value| {
        facts.files.owned.daemon_json.contains_key(key)
            && !wanted.contains_key(key)
            && !value.is_boolean()
    };
    let (withheld, settings): (Vec<_>, Vec<_>) = settings
        .into_iter()
        .partition(|(key, value)| is_removed_text(key, value) || mask.hides(key, value));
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
        node: node(hosts, id, facts),
        msr: facts.msr.as_ref().and_then(|msr| msr.version.clone()),
    }
}

fn node(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<NodeSnapshot> {
    let node = hosts.cluster.nodes.get(facts.node_id()?)?;
    let is_own = |label: &str| OWN_LABELS.iter().any(|start| label.starts_with(start));
    let mut labels = node.labels.clone();
    labels.retain(|label, _| !is_own(label) || label == LABEL_CONFIGURED);
    let mask = hosts.run.mask(id, Section::Labels);
    replace_values(&mut labels, |key, value, is_recorded| {
        let is_removed = is_recorded && !hosts.run.host_config(id).labels.contains_key(key);
        (is_removed || mask.hides(key, &json!(value))).then(|| REDACTED.to_owned())
    });
    Some(NodeSnapshot {
        is_manager: facts.swarm.is_manager,
        is_leader: facts.swarm.is_leader,
        availability: node.availability.to_string(),
        labels,
    })
}

/// Replaces values of labels, also in the record of configured labels. `new` gets the key, the
/// value, and whether launchpad has set that value.
fn replace_values(
    labels: &mut BTreeMap<String, String>,
    new: impl Fn(&str, &str, bool) -> Option<String>,
) {
    let record = labels.remove(LABEL_CONFIGURED).unwrap_or_default();
    let mut record: BTreeMap<String, String> = serde_json::from_str(&record).unwrap_or_default();
    let recorded = record.clone();
    for (key, value) in labels.iter_mut().chain(&mut record) {
        if let Some(new) = new(key, value, recorded.get(key) == Some(value)) {
            *value = new;
        }
    }
    if !record.is_empty() {
        labels.insert(LABEL_CONFIGURED.to_owned(), json!(record).to_string());
    }
}
