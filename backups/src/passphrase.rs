//! Reads files that hold a passphrase.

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
