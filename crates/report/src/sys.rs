//! Code that depends on the operating system of this machine.

#[cfg(unix)]
pub(crate) use std::os::unix::fs::symlink;

/// Links need a privilege on Windows.
#[cfg(windows)]
pub(crate) fn symlink(_: &std::path::Path, _: &std::path::Path) -> std::io::Result<()> {
    Err(std::io::ErrorKind::Unsupported.into())
}
