//! Standard streams, process groups and sockets on Unix.

pub(crate) use std::os::fd::AsFd as Descriptor;
use std::path::Path;

use rustix::fs::{FileType, Stat, fstat, stat};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};

/// The file behind a standard stream.
#[derive(Clone, Copy)]
pub(crate) struct StreamFile(Stat);

impl StreamFile {
    /// Returns `None` for a device such as `/dev/null`, which any number of outputs may share.
    pub(crate) fn of(stream: impl Descriptor, is_terminal: bool) -> Option<Self> {
        let file = fstat(stream).ok()?;
        let is_device = FileType::from_raw_mode(file.st_mode) == FileType::CharacterDevice;
        (is_terminal || !is_device).then_some(Self(file))
    }

    pub(crate) fn is_at(&self, path: &Path) -> bool {
        stat(path).is_ok_and(|it| (it.st_dev, it.st_ino) == (self.0.st_dev, self.0.st_ino))
    }
}

pub(crate) fn kill_group(leader: u32) {
    if let Some(group) = i32::try_from(leader).ok().and_then(Pid::from_raw) {
        // This fails if the group has already exited.
        let _ = kill_process_group(group, Signal::KILL);
    }
}

/// Passes a signal that this process has received on to a child.
pub(crate) fn pass_signal(child: u32, signal: i32) {
    let child = i32::try_from(child).ok().and_then(Pid::from_raw);
    if let Some((child, signal)) = child.zip(Signal::from_named_raw(signal)) {
        // This fails if the child has already exited.
        let _ = kill_process(child, signal);
    }
}

/// The sockets of a fleet.
#[cfg(feature = "fleet")]
pub(crate) mod socket {
    pub(crate) use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
    pub(crate) use tokio::net::{UnixListener, UnixStream};

    pub(crate) const TOO_MANY_FILES: i32 = rustix::io::Errno::MFILE.raw_os_error();

    pub(crate) fn make_private(socket: &std::path::Path) -> std::io::Result<()> {
        Ok(rustix::fs::chmod(socket, rustix::fs::Mode::from(0o600))?)
    }
}
