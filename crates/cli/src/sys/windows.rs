//! Standard streams and process trees on Windows.

pub(crate) use std::os::windows::io::AsHandle as Descriptor;
use std::path::Path;
use std::process::Command;

/// The file behind a standard stream.
#[derive(Clone, Copy)]
pub(crate) struct StreamFile((u64, u64));

impl StreamFile {
    /// Returns `None` for a console or a pipe, which have no path.
    pub(crate) fn of(stream: impl Descriptor, _is_terminal: bool) -> Option<Self> {
        let file = std::fs::File::from(stream.as_handle().try_clone_to_owned().ok()?);
        // A query on a pipe can block.
        let is_on_disk = winapi_util::file::typ(&file).ok()?.is_disk();
        let found = winapi_util::file::information(is_on_disk.then_some(&file)?).ok()?;
        Some(Self((found.volume_serial_number(), found.file_index())))
    }

    pub(crate) fn is_at(&self, path: &Path) -> bool {
        localfile::file_id(path).is_ok_and(|id| id == self.0)
    }
}

pub(crate) fn kill_group(leader: u32) {
    // This fails if the process has already exited.
    let _ = Command::new("taskkill.exe")
        .args(["/t", "/f", "/pid", &leader.to_string()])
        .output();
}

/// Does nothing: the console sends its events to all its processes.
pub(crate) fn pass_signal(_child: u32, _signal: i32) {}
