//! The file of `launchpad support-bundle`: what is asked for when something is wrong.
//!
//! A compressed tar with a list of its contents as the last member. What could not be had is on that list, too.

pub mod collect_logs;

use std::fmt::{self, Write as _};
use std::fs::File;
use std::io;
use std::sync::{Mutex, PoisonError};

use flate2::Compression;
use flate2::write::GzEncoder;

/// The name of the list.
const CONTENTS: &str = "contents.txt";

/// How much is taken in, before compression: logs become about a tenth of that.
const MOST: u64 = 2 << 30;

/// Returns the directory of a host in the bundle. Not every system has names with a colon.
pub fn directory_of(host: &str) -> String {
    format!("hosts/{}", host.replace(['/', '\\', ':'], "_"))
}

/// A support bundle that is being written.
pub struct SupportBundle {
    /// The directory that everything in it is in.
    directory: String,
    /// How many lines of each log hosts are asked for.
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
    /// Begins a bundle. `made` is the time of its files, in seconds since 1970.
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

    /// Adds a file. After an error of the disk nothing more is written; [`finish`](Self::finish) returns it.
    pub fn add(&self, name: &str, content: &[u8]) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let size = content.len() as u64;
        if state.size + size > MOST {
            let reason = format!("the bundle is full ({} MB)", MOST >> 20);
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

    /// Notes what is not in the bundle, and why.
    pub fn lacks(&self, name: &str, reason: &str) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.missing.push((name.to_owned(), reason.to_owned()));
    }

    /// Adds the list of contents, and ends the file. Returns how many files are in it, and what is missing.
    ///
    /// # Errors
    ///
    /// Fails if anything could not be written.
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
        let mut list = "What is in this support bundle, with sizes in bytes\n\n".to_owned();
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
    fn a_bundle_lists_what_it_holds_and_what_it_lacks() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let bundle = SupportBundle::new(file.reopen().unwrap(), "prod", 10, 7);

        bundle.add("hosts/a/engine.txt", b"running\n");
        bundle.lacks("hosts/b", "no route to host");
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
