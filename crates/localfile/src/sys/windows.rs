//! Local files on Windows: access lists instead of modes, and share modes instead of locks.
//!
//! An exclusive lock on Windows blocks all other readers, also in the same process.

use std::fs::{DirBuilder, File, Metadata, OpenOptions};
use std::io;
use std::os::windows::fs::OpenOptionsExt as _;
use std::path::Path;

use winapi_util::Handle;
use windows_permissions::constants::{SeObjectType, SecurityInformation};
use windows_permissions::utilities::current_process_sid;
use windows_permissions::wrappers::SetSecurityInfo;
use windows_permissions::{LocalBox, SecurityDescriptor};

const GENERIC_WRITE: u32 = 0x4000_0000;
const READ_CONTROL: u32 = 0x2_0000;
const WRITE_DAC: u32 = 0x4_0000;
const FILE_SHARE_READ: u32 = 1;
const FILE_SHARE_DELETE: u32 = 4;
const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x200_0000;
const ERROR_INVALID_FUNCTION: i32 = 1;
const ERROR_SHARING_VIOLATION: i32 = 32;
const ERROR_NOT_SUPPORTED: i32 = 50;

/// The characters that a file name cannot contain.
pub(crate) const RESERVED: &[char] = &['/', '\\', ':', '*', '?', '"', '<', '>', '|'];

/// Returns the permission bits of a file, if the system has them.
pub fn mode(_: &Metadata) -> Option<u32> {
    None
}

/// Sets the permission bits of a file, if the system has them.
pub fn set_mode(_: &File, _: u32) -> io::Result<()> {
    Ok(())
}

/// Returns the volume and the index, which all links to a file share.
pub fn file_id(path: &Path) -> io::Result<(u64, u64)> {
    let file = winapi_util::file::information(Handle::from_path_any(path)?)?;
    Ok((file.volume_serial_number(), file.file_index()))
}

/// Creates an owner-only directory that must not exist yet.
pub fn create_directory(path: &Path) -> io::Result<()> {
    std::fs::create_dir(path)?;
    make_private(path).inspect_err(|_| {
        let _ = std::fs::remove_dir(path);
    })
}

/// Returns a builder for directories that inherit their access list, as `.ssh` must.
pub fn directory_builder() -> DirBuilder {
    DirBuilder::new()
}

/// Returns options with which a new file inherits the access list of its directory.
pub fn file_options() -> OpenOptions {
    File::options()
}

/// Creates an owner-only directory and its parents, unless they exist.
pub fn create_directories(path: &Path) -> io::Result<()> {
    if path.as_os_str().is_empty() || path.is_dir() {
        return Ok(());
    }
    path.parent().map_or(Ok(()), create_directories)?;
    match create_directory(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
        result => result,
    }
}

/// Restricts an existing directory to its owner.
pub fn make_private(path: &Path) -> io::Result<()> {
    let directory = File::options()
        .access_mode(READ_CONTROL | WRITE_DAC)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS)
        .open(path)?;
    // Files and directories inherit the entry.
    restrict(directory, "OICI")
}

/// Creates an owner-only file that must not exist yet.
pub fn create_new(path: &Path, access: &OpenOptions) -> io::Result<File> {
    // The file begins with the access list of its directory, so no other process may open it yet.
    let exclusive = File::options()
        .write(true)
        .create_new(true)
        .access_mode(GENERIC_WRITE | READ_CONTROL | WRITE_DAC)
        .share_mode(0)
        .open(path)?;
    let opened = restrict(exclusive, "").and_then(|()| access.open(path));
    opened.inspect_err(|_| {
        let _ = std::fs::remove_file(path);
    })
}

/// Replaces the access list with one entry for this user, and inherits none.
fn restrict(mut file: File, entry_flags: &str) -> io::Result<()> {
    let user = current_process_sid()?;
    let descriptor: LocalBox<SecurityDescriptor> =
        format!("D:P(A;{entry_flags};FA;;;{user})").parse()?;
    let parts = SecurityInformation::Dacl | SecurityInformation::ProtectedDacl;
    let (kind, list) = (SeObjectType::SE_FILE_OBJECT, descriptor.dacl());
    let set = SetSecurityInfo(&mut file, kind, parts, None, None, list, None);
    set.or_else(|error| match error.raw_os_error() {
        // FAT has no access lists, as it has no modes on Unix.
        Some(ERROR_INVALID_FUNCTION | ERROR_NOT_SUPPORTED) => Ok(()),
        _ => Err(error),
    })
}

/// Marks a file as in use until its writer closes it. On Windows, the open handle is the mark.
pub fn mark_in_use(_: &File) -> io::Result<()> {
    Ok(())
}

/// Returns whether a process has [marked](mark_in_use) a file.
pub fn is_in_use(path: &Path) -> bool {
    open_without_writers(path).is_err_and(|it| it.raw_os_error() == Some(ERROR_SHARING_VIOLATION))
}

/// Opens a file if it is certain that no other process uses it, and keeps others from marking it.
pub(crate) fn open_unused(path: &Path) -> Option<File> {
    open_without_writers(path).ok()
}

fn open_without_writers(path: &Path) -> io::Result<File> {
    let shared = FILE_SHARE_READ | FILE_SHARE_DELETE;
    File::options().read(true).share_mode(shared).open(path)
}

pub(crate) fn copy_owner(_: &Metadata, _: &File) -> io::Result<()> {
    Ok(())
}

/// Windows cannot swap two paths atomically.
pub(crate) fn exchange(_: &Path, _: &Path) -> Option<io::Result<()>> {
    None
}
