//! Code that depends on the operating system of this machine.

use std::fs::{DirBuilder, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{
    DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown,
};
use std::path::Path;

use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;

/// Returns the permission bits of a file.
pub fn mode(file: &Metadata) -> u32 {
    file.mode() & 0o7777
}

/// Converts permission bits.
pub fn permissions(mode: u32) -> Permissions {
    Permissions::from_mode(mode)
}

/// Returns the device and the inode, which all links to a file share.
pub fn file_id(file: &Metadata) -> (u64, u64) {
    (file.dev(), file.ino())
}

pub(crate) fn private_directory() -> DirBuilder {
    let mut builder = DirBuilder::new();
    builder.mode(0o700);
    builder
}

/// Creates a file that must not exist yet.
pub fn create_new(path: &Path, mode: u32) -> io::Result<File> {
    let mut options = File::options();
    options.write(true).create_new(true).mode(mode).open(path)
}

pub(crate) fn copy_owner(from: &Metadata, to: &File) -> io::Result<()> {
    fchown(to, Some(from.uid()), Some(from.gid()))
}

/// Swaps two paths atomically. Returns `None` if the file system cannot do that.
pub(crate) fn exchange(new: &Path, old: &Path) -> Option<io::Result<()>> {
    match renameat_with(CWD, new, CWD, old, RenameFlags::EXCHANGE) {
        Err(Errno::NOSYS | Errno::INVAL | Errno::OPNOTSUPP) => None,
        result => Some(result.map_err(Into::into)),
    }
}
