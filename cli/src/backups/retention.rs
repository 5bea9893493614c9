//! Removes old backups for `--keep`.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use config::Role;
use phase::Known;
use product::backup::store::{Part, SavedBackup};
use product::commands::backup::need_for_old_backups;
use product::run::Hosts;

use super::listing::{Listed, list, list_in};
use super::manifest::{Manifest, key_file, manifest_file, part_file};
use crate::arguments::BackupOptions;
use crate::world::World;

/// Removes the backups of a swarm that are older than the `count` newest. Failures are warnings,
/// because the new backup is complete.
pub(crate) fn prune(world: &mut World, hosts: &Hosts, new: &SavedBackup, count: usize) {
    let path = Path::new(&new.file);
    let all = list_in(path.parent().unwrap_or(path), &hosts.run.config.name);
    // Starts to count at the new backup, so that files with a time in the future cannot displace it.
    let older = all.iter().skip_while(|one| one.path != path).skip(1);
    for old in surplus(world, hosts, &new.parts, older, count) {
        let shown = old.path.display();
        match remove(&old.path) {
            Ok(()) => world.inform(&format!("Removed the backup `{shown}`")),
            Err(error) => world.say(&format!(
                "warning: cannot remove the backup `{shown}`: {error}"
            )),
        }
    }
}

/// Names the backups that [`prune`] would remove after a complete backup.
pub(crate) fn preview_prune(
    world: &mut World,
    hosts: &Hosts,
    options: &BackupOptions,
    with_swarm: bool,
    count: usize,
) {
    let all = list(world, &hosts.run.config, options);
    let now = (world.now)().as_second();
    let older = all.iter().filter(|one| one.created <= now);
    let mut parts = BTreeSet::from([Part::Mke, Part::Msr]);
    parts.extend(with_swarm.then_some(Part::Swarm));
    for old in surplus(world, hosts, &parts, older, count) {
        world.inform(&format!("Would remove the backup `{}`", old.path.display()));
    }
}

/// Selects from the backups that are `older` than a new one with the parts `new`, and says why others
/// are kept beyond `count`.
fn surplus<'a>(
    world: &mut World,
    hosts: &Hosts,
    new: &BTreeSet<Part>,
    older: impl Iterator<Item = &'a Listed>,
    count: usize,
) -> Vec<&'a Listed> {
    if let Some(reason) = need_for_old_backups(hosts) {
        world.say(&format!("warning: `--keep` removes nothing: {reason}"));
        return Vec::new();
    }
    let swarm = hosts.cluster.swarm_id.as_ref().and_then(Known::get);
    let older: Vec<&Listed> = older.filter(|one| Some(&one.cluster) == swarm).collect();
    let mut roles = hosts.run.config.hosts.iter().map(|host| host.role);
    let lacks_msr = roles.any(|role| role == Role::Msr) && !new.contains(&Part::Msr);
    let last_swarm = older
        .iter()
        .position(|one| one.parts.contains(&Part::Swarm));
    let last_swarm = last_swarm.filter(|_| !new.contains(&Part::Swarm));
    let mut surplus = Vec::new();
    for (index, old) in older.into_iter().enumerate().skip(count.saturating_sub(1)) {
        let shown = old.path.display();
        if lacks_msr && old.parts.contains(&Part::Msr) {
            world.inform(&format!("Kept `{shown}`, because the new backup lacks MSR"));
        } else if last_swarm == Some(index) {
            world.inform(&format!(
                "Kept `{shown}`, the newest backup that includes the swarm"
            ));
        } else {
            surplus.push(old);
        }
    }
    surplus
}

fn remove(backup: &Path) -> io::Result<()> {
    // A manifest of a newer format may describe files that this version does not know.
    Manifest::read(backup)?;
    // The backup is listed until the file of MKE is gone, so the next run finishes a partial removal.
    let parts = [Part::Swarm, Part::Msr, Part::Mke].map(|part| part_file(backup, part));
    for file in parts
        .into_iter()
        .chain([manifest_file(backup), key_file(backup)])
    {
        match std::fs::remove_file(file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
    }
    Ok(())
}
