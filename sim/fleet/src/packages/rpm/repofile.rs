//! Repository definitions (`/etc/yum.repos.d/*.repo`, `/etc/zypp/repos.d/*.repo`) and their variables.

use std::collections::BTreeMap;

/// A section of a `.repo` file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Section {
    /// The repository ID, from the section header.
    pub id: String,
    /// The path of the file.
    pub path: String,
    /// The keys and values, in file order.
    pub values: Vec<(String, String)>,
}

impl Section {
    /// Returns the last value of a key.
    pub fn value(&self, name: &str) -> Option<&str> {
        let mut found = self.values.iter().rev().filter(|(key, _)| key == name);
        found.next().map(|(_, value)| value.as_str())
    }

    /// Returns a value as a boolean, or `default` if it is missing or invalid.
    pub fn bool_or(&self, name: &str, default: bool) -> bool {
        match self.value(name).map(str::to_ascii_lowercase).as_deref() {
            Some("1" | "yes" | "true" | "on") => true,
            Some("0" | "no" | "false" | "off") => false,
            _ => default,
        }
    }
}

/// Parses a `.repo` file.
///
/// # Errors
///
/// Returns the 1-based number and the text of the first line that is malformed or outside any section.
pub fn read(path: &str, text: &str) -> Result<Vec<Section>, (usize, String)> {
    let mut all: Vec<Section> = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let trimmed = line.trim();
        if trimmed.is_empty() || trimmed.starts_with(['#', ';']) {
            continue;
        }
        if let Some(id) = trimmed
            .strip_prefix('[')
            .and_then(|rest| rest.split(']').next())
        {
            all.push(Section {
                id: id.to_owned(),
                path: path.to_owned(),
                values: Vec::new(),
            });
            continue;
        }
        let bad = || (index + 1, line.to_owned());
        let section = all.last_mut().ok_or_else(bad)?;
        if line.starts_with([' ', '\t'])
            && let Some((_, value)) = section.values.last_mut()
        {
            // An indented line continues the previous value.
            value.push(' ');
            value.push_str(trimmed);
            continue;
        }
        let (key, value) = trimmed.split_once('=').ok_or_else(bad)?;
        let pair = (key.trim().to_owned(), value.trim().to_owned());
        section.values.push(pair);
    }
    Ok(all)
}

/// Expands `$name` and `${name}`. Unknown variables are left unchanged.
pub fn replace(text: &str, variables: &BTreeMap<String, String>) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        out.push_str(&rest[..at]);
        let after = &rest[at + 1..];
        let is_part = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
        let (name, end) = match after
            .strip_prefix('{')
            .and_then(|rest| rest.split_once('}'))
        {
            Some((name, _)) => (name, name.len() + 2),
            None => {
                let end = after.find(|letter| !is_part(letter)).unwrap_or(after.len());
                (&after[..end], end)
            }
        };
        match variables.get(name) {
            Some(value) => out.push_str(value),
            None => out.push_str(&rest[at..=at + end]),
        }
        rest = &after[end..];
    }
    out.push_str(rest);
    out
}

/// Returns `text` with a key set in section `id`. A new key is appended to the section.
pub fn set(text: &str, id: &str, name: &str, value: &str) -> String {
    let mut out: Vec<String> = Vec::new();
    let (mut is_inside, mut is_set) = (false, false);
    let mut end = None;
    for line in text.lines() {
        let trimmed = line.trim();
        if trimmed.starts_with('[') {
            is_inside = trimmed == format!("[{id}]");
        }
        let is_it = line
            .split_once('=')
            .is_some_and(|(key, _)| key.trim() == name);
        if is_inside && is_it {
            out.push(format!("{name}={value}"));
            is_set = true;
            continue;
        }
        out.push(line.to_owned());
        if is_inside && !trimmed.is_empty() {
            end = Some(out.len());
        }
    }
    if let Some(end) = end.filter(|_| !is_set) {
        out.insert(end, format!("{name}={value}"));
    }
    let mut text = out.join("\n");
    text.push('\n');
    text
}
