//! Keeps the outputs of a command from replacing its inputs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The local files that a command reads or writes. The value is true for outputs.
#[derive(Debug, Default)]
pub struct UsedFiles(Mutex<BTreeMap<FileId, bool>>);

impl UsedFiles {
    /// Records an input.
    pub(crate) fn claim(&self, path: &Path) {
        self.lock().entry(FileId::of(path)).or_insert(false);
    }

    /// Records an output. Returns false if the file is already in use.
    pub(crate) fn claim_output(&self, path: &Path) -> bool {
        self.lock().insert(FileId::of(path), true).is_none()
    }

    pub(crate) fn is_output(&self, path: &Path) -> bool {
        self.lock().get(&FileId::of(path)) == Some(&true)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<FileId, bool>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum FileId {
    /// The device and the inode, which all links to a file share.
    Existing((u64, u64)),
    New(PathBuf),
}

impl FileId {
    fn of(path: &Path) -> Self {
        match localfile::file_id(path) {
            Ok(id) if path.is_absolute() => Self::Existing(id),
            Ok(_) | Err(_) => Self::New(path.components().collect()),
        }
    }
}
