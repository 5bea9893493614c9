//! Sockets for clients that do not use SSH: the MKE API and WinRM.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::limits::{HostPermit, outcome_of};
use super::relay::connect;
use super::server::{ListenError, Server, listen_at};
use crate::connection::winrm::{Remote, WinrmServer};
use crate::reachability::ConnectOutcome;

/// The delay before retrying a failed `accept`.
const PAUSE: Duration = Duration::from_millis(250);

/// The port of Windows Remote Management.
const WINRM: u16 = 5985;

/// The simulated service behind a socket.
#[derive(Clone)]
pub(super) enum Backend {
    /// The service that listens on this port of the host.
    Port(u16),
    /// The host's WinRM service.
    WinRm(Arc<WinrmServer>),
}

impl Backend {
    /// Creates the WinRM service of a host.
    pub(super) fn win_rm(server: &Server) -> Self {
        let mut remote = Remote::new(&server.shared.fleet, server.host);
        remote.watch = server.shared.simulation.input();
        Self::WinRm(Arc::new(WinrmServer::new(remote)))
    }
}

/// Opens a real socket for a service, on the same port as in the simulation if possible.
///
/// # Errors
///
/// Fails if no port can be bound.
pub(super) fn open(
    server: &Arc<Server>,
    inside: Backend,
    tasks: &mut Vec<JoinHandle<()>>,
) -> Result<SocketAddr, ListenError> {
    let port = match &inside {
        Backend::Port(port) => *port,
        Backend::WinRm(_) => WINRM,
    };
    let wanted = SocketAddr::new(server.address.ip(), port);
    let refused = |source| ListenError::Listen {
        host: server.name.clone(),
        address: wanted,
        opened: tasks.len(),
        source,
    };
    let listener = listen_near(wanted).map_err(refused)?;
    let address = listener.local_addr().map_err(ListenError::Gone)?;
    tasks.push(tokio::spawn(keep(Arc::clone(server), listener, inside)));
    Ok(address)
}

/// Listens on `wanted`, or on an ephemeral port if that port is in use or privileged.
pub(super) fn listen_near(wanted: SocketAddr) -> io::Result<TcpListener> {
    listen_at(wanted).or_else(|error| match error.kind() {
        io::ErrorKind::AddrInUse | io::ErrorKind::PermissionDenied => {
            listen_at(SocketAddr::new(wanted.ip(), 0))
        }
        _ => Err(error),
    })
}

async fn keep(server: Arc<Server>, listener: TcpListener, inside: Backend) {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                if let Some(place) = HostPermit::take(&server) {
                    tokio::spawn(lead(Arc::clone(&server), stream, inside.clone(), place));
                }
            }
            Err(error) => {
                server.note_refusal("cannot take a connection", format!(": {error}"));
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

/// Relays a connection to the host's service, or resets it if the service is unavailable.
async fn lead(server: Arc<Server>, stream: TcpStream, inside: Backend, place: HostPermit) {
    let shared = &server.shared;
    let (fleet, host, simulation) = (&shared.fleet, server.host, &shared.simulation);
    let is_there = outcome_of(&server) != ConnectOutcome::Dropped;
    match inside {
        Backend::Port(port) => {
            let dial = || crate::daemon::seam::dial(fleet, host, "127.0.0.1", port);
            let far = is_there.then(|| simulation.enter(dial));
            connect(simulation, stream, far.flatten()).await;
        }
        Backend::WinRm(listening) => {
            let runs = is_there && fleet.host(host, |host| host.runs_service("WinRM"));
            let far = runs.then(|| simulation.enter(|| listening.open()));
            connect(simulation, stream, far).await;
        }
    }
    drop(place);
}
