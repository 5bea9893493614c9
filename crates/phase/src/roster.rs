//! The ids and names of the hosts of a run.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use serde::Serialize;

/// The zero-based index of a host in the configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct HostId(pub usize);

impl fmt::Display for HostId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// The names of all hosts, in configuration order.
#[derive(Debug, Clone, Default)]
pub struct Roster {
    names: Arc<[String]>,
}

impl Roster {
    /// Creates a roster from the names in configuration order.
    pub fn new(names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            names: names.into_iter().map(Into::into).collect(),
        }
    }

    pub fn len(&self) -> usize {
        self.names.len()
    }

    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Returns all ids in configuration order.
    pub fn ids(&self) -> impl Iterator<Item = HostId> + use<> {
        (0..self.names.len()).map(HostId)
    }

    /// Returns the name of a host, or `?` for an unknown id.
    pub fn name(&self, host: HostId) -> &str {
        self.names.get(host.0).map_or("?", String::as_str)
    }

    /// Returns all names in configuration order.
    pub fn names(&self) -> &[String] {
        &self.names
    }
}

/// Compares names so that embedded numbers sort by value: `w2` comes before `w10`.
pub fn natural_order(one: &str, other: &str) -> Ordering {
    fn parts(name: &str) -> impl Iterator<Item = (usize, &[u8])> {
        let is_number = |one: &u8, other: &u8| one.is_ascii_digit() && other.is_ascii_digit();
        name.as_bytes().chunk_by(is_number).map(|part| {
            let zeros = part.iter().take_while(|byte| **byte == b'0').count();
            match part[0].is_ascii_digit() {
                true => (part.len() - zeros, &part[zeros..]),
                false => (usize::MAX, part),
            }
        })
    }
    parts(one).cmp(parts(other)).then_with(|| one.cmp(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_in_names_sort_by_value() {
        let sorted = [
            "10.0.0.9",
            "10.0.0.10",
            "m1",
            "w",
            "w01",
            "w1",
            "w2",
            "w2a",
            "w10",
            "web",
        ];
        let mut names = sorted;
        names.reverse();

        names.sort_by(|one, other| natural_order(one, other));

        assert_eq!(names, sorted);
    }
}
