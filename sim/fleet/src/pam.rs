//! The variables that `pam_env(8)` adds to a login from `/etc/environment`.

use std::sync::Arc;

use crate::host::Host;
use crate::profile::Family;

const PATH: &str = "/etc/environment";

/// A variable and its value.
type Pair = (String, String);

/// The PAM environment of a connection, or `None` if it is read again for each command.
#[derive(Debug, Clone)]
pub(crate) struct PamEnvironment(Option<Arc<[Pair]>>);

impl PamEnvironment {
    /// Captures the PAM environment at login.
    ///
    /// Debian and Ubuntu use `session required pam_env.so`, and sshd opens the PAM session once per
    /// connection, so changes to the file only affect new connections. RHEL and SLES use
    /// `auth required pam_env.so`, which sets the variables for each command.
    pub(crate) fn at_login(host: &Host) -> Self {
        Self((host.family == Family::Debian).then(|| variables(host).into()))
    }

    /// Returns the variables for a new command on this connection.
    pub(crate) fn for_command(&self, host: &Host) -> Vec<Pair> {
        match &self.0 {
            Some(pairs) => pairs.to_vec(),
            None => variables(host),
        }
    }
}

/// Reads the current variables from `/etc/environment`.
pub fn variables(host: &Host) -> Vec<Pair> {
    let text = host.files.text(PATH).unwrap_or_default();
    read(&text, longest_line(host))
}

/// Returns the maximum line length. The buffer of `pam_env` has 1024 bytes up to Linux-PAM 1.3, and
/// 8192 bytes in later versions.
fn longest_line(host: &Host) -> usize {
    let packages = ["libpam-modules", "pam"].into_iter();
    let found = packages.filter_map(|name| host.packages.get(name)).next();
    let version = found.map_or("", |one| one.package.version.as_str());
    let version = version.rsplit(':').next().unwrap_or_default();
    let mut numbers = version.split(['.', '-']).map(str::parse::<u32>);
    match (numbers.next(), numbers.next()) {
        (Some(Ok(1)), Some(Ok(minor))) if minor < 4 => 1023,
        _ => 8191,
    }
}

/// Parses an environment file. Lines are split after `longest` bytes, and the rest is parsed as a new line.
pub fn read(text: &str, longest: usize) -> Vec<Pair> {
    let mut found: Vec<Pair> = Vec::new();
    for line in whole_lines(text, longest) {
        let line = line.trim_start_matches([' ', '\t', '\n']);
        let line = line.strip_prefix("export ").unwrap_or(line);
        let (name, value) = match line.split_once('=') {
            Some((name, value)) => (name, Some(unquoted(value))),
            None => (line, None),
        };
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        if name.is_empty() || !name.bytes().all(is_name) {
            continue;
        }
        found.retain(|(known, _)| known != name);
        found.extend(value.map(|value| (name.to_owned(), value)));
    }
    found
}

/// Returns the logical lines. A `#` starts a comment anywhere, a trailing backslash continues the
/// line, and overlong lines are split.
fn whole_lines(text: &str, longest: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let mut open = String::new();
    for piece in text.lines().flat_map(|line| pieces(line, longest)) {
        let piece = piece.trim_start();
        if piece.is_empty() || piece.starts_with('#') {
            continue;
        }
        let (value, has_comment) = match piece.split_once('#') {
            Some((value, _)) => (value, true),
            None => (piece, false),
        };
        match value.trim_end().strip_suffix('\\') {
            Some(value) if !has_comment => open.push_str(value),
            _ => lines.push(std::mem::take(&mut open) + value),
        }
    }
    lines
}

/// Splits a line into chunks that fit the buffer of `pam_env`.
fn pieces(line: &str, longest: usize) -> Vec<String> {
    let pieces = line.as_bytes().chunks(longest);
    pieces
        .map(|piece| String::from_utf8_lossy(piece).into_owned())
        .collect()
}

/// Strips quotes like `pam_env`: a trailing quote is only removed if there is a leading one.
fn unquoted(value: &str) -> String {
    let Some(rest) = value.strip_prefix(['"', '\'']) else {
        return value.to_owned();
    };
    rest.strip_suffix(['"', '\'']).unwrap_or(rest).to_owned()
}
