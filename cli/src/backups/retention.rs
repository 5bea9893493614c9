//! Removes old backups for `--keep`.

use std::io;
use std::path::Path;

use config::{Config, Role};
use product::backup::store::{Part, SavedBackup};

use super::listing::{Listed, list_in};
use super::manifest::{Manifest, key_file, manifest_file, part_file};
use crate::world::World;

/// Removes the backups of a swarm that are older than the `count` newest. Failures are warnings,
/// because the new backup is complete.
pub(crate) fn prune(world: &mut World, config: &Config, new: &SavedBackup, count: usize) {
    let path = Path::new(&new.file);
    let all = list_in(path.parent().unwrap_or(path), &config.name);
    let has_msr = config.hosts.iter().any(|host| host.role == Role::Msr);
    let lacks_msr = has_msr && !new.parts.contains(&Part::Msr);
    let own = all.iter().find(|one| one.path == path);
    let is_same_swarm = |one: &&Listed| own.is_some_and(|own| own.cluster == one.cluster);
    let mut of_swarm = all.iter().filter(is_same_swarm);
    let last_swarm = of_swarm.find(|one| one.parts.contains(&Part::Swarm));
    for old in surplus(&all, path, count) {
        let shown = old.path.display();
        if lacks_msr && old.parts.contains(&Part::Msr) {
            world.inform(&format!("Kept `{shown}`, because the new backup lacks MSR"));
        } else if last_swarm.is_some_and(|last| last.path == old.path) {
            world.inform(&format!(
                "Kept `{shown}`, the newest backup that includes the swarm"
            ));
        } else if let Err(error) = remove(&old.path) {
            world.say(&format!(
                "warning: cannot remove the backup `{shown}`: {error}"
            ));
        } else {
            world.inform(&format!("Removed the backup `{shown}`"));
        }
    }
}

/// Starts to count at the new backup, so that files with a time in the future cannot displace it.
fn surplus<'a>(all: &'a [Listed], new: &Path, count: usize) -> Vec<&'a Listed> {
    let mut from_new = all.iter().skip_while(|one| one.path != new).peekable();
    let cluster = from_new.peek().map(|new| &new.cluster);
    let same = from_new.filter(|one| Some(&one.cluster) == cluster);
    same.skip(count).collect()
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
