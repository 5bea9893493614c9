//! The directory and the files of backups on Windows.

use std::fs::File;
use std::io;
use std::os::windows::fs::{FileExt as _, OpenOptionsExt as _};
use std::os::windows::io::OwnedHandle;
use std::path::Path;

const FILE_ADD_FILE: u32 = 2;
const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x200_0000;

pub(crate) fn check_writable(directory: &Path) -> io::Result<()> {
    let mut options = File::options();
    options.access_mode(FILE_ADD_FILE);
    options.custom_flags(FILE_FLAG_BACKUP_SEMANTICS);
    options.open(directory).map(drop)
}

/// The standard library does not report free space. A full disk fails the backup itself.
pub(crate) fn free_space(_: &Path) -> Option<u64> {
    None
}

pub(crate) fn pipe_as_file(pipe: io::PipeWriter) -> File {
    OwnedHandle::from(pipe).into()
}

/// Reads at a position, regardless of that of the file.
pub(crate) fn read_at(file: &File, buffer: &mut [u8], position: u64) -> io::Result<usize> {
    file.seek_read(buffer, position)
}
