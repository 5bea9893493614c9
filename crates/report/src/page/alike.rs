//! Groups equivalent steps of different hosts, so that the report lists them once.

use std::collections::HashMap;
use std::net::IpAddr;

use crate::errors::without_host;

/// Placeholder for the name or address of a host.
const HOST: &str = "…";

/// A group of equivalent items.
pub(super) struct Alike<'a, T> {
    /// The common description.
    pub(super) what: String,
    pub(super) members: Vec<&'a T>,
}

/// Groups items whose texts differ only in host names and addresses, in order of first occurrence.
///
/// `key` returns the host, the text, and any other values that must be equal.
pub(super) fn alike<'a, T, K: std::hash::Hash + Eq>(
    things: impl IntoIterator<Item = &'a T>,
    key: impl Fn(&'a T) -> (&'a str, &'a str, K),
) -> Vec<Alike<'a, T>> {
    let mut groups: Vec<Alike<'a, T>> = Vec::new();
    let mut places = HashMap::new();
    for thing in things {
        let (host, text, rest) = key(thing);
        let what = without_addresses(text, host);
        let place = *places.entry((what.clone(), rest)).or_insert_with(|| {
            groups.push(Alike {
                what,
                members: Vec::new(),
            });
            groups.len() - 1
        });
        groups[place].members.push(thing);
    }
    for group in &mut groups {
        // A group with a single member keeps its original text.
        if let [only] = group.members.as_slice() {
            key(only).1.clone_into(&mut group.what);
        }
    }
    groups
}

/// Replaces the host name and all IP addresses in a text with a placeholder.
fn without_addresses(text: &str, host: &str) -> String {
    let text = without_host(text, Some(host), HOST);
    let is_address = |text: &&str| text.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let word = |word: &str| {
        let bare = word.trim_end_matches([',', ';', '.']);
        let without_port = bare.rsplit_once(':').map(|(address, _)| address);
        let address = Some(bare).filter(is_address);
        match address.or(without_port.filter(is_address)) {
            Some(address) => format!("{HOST}{}", &word[address.len()..]),
            None => word.to_owned(),
        }
    };
    text.split(' ').map(word).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_steps_that_differ_only_in_addresses() {
        let steps = [
            ("a", "join the swarm, at 10.0.0.1:2377"),
            ("b", "join the swarm, at 10.0.0.2:2377"),
            ("b", "upgrade MKE 3.7.16"),
        ];

        let groups = alike(&steps, |(host, what)| (*host, *what, ()));

        let whats: Vec<(&str, usize)> = groups
            .iter()
            .map(|group| (group.what.as_str(), group.members.len()))
            .collect();
        assert_eq!(
            whats,
            [("join the swarm, at …:2377", 2), ("upgrade MKE 3.7.16", 1)]
        );
    }
}
