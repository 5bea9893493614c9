//! A file of a backup that is held open, so that it stays readable if its name is removed.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use crate::manifest::require_regular;
use crate::sys;

/// Each clone reads from its own position. The original is never read, so clones start at 0.
#[derive(Debug, Clone)]
pub(crate) struct Held {
    file: Arc<File>,
    position: u64,
}

impl Held {
    /// Opens a file with a shared lock, which tells `--keep` that the backup is in use.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        require_regular(path)?;
        let file = File::open(path)?;
        // Some file systems have no locks. The open file is enough for a restore.
        let _ = file.try_lock_shared();
        Ok(Self {
            file: Arc::new(file),
            position: 0,
        })
    }
}

impl Read for Held {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = sys::read_at(&self.file, buffer, self.position)?;
        self.position += count as u64;
        Ok(count)
    }
}
