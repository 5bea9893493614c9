//! The administrator's login sessions.
//!
//! MKE keeps ten sessions per user (`auth.sessions.per_user_limit`), and deletes the least recently
//! used one. Unlike in MKE, each controller has its own list, which it forgets when it restarts.

use std::collections::{BTreeSet, VecDeque};

const LIMIT: usize = 10;

/// The sessions that one controller has seen.
#[derive(Debug, Clone, Default)]
pub struct Sessions {
    /// The tokens of the open sessions, least recently used first.
    open: VecDeque<String>,
    ended: BTreeSet<String>,
}

impl Sessions {
    /// Returns the number of open sessions.
    pub fn open(&self) -> usize {
        self.open.len()
    }

    /// Returns the number of sessions that were logged out or deleted.
    pub fn ended(&self) -> usize {
        self.ended.len()
    }

    /// Records the use of a token that the cluster has signed. Returns whether its session is open.
    pub(crate) fn touch(&mut self, token: &str) -> bool {
        if self.ended.contains(token) {
            return false;
        }
        self.open.retain(|other| other != token);
        self.open.push_back(token.to_owned());
        if self.open.len() > LIMIT {
            self.ended.extend(self.open.pop_front());
        }
        true
    }

    pub(crate) fn end(&mut self, token: &str) {
        self.open.retain(|other| other != token);
        self.ended.insert(token.to_owned());
    }
}
