//! Imports hosts from a plain host list or an Ansible inventory in INI, YAML or JSON format.
//!
//! - `ini`: line-based files, with or without sections
//! - `tree`: YAML, and the JSON output of `ansible-inventory --list`
//! - `groups`: the format-independent model of hosts and groups
//! - `role`: derives roles from group names
//! - `machine`: resolves names to unique machines

mod groups;
mod ini;
mod machine;
mod role;
#[cfg(test)]
mod tests;
mod tree;

use std::net::IpAddr;

use super::StarterError;
use super::hosts::ListedHost;

/// The result of importing an inventory file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Inventory {
    /// The hosts, with one entry per machine.
    pub hosts: Vec<ListedHost>,
    /// One-line notes that explain which hosts and settings were skipped, and why.
    pub notes: Vec<String>,
}

/// Parses an inventory file.
///
/// If any host gets a role from a group name, hosts without a role are skipped.
///
/// # Errors
///
/// Fails on the first invalid line.
pub fn parse_inventory(text: &str) -> Result<Inventory, StarterError> {
    let groups = match Format::of(text)? {
        Format::Lines => ini::read(text),
        Format::Yaml => tree::yaml(text),
        Format::Json => tree::json(text),
    }?;
    machine::machines(&groups)
}

enum Format {
    Lines,
    Yaml,
    Json,
}

impl Format {
    /// Detects the format from the first line that is neither empty nor a comment.
    fn of(text: &str) -> Result<Self, StarterError> {
        if text.starts_with("#!") {
            let message = "this is a program that prints an inventory: run `ansible-inventory -i FILE \
                           --list > hosts.json`, and use that file";
            return Err(inventory_error(Some(1), message));
        }
        if text.starts_with("$ANSIBLE_VAULT") {
            let message = "the file is encrypted: run `ansible-inventory -i FILE --list \
                           --ask-vault-pass > hosts.json`, and use that file";
            return Err(inventory_error(Some(1), message));
        }
        let is_content = |line: &&str| !line.is_empty() && !line.starts_with(['#', ';']);
        let mut lines = (1..).zip(text.lines().map(str::trim));
        let (number, line) = lines.find(|(_, line)| is_content(line)).unwrap_or_default();
        if line.starts_with("```") {
            return Err(inventory_error(
                Some(number),
                "this is a code fence of Markdown: remove it, and the one at the end",
            ));
        }
        if line.starts_with("//") {
            return Err(inventory_error(
                Some(number),
                "an inventory cannot have comments that start with `//`: remove them",
            ));
        }
        let word = line.split_whitespace().next().unwrap_or_default();
        // `fd00::` is an IPv6 address, not a YAML key.
        let is_key = word.ends_with(':') && word.parse::<IpAddr>().is_err();
        Ok(if word.starts_with('{') {
            Self::Json
        } else if is_key || matches!(word, "---" | "-" | "%YAML") {
            Self::Yaml
        } else {
            Self::Lines
        })
    }
}

/// Builds an error for one line, or for the whole file if `line` is `None`.
fn inventory_error(line: Option<usize>, why: impl Into<String>) -> StarterError {
    let why = why.into();
    match line {
        Some(line) => StarterError::Inventory { line, why },
        None => StarterError::WholeInventory(why),
    }
}
