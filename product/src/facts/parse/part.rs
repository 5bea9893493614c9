//! What a host is asked, and the parts of its answer.

use std::collections::BTreeMap;

use rig::hash::sha256;

use crate::facts::Os;

/// What is known before the script runs.
#[derive(Debug, Clone)]
pub struct Question<'a> {
    /// The mark of this run, first on every header line.
    pub mark: &'a str,
    /// The configured private interface.
    pub private_interface: Option<&'a str>,
    /// The address by which the host is reached.
    pub address: &'a str,
    /// The names of the variables that the configuration sets there.
    pub variables: &'a [String],
    /// Our clock half way through the round trip, in seconds since the epoch.
    pub now: f64,
    /// Half of the round trip, in seconds: how far that may be off.
    pub doubt: f64,
}

/// One part of the answer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) status: i32,
    pub(super) lines: Vec<String>,
}

impl Part {
    pub(super) fn first(&self) -> &str {
        self.lines.first().map_or("", String::as_str)
    }

    /// The lines, if the part ended well.
    pub(super) fn good(&self) -> &[String] {
        if self.status == 0 { &self.lines } else { &[] }
    }

    pub(super) fn text(&self) -> Option<String> {
        (self.status == 0).then(|| with_newline(&self.lines))
    }
}

pub(super) fn with_newline(lines: &[String]) -> String {
    let mut text = lines.join("\n");
    if !text.is_empty() {
        text.push('\n');
    }
    text
}

/// Returns the hash by which facts speak of a file's text.
pub fn text_hash(text: &str) -> String {
    sha256(text.trim_end_matches('\n'))
}

pub(super) fn os(text: &str) -> Os {
    let release = rig::os::OsRelease::parse(text);
    Os {
        id: release.id,
        version: release.version_id,
        name: release.pretty_name,
    }
}

/// Reads what `sha256sum` prints: the hashes of files, by name.
pub(super) fn hashes(part: &Part) -> BTreeMap<String, String> {
    let lines = part.good().iter().filter_map(|line| line.split_once(' '));
    lines
        .map(|(hash, name)| (name.trim().to_owned(), hash.to_owned()))
        .collect()
}
