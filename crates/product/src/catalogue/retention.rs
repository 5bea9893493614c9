//! Selects the backups that `--keep` removes.

use std::fmt;

use crate::archive::stored_backup::{Condition, Part, StoredBackup};
use crate::catalogue::Catalogue;

/// What happens to a backup that is older than the new one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fate {
    Remove,
    /// It is among the newest, but cannot be used, and so does not count.
    Damaged(String),
    Spare(Need),
}

/// Why a backup is kept although it is not among the newest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    Replaced,
    Healthy,
    Msr,
    Swarm,
}

impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Replaced => "it is not a backup of the current installation",
            Self::Healthy => {
                "newer backups are unproved, or were made during an upgrade or an outage"
            }
            Self::Msr => "the newer backups lack MSR",
            Self::Swarm => "it is the newest backup that includes the swarm",
        })
    }
}

impl<'a> Catalogue<'a> {
    /// Judges the cluster's backups that are older than `new`. The `count` newest stay without a
    /// mention, `new` included. `check` reads the files of a backup, and returns their damage; it is
    /// called for every backup that is relied on.
    pub fn surplus(
        &self,
        new: &StoredBackup,
        count: usize,
        check: impl Fn(&StoredBackup) -> Option<String>,
    ) -> Vec<(&'a StoredBackup, Fate)> {
        let mut kept = Kept::default();
        kept.add(new, self.now);
        let needs_msr = self.hosts.run.msr().is_some();
        let mut fates = Vec::new();
        // Files with a time in the future must not displace the new backup.
        let older = self.stored.iter().filter(|old| {
            let is_older = old.origin.created <= new.origin.created && old.file != new.file;
            is_older && self.is_own(&old.origin)
        });
        for old in older {
            if !self.may_remove(old) {
                fates.push((old, Fate::Spare(Need::Replaced)));
                continue;
            }
            let need = if kept.good < count && is_good(old) {
                Some(Need::Healthy)
            } else if needs_msr && !kept.has_msr && old.has(Part::Msr) {
                Some(Need::Msr)
            } else {
                (!kept.has_swarm && old.has_valid_swarm(self.now)).then_some(Need::Swarm)
            };
            let is_recent = kept.all < count;
            if !is_recent && need.is_none() {
                fates.push((old, Fate::Remove));
            } else if let Some(damage) = check(old) {
                fates.push((old, Fate::Damaged(damage)));
            } else {
                kept.add(old, self.now);
                let need = need.filter(|_| !is_recent);
                fates.extend(need.map(|need| (old, Fate::Spare(need))));
            }
        }
        fates
    }

    fn may_remove(&self, backup: &StoredBackup) -> bool {
        self.swarm == Some(&backup.origin.cluster)
            && self.is_current(&backup.origin)
            && (!backup.has(Part::Msr) || self.has_current_msr(backup))
    }
}

fn is_good(backup: &StoredBackup) -> bool {
    backup.origin.condition == Condition::Healthy && backup.unproved().is_none()
}

/// What the backups that stay provide.
#[derive(Default)]
struct Kept {
    all: usize,
    good: usize,
    has_msr: bool,
    has_swarm: bool,
}

impl Kept {
    fn add(&mut self, backup: &StoredBackup, now: i64) {
        self.all += 1;
        self.good += usize::from(is_good(backup));
        if backup.unproved().is_none() {
            self.has_msr |= backup.has(Part::Msr);
            self.has_swarm |= backup.has_valid_swarm(now);
        }
    }
}
