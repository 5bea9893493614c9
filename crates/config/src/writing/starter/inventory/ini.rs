//! Parses line-based inventories: one host per line, or Ansible's INI format.

use super::super::StarterError;
use super::groups::{Groups, Variables};
use super::inventory_error;

/// The type of an INI section.
enum Section {
    /// The hosts of a group. The group is `None` before the first section header.
    Hosts(Option<String>),
    /// A `[group:vars]` section.
    Variables(String),
    /// A `[group:children]` section.
    Children(String),
}

pub(super) fn read(text: &str) -> Result<Groups, StarterError> {
    let mut groups = Groups::default();
    let mut section = Section::Hosts(None);
    for (index, line) in text.lines().enumerate() {
        let line = without_comment(line);
        let place = |why| inventory_error(Some(index + 1), why);
        if let Some(name) = section_name(line) {
            section = named(name).map_err(place)?;
            let (Section::Hosts(Some(group))
            | Section::Variables(group)
            | Section::Children(group)) = &section
            else {
                continue;
            };
            groups.add_group(group);
            continue;
        }
        match &section {
            _ if line.is_empty() => {}
            Section::Hosts(group) => {
                let (name, variables) = host(line).map_err(place)?;
                groups.add_hosts(&name, Some(index + 1), group.as_deref(), &variables)?;
            }
            Section::Children(group) => groups.add_child(group, line),
            Section::Variables(group) => {
                let (name, value) = assignment(line)
                    .ok_or_else(|| place("write a variable as `name=value`".to_owned()))?;
                groups.add_group(group).insert(name, value);
            }
        }
    }
    Ok(groups)
}

/// Returns the name in a section header. Bracketed ranges and addresses are not headers.
fn section_name(line: &str) -> Option<&str> {
    let name = line.strip_prefix('[')?.strip_suffix(']')?;
    let is_name = !name.contains('[') && name.parse::<std::net::IpAddr>().is_err();
    is_name.then(|| name.trim())
}

fn named(name: &str) -> Result<Section, String> {
    let (group, kind) = name.split_once(':').unwrap_or((name, "hosts"));
    let group = group.to_owned();
    match kind {
        "hosts" => Ok(Section::Hosts(Some(group))),
        "vars" => Ok(Section::Variables(group)),
        "children" => Ok(Section::Children(group)),
        _ => Err(format!(
            "`{}` is not a section: expected `children` or `vars` after the colon",
            crate::text::shown::short(name)
        )),
    }
}

/// Strips the comment and surrounding whitespace from a line.
fn without_comment(line: &str) -> &str {
    let mut quote = None;
    let mut before = ' ';
    for (at, c) in line.char_indices() {
        match quote {
            Some(open) if c == open => quote = None,
            Some(_) => {}
            None if matches!(c, '#' | ';') && before.is_whitespace() => {
                return line.get(..at).unwrap_or(line).trim();
            }
            None => quote = Some(c).filter(|c| matches!(c, '"' | '\'')),
        }
        before = c;
    }
    line.trim()
}

/// Parses a host line into the host name or range, and its variables.
fn host(line: &str) -> Result<(String, Variables), String> {
    let words = shlex::split(line).ok_or("a quote is not closed")?;
    let mut words = words.into_iter();
    let name = words.next().unwrap_or_default();
    let mut variables = Variables::new();
    for word in words {
        let (name, value) = word
            .split_once('=')
            .filter(|(name, _)| !name.is_empty())
            .ok_or_else(|| format!("`{word}` is not a variable such as `ansible_user=ops`"))?;
        variables.insert(name.to_owned(), value.to_owned());
    }
    Ok((name, variables))
}

fn assignment(text: &str) -> Option<(String, String)> {
    let (name, value) = text.split_once('=')?;
    let value = value.trim().trim_matches(['"', '\'']);
    let name = name.trim();
    (!name.is_empty()).then(|| (name.to_owned(), value.to_owned()))
}
