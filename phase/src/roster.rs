//! The ids and names of the hosts of a run.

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
