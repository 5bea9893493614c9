//! How many connections there may be, and what is told of those that are turned away.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::server::{Server, Shared};
use crate::reach::{Behaviour, Reception};

/// What is told of a connection for which there is no room.
pub(super) const FULL: &str = "the fleet has as many connections as it may have";

/// A connection's place among those that the fleet may have.
pub(super) struct Room(Arc<Shared>);

impl Room {
    /// Takes a place, where there is one.
    pub(super) fn take(shared: &Arc<Shared>) -> Option<Self> {
        is_counted(&shared.connections, shared.most).then(|| Self(Arc::clone(shared)))
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Counts one more, where there may be one.
pub(super) fn is_counted(count: &AtomicUsize, most: usize) -> bool {
    let more = |now: usize| (now < most).then_some(now + 1);
    let order = Ordering::Relaxed;
    count.fetch_update(order, order, more).is_ok()
}

/// Holds one of the places for connections.
pub(super) struct Place {
    server: Arc<Server>,
    _room: Room,
}

impl Place {
    /// Takes a place, where there is one.
    pub(super) fn take(server: &Arc<Server>) -> Option<Self> {
        let shared = &server.shared;
        let Some(room) = Room::take(shared) else {
            server.note_refusal(FULL, "");
            return None;
        };
        if !is_counted(&server.connections, shared.most_of_host) {
            server.note_refusal("the host has as many connections as it may have", "");
            return None;
        }
        Some(Self {
            server: Arc::clone(server),
            _room: room,
        })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.server.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Returns how a connection is met that comes from another host of the fleet.
pub(super) fn reception_of(server: &Server) -> Reception {
    server.reach().reception()
}

/// Returns how the server behaves, if it accepts the connection.
pub(super) fn behaviour_of(reception: Reception) -> Option<Behaviour> {
    match reception {
        Reception::Welcome(behaviour) => Some(behaviour),
        _ => None,
    }
}
