//! Real sockets for the simulated image registries.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::direct::listen_near;
use super::limits::{FULL, FleetPermit};
use super::relay::connect;
use super::server::{Bind, ListenError, Refusals, Shared, own_address};

/// The port of HTTPS.
const HTTPS: u16 = 443;

/// The delay before retrying a failed `accept`.
const PAUSE: Duration = Duration::from_millis(250);

/// A registry whose listener is open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenedRegistry {
    /// The domain used in image references, such as `docker.io` or `registry.example.com:5000`.
    pub domain: String,
    /// The address of the listener.
    pub address: SocketAddr,
}

/// Opens a socket for each registry. Port 443 is preferred if each has its own address.
///
/// # Errors
///
/// Fails if a socket cannot be bound.
pub(super) fn open(
    shared: &Arc<Shared>,
    bind: Bind,
    hosts: usize,
    tasks: &mut Vec<JoinHandle<()>>,
) -> Result<Vec<OpenedRegistry>, ListenError> {
    let mut opened = Vec::new();
    for (number, domain) in shared.fleet.registries().into_iter().enumerate() {
        let wanted = match bind {
            // Registry addresses follow the host addresses.
            Bind::PerHost => SocketAddr::new(own_address(hosts + number), HTTPS),
            Bind::All(address) => SocketAddr::new(address, 0),
        };
        let refused = |source| ListenError::Listen {
            host: domain.clone(),
            address: wanted,
            opened: tasks.len(),
            source,
        };
        let listener = listen_near(wanted).map_err(refused)?;
        let address = listener.local_addr().map_err(ListenError::Gone)?;
        shared
            .fleet
            .name_registry(&domain, address.ip().to_string());
        tasks.push(tokio::spawn(keep(
            Arc::clone(shared),
            domain.clone(),
            listener,
        )));
        opened.push(OpenedRegistry { domain, address });
    }
    Ok(opened)
}

async fn keep(shared: Arc<Shared>, domain: String, listener: TcpListener) {
    let refused = Refusals::default();
    let note = |kind, detail: String| {
        if let Some(what) = refused.note(kind, detail) {
            shared.note(&domain, what);
        }
    };
    loop {
        match listener.accept().await {
            Ok((stream, _)) => match FleetPermit::take(&shared) {
                Some(room) => {
                    tokio::spawn(lead(Arc::clone(&shared), domain.clone(), stream, room));
                }
                None => note(FULL, String::new()),
            },
            Err(error) => {
                note("cannot take a connection", format!(": {error}"));
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

/// Relays a connection to a registry, or resets it if the registry is unavailable.
async fn lead(shared: Arc<Shared>, domain: String, stream: TcpStream, room: FleetPermit) {
    let far = shared
        .simulation
        .enter(|| shared.fleet.call_registry(&domain));
    connect(&shared.simulation, stream, far).await;
    drop(room);
}
