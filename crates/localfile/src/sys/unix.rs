//! Local files on Unix: modes, inodes and advisory locks.

use std::fs::{DirBuilder, File, Metadata, OpenOptions, Permissions, TryLockError};
use std::io;
use std::os::unix::fs::{
    DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown,
};
use std::path::Path;

use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;

/// The characters that a file name cannot contain.
pub(crate) const RESERVED: &[char] = &['/'];

/// Returns the permission bits of a file, if the system has them.
pub fn mode(file: &Metadata) -> Option<u32> {
    Some(file.mode() & 0o7777)
}

/// Sets the permission bits of a file, if the system has them.
pub fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    file.set_permissions(Permissions::from_mode(mode))
}

/// Returns the device and the inode, which all links to a file share.
pub fn file_id(path: &Path) -> io::Result<(u64, u64)> {
    path.metadata().map(|file| (file.dev(), file.ino()))
}

/// Returns a builder for directories with the mode 0700.
pub fn directory_builder() -> DirBuilder {
    let mut builder = DirBuilder::new();
    builder.mode(0o700);
    builder
}

/// Returns options that give a new file the mode 0600.
pub fn file_options() -> OpenOptions {
    File::options().mode(0o600).clone()
}

/// Creates an owner-only directory that must not exist yet.
pub fn create_directory(path: &Path) -> io::Result<()> {
    directory_builder().create(path)
}

/// Creates an owner-only directory and its parents, unless they exist.
pub fn create_directories(path: &Path) -> io::Result<()> {
    directory_builder().recursive(true).create(path)
}

/// Restricts an existing directory to its owner.
pub fn make_private(path: &Path) -> io::Result<()> {
    std::fs::set_permissions(path, Permissions::from_mode(0o700))
}

/// Creates an owner-only file that must not exist yet.
pub fn create_new(path: &Path, access: &OpenOptions) -> io::Result<File> {
    access.clone().create_new(true).mode(0o600).open(path)
}

/// Marks a file as in use until its writer closes it. Some file systems cannot do that.
pub fn mark_in_use(file: &File) -> io::Result<()> {
    file.lock()
}

/// Returns whether a process has [marked](mark_in_use) a file.
pub fn is_in_use(path: &Path) -> bool {
    File::open(path)
        .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// Opens a file if it is certain that no other process uses it, and keeps others from marking it.
pub(crate) fn open_unused(path: &Path) -> Option<File> {
    let file = File::open(path).ok()?;
    file.try_lock().ok()?;
    // If the opened file is no longer at `path`, the path may belong to a newer one.
    let opened = file.metadata().ok()?;
    (file_id(path).ok()? == (opened.dev(), opened.ino())).then_some(file)
}

pub(crate) fn copy_owner(from: &Metadata, to: &File) -> io::Result<()> {
    fchown(to, Some(from.uid()), Some(from.gid()))
}

/// Swaps two paths atomically. Returns `None` if the file system cannot do that.
pub(crate) fn exchange(new: &Path, old: &Path) -> Option<io::Result<()>> {
    match renameat_with(CWD, new, CWD, old, RenameFlags::EXCHANGE) {
        Err(Errno::NOSYS | Errno::INVAL | Errno::OPNOTSUPP) => None,
        // macOS has two codes for this.
        Err(other) if other == Errno::NOTSUP => None,
        result => Some(result.map_err(Into::into)),
    }
}
