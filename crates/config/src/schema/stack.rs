//! The vendor's software that a configuration asks for.

use crate::text::node::{self, Node};
use crate::text::shown::nearest;

/// The distance of the full-width forms of East Asian keyboards from ASCII.
const FULL_WIDTH_OFFSET: u32 = 0xfee0;

/// The `kind` of a cluster without MKE.
pub(crate) const SWARM_KIND: &str = "swarm";

/// The software that launchpad manages on a cluster. Each level includes the previous ones.
///
/// Keys, phases, checks and ports name the lowest level that they need.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stack {
    /// A swarm on any engine. launchpad installs missing engines, but never upgrades or removes one.
    Swarm,
    /// A swarm on MCR from `spec.mcr.channel`.
    Mcr,
    /// MKE, and MSR if it is configured.
    Mke,
}

impl Stack {
    /// Reads the level from a document, before it is decoded.
    pub(crate) fn of(root: &Node) -> Self {
        let kind = node::value(root, "kind").and_then(Node::scalar);
        // A typo is an error of its own, and must not cause more by demanding the keys of MKE.
        let narrow = |c: char| match c {
            '\u{ff01}'..='\u{ff5e}' => {
                char::from_u32(u32::from(c) - FULL_WIDTH_OFFSET).unwrap_or(c)
            }
            _ => c,
        };
        let kind = kind.map(|kind| String::from_iter(kind.text.chars().map(narrow)));
        if kind.is_none_or(|kind| kind != SWARM_KIND && nearest(&kind, &[SWARM_KIND]).is_none()) {
            return Self::Mke;
        }
        match node::value(root, "spec.mcr.channel") {
            Some(channel) if !channel.is_null() => Self::Mcr,
            Some(_) | None => Self::Swarm,
        }
    }

    /// Returns whether this level includes `needed`.
    pub fn has(self, needed: Self) -> bool {
        self >= needed
    }

    /// Keeps the entries whose level this one includes.
    pub fn select<T>(self, entries: impl IntoIterator<Item = (Self, T)>) -> Vec<T> {
        let included = entries.into_iter().filter(|(needed, _)| self.has(*needed));
        included.map(|(_, entry)| entry).collect()
    }
}
