//! The state of one host's SSH server, and the state shared by all servers.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use russh::keys::ssh_key;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::watch;

use super::gate::Gate;
use super::pace::{Pace, Simulation};
use crate::handle::Fleet;
use crate::ids::HostId;
use crate::network::{Destination, Link, Unreachable};
use crate::reachability::Reachability;

/// The length of the accept queue.
const BACKLOG: u32 = 1024;

/// The addresses on which hosts listen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bind {
    /// Each host has its own address in 127.0.0.0/8. Only Linux provides these addresses by default.
    PerHost,
    /// All hosts share this address, each with its own port.
    All(IpAddr),
}

impl Bind {
    /// Returns the address at which a host is reached.
    pub fn address_of(self, host: HostId) -> IpAddr {
        match self {
            Self::PerHost => own_address(host.0),
            Self::All(address) => address,
        }
    }
}

/// An error from opening the listeners.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// A socket cannot be bound.
    #[error("cannot listen for {host} at {address}, after {opened} others")]
    Listen {
        /// The host.
        host: String,
        /// The requested address.
        address: SocketAddr,
        /// The number of listeners opened before the failure.
        opened: usize,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// The host keys cannot be generated.
    #[error("cannot make the keys of {host}")]
    Keys {
        /// The host.
        host: String,
        /// The underlying error.
        #[source]
        source: ssh_key::Error,
    },
    /// The local address of a bound socket cannot be read.
    #[error("the hosts do not answer")]
    Gone(#[source] io::Error),
}

/// A diagnostic from a listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    /// The host.
    pub host: String,
    /// The message.
    pub what: String,
}

/// The state shared by the servers of all hosts.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) fleet: Fleet,
    pub(crate) simulation: Simulation,
    pub(crate) notes: UnboundedSender<Note>,
    pub(crate) most: usize,
    pub(crate) max_per_host: usize,
    /// The number of open connections.
    pub(crate) connections: AtomicUsize,
    /// The total number of SSH connections so far.
    pub(crate) count: AtomicU64,
    pub(crate) ways: watch::Receiver<u64>,
    pub(crate) servers: OnceLock<BTreeMap<HostId, Arc<Server>>>,
}

impl Shared {
    pub(crate) fn note(&self, host: &str, what: impl Into<String>) {
        // The receiver may have been dropped.
        let _ = self.notes.send(Note {
            host: host.to_owned(),
            what: what.into(),
        });
    }

    /// Resolves and routes a host name or IP address, as seen from the host `from`.
    pub(crate) fn route(&self, from: HostId, name: &str) -> Result<Destination, Unreachable> {
        self.fleet.world(|world| world.route(from, name))
    }

    /// Returns a host's network link, with its delays and bandwidth converted to real time.
    pub(crate) fn link_of(&self, host: HostId) -> Link {
        let link = self.fleet.host(host, |host| host.link);
        let pace = self.simulation.pace();
        let factor = match pace {
            Pace::Real => 1,
            Pace::Scaled(factor) => u64::from(factor.max(1)),
            Pace::Instant => u64::MAX,
        };
        Link {
            latency: pace.outside(link.latency),
            jitter: pace.outside(link.jitter),
            bandwidth: link.bandwidth.saturating_mul(factor),
        }
    }
}

/// The SSH server of a host.
#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) shared: Arc<Shared>,
    pub(crate) host: HostId,
    pub(crate) name: String,
    pub(crate) address: SocketAddr,
    pub(crate) gate: Gate,
    /// The number of open connections.
    pub(crate) connections: AtomicUsize,
    /// The number of unauthenticated connections.
    pub(crate) pending_logins: AtomicUsize,
    pub(crate) refused: Refusals,
    /// The number of terminals allocated so far.
    pub(crate) terminals: AtomicU64,
}

impl Server {
    pub(crate) fn note(&self, what: impl Into<String>) {
        self.shared.note(&self.name, what);
    }

    pub(crate) fn note_refusal(&self, kind: &'static str, detail: impl std::fmt::Display) {
        if let Some(what) = self.refused.note(kind, detail) {
            self.note(what);
        }
    }

    pub(crate) fn reach(&self) -> Reachability {
        self.shared
            .fleet
            .host(self.host, |host| Reachability::of(host))
    }
}

/// Returns the dedicated loopback address for the listener with this index.
pub(crate) fn own_address(index: usize) -> IpAddr {
    let number = u32::try_from(index + 1).unwrap_or(u32::MAX) & 0x00ff_ffff;
    // 127.0.x.y are in use on some machines.
    let first = u32::from(Ipv4Addr::new(127, 77, 0, 0));
    Ipv4Addr::from(first.saturating_add(number)).into()
}

pub(crate) fn listen_at(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Counts rejected connections by reason.
#[derive(Debug, Default)]
pub(super) struct Refusals(Mutex<BTreeMap<&'static str, u64>>);

impl Refusals {
    /// Counts a rejection. To limit noise, returns a message only if the count is a power of two.
    pub(super) fn note(
        &self,
        kind: &'static str,
        detail: impl std::fmt::Display,
    ) -> Option<String> {
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let count = counts.entry(kind).or_insert(0_u64);
        *count += 1;
        let is_told = count.is_power_of_two();
        is_told.then(|| format!("{kind}{detail} ({count} times so far)"))
    }
}
