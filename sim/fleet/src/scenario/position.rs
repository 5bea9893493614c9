//! Positions in the text of a scenario, for error messages.

use std::fmt;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_saphyr::{DefaultMessageFormatter, Location, MessageFormatter as _, Spanned};

use super::ScenarioError;

/// A line and a column of a text, both counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// The line.
    pub line: usize,
    /// The column.
    pub column: usize,
}

/// An entry in one of a scenario's lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Entry {
    /// An event, counted from 0.
    Event(usize),
    /// A host, counted from 0.
    Host(usize),
    /// A workload, counted from 0.
    Workload(usize),
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Event(index) => write!(f, "events[{index}]"),
            Self::Host(index) => write!(f, "hosts[{index}]"),
            Self::Workload(index) => write!(f, "workloads[{index}]"),
        }
    }
}

/// The source positions of a scenario's entries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Positions {
    events: Vec<Option<Position>>,
    hosts: Vec<Option<Position>>,
    workloads: Vec<Option<Position>>,
}

/// A scenario of which only the positions are read.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Outline {
    events: Vec<Spanned<IgnoredAny>>,
    hosts: Vec<Spanned<IgnoredAny>>,
    workloads: Vec<Spanned<IgnoredAny>>,
}

impl Positions {
    /// Extracts the positions from a scenario's YAML.
    pub(super) fn of(text: &str) -> Self {
        let outline: Outline = serde_saphyr::from_str(text).unwrap_or_default();
        let all = |entries: Vec<Spanned<IgnoredAny>>| {
            let places = entries.into_iter().map(|one| position(one.referenced));
            places.collect()
        };
        Self {
            events: all(outline.events),
            hosts: all(outline.hosts),
            workloads: all(outline.workloads),
        }
    }

    /// Returns the position of an entry, or `None` for a randomly generated event.
    pub fn at(&self, entry: Entry) -> Option<Position> {
        let (places, index) = match entry {
            Entry::Event(index) => (&self.events, index),
            Entry::Host(index) => (&self.hosts, index),
            Entry::Workload(index) => (&self.workloads, index),
        };
        places.get(index).copied().flatten()
    }
}

fn position(location: Location) -> Option<Position> {
    (location != Location::UNKNOWN).then(|| Position {
        line: usize::try_from(location.line()).unwrap_or(usize::MAX),
        column: usize::try_from(location.column()).unwrap_or(usize::MAX),
    })
}

/// Converts a YAML error, keeping its position separate from the message.
pub(super) fn parse_error(error: &serde_saphyr::Error) -> ScenarioError {
    let message = DefaultMessageFormatter.format_message(error.without_snippet());
    ScenarioError::Parse {
        message: message.into_owned(),
        position: error.location().and_then(position),
    }
}
