//! Removes old backups for `--keep`.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use config::Role;
use phase::Known;
use product::backup::store::{Part, SavedBackup};
use product::run::Hosts;

use crate::listing::{Listed, list};
use crate::manifest::{Manifest, key_file, manifest_file, part_file};

/// What happens to a backup that is not among the newest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    Remove,
    /// The new backup lacks MSR.
    KeepForMsr,
    /// It is the newest backup that includes the swarm.
    KeepForSwarm,
}

/// Returns the backups of this swarm that are older than the `count` newest.
pub fn after_backup(hosts: &Hosts, new: &SavedBackup, count: usize) -> Vec<(PathBuf, Fate)> {
    let path = Path::new(&new.file);
    let all = list(path.parent().unwrap_or(path), &hosts.run.config.name);
    // Starts to count at the new backup, so that files with a time in the future cannot displace it.
    let older = all.iter().skip_while(|one| one.path != path).skip(1);
    surplus(hosts, &new.parts, older, count)
}

/// Predicts [`after_backup`] for a complete backup at `now`, in Unix seconds.
pub fn before_backup(
    hosts: &Hosts,
    all: &[Listed],
    now: i64,
    with_swarm: bool,
    count: usize,
) -> Vec<(PathBuf, Fate)> {
    let older = all.iter().filter(|one| one.created <= now);
    let mut parts = BTreeSet::from([Part::Mke, Part::Msr]);
    parts.extend(with_swarm.then_some(Part::Swarm));
    surplus(hosts, &parts, older, count)
}

/// Selects from the backups that are `older` than a new one with the parts `new`.
fn surplus<'a>(
    hosts: &Hosts,
    new: &BTreeSet<Part>,
    older: impl Iterator<Item = &'a Listed>,
    count: usize,
) -> Vec<(PathBuf, Fate)> {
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
        let fate = if lacks_msr && old.parts.contains(&Part::Msr) {
            Fate::KeepForMsr
        } else if last_swarm == Some(index) {
            Fate::KeepForSwarm
        } else {
            Fate::Remove
        };
        surplus.push((old.path.clone(), fate));
    }
    surplus
}

/// Removes all files of a backup.
pub fn remove(backup: &Path) -> io::Result<()> {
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
