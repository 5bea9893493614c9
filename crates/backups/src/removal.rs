//! Removes a backup.

use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;

use product::archive::stored_backup::Part;

use crate::manifest::{Manifest, key_file, manifest_file, part_file, require_regular};

/// Removes all files of a backup. Fails if another run holds it open.
pub fn remove(backup: &Path) -> io::Result<()> {
    // A manifest of a newer format may describe files that this version does not know.
    Manifest::read(backup)?;
    require_regular(backup)?;
    // NFS grants an exclusive lock only to a writer.
    let writer = File::options().write(true).open(backup);
    let locked = writer.or_else(|_read_only| File::open(backup))?;
    if let Err(TryLockError::WouldBlock) = locked.try_lock() {
        return Err(io::Error::other("another run is using it"));
    }
    // The backup is listed until its main file is gone, so the next run finishes a partial removal.
    let parts = [Part::Swarm, Part::Msr, Part::Mke].map(|part| part_file(backup, Part::Mke, part));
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
