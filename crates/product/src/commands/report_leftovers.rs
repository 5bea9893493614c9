//! Reports anything that a reset could not remove, and fails the run so that the operator notices.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use config::Stack;
use configurer::mcr::CONTAINERD;
use phase::{Context, Disruption, Failure, Known, Phase, Plan, Scope, Step};
use serde::Serialize;
use serde_json::Value;

use crate::facts::{EngineState, Facts, PathState};
use crate::run::{Cluster, ClusterDomain, Hosts, Run};

type HostState = phase::HostState<ClusterDomain>;

pub struct ReportLeftovers;

#[derive(Debug, Serialize)]
pub struct Leftovers {
    /// Maps each leftover to the names of the hosts that have it.
    pub left: BTreeMap<String, Vec<String>>,
}

impl fmt::Display for Leftovers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let left: Vec<&str> = self.left.keys().map(String::as_str).collect();
        match left.is_empty() {
            true => f.write_str("report what is left"),
            false => write!(f, "report what is left: {}", left.join("; ")),
        }
    }
}

/// Returns the items that a reset should remove from a host but cannot.
fn left(prune: bool, host: &HostState) -> Vec<String> {
    let facts = &host.facts;
    let mut left = Vec::new();
    if prune
        && facts.packages.installed.contains_key(CONTAINERD)
        && !facts.system.containerd_users.is_empty()
    {
        let users: Vec<String> = facts.system.containerd_users.iter().map(quoted).collect();
        left.push(format!(
            "{CONTAINERD} and its data (containers in the namespace {} use them)",
            users.join(", ")
        ));
    }
    if facts.engine.foreign.is_some() && facts.packages.installed.contains_key("docker-ee") {
        left.push("MCR, because another engine runs in its place".to_owned());
    }
    if let Some(why) = &facts.files.unreadable_record {
        left.push(format!(
            "files, variables and packages that are recorded in {} ({why})",
            facts.paths().record
        ));
    }
    if !facts.files.owned.other.is_empty() {
        let keys: Vec<String> = facts.files.owned.other.keys().map(quoted).collect();
        left.push(format!(
            "what a newer version of launchpad has recorded as {} in {}",
            keys.join(", "),
            facts.paths().record
        ));
    }
    let notes = &host.notes;
    if notes.has_leftover_objects {
        left.push(
            "containers and volumes of MKE and MSR, because the engine was not running (another \
             `reset` with `spec.mcr.prune: true` removes them with all other data of the engine)"
                .to_owned(),
        );
    }
    left.extend(
        notes
            .foreign_data
            .iter()
            .filter(|path| !is_gone(facts, path))
            .map(|path| format!("{}, which was not created by the engine", quoted(path))),
    );
    left
}

/// Returns whether a path is known to be absent. Entries of `files` are removed after the engine's
/// data, and Windows has the certificates of registries among that data.
fn is_gone(facts: &Facts, path: &str) -> bool {
    let key = config::path_key(path);
    let mut states = facts.files.paths.iter();
    states.any(|(one, state)| matches!(state, PathState::Absent(_)) && config::path_key(one) == key)
}

/// Describes the engine data that a reset keeps if `spec.mcr.prune` is off, and lists the hosts.
pub(crate) fn kept(hosts: &Hosts) -> Option<String> {
    if !hosts.run.has(Stack::Mcr) {
        let has_engine = hosts
            .facts()
            .any(|(_, facts)| facts.engine.state != EngineState::Absent);
        let kept = "the engines, with their settings, images, named volumes and standalone containers, and the \
                    `files` and `environment` of the hosts";
        return has_engine.then(|| kept.to_owned());
    }
    if hosts.run.config.mcr.prunes() {
        return None;
    }
    let has_data = |facts: &Facts| {
        facts.has_engine_data == Known::Is(true) || facts.files.hashes.daemon_json.is_some()
    };
    let names = hosts
        .facts()
        .filter(|(_, facts)| has_data(facts) && facts.engine.foreign.is_none());
    let names: Vec<&str> = names.map(|(id, _)| hosts.run.name(id)).collect();
    let count = match names.as_slice() {
        [] => return None,
        [one] => (*one).to_owned(),
        several => format!("{} hosts", several.len()),
    };
    Some(format!(
        "engine data and settings remain on {count} (images, volumes, daemon.json): set \
         `spec.mcr.prune: true` to remove them"
    ))
}

fn quoted(name: &String) -> String {
    format!("`{name}`")
}

#[async_trait]
impl Phase<ClusterDomain> for ReportLeftovers {
    type Change = Leftovers;

    fn id(&self) -> &'static str {
        "report-leftovers"
    }

    fn title(&self) -> &'static str {
        "Report leftovers"
    }

    /// Includes all hosts, so that the error is raised only after every host has been reset.
    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Leftovers> {
        let prune = hosts.run.config.mcr.prunes();
        let mut all: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut first = None;
        for (id, host) in hosts.iter() {
            // Without a channel, a reset is not meant to remove anything from the hosts.
            let leftovers = if hosts.run.has(Stack::Mcr) {
                left(prune, host)
            } else {
                Vec::new()
            };
            for what in leftovers {
                first.get_or_insert(id);
                let names = all.entry(what).or_default();
                names.push(hosts.run.name(id).to_owned());
            }
            // Other programs' data is not detected until the engine's data is actually removed.
            if host.facts.has_engine_data == Known::AfterApply {
                first.get_or_insert(id);
            }
            for node in &host.notes.lost_nodes {
                first.get_or_insert(id);
                let what =
                    format!("the engine of the node {node}, which is not in the configuration");
                all.entry(what).or_default();
            }
        }
        match first {
            Some(first) => {
                let why = "the reset cannot remove it safely";
                Plan::cluster_step(first, Leftovers { left: all }, why, Disruption::None)
            }
            None => Plan::skip(kept(hosts).unwrap_or_else(|| "nothing is left".to_owned())),
        }
    }

    fn values(&self, _: &Step<&Leftovers>, _: &Hosts) -> Value {
        Value::Null
    }

    fn predict(&self, _: &Step<&Leftovers>, _: &mut Hosts) {}

    async fn run(
        &self,
        _: &Context<ClusterDomain>,
        step: &Step<&Leftovers>,
        _: &mut Hosts,
    ) -> Result<(), Failure> {
        let mut failure =
            Failure::new("the cluster was reset, but not everything could be removed");
        for (what, names) in &step.change.left {
            failure.causes.push(match names.as_slice() {
                [] => format!("left: {what}"),
                names => format!("left on {}: {what}", names.join(", ")),
            });
        }
        Err(failure.hint("check its contents, and remove it by hand only if you no longer need it"))
    }
}
