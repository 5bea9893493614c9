//! Parses `authorized_keys` as sshd(8) does: each line holds options and a key.

use russh::keys::PublicKey;

/// An authorized key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The names of its options, in lower case, with their values.
    pub options: Vec<(String, String)>,
    /// The key.
    pub key: PublicKey,
}

impl Entry {
    /// Parses a file, skipping lines without a valid key.
    pub fn read_all(text: &str) -> Vec<Self> {
        text.lines().filter_map(Self::parse).collect()
    }

    fn parse(line: &str) -> Option<Self> {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            return None;
        }
        if let Ok(key) = PublicKey::from_openssh(line) {
            return Some(Self {
                options: Vec::new(),
                key,
            });
        }
        let (options, rest) = line.split_at(end_of_options(line)?);
        Some(Self {
            options: options_of(options),
            key: PublicKey::from_openssh(rest.trim()).ok()?,
        })
    }

    /// Returns whether it has an option.
    pub fn has(&self, name: &str) -> bool {
        self.options.iter().any(|(known, _)| known == name)
    }
}

/// Returns the offset of the first unquoted space or tab.
fn end_of_options(line: &str) -> Option<usize> {
    let mut is_quoted = false;
    let mut before = ' ';
    for (at, one) in line.char_indices() {
        match one {
            '"' if before != '\\' => is_quoted = !is_quoted,
            ' ' | '\t' if !is_quoted => return Some(at),
            _ => {}
        }
        before = one;
    }
    None
}

fn options_of(text: &str) -> Vec<(String, String)> {
    let mut all = vec![String::new()];
    let mut is_quoted = false;
    let mut characters = text.chars().peekable();
    while let Some(one) = characters.next() {
        let Some(last) = all.last_mut() else { break };
        match one {
            '\\' if is_quoted && characters.peek() == Some(&'"') => {
                last.extend(characters.next());
            }
            '"' => is_quoted = !is_quoted,
            ',' if !is_quoted => all.push(String::new()),
            one => last.push(one),
        }
    }
    let pairs = all.into_iter().map(|option| {
        let (name, value) = option.split_once('=').unwrap_or((&option, ""));
        (name.to_ascii_lowercase(), value.to_owned())
    });
    pairs.collect()
}
