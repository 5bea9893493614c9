//! What PAM adds to the environment of a login: the lines of `/etc/environment`, as `pam_env(8)`
//! reads them.

use std::sync::Arc;

use crate::host::Host;
use crate::profile::Family;

/// Where the lines are.
const PATH: &str = "/etc/environment";

/// A variable and its value.
type Pair = (String, String);

/// What PAM has given to a connection.
#[derive(Debug, Clone)]
pub(crate) struct Given(Option<Arc<[Pair]>>);

impl Given {
    /// Returns what a connection gets when somebody has logged in.
    ///
    /// Debian and Ubuntu have `session required pam_env.so`, and sshd opens the session of PAM once
    /// a connection: a later change of the file is seen by the next connection only. RHEL and SLES
    /// have `auth required pam_env.so`, whose part in the session is done for each command.
    pub(crate) fn at_login(host: &Host) -> Self {
        Self((host.family == Family::Debian).then(|| variables(host).into()))
    }

    /// Returns the variables of a command over the connection.
    pub(crate) fn for_command(&self, host: &Host) -> Vec<Pair> {
        match &self.0 {
            Some(pairs) => pairs.to_vec(),
            None => variables(host),
        }
    }
}

/// Returns the variables as the file says them now.
pub fn variables(host: &Host) -> Vec<Pair> {
    let text = host.files.text(PATH).unwrap_or_default();
    read(&text, longest_line(host))
}

/// Returns how many bytes of a line are read: the module had a buffer of 1024 bytes up to
/// Linux-PAM 1.3, and has one of 8192 since.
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

/// Returns the variables of a text. Of a longer line, what follows `longest` bytes counts as the next line.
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

/// Returns the lines without comments: a `#` begins one anywhere, a backslash at the end joins the
/// next line, and what is too long goes on as a line of its own.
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

/// Cuts a line into what fits into the buffer of the module.
fn pieces(line: &str, longest: usize) -> Vec<String> {
    let pieces = line.as_bytes().chunks(longest);
    pieces
        .map(|piece| String::from_utf8_lossy(piece).into_owned())
        .collect()
}

/// Takes quotes off as the module does: of a value that begins with one, that at the end goes, too.
fn unquoted(value: &str) -> String {
    let Some(rest) = value.strip_prefix(['"', '\'']) else {
        return value.to_owned();
    };
    rest.strip_suffix(['"', '\'']).unwrap_or(rest).to_owned()
}
