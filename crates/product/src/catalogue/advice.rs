//! The hints that lead from a disaster to the right restore.

use config::Suggest;
use phase::{Finding, HostId};

use crate::archive::stored_backup::{Condition, Part, SWARM_ADDRESS, StoredBackup};
use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::Run;

/// The flag of `restore` that accepts the backup of another cluster.
pub(crate) const ALLOW_FOREIGN: &str = "--allow-foreign";

impl Catalogue<'_> {
    /// Returns the next step for a cluster without a working MKE, as an imperative phrase.
    pub(crate) fn way_back(&self) -> String {
        match self.of_lost_mke() {
            Some(backup) => self.run(&self.restore_command(backup)),
            None => {
                let list = self.hosts.run.config.command_line(Suggest::ListBackups);
                match &self.hosts.run.inputs.searched {
                    Some(searched) => format!("`restore` a backup; none was found ({searched})"),
                    None => format!("`restore` a backup (`{list}` lists them)"),
                }
            }
        }
    }

    /// Adds the directories that were searched to a hint that names a backup, or has found none.
    pub(crate) fn with_search(&self, hint: &str) -> String {
        match &self.hosts.run.inputs.searched {
            Some(searched) => format!("{hint} ({searched})"),
            None => hint.to_owned(),
        }
    }

    fn run(&self, restore: &str) -> String {
        self.with_search(&format!("run `{restore}`"))
    }

    /// Returns the command that restores everything of `backup` that the cluster has lost.
    fn restore_command(&self, backup: &StoredBackup) -> String {
        let (run, cluster) = (&self.hosts.run, &self.hosts.cluster);
        let with_swarm = self.can_restore_swarm(backup);
        let is_same_swarm = with_swarm || cluster.has_swarm() && self.is_own(&backup.origin);
        // Hosts of MSR that have gone silent together with all managers are replaced with them.
        let has_replica = self.hosts.facts().any(|(_, facts)| facts.has_replica());
        let has_lost_msr = self.has_lost_msr() || with_swarm && !has_replica;
        let has_msr = is_same_swarm && !has_lost_msr && self.has_current_msr(backup);
        let flags = [
            ("--swarm", with_swarm && backup.origin.main != Part::Swarm),
            (
                "--msr",
                backup.has(Part::Msr) && run.msr().is_some() && !has_msr,
            ),
            (ALLOW_FOREIGN, self.is_foreign(backup)),
        ];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set);
        command(run, backup, &Vec::from_iter(flags.map(|(flag, _)| flag)))
    }

    fn is_foreign(&self, backup: &StoredBackup) -> bool {
        self.hosts.cluster.has_swarm() && !self.is_own(&backup.origin)
    }

    /// Returns whether a manager has the address that the swarm needs, or may still get it.
    pub(crate) fn can_restore_swarm(&self, backup: &StoredBackup) -> bool {
        let run = &self.hosts.run;
        let address = backup.detail(Part::Swarm, SWARM_ADDRESS);
        let fits = |id: HostId| {
            let facts = self.hosts.facts_of(id);
            facts.is_none_or(|facts| address.is_some_and(|it| has_address(run, id, facts, it)))
        };
        !self.hosts.cluster.has_swarm()
            && backup.has_valid_swarm(self.now)
            && run.managers().into_iter().any(fits)
    }

    /// Returns whether all hosts of MSR answer, and none has a replica.
    pub(crate) fn has_lost_msr(&self) -> bool {
        let (hosts, run) = (self.hosts, &self.hosts.run);
        let is_empty = |id: HostId| {
            let facts = hosts.facts_of(id);
            facts.is_some_and(|facts| !facts.is_unresponsive() && !facts.has_replica())
        };
        run.msr().is_some() && run.msr_hosts().into_iter().all(is_empty)
    }

    /// Returns the step that undoes an unfinished upgrade, with the last backup from before it.
    pub(crate) fn undo_upgrade(&self) -> Option<String> {
        let mut usable = self.usable();
        let backup = usable.find(|backup| backup.origin.condition == Condition::Healthy)?;
        Some(self.run(&self.restore_command(backup)))
    }

    /// Returns the step that undoes the unfinished restore of the file `name`, with the newest
    /// backup of the MKE that it has removed.
    pub(crate) fn undo_restore(&self, name: &str) -> Option<String> {
        let backup = self.stored.iter().find(|backup| {
            self.is_of_this_generation(&backup.origin)
                && self.is_usable(backup)
                && backup.name() != name
        })?;
        Some(self.run(&command(&self.hosts.run, backup, &[])))
    }

    /// Returns the step that brings a lost registry back.
    pub(crate) fn msr_way_back(&self) -> Option<String> {
        let current = || self.usable().find(|backup| self.has_current_msr(backup));
        let backup = self.before_msr_install().or_else(current)?;
        Some(self.run(&command(&self.hosts.run, backup, &["--only-msr"])))
    }

    /// Warns that a swarm, MKE or MSR was installed empty, although backups of an earlier one are stored.
    pub(crate) fn earlier_backups(&self) -> Option<Finding> {
        let (product, backup, restore) = match self.before_install() {
            // A swarm is restored only on hosts that have none.
            Some(backup) if backup.origin.main == Part::Swarm => {
                let run = &self.hosts.run;
                let (reset, restore) = (
                    run.config.command_line(Suggest::Reset),
                    self.run(&command(run, backup, &[])),
                );
                (
                    "swarm",
                    backup,
                    format!("dissolve it with `{reset}`, and {restore}"),
                )
            }
            Some(backup) => ("MKE", backup, self.run(&self.restore_command(backup))),
            // An install that has failed leaves no other MSR.
            None if self.has_lost_msr() => return None,
            None => ("MSR", self.before_msr_install()?, self.msr_way_back()?),
        };
        let message = format!(
            "the backup `{}` has the name of this cluster, but comes from another {product} \
             installation",
            backup.name()
        );
        let hint = format!(
            "if this {product} was installed in its place by mistake, {restore}. Otherwise, move the \
             backups of that installation to another directory"
        );
        Some(CheckId::EarlierBackups.warning(None, message, hint))
    }
}

fn command(run: &Run, backup: &StoredBackup, options: &[&str]) -> String {
    let backup = backup.name();
    run.config
        .command_line(Suggest::Restore { backup, options })
}

/// Returns whether a host can have `address` in a swarm. A configured one may be translated by NAT.
pub(crate) fn has_address(run: &Run, id: HostId, facts: &Facts, address: &str) -> bool {
    let mut own = facts.network.addresses.iter();
    run.advertise_address(id, facts) == address || own.any(|it| address.parse() == Ok(it.address))
}
