//! Support bundles: the diagnostics archive that `launchpad support-bundle` creates.
//!
//! The [`collect_logs`] phase gathers the files, and [`SupportBundle`] writes them to a compressed
//! tar archive. The last entry is an index, which also lists the items that could not be collected.

pub mod collect_logs;

use std::fmt::{self, Write as _};
use std::fs::File;
use std::io;
use std::sync::{Mutex, PoisonError};

use flate2::Compression;
use flate2::write::GzEncoder;

/// The file name of the index.
const CONTENTS: &str = "contents.txt";

/// Maximum uncompressed size, in bytes. Logs compress to about a tenth of their size.
const MAX_SIZE: u64 = 2 << 30;

/// Returns a host's directory in the bundle. Some systems do not allow colons in file names.
pub fn directory_of(host: &str) -> String {
    format!("hosts/{}", host.replace(['/', '\\', ':'], "_"))
}

pub struct SupportBundle {
    /// The top-level directory in the archive.
    directory: String,
    /// The number of lines to collect from each log.
    pub lines: u32,
    state: Mutex<State>,
}

impl fmt::Debug for SupportBundle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SupportBundle")
            .field("directory", &self.directory)
            .finish_non_exhaustive()
    }
}

struct State {
    archive: tar::Builder<GzEncoder<File>>,
    made: u64,
    size: u64,
    contents: Vec<(String, u64)>,
    missing: Vec<(String, String)>,
    error: Option<io::Error>,
}

impl SupportBundle {
    /// `made` is the modification time of the files, in seconds since the epoch.
    pub fn new(file: File, directory: &str, lines: u32, made: u64) -> Self {
        let encoder = GzEncoder::new(file, Compression::default());
        Self {
            directory: directory.to_owned(),
            lines,
            state: Mutex::new(State {
                archive: tar::Builder::new(encoder),
                made,
                size: 0,
                contents: Vec::new(),
                missing: Vec::new(),
                error: None,
            }),
        }
    }

    /// Adds a file. After an I/O error, further files are ignored, and [`finish`](Self::finish)
    /// returns the error.
    pub fn add(&self, name: &str, content: &[u8]) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let size = content.len() as u64;
        if state.size + size > MAX_SIZE {
            let reason = format!("the bundle is full ({} MB)", MAX_SIZE >> 20);
            state.missing.push((name.to_owned(), reason));
            return;
        }
        if state.error.is_some() {
            return;
        }
        match state.append(&self.directory, name, content) {
            Ok(()) => {
                state.size += size;
                state.contents.push((name.to_owned(), size));
            }
            Err(error) => state.error = Some(error),
        }
    }

    /// Records that an item is missing from the bundle, and why.
    pub fn record_missing(&self, name: &str, reason: &str) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.missing.push((name.to_owned(), reason.to_owned()));
    }

    /// Appends the index and finishes the archive. Returns the number of files and the missing
    /// items. Fails if this or any earlier write failed.
    pub fn finish(&self) -> io::Result<(usize, Vec<(String, String)>)> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(error) = state.error.take() {
            return Err(error);
        }
        let list = state.list();
        state.append(&self.directory, CONTENTS, list.as_bytes())?;
        state.archive.finish()?;
        state.archive.get_mut().try_finish()?;
        state.archive.get_ref().get_ref().sync_all()?;
        Ok((state.contents.len() + 1, std::mem::take(&mut state.missing)))
    }
}

impl State {
    fn append(&mut self, directory: &str, name: &str, content: &[u8]) -> io::Result<()> {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(self.made);
        self.archive
            .append_data(&mut header, format!("{directory}/{name}"), content)
    }

    fn list(&mut self) -> String {
        self.contents.sort();
        self.missing.sort();
        let mut list = "Contents of this support bundle, with sizes in bytes\n\n".to_owned();
        // Writing to a string cannot fail.
        for (name, size) in &self.contents {
            let _ = writeln!(list, "{size:>10}  {name}");
        }
        if !self.missing.is_empty() {
            list.push_str("\nWhat is missing\n\n");
        }
        for (name, reason) in &self.missing {
            let _ = writeln!(list, "{name}: {reason}");
        }
        list
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use flate2::read::GzDecoder;

    use super::*;

    #[test]
    fn the_index_lists_included_and_missing_files() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let bundle = SupportBundle::new(file.reopen().unwrap(), "prod", 10, 7);

        bundle.add("hosts/a/engine.txt", b"running\n");
        bundle.record_missing("hosts/b", "no route to host");
        let (count, missing) = bundle.finish().unwrap();

        assert_eq!((count, missing.len()), (2, 1));
        let mut archive = tar::Archive::new(GzDecoder::new(file.reopen().unwrap()));
        let mut members = Vec::new();
        for entry in archive.entries().unwrap() {
            let mut entry = entry.unwrap();
            let mut text = String::new();
            entry.read_to_string(&mut text).unwrap();
            members.push((entry.path().unwrap().display().to_string(), text));
        }
        assert_eq!(
            members[0],
            ("prod/hosts/a/engine.txt".to_owned(), "running\n".to_owned())
        );
        assert_eq!(members[1].0, "prod/contents.txt");
        assert!(
            members[1].1.contains("8  hosts/a/engine.txt\n"),
            "{}",
            members[1].1
        );
        assert!(
            members[1].1.contains("hosts/b: no route to host\n"),
            "{}",
            members[1].1
        );
    }
}
