//! The marks that a pin leaves in a service, and in the errors of its tasks. They are stored data.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Label of a service that launchpad has pinned, with the id of the node whose turn it is.
pub(crate) const LABEL_PIN: &str = "com.mirantis.launchpad.pin";

/// Label of such a service, with an [`Undo`]. The pins of 0.9 lack it.
pub(crate) const LABEL_UNDO: &str = "com.mirantis.launchpad.pin.undo";

/// The start of the path that a blocker cannot mount. The error of a blocked task shows it.
pub(crate) const BLOCKER_PATH: &str = "/run/launchpad/data-is-on-";

/// The nodes on which a pin keeps the replicas of a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hold {
    /// Their ids.
    pub(crate) nodes: BTreeSet<String>,
    /// Whether several nodes have exactly one replica each.
    pub(crate) is_one_per_node: bool,
}

/// What launchpad has changed in a service, apart from its constraints.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Undo {
    /// A digest of the tasks' specification. While it matches, an unfinished update is launchpad's own.
    pub(crate) tasks: String,
    /// The owner's limit of replicas on a node, if the pin has replaced it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) max_replicas: Option<usize>,
    /// The owner's values of the keys of `UpdateConfig` that were replaced.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) update: BTreeMap<String, Value>,
    /// Whether the service had no `UpdateConfig`, and was given one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) adds_update: bool,
}

impl Hold {
    pub(crate) fn on(node: &str) -> Self {
        Self {
            nodes: [node.to_owned()].into(),
            is_one_per_node: false,
        }
    }

    pub(crate) fn is_spread(&self) -> bool {
        self.nodes.len() > 1
    }
}

/// Returns the constraint that pins a service to one node.
pub(crate) fn node_constraint(node: &str) -> String {
    format!("node.id=={node}")
}

/// Returns the label that the nodes of a service with several replicas have during a turn. It is
/// not the label of a home, so that an interrupted turn can neither create nor remove one.
pub(crate) fn replica_label(service: &str) -> String {
    format!("com.mirantis.launchpad.replica.{service}")
}

/// Returns the constraint that pins a service to the nodes with its [`replica_label`].
pub(crate) fn replica_constraint(service: &str) -> String {
    format!("node.labels.{}==true", replica_label(service))
}
