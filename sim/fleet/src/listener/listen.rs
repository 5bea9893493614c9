//! The accept loop of a host. The socket follows the state of the simulated sshd, and enforces connection limits.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::client;
use super::limits::HostPermit;
use super::serve::LoadedConfig;
use super::server::{Server, listen_at};
use crate::reachability::ConnectOutcome;

/// The delay before retrying a failed `bind` or `accept`.
const PAUSE: Duration = Duration::from_millis(250);

/// How long a silent server keeps a connection open.
const SILENCE: Duration = Duration::from_secs(300);

/// The connect timeout after which the accept queue is considered full.
const FILL: Duration = Duration::from_millis(200);

enum Socket {
    /// Accepts connections.
    Open(TcpListener),
    /// Not bound, so connections are refused.
    Closed,
    /// The accept queue is filled with dummy connections, so the kernel drops the packets of new clients.
    Stuffed(Stuffed),
}

struct Stuffed {
    _listener: TcpListener,
    _fillers: Vec<TcpStream>,
}

/// Accepts connections, and keeps the socket in sync with the state of the host's sshd.
pub(super) async fn keep(server: Arc<Server>, first: TcpListener) {
    let mut ways = server.shared.ways.clone();
    let mut rng = SmallRng::seed_from_u64(server.shared.fleet.seed() ^ server.host.0 as u64);
    let mut socket = Socket::Open(first);
    let mut seen = server.reach();
    let mut served = Arc::new(LoadedConfig::read(&server));
    loop {
        ways.borrow_and_update();
        let reach = server.reach();
        if reach.forgets(&seen) {
            server.shared.fleet.cut_connections(server.host);
        }
        server.gate.set(reach.is_open());
        if reach != seen {
            served = Arc::new(LoadedConfig::read(&server));
            seen = reach;
        }
        let connect_outcome = seen.connect_outcome();
        socket = match fit(socket, connect_outcome, server.address).await {
            Ok(socket) => socket,
            Err(error) => {
                server.note_refusal("cannot listen", format!(" at {}: {error}", server.address));
                tokio::time::sleep(PAUSE).await;
                socket = Socket::Closed;
                continue;
            }
        };
        let Socket::Open(listener) = &socket else {
            if ways.changed().await.is_err() {
                return;
            }
            continue;
        };
        // All connections get the same treatment until the state changes.
        loop {
            let accepted = tokio::select! {
                changed = ways.changed() => match changed {
                    Ok(()) => break,
                    Err(_) => return,
                },
                accepted = listener.accept() => accepted,
            };
            match accepted {
                Ok((stream, peer)) => {
                    meet(&server, stream, peer, connect_outcome, &served, &mut rng)
                }
                Err(error) => {
                    server.note_refusal("cannot take a connection", format!(": {error}"));
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }
}

/// Opens, closes or saturates the socket to match `connect_outcome`.
async fn fit(
    socket: Socket,
    connect_outcome: ConnectOutcome,
    address: SocketAddr,
) -> io::Result<Socket> {
    Ok(match (connect_outcome, socket) {
        (ConnectOutcome::Refused, _) => Socket::Closed,
        (ConnectOutcome::Dropped, Socket::Stuffed(stuffed)) => Socket::Stuffed(stuffed),
        (ConnectOutcome::Dropped, other) => {
            drop(other);
            Socket::Stuffed(stuff(address).await?)
        }
        (_, Socket::Open(listener)) => Socket::Open(listener),
        (_, other) => {
            drop(other);
            Socket::Open(listen_at(address)?)
        }
    })
}

/// Listens, and fills the accept queue so that new connections time out. If the kernel exceeds the
/// requested backlog, clients connect but receive no data.
async fn stuff(address: SocketAddr) -> io::Result<Stuffed> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    let listener = socket.listen(0)?;
    let mut fillers = Vec::new();
    while fillers.len() < 4 {
        match tokio::time::timeout(FILL, TcpStream::connect(address)).await {
            Ok(stream) => fillers.push(stream?),
            // It is full.
            Err(_) => break,
        }
    }
    Ok(Stuffed {
        _listener: listener,
        _fillers: fillers,
    })
}

fn meet(
    server: &Arc<Server>,
    stream: TcpStream,
    peer: SocketAddr,
    connect_outcome: ConnectOutcome,
    served: &Arc<LoadedConfig>,
    rng: &mut SmallRng,
) {
    let Some(place) = HostPermit::take(server) else {
        return;
    };
    // Disable Nagle's algorithm. If the socket is already closed, later I/O reports that.
    let _ = stream.set_nodelay(true);
    match connect_outcome {
        ConnectOutcome::Welcome(behaviour) => {
            let pending_logins = server.pending_logins.load(Ordering::Relaxed);
            let refusal = served.settings.max_startups().refusal(pending_logins);
            if rng.random_range(0..100) < refusal {
                server.note_refusal("MaxStartups is reached", "");
                tokio::spawn(turn_away(stream, place));
                return;
            }
            let arrival = client::IncomingConnection {
                server: Arc::clone(server),
                served: Arc::clone(served),
                behaviour,
                peer,
                place,
            };
            tokio::spawn(arrival.receive(Box::new(stream)));
        }
        ConnectOutcome::Silence => {
            tokio::spawn(hold(stream, place));
        }
        ConnectOutcome::Reset | ConnectOutcome::Refused | ConnectOutcome::Dropped => {
            // Send a TCP reset instead of closing normally.
            let _ = stream.set_zero_linger();
        }
    }
}

/// Sends the `MaxStartups` rejection and closes the connection.
async fn turn_away(mut stream: TcpStream, place: HostPermit) {
    let said = stream.write_all(b"Exceeded MaxStartups\r\n");
    // The client may have disconnected already.
    let _ = tokio::time::timeout(PAUSE, said).await;
    drop(place);
}

/// Discards input without responding, until the client disconnects or `SILENCE` elapses.
async fn hold(stream: TcpStream, place: HostPermit) {
    let left = async {
        let mut piece = [0; 1024];
        while stream.readable().await.is_ok() {
            match stream.try_read(&mut piece) {
                Ok(0) => return,
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return,
                _ => {}
            }
        }
    };
    // A timeout and a disconnect are handled alike.
    let _ = tokio::time::timeout(SILENCE, left).await;
    drop(place);
}
