//! Listeners: real SSH sockets of simulated hosts, on the loopback.
//!
//! Nothing in the fleet has a socket before [`Listeners::open`] is called. Then each host has a server
//! of its own, that reads the accounts, keys and `sshd_config` of the host, and runs what it is
//! asked for among the hosts as the connections inside of the process do.
//!
//! | module | holds |
//! |---|---|
//! | `pace` | the thread of the hosts, and how fast their time goes |
//! | [`settings`] | `sshd_config` |
//! | `keys` | the keys of hosts |
//! | `account` | keys and passwords of the users who log in |
//! | [`authorized`] | `authorized_keys` |
//! | `login` | who may log in, and what he may do |
//! | `gate` | whether a host answers |
//! | [`backlog`] | what was sent and is not read yet |
//! | `wire` | byte streams with the latency of their link |
//! | `server` | the server of one host, and what all of them share |
//! | `listen` | accepting connections |
//! | `room` | how many connections there may be |
//! | `serve` | what a server offers: algorithms, keys, methods |
//! | `client` | one connection of a client |
//! | `channel` | one command or shell of a connection |
//! | `forward` | streams through a host to others |
//! | `direct` | sockets of the API of MKE, and of Windows Remote Management |
//! | `registries` | sockets of registries |
//! | `root` | commands of who owns the fleet |

mod account;
pub mod authorized;
pub mod backlog;
mod channel;
mod client;
mod converse;
mod direct;
mod forward;
mod gate;
mod keys;
mod listen;
mod login;
mod pace;
mod registries;
mod room;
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
use direct::Inside;
use gate::Gate;
pub use keys::{KeyKind, authority_of, halves_of, key_of, public_half, text_of};
pub use pace::{Pace, Simulation, TICK, Waiting};
pub use registries::OpenedRegistry;
pub use root::{ProcessRow, Said};
pub use russh::keys::PublicKey;
pub use server::{Bind, ListenError, Note};
use server::{Refusals, Server, Shared, listen_at};

/// How hosts listen.
#[derive(Debug, Clone)]
pub struct Opening {
    /// Where.
    pub bind: Bind,
    /// The port that is tried first where each host has its own address.
    pub port: u16,
    /// How many connections there may be in all.
    pub most: usize,
    /// How many connections one host may have.
    pub most_of_host: usize,
    /// Whether an authority signs the keys of the hosts.
    pub has_certificates: bool,
    /// The kinds of keys that hosts have.
    pub kinds: Vec<KeyKind>,
    /// The hosts whose API of MKE can be reached from outside, and the port of it among the hosts.
    pub apis: BTreeMap<HostId, u16>,
    /// Is told what happens that nobody else is told.
    pub notes: UnboundedSender<Note>,
}

/// A host that listens.
#[derive(Debug, Clone)]
pub struct Opened {
    /// The host.
    pub host: HostId,
    /// Its name.
    pub name: String,
    /// Where its server listens.
    pub address: SocketAddr,
    /// The keys that it shows.
    pub keys: Vec<PublicKey>,
    /// Where its API of MKE is reached.
    pub api: Option<SocketAddr>,
    /// Where its Windows Remote Management is reached.
    pub win_rm: Option<SocketAddr>,
}

/// The listeners of a fleet; they close when it is dropped.
#[derive(Debug)]
pub struct Listeners {
    shared: Arc<Shared>,
    opened: Vec<Opened>,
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
    /// Opens the listeners of all hosts and registries: makes their keys, and listens.
    ///
    /// # Errors
    ///
    /// Fails where a host gets no socket; then none is open.
    pub async fn open(
        fleet: &Fleet,
        simulation: &Simulation,
        opening: Opening,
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
            most_of_host: opening.most_of_host,
            connections: AtomicUsize::new(0),
            count: AtomicU64::new(0),
            ways,
            servers: OnceLock::new(),
        });
        let wanted = keys::HostKeys {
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
                strangers: AtomicUsize::new(0),
                refused: Refusals::default(),
                terminals: AtomicU64::new(0),
            });
            bound.push((server, listener));
        }
        let servers = bound
            .iter()
            .map(|(server, _)| (server.host, Arc::clone(server)));
        // It was made a moment ago, and nobody else has it.
        let _ = shared.servers.set(servers.collect());
        let mut opened = Vec::new();
        let mut tasks = Vec::new();
        let registries = registries::open(&shared, opening.bind, bound.len(), &mut tasks)?;
        for (server, listener) in bound {
            let api = match opening.apis.get(&server.host) {
                Some(port) => Some(direct::open(&server, Inside::Port(*port), &mut tasks)?),
                None => None,
            };
            let win_rm = match fleet.host(server.host, |host| host.windows.is_some()) {
                true => Some(direct::open(&server, Inside::win_rm(&server), &mut tasks)?),
                false => None,
            };
            opened.push(Opened {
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
    pub fn opened(&self) -> &[Opened] {
        &self.opened
    }

    /// Returns the registries, in the order of their names.
    pub fn registries(&self) -> &[OpenedRegistry] {
        &self.registries
    }

    /// Returns how many connections there are.
    pub fn connections(&self) -> usize {
        self.shared.connections.load(Ordering::Relaxed)
    }
}

fn first_listener(opening: &Opening, index: usize, name: &str) -> Result<TcpListener, ListenError> {
    let address = opening.bind.address_of(HostId(index));
    let port = match opening.bind {
        Bind::EachItsOwn => opening.port,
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
