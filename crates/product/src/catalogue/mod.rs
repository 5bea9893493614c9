//! The catalogue of backups: whose backup is this, which one is used, and which may be removed.
//!
//! `restore`, `recover`, `--keep`, `status` and upgrades all ask it. It reads no files. For a plain
//! swarm, what is said here about MKE applies to the swarm.
//!
//! | module | contents |
//! |---|---|
//! | `lineage` | the labels that record where the data of MKE and MSR comes from |
//! | `advice` | the hints that lead to a restore |
//! | [`retention`] | the backups that `--keep` removes |

pub(crate) mod advice;
pub(crate) mod lineage;
pub mod retention;

use std::collections::BTreeSet;

use phase::Known;

use crate::archive::stored_backup::{
    Condition, Lineage, Origin, Part, Reason, StoredBackup, UNPROVED,
};
use crate::run::Hosts;
use crate::run::situation::Swarm;

/// The stored backups, seen from one cluster.
pub struct Catalogue<'a> {
    hosts: &'a Hosts,
    /// The backups of all clusters, newest first.
    stored: &'a [StoredBackup],
    /// The swarm id, if a manager reports it, or a backup lists a manager that the hosts know.
    swarm: Option<&'a str>,
    lineage: Lineage,
    now: i64,
}

impl<'a> Catalogue<'a> {
    /// Returns the catalogue of the backups that were stored when the command began.
    pub fn of(hosts: &'a Hosts) -> Self {
        Self::new(hosts, &hosts.run.inputs.stored_backups)
    }

    /// `stored` must be sorted, newest first.
    pub fn new(hosts: &'a Hosts, stored: &'a [StoredBackup]) -> Self {
        let reported = hosts.cluster.swarm_id.as_ref().and_then(Known::get);
        let (swarm, lineage) = match reported {
            Some(swarm) => (Some(swarm), lineage::recorded(&hosts.cluster)),
            // The labels cannot be read either, so the newest backup stands for them.
            None => match recognise(hosts, stored) {
                Some(last) => (Some(&last.cluster), last.lineage.clone()),
                None => (None, Lineage::default()),
            },
        };
        Self {
            hosts,
            stored,
            swarm: swarm.map(String::as_str),
            lineage,
            now: hosts.run.clock.now() as i64,
        }
    }

    /// Returns whether the swarm is known. Otherwise no backup counts as its own.
    pub(crate) fn is_identified(&self) -> bool {
        self.swarm.is_some()
    }

    /// Returns whether a backup was made in this swarm, or in one whose MKE it has inherited.
    pub fn is_own(&self, origin: &Origin) -> bool {
        self.swarm == Some(&origin.cluster) || self.lineage.swarms.contains(&origin.cluster)
    }

    /// Returns whether a backup is known to be of another cluster. This needs no leader.
    pub(crate) fn is_of_another(&self, origin: &Origin) -> bool {
        let known = known_managers(self.hosts);
        if self.is_own(origin) || origin.managers.keys().any(|id| known.contains(id)) {
            return false;
        }
        self.is_identified()
            || !origin.managers.is_empty()
            || origin.current_name() != self.hosts.run.config.name
    }

    /// Returns whether today's MKE descends from the state in a backup. It does not if a restore or
    /// another install has replaced that state.
    pub(crate) fn is_current(&self, origin: &Origin) -> bool {
        let is_running = self.is_of_this_generation(origin) && !self.was_reinstalled_since(origin);
        let is_kept = origin.reason != Reason::Replaced;
        let is_ancestor = self.lineage.ancestors.iter().any(|one| {
            let is_restored = origin.created == one.until;
            let is_of_it = origin.cluster == one.swarm && origin.lineage.mke == one.mke;
            is_of_it && (is_restored || is_kept && origin.created < one.until)
        });
        is_kept && is_running || is_ancestor
    }

    /// Returns whether launchpad has neither installed nor restored MKE since a backup.
    fn is_of_this_generation(&self, origin: &Origin) -> bool {
        self.swarm == Some(&origin.cluster) && origin.lineage.mke == self.lineage.mke
    }

    /// Recognises an install that launchpad has not recorded. An upgrade may replace the agent, too.
    fn was_reinstalled_since(&self, origin: &Origin) -> bool {
        let agents = lineage::agent(self.hosts).zip(origin.agent.as_deref());
        agents.is_some_and(|(now, then)| now != then)
            && self.hosts.cluster.mke_version() == Some(&origin.version)
    }

    /// Returns whether a backup includes the MSR that runs today.
    pub(crate) fn has_current_msr(&self, backup: &StoredBackup) -> bool {
        backup.has(Part::Msr) && backup.origin.lineage.msr == self.lineage.msr
    }

    /// Returns the backups of the current MKE, newest first, including unusable ones.
    pub(crate) fn current(&self) -> impl Iterator<Item = &'a StoredBackup> {
        let stored = self.stored.iter();
        stored.filter(|backup| self.is_current(&backup.origin))
    }

    /// Returns the backups of the current MKE that nothing speaks against, newest first.
    pub(crate) fn usable(&self) -> impl Iterator<Item = &'a StoredBackup> {
        self.current().filter(|backup| self.is_usable(backup))
    }

    fn is_usable(&self, backup: &StoredBackup) -> bool {
        backup.damage.is_none()
            && backup.detail(backup.origin.main, UNPROVED).is_none()
            && !self.is_from_future(backup)
    }

    /// Allows for names that were moved on by a few seconds, because they were taken.
    pub(crate) fn is_from_future(&self, backup: &StoredBackup) -> bool {
        backup.origin.created > self.now + 5
    }

    /// Returns the usable backups with the configured name that hold no replaced copy, newest first.
    fn named(&self) -> impl Iterator<Item = &'a StoredBackup> {
        self.stored.iter().filter(|backup| {
            backup.origin.current_name() == self.hosts.run.config.name
                && backup.origin.reason != Reason::Replaced
                && self.is_usable(backup)
        })
    }

    /// Returns the backup that brings a broken or lost MKE back.
    pub(crate) fn best(&self) -> Option<&'a StoredBackup> {
        if self.is_identified() {
            return preferred(self.usable());
        }
        // Hosts that know other managers than a backup lists may be another cluster with this name.
        let is_unknown = known_managers(self.hosts).is_empty();
        let named = self.named();
        preferred(named.filter(|backup| is_unknown || backup.origin.managers.is_empty()))
    }

    /// Returns the backup of the MKE that a cluster has had, if it now lacks a working one.
    pub(crate) fn of_lost_mke(&self) -> Option<&'a StoredBackup> {
        self.best().or_else(|| self.before_install())
    }

    /// Returns whether a new swarm would take the place of a plain swarm that has backups.
    pub(crate) fn is_swarm_replaced(&self) -> bool {
        let is_of_swarm = |backup: &StoredBackup| backup.origin.main == Part::Swarm;
        self.hosts.cluster.situation.swarm == Swarm::Absent && self.best().is_some_and(is_of_swarm)
    }

    /// Returns the backup of an earlier MKE with this name, if the current one was installed empty.
    pub(crate) fn before_install(&self) -> Option<&'a StoredBackup> {
        let is_installed = self.is_identified() && self.lineage.ancestors.is_empty();
        let named = self.named();
        preferred(named.filter(|backup| is_installed && !self.is_current(&backup.origin)))
    }

    /// Returns the backup of an earlier MSR, if the current one was installed empty.
    pub(crate) fn before_msr_install(&self) -> Option<&'a StoredBackup> {
        let is_earlier = |backup: &&StoredBackup| {
            backup.has(Part::Msr) && backup.origin.lineage.msr < self.lineage.msr
        };
        preferred(self.usable().filter(is_earlier)).filter(|_| !self.lineage.is_msr_restored)
    }
}

/// Returns the newest of `backups`, unless MKE was unhealthy then and an older one is better.
fn preferred<'b>(backups: impl Iterator<Item = &'b StoredBackup>) -> Option<&'b StoredBackup> {
    backups.min_by_key(|backup| {
        // `recover` has restored a salvaged backup, unless it has failed.
        backup.origin.condition == Condition::Unhealthy && backup.origin.reason != Reason::Salvaged
    })
}

/// Returns the node ids of the managers that any host knows.
fn known_managers(hosts: &Hosts) -> BTreeSet<&String> {
    let known = hosts.facts().map(|(_, facts)| &facts.swarm.managers);
    known.flat_map(|managers| managers.keys()).collect()
}

/// Returns the origin of the newest backup of the swarm whose managers the hosts know.
fn recognise<'b>(hosts: &Hosts, stored: &'b [StoredBackup]) -> Option<&'b Origin> {
    let known = known_managers(hosts);
    let mut origins = stored.iter().map(|backup| &backup.origin);
    let lists_manager = |origin: &&Origin| origin.managers.keys().any(|id| known.contains(id));
    let swarm = &origins.clone().find(lists_manager)?.cluster;
    origins.find(|origin| origin.cluster == *swarm)
}

/// Returns the backups that belong to the cluster `name` as far as manifests show, newest first:
/// those with this name, those of the same swarms, and those that a configuration with this name made.
pub fn of_name<'b>(stored: &'b [StoredBackup], name: &str) -> Vec<&'b StoredBackup> {
    let origins = stored.iter().map(|backup| &backup.origin);
    let named = origins.filter(|origin| origin.current_name() == name);
    let swarms: BTreeSet<&String> = named.flat_map(Origin::swarms).collect();
    let is_related = |origin: &Origin| {
        swarms.contains(&origin.cluster) || origin.configured_name.as_deref() == Some(name)
    };
    Vec::from_iter(stored.iter().filter(|backup| is_related(&backup.origin)))
}
