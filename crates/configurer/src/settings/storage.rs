//! The engine's storage settings, and the engine data that exists on a host.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::service::{References, ServiceFiles, Start};

/// The storage settings of an engine. `None` means unset.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// `data-root`, or its old name `graph`.
    pub data_root: Option<String>,
    /// `userns-remap`.
    pub userns_remap: Option<String>,
    /// `storage-driver`.
    pub driver: Option<String>,
    /// `features.containerd-snapshotter`.
    pub containerd_store: Option<bool>,
}

impl Settings {
    /// Parses the content of `daemon.json`. Returns `None` if it is not JSON.
    pub fn of_file(text: Option<&str>) -> Option<Self> {
        let text = text.map(|text| text.trim_start_matches('\u{feff}'));
        let Some(text) = text.filter(|text| !text.trim().is_empty()) else {
            return Some(Self::default());
        };
        let file: Value = serde_json::from_str(text).ok()?;
        let text = |key: &str| {
            let value = file[key].as_str().filter(|value| !value.is_empty());
            value.map(str::to_owned)
        };
        Some(Self {
            data_root: text("data-root").or_else(|| text("graph")),
            userns_remap: text("userns-remap"),
            driver: text("storage-driver"),
            containerd_store: file["features"]["containerd-snapshotter"].as_bool(),
        })
    }

    /// Reads the flags of a service. The last occurrence of a flag wins.
    pub fn of_service(start: &Start) -> Self {
        let flags = start.flags();
        let values = |name: &'static str| {
            let given = flags.iter().rev().filter(move |flag| flag.name == name);
            given.filter_map(|flag| flag.value)
        };
        let text = |name| {
            values(name)
                .next()
                .filter(|value| !value.is_empty())
                .map(str::to_owned)
        };
        let store = values("feature").find_map(|one| one.strip_prefix("containerd-snapshotter"));
        Self {
            data_root: text("data-root").or_else(|| text("graph")),
            userns_remap: text("userns-remap"),
            driver: text("storage-driver"),
            containerd_store: store.map(|value| value != "=false"),
        }
    }

    /// Fills unset settings from `other`.
    #[must_use]
    pub fn or(self, other: &Self) -> Self {
        Self {
            data_root: self.data_root.or_else(|| other.data_root.clone()),
            userns_remap: self.userns_remap.or_else(|| other.userns_remap.clone()),
            driver: self.driver.or_else(|| other.driver.clone()),
            containerd_store: self.containerd_store.or(other.containerd_store),
        }
    }
}

/// What to read for a [`Layout`], besides the unit and its drop-ins.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Query {
    pub references: References,
    /// The possible data directories.
    pub roots: BTreeSet<String>,
}

impl Query {
    pub(crate) fn arguments(&self) -> impl Iterator<Item = String> {
        let roots = self.roots.iter().map(|root| format!("data:{root}"));
        self.references.arguments().chain(roots)
    }
}

/// The files of the engine's service, and the contents of the inspected data directories.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Layout {
    pub service: ServiceFiles,
    /// The inspected directories, keyed by the requested path.
    pub directories: BTreeMap<String, Directory>,
}

/// A candidate data directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Directory {
    /// The path with symbolic links resolved.
    pub path: String,
    /// The swarm node states that are stored in the directory.
    pub nodes: Vec<NodeState>,
}

/// The state of a swarm node on disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeState {
    /// Whether the state was written with `userns-remap` enabled.
    pub is_remapped: bool,
    /// The storage drivers that have images in the same data directory.
    pub drivers: Vec<String>,
}

impl Layout {
    /// Parses the output of [`read_storage`](crate::platform::EngineOps::read_storage) for `query`.
    pub fn parse(output: &str, query: &Query) -> Self {
        let mut directories: Vec<Directory> = Vec::new();
        for (kind, rest) in output.lines().filter_map(|line| line.split_once(' ')) {
            match (kind, directories.last_mut()) {
                ("directory", _) => directories.push(Directory {
                    path: rest.to_owned(),
                    nodes: Vec::new(),
                }),
                ("node", Some(directory)) => directory.nodes.push(NodeState {
                    is_remapped: rest != directory.path,
                    drivers: Vec::new(),
                }),
                ("driver", Some(directory)) => {
                    if let Some(node) = directory.nodes.last_mut() {
                        node.drivers.push(rest.to_owned());
                    }
                }
                _ => {}
            }
        }
        Self {
            service: ServiceFiles::parse(output),
            directories: query.roots.iter().cloned().zip(directories).collect(),
        }
    }
}
