//! Removes old backups for `--keep` and `spec.backup.keep`.

use std::path::{Path, PathBuf};

use config::Config;
use product::archive::stored_backup::{Details, Part, Reason, StoredBackup};
use product::backup::origin::origin;
use product::catalogue::Catalogue;
use product::catalogue::retention::Fate;
use product::commands::backup::need_for_old_backups;
use product::run::Hosts;

use super::places;
use crate::options::BackupOptions;
use crate::world::World;

/// How many backups stay, and where.
pub(crate) struct Retention {
    count: usize,
    /// `None` stands for the default directories.
    directory: Option<PathBuf>,
    /// The flag or the key that has set `count`.
    source: &'static str,
}

impl Retention {
    /// Returns `None` if all backups stay. The configured number does not apply to another directory.
    pub(crate) fn of(
        world: &World,
        config: &Config,
        options: &BackupOptions,
        flag: Option<u16>,
    ) -> Option<Self> {
        let configured = places::directory(world, config, &BackupOptions::default());
        let is_configured =
            places::is_same(&places::directory(world, config, options), &configured);
        let (count, source) = match flag {
            Some(count) => (count, "--keep"),
            None => (
                config.backup.keep.filter(|_| is_configured)?,
                "spec.backup.keep",
            ),
        };
        Some(Self {
            count: count.into(),
            directory: places::chosen(world, config, options),
            source,
        })
    }

    /// Removes the backups that are older than the newest ones. Failures are warnings, because the
    /// new backup is complete.
    pub(crate) fn prune(&self, world: &mut World, hosts: &Hosts, new: &StoredBackup) {
        for old in self.removable(world, hosts, new) {
            match backups::remove(Path::new(&old)) {
                Ok(()) => world.inform(&format!("Removed the backup `{old}`")),
                Err(error) => world.say(&format!(
                    "warning: cannot remove the backup `{old}`: {error}"
                )),
            }
        }
    }

    /// Names the backups that [`Self::prune`] would remove after a complete backup.
    pub(crate) fn preview(&self, world: &mut World, hosts: &Hosts) {
        let version = hosts.cluster.mke_version().unwrap_or_default();
        let parts = [
            Part::main_of(hosts.run.config.stack()),
            Part::Msr,
            Part::Swarm,
        ]
        .into_iter();
        let new = StoredBackup {
            file: String::new(),
            origin: origin(hosts, version, Reason::Requested),
            parts: parts.map(|part| (part, Details::new())).collect(),
            damage: None,
        };
        for old in self.removable(world, hosts, &new) {
            world.inform(&format!("Would remove the backup `{old}`"));
        }
    }

    /// Returns the files of the backups to remove, and says why the others are kept.
    fn removable(&self, world: &mut World, hosts: &Hosts, new: &StoredBackup) -> Vec<String> {
        let source = self.source;
        if let Some(reason) = need_for_old_backups(hosts, new) {
            world.say(&format!("warning: `{source}` removes nothing: {reason}"));
            return Vec::new();
        }
        let mut stored = hosts.run.inputs.stored_backups.to_vec();
        if let Some(directory) = &self.directory {
            stored.retain(|old| Path::new(&old.file).parent() == Some(directory));
        }
        let fates = Catalogue::new(hosts, &stored)
            .surplus(new, self.count, |old| backups::damage(&old.file));
        let removable = fates.into_iter().filter_map(|(old, fate)| {
            let file = old.file.as_str();
            match fate {
                Fate::Remove => return Some(file.to_owned()),
                Fate::Spare(need) => world.inform(&format!("Kept `{file}`: {need}")),
                Fate::Damaged(damage) => world.say(&format!(
                    "warning: the backup `{file}` is damaged and does not count toward `{source}`: \
                 {damage}"
                )),
            }
            None
        });
        removable.collect()
    }
}
