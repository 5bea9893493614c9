//! The node labels with which recoveries, restores and removals outlive a run.
//!
//! Their format is stored data. `swarm::markers` writes them. The [situation](super::situation) and
//! the [standing](super::standing) interpret those that other commands need to know of.

use std::collections::BTreeMap;

use crate::facts::{Facts, Node};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Marker {
    /// The file name of the backup whose MKE is being restored. Meanwhile, the cluster looks as if it
    /// had never had MKE, and `apply` must not install an empty one.
    RestoringMke,
    /// The same for MSR.
    RestoringMsr,
    /// Like `RestoringMsr`, but set from the start of the restore, while the old MSR is still intact.
    PendingMsr,
    /// `true` from the recovery of the swarm until MKE is healthy or restored. Only then may `recover`
    /// restore MKE.
    Recovering,
    /// On the manager that a swarm was recovered from: the node ids of the removed managers.
    RemovedManagers,
    /// On a restored manager: `true` while it is drained, until its engine has restarted.
    RestoringSwarm,
    /// On a forced manager: `true` until the services have returned.
    Forced,
    /// On a forced manager, until `recover` has reported them: the services that have started without
    /// their data.
    Strayed,
    /// On managers: the ids of the last nodes that were pruned.
    Pruned,
}

/// The marker of a restore that has not finished.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Mark {
    /// The id of the node that has the label.
    pub(crate) node: String,
    /// The file name of the backup.
    pub(crate) backup: String,
}

impl Marker {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::RestoringMke => "com.mirantis.launchpad.restoring",
            Self::RestoringMsr => "com.mirantis.launchpad.restoring-msr",
            Self::PendingMsr => "com.mirantis.launchpad.restoring-with-msr",
            Self::Recovering => "com.mirantis.launchpad.recovering",
            Self::RemovedManagers => "com.mirantis.launchpad.removed-managers",
            Self::RestoringSwarm => "com.mirantis.launchpad.restoring-swarm",
            Self::Forced => "com.mirantis.launchpad.forced",
            Self::Strayed => "com.mirantis.launchpad.strayed",
            Self::Pruned => "com.mirantis.launchpad.pruned",
        }
    }

    /// Returns the label with a value.
    pub(crate) fn with(self, value: &str) -> (&'static str, &str) {
        (self.label(), value)
    }

    /// Returns its value on a node. An empty value counts as absent.
    pub(crate) fn on(self, node: &Node) -> Option<&str> {
        let value = node.labels.get(self.label()).map(String::as_str);
        value.filter(|value| !value.is_empty())
    }

    pub(super) fn find(self, nodes: &BTreeMap<String, Node>) -> Option<Mark> {
        nodes.iter().find_map(|(id, node)| {
            let backup = self.on(node)?.to_owned();
            Some(Mark {
                node: id.clone(),
                backup,
            })
        })
    }

    /// Returns the node ids in its values, which are separated by commas.
    pub(super) fn ids<'n>(
        self,
        nodes: impl Iterator<Item = &'n Node>,
    ) -> impl Iterator<Item = &'n str> {
        nodes
            .filter_map(move |node| self.on(node))
            .flat_map(|ids| ids.split(','))
    }
}

/// Returns whether a restored manager has not been restarted since it was forced.
pub(crate) fn awaits_restart(facts: &Facts) -> bool {
    let mut nodes = facts.nodes.values();
    facts.swarm.is_being_restored || nodes.any(|node| Marker::RestoringSwarm.on(node).is_some())
}

#[cfg(test)]
mod tests {
    use super::Marker::*;

    #[test]
    fn released_labels_keep_their_names() {
        for (marker, name) in [
            (RestoringMke, "restoring"),
            (RestoringMsr, "restoring-msr"),
            (PendingMsr, "restoring-with-msr"),
            (Recovering, "recovering"),
            (RemovedManagers, "removed-managers"),
            (RestoringSwarm, "restoring-swarm"),
            (Forced, "forced"),
            (Strayed, "strayed"),
            (Pruned, "pruned"),
        ] {
            assert_eq!(marker.label(), format!("com.mirantis.launchpad.{name}"));
        }
    }
}
