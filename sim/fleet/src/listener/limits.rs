//! Connection limits, for the whole fleet and per host.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::server::{Server, Shared};
use crate::reachability::{Behaviour, ConnectOutcome};

/// The diagnostic for a connection that exceeds the fleet-wide limit.
pub(super) const FULL: &str = "the fleet has as many connections as it may have";

/// A permit for one connection under the fleet-wide limit.
pub(super) struct FleetPermit(Arc<Shared>);

impl FleetPermit {
    /// Acquires a permit, or returns `None` if the limit is reached.
    pub(super) fn take(shared: &Arc<Shared>) -> Option<Self> {
        is_counted(&shared.connections, shared.most).then(|| Self(Arc::clone(shared)))
    }
}

impl Drop for FleetPermit {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Increments `count` if it is below `most`, and returns whether it did.
pub(super) fn is_counted(count: &AtomicUsize, most: usize) -> bool {
    let more = |now: usize| (now < most).then_some(now + 1);
    let order = Ordering::Relaxed;
    count.try_update(order, order, more).is_ok()
}

/// A permit for one connection under both the per-host and the fleet-wide limit.
pub(super) struct HostPermit {
    server: Arc<Server>,
    _room: FleetPermit,
}

impl HostPermit {
    /// Acquires a permit. If a limit is reached, reports that and returns `None`.
    pub(super) fn take(server: &Arc<Server>) -> Option<Self> {
        let shared = &server.shared;
        let Some(room) = FleetPermit::take(shared) else {
            server.note_refusal(FULL, "");
            return None;
        };
        if !is_counted(&server.connections, shared.max_per_host) {
            server.note_refusal("the host has as many connections as it may have", "");
            return None;
        }
        Some(Self {
            server: Arc::clone(server),
            _room: room,
        })
    }
}

impl Drop for HostPermit {
    fn drop(&mut self) {
        self.server.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Returns how the server currently responds to a new connection.
pub(super) fn outcome_of(server: &Server) -> ConnectOutcome {
    server.reach().connect_outcome()
}

/// Returns how the server behaves, if it accepts the connection.
pub(super) fn behaviour_of(connect_outcome: ConnectOutcome) -> Option<Behaviour> {
    match connect_outcome {
        ConnectOutcome::Welcome(behaviour) => Some(behaviour),
        _ => None,
    }
}
