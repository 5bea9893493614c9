//! Formats counts and lists of hosts.

use crate::printable::printable;

/// Lists the first five hosts, followed by a count of the rest ("and 32 more").
pub fn name_hosts(hosts: &[&str]) -> String {
    let names: Vec<_> = hosts.iter().map(|host| printable(host)).collect();
    phase::fold::some(&names.iter().map(AsRef::as_ref).collect::<Vec<&str>>())
}

/// Formats a number with a singular or plural noun.
pub fn count(number: usize, noun: &str) -> String {
    match number {
        1 => format!("1 {noun}"),
        _ => format!("{number} {noun}s"),
    }
}

/// Formats the number of hosts, followed by their names.
pub(crate) fn counted_hosts(hosts: &[&str]) -> String {
    format!("{} ({})", count(hosts.len(), "host"), name_hosts(hosts))
}

/// Appends the id of a check to its message.
pub fn with_id(message: &str, id: Option<&str>) -> String {
    match id {
        Some(id) => format!("{message} [{id}]"),
        None => message.to_owned(),
    }
}
