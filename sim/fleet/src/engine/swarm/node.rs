//! The nodes of a swarm.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::HostId;

/// A node.
#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    /// Its id.
    pub id: String,
    /// Its host.
    pub host: HostId,
    /// The name of its host when it joined.
    pub host_name: String,
    /// Whether it is a manager.
    pub is_manager: bool,
    /// Whether it has the role of a manager, but no vote: a cluster was forced, or its promotion has failed.
    pub is_expelled: bool,
    /// The index of the last change that it has received, if it is a manager that fell behind.
    pub last_index: Option<u64>,
    /// Its availability for tasks.
    pub availability: Availability,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its address.
    pub address: String,
    /// Its port, for other managers.
    pub port: u16,
    /// The version of its engine.
    pub engine_version: String,
    /// The labels of its engine.
    pub engine_labels: BTreeMap<String, String>,
    /// When it joined.
    pub joined: Duration,
    /// The time of its last change.
    pub updated: Duration,
    /// The index of its last change.
    pub version: u64,
    /// When it stopped sending heartbeats, if it is unreachable.
    pub silent_since: Option<Duration>,
    /// When it becomes ready after joining or being down.
    pub ready_at: Duration,
    /// When a newly elected leader learns its state, which is `unknown` until then.
    pub reports_at: Duration,
    /// When it can attach containers to overlay networks again after a drain.
    pub attaches_at: Duration,
    /// Its search for a manager, if it was a worker when the swarm was forced.
    pub search: Option<Search>,
    /// Whether it has left the swarm.
    pub has_left: bool,
    /// Whether its host runs Windows.
    pub is_windows: bool,
}

/// A worker's attempts to reach the remaining manager after `--force-new-cluster`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Search {
    /// When it succeeds.
    pub until: Duration,
    /// The ids and addresses of the managers that the worker knows until then.
    pub managers: Vec<(String, String)>,
}

/// The availability of a node for tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Availability {
    /// The node accepts new tasks.
    Active,
    /// The node keeps its tasks, but accepts no new ones.
    Pause,
    /// The node's tasks are stopped, and it accepts no new ones.
    Drain,
}

/// All availabilities, with their names.
pub const AVAILABILITIES: &[(&str, Availability)] = &[
    ("active", Availability::Active),
    ("pause", Availability::Pause),
    ("drain", Availability::Drain),
];

impl Availability {
    /// Returns its name.
    pub fn name(self) -> &'static str {
        let found = AVAILABILITIES.iter().find(|(_, one)| *one == self);
        found.map_or("", |(name, _)| name)
    }
}

/// The heartbeat timeout after which a node is down: three periods of five seconds.
pub(crate) const SILENCE: Duration = Duration::from_secs(15);

impl Node {
    /// Returns its state: `ready`, `down`, `unknown`.
    pub fn state(&self, now: Duration) -> &'static str {
        match self.silent_since {
            _ if self.has_left => "down",
            _ if now < self.reports_at => "unknown",
            _ if self.searching(now).is_some() => "down",
            Some(since) if now.saturating_sub(since) >= SILENCE => "down",
            Some(_) => "ready",
            None if now < self.ready_at && self.updated == self.joined => "unknown",
            None if now < self.ready_at => "down",
            None => "ready",
        }
    }

    /// Returns whether the node can run tasks. A node that has yet to report to a new leader keeps its tasks.
    pub(crate) fn is_ready(&self, now: Duration) -> bool {
        match self.silent_since {
            _ if self.has_left => false,
            _ if self.searching(now).is_some() => now < self.reports_at,
            Some(since) => now.saturating_sub(since) < SILENCE,
            None => now >= self.ready_at,
        }
    }

    /// Returns its search for a manager, unless that has ended.
    pub(crate) fn searching(&self, now: Duration) -> Option<&Search> {
        self.search.as_ref().filter(|search| now < search.until)
    }

    /// Returns the value of `node.platform.os`.
    pub(crate) fn system(&self) -> &'static str {
        if self.is_windows { "windows" } else { "linux" }
    }

    /// Returns whether the node satisfies a constraint such as `node.role==manager`.
    pub fn fits(&self, constraint: &str) -> bool {
        let (name, wants, value) = match (constraint.split_once("!="), constraint.split_once("=="))
        {
            (Some((name, value)), _) => (name.trim(), false, value.trim()),
            (None, Some((name, value))) => (name.trim(), true, value.trim()),
            (None, None) => return false,
        };
        let own = match name {
            "node.id" => Some(self.id.as_str()),
            "node.hostname" => Some(self.host_name.as_str()),
            "node.ip" => Some(self.address.as_str()),
            "node.role" => Some(if self.is_manager { "manager" } else { "worker" }),
            "node.platform.os" => Some(self.system()),
            "node.platform.arch" => Some("x86_64"),
            name => match name.split_once(".labels.") {
                Some(("node", label)) => self.labels.get(label).map(String::as_str),
                Some(("engine", label)) => self.engine_labels.get(label).map(String::as_str),
                _ => None,
            },
        };
        (own.is_some_and(|own| own.eq_ignore_ascii_case(value))) == wants
    }
}
