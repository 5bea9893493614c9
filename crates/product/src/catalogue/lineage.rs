//! Reads and derives the [`Lineage`] of a cluster, which every manager has as a label.

use crate::archive::stored_backup::{Ancestor, Lineage, Origin};
use crate::catalogue::Catalogue;
use crate::run::{Cluster, Hosts};

/// The lineage as JSON. Absent until the first restore or reinstall.
pub(crate) const LABEL: &str = "com.mirantis.launchpad.lineage";

/// The id of the swarm whose backup is being restored in this one, or was restored last. Clusters
/// that earlier versions have restored have only this label.
pub(crate) const RESTORED_FROM: &str = "com.mirantis.launchpad.restored-from";

/// Returns the newest lineage in the labels of the nodes.
pub(crate) fn labelled(cluster: &Cluster) -> Option<Lineage> {
    let labels = cluster.marked(LABEL);
    let parsed = labels.filter_map(|(_, text)| serde_json::from_str::<Lineage>(text).ok());
    parsed.max_by_key(|lineage| lineage.revision)
}

pub(super) fn recorded(cluster: &Cluster) -> Lineage {
    let sources = || {
        let labels = cluster.marked(RESTORED_FROM);
        labels.map(|(_, swarm)| swarm.to_owned())
    };
    let whole = |swarm| Ancestor {
        swarm,
        mke: 0,
        until: i64::MAX,
    };
    let mut lineage = labelled(cluster).unwrap_or_else(|| Lineage {
        ancestors: sources().map(whole).collect(),
        ..Lineage::default()
    });
    lineage.swarms.extend(sources());
    lineage
}

/// Returns the id of the service that runs MKE on the managers.
pub(crate) fn agent(hosts: &Hosts) -> Option<&str> {
    let leader = hosts.facts_of(hosts.cluster.leader?)?;
    leader.mke.agent_service.as_deref()
}

impl Catalogue<'_> {
    pub(crate) fn lineage(&self) -> &Lineage {
        &self.lineage
    }

    /// Returns whether any stored backup is the cluster's own.
    pub(crate) fn has_own(&self) -> bool {
        self.stored.iter().any(|one| self.is_own(&one.origin))
    }

    /// Returns the lineage of an empty MKE that replaces the current one.
    pub(crate) fn after_mke_install(&self) -> Lineage {
        let next = self.next();
        Lineage {
            mke: next.revision,
            ancestors: Vec::new(),
            ..next
        }
    }

    pub(crate) fn after_msr_install(&self) -> Lineage {
        let next = self.next();
        Lineage {
            msr: next.revision,
            is_msr_restored: false,
            ..next
        }
    }

    /// `source` is `None` for a backup that launchpad has not made.
    pub(crate) fn after_mke_restore(&self, source: Option<&Origin>) -> Lineage {
        let unknown = Origin::default();
        let source = source.unwrap_or(&unknown);
        let mut next = self.next_after(source);
        next.mke = next.revision;
        next.ancestors.clone_from(&source.lineage.ancestors);
        next.ancestors.push(Ancestor {
            swarm: source.cluster.clone(),
            mke: source.lineage.mke,
            until: source.created,
        });
        let swarms = source.swarms().filter(|swarm| !swarm.is_empty());
        next.swarms.extend(swarms.cloned());
        // A registry that has survived the loss of its swarm is that of the backup.
        if self.lineage.revision == 0 {
            next.msr = source.lineage.msr;
        }
        next
    }

    pub(crate) fn after_msr_restore(&self, source: &Origin) -> Lineage {
        Lineage {
            msr: source.lineage.msr,
            is_msr_restored: true,
            ..self.next_after(source)
        }
    }

    fn next(&self) -> Lineage {
        self.next_after(&Origin::default())
    }

    /// Returns the lineage with an unused revision. A restored swarm has the labels of its backup,
    /// so the time keeps it from reusing a number.
    fn next_after(&self, source: &Origin) -> Lineage {
        let last = self.lineage.revision.max(source.lineage.revision);
        Lineage {
            revision: (last + 1).max(self.now.unsigned_abs()),
            ..self.lineage.clone()
        }
    }
}
