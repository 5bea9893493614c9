//! Real SSH sockets for simulated hosts, on the loopback interface.
//!
//! The fleet has no sockets until [`Listeners::open`] is called. Each host then gets its own server,
//! which reads the host's accounts, keys and `sshd_config`, and runs commands in the simulation in the
//! same way as in-process connections.
//!
//! | module | holds |
//! |---|---|
//! | `pace` | the simulation thread and the speed of its clock |
//! | [`settings`] | `sshd_config` |
//! | `keys` | host keys |
//! | `account` | keys and passwords of the users who log in |
//! | [`authorized`] | `authorized_keys` |
//! | `login` | user authentication and session restrictions |
//! | `gate` | stalling the connections of an unresponsive host |
//! | [`backlog`] | backpressure for unread input |
//! | `wire` | byte streams with the latency of their link |
//! | `server` | per-host and shared server state |
//! | `listen` | accepting connections |
//! | `limits` | connection limits |
//! | `serve` | the algorithms, keys and authentication methods of a server |
//! | `client` | one connection of a client |
//! | `channel` | one command or shell of a connection |
//! | `forward` | TCP forwarding |
//! | `direct` | sockets for the MKE API and WinRM |
//! | `registries` | sockets of registries |
//! | `root` | running commands as root, without SSH |

mod account;
pub mod authorized;
pub mod backlog;
mod channel;
mod client;
mod direct;
mod forward;
mod gate;
mod keys;
mod limits;
mod listen;
mod login;
mod pace;
mod registries;
mod relay;
mod root;
mod serve;
mod server;
pub mod settings;
mod wire;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use tokio::net::TcpListener;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::handle::Fleet;
use crate::ids::HostId;
pub use account::AccountError;
use direct::Backend;
use gate::Gate;
pub use keys::{KeyKind, authority_of, halves_of, key_of, public_half, text_of};
pub use pace::{Pace, Simulation, TICK, Waiting};
pub use registries::OpenedRegistry;
pub use root::{OutputChunk, ProcessRow};
pub use russh::keys::PublicKey;
pub use server::{Bind, ListenError, Note};
use server::{Refusals, Server, Shared, listen_at};

/// Options for opening the listeners.
#[derive(Debug, Clone)]
pub struct ListenOptions {
    /// The addresses to bind.
    pub bind: Bind,
    /// The preferred port, if each host has its own address.
    pub port: u16,
    /// The maximum number of connections to the whole fleet.
    pub most: usize,
    /// The maximum number of connections per host.
    pub max_per_host: usize,
    /// Whether a CA signs the host keys.
    pub has_certificates: bool,
    /// The host key types to generate.
    pub kinds: Vec<KeyKind>,
    /// The hosts whose MKE API is exposed, each with the API's port inside the simulation.
    pub apis: BTreeMap<HostId, u16>,
    /// Receives diagnostics that are not reported elsewhere, such as rejected connections.
    pub notes: UnboundedSender<Note>,
}

/// The addresses and keys of a listening host.
#[derive(Debug, Clone)]
pub struct OpenedHost {
    /// The host.
    pub host: HostId,
    /// Its name.
    pub name: String,
    /// The address of the SSH server.
    pub address: SocketAddr,
    /// The public host keys.
    pub keys: Vec<PublicKey>,
    /// The address of the MKE API, if exposed.
    pub api: Option<SocketAddr>,
    /// The WinRM address of a Windows host.
    pub win_rm: Option<SocketAddr>,
}

/// The listeners of a fleet. Dropping this value closes them.
#[derive(Debug)]
pub struct Listeners {
    shared: Arc<Shared>,
    opened: Vec<OpenedHost>,
    registries: Vec<OpenedRegistry>,
    tasks: Vec<JoinHandle<()>>,
}

impl Drop for Listeners {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
        self.shared.fleet.cut_all_connections();
    }
}

impl Listeners {
    /// Generates the host keys, and opens the listeners of all hosts and registries.
    ///
    /// # Errors
    ///
    /// Fails if host keys cannot be generated or a socket cannot be bound.
    pub async fn open(
        fleet: &Fleet,
        simulation: &Simulation,
        opening: ListenOptions,
    ) -> Result<Self, ListenError> {
        let (sender, ways) = watch::channel(0);
        let names = fleet.world(|world| {
            world.ways = Some(sender);
            let names = world.hosts.iter().map(|host| host.name.clone());
            names.collect::<Vec<_>>()
        });
        let shared = Arc::new(Shared {
            fleet: fleet.clone(),
            simulation: simulation.clone(),
            notes: opening.notes.clone(),
            most: opening.most,
            max_per_host: opening.max_per_host,
            connections: AtomicUsize::new(0),
            count: AtomicU64::new(0),
            ways,
            servers: OnceLock::new(),
        });
        let wanted = keys::HostKeyOptions {
            kinds: opening.kinds.clone(),
            has_certificates: opening.has_certificates,
        };
        let mut bound = Vec::new();
        for (index, name) in names.into_iter().enumerate() {
            let host = HostId(index);
            keys::write_host_keys(fleet, host, &wanted).map_err(|source| ListenError::Keys {
                host: name.clone(),
                source,
            })?;
            let listener = first_listener(&opening, index, &name)?;
            let address = listener.local_addr().map_err(ListenError::Gone)?;
            let server = Arc::new(Server {
                shared: Arc::clone(&shared),
                host,
                name,
                address,
                gate: Gate::default(),
                connections: AtomicUsize::new(0),
                pending_logins: AtomicUsize::new(0),
                refused: Refusals::default(),
                terminals: AtomicU64::new(0),
            });
            bound.push((server, listener));
        }
        let servers = bound
            .iter()
            .map(|(server, _)| (server.host, Arc::clone(server)));
        // Cannot fail: `shared` is new, and only this function sets the value.
        let _ = shared.servers.set(servers.collect());
        let mut opened = Vec::new();
        let mut tasks = Vec::new();
        let registries = registries::open(&shared, opening.bind, bound.len(), &mut tasks)?;
        for (server, listener) in bound {
            let api = match opening.apis.get(&server.host) {
                Some(port) => Some(direct::open(&server, Backend::Port(*port), &mut tasks)?),
                None => None,
            };
            let win_rm = match fleet.host(server.host, |host| host.windows.is_some()) {
                true => Some(direct::open(&server, Backend::win_rm(&server), &mut tasks)?),
                false => None,
            };
            opened.push(OpenedHost {
                api,
                win_rm,
                host: server.host,
                name: server.name.clone(),
                address: server.address,
                keys: serve::public_keys(&server),
            });
            tasks.push(tokio::spawn(listen::keep(server, listener)));
        }
        Ok(Self {
            shared,
            opened,
            registries,
            tasks,
        })
    }

    /// Returns the listeners, in the order of the hosts.
    pub fn opened(&self) -> &[OpenedHost] {
        &self.opened
    }

    /// Returns the registries, in the order of their names.
    pub fn registries(&self) -> &[OpenedRegistry] {
        &self.registries
    }

    /// Returns the number of open connections.
    pub fn connections(&self) -> usize {
        self.shared.connections.load(Ordering::Relaxed)
    }
}

fn first_listener(
    opening: &ListenOptions,
    index: usize,
    name: &str,
) -> Result<TcpListener, ListenError> {
    let address = opening.bind.address_of(HostId(index));
    let port = match opening.bind {
        Bind::PerHost => opening.port,
        Bind::All(_) => 0,
    };
    let wanted = SocketAddr::new(address, port);
    let listener = match listen_at(wanted) {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse && port != 0 => {
            listen_at(SocketAddr::new(address, 0))
        }
        other => other,
    };
    listener.map_err(|source| ListenError::Listen {
        host: name.to_owned(),
        address: wanted,
        opened: index,
        source,
    })
}
