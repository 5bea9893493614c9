//! The inputs of the parser: the context of the query, and the parts of the output.

use std::collections::BTreeMap;

use rig::hash::sha256;

use crate::facts::Os;

/// The context that the parser needs in addition to the output.
#[derive(Debug, Clone)]
pub struct ParseContext<'a> {
    /// The marker that starts each header line.
    pub mark: &'a str,
    /// The configured private interface.
    pub private_interface: Option<&'a str>,
    /// The connection address.
    pub address: &'a str,
    /// The names of the environment variables that are configured for the host.
    pub variables: &'a [String],
    /// The local time at the midpoint of the round trip, in seconds since the Unix epoch.
    pub now: f64,
    /// The margin of error of `now` in seconds: half the round-trip time.
    pub clock_margin: f64,
}

/// One section of the script's output, with its exit status.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) status: i32,
    pub(super) lines: Vec<String>,
}

impl Part {
    pub(super) fn first(&self) -> &str {
        self.lines.first().map_or("", String::as_str)
    }

    /// Returns the lines, or an empty slice if the part failed.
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

/// Hashes the contents of a file, ignoring trailing newlines.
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

/// Parses the output of `sha256sum` into hashes by file name.
pub(super) fn hashes(part: &Part) -> BTreeMap<String, String> {
    let lines = part.good().iter().filter_map(|line| line.split_once(' '));
    lines
        .map(|(hash, name)| (name.trim().to_owned(), hash.to_owned()))
        .collect()
}
