//! Reads a passphrase from the text of a file or a variable.

use secrecy::{ExposeSecret as _, SecretString};

/// Maximum size of such a file, in bytes.
pub const MAX_PASSPHRASE_LEN: usize = 4096;

/// Returns the passphrase in the text of a file, or `None` unless it has exactly one line.
pub fn passphrase_in(text: &str) -> Option<&str> {
    let lines = text.lines().map(|line| line.trim_end_matches('\r'));
    let mut lines: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
    // A single line counts even if it is blank: existing backups may be encrypted with it.
    if lines.len() > 1 {
        lines.retain(|line| !line.trim().is_empty());
    }
    lines.pop().filter(|_| lines.is_empty())
}

/// Returns the passphrase of a new backup. A variable with several lines is taken as it is.
pub(crate) fn normalised(given: &SecretString) -> SecretString {
    passphrase_in(given.expose_secret()).map_or_else(|| given.clone(), SecretString::from)
}

/// Returns the passphrases that a backup may have been made with. Earlier versions kept the line end
/// of a variable, and the byte order mark of a file.
pub(crate) fn spellings(given: &SecretString) -> Vec<SecretString> {
    let line = normalised(given);
    let line = line.expose_secret();
    let ends = ["", "\n", "\r", "\r\n"].map(|end| format!("{line}{end}").into());
    let others = [format!("\u{feff}{line}").into(), given.clone()];
    ends.into_iter().chain(others).collect()
}
