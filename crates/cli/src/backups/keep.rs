//! Removes old backups for `--keep`.

use std::path::Path;

use product::archive::stored_backup::{Details, Part, Reason, StoredBackup};
use product::backup::origin::origin;
use product::catalogue::Catalogue;
use product::catalogue::retention::Fate;
use product::commands::backup::need_for_old_backups;
use product::run::Hosts;

use crate::world::World;

/// Removes the backups that are older than the `count` newest. Failures are warnings, because the
/// new backup is complete.
pub(crate) fn prune(world: &mut World, hosts: &Hosts, new: &StoredBackup, count: usize) {
    for old in removable(world, hosts, new, count) {
        match backups::remove(Path::new(old)) {
            Ok(()) => world.inform(&format!("Removed the backup `{old}`")),
            Err(error) => world.say(&format!(
                "warning: cannot remove the backup `{old}`: {error}"
            )),
        }
    }
}

/// Names the backups that [`prune`] would remove after a complete backup.
pub(crate) fn preview_prune(world: &mut World, hosts: &Hosts, with_swarm: bool, count: usize) {
    let version = hosts.cluster.mke_version().unwrap_or_default();
    let parts = [Part::Mke, Part::Msr].into_iter();
    let parts = parts.chain(with_swarm.then_some(Part::Swarm));
    let new = StoredBackup {
        file: String::new(),
        origin: origin(hosts, version, Reason::Requested),
        parts: parts.map(|part| (part, Details::new())).collect(),
        damage: None,
    };
    for old in removable(world, hosts, &new, count) {
        world.inform(&format!("Would remove the backup `{old}`"));
    }
}

/// Returns the files of the backups to remove, and says why the others are kept.
fn removable<'h>(
    world: &mut World,
    hosts: &'h Hosts,
    new: &StoredBackup,
    count: usize,
) -> Vec<&'h str> {
    if let Some(reason) = need_for_old_backups(hosts, new) {
        world.say(&format!("warning: `--keep` removes nothing: {reason}"));
        return Vec::new();
    }
    let fates = Catalogue::of(hosts).surplus(new, count, |old| backups::damage(&old.file));
    let removable = fates.into_iter().filter_map(|(old, fate)| {
        let file = old.file.as_str();
        match fate {
            Fate::Remove => return Some(file),
            Fate::Spare(need) => world.inform(&format!("Kept `{file}`: {need}")),
            Fate::Damaged(damage) => world.say(&format!(
                "warning: the backup `{file}` is damaged and does not count toward `--keep`: \
                 {damage}"
            )),
        }
        None
    });
    removable.collect()
}
