//! Listens on loopback, and copies each connection to and from a manager.

use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};

use product::tunnel::{Managers, Ports};
use report::errors::one_line;
use rig::retry::Backoff;
use tokio::io::copy_bidirectional_with_sizes;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::error::CliError;
use crate::hosts::writer::Writer;

/// Maximum number of connections on each port. Further ones wait in the backlog of the listener.
const MAX_CONNECTIONS: usize = 128;
/// Buffer size for each direction: two SSH packets. Tokio's 8 KiB would need eight times the system calls.
const BUFFER: usize = 64 << 10;

/// The bound local ports.
pub(super) struct Listeners {
    pub(super) local: Ports,
    /// Each listener, with its port on the managers.
    sockets: Vec<(Arc<TcpListener>, u16)>,
}

/// Forwards the connections of one listener.
struct Forwarder {
    port: u16,
    managers: Arc<Managers>,
    writer: Writer,
    /// The problem of the previous connection.
    problem: Mutex<Option<String>>,
}

impl Listeners {
    /// Binds the chosen ports, or else free ones.
    pub(super) async fn bind(
        remote: Ports,
        mke: Option<u16>,
        kubernetes: Option<u16>,
    ) -> Result<Self, CliError> {
        let usage = |text: &str| Err(CliError::Usage(text.to_owned()));
        if kubernetes.is_some() && remote.kubernetes.is_none() {
            return usage("this cluster has no Kubernetes: remove `--kube-port`");
        }
        if kubernetes.is_some() && kubernetes == mke {
            return usage("`--mke-port` and `--kube-port` must differ");
        }
        let (socket, mke) = listen(mke, "--mke-port").await?;
        let mut local = Ports {
            mke,
            kubernetes: None,
        };
        let mut sockets = vec![(socket, remote.mke)];
        if let Some(remote) = remote.kubernetes {
            let (socket, port) = listen(kubernetes, "--kube-port").await?;
            local.kubernetes = Some(port);
            sockets.push((socket, remote));
        }
        Ok(Self { local, sockets })
    }

    /// Forwards connections until the result is dropped.
    pub(super) fn forward(&self, managers: &Arc<Managers>, writer: &Writer) -> JoinSet<()> {
        JoinSet::from_iter(self.sockets.iter().map(|(socket, port)| {
            let forwarder = Forwarder {
                port: *port,
                managers: Arc::clone(managers),
                writer: writer.clone(),
                problem: Mutex::default(),
            };
            Arc::new(forwarder).accept(Arc::clone(socket))
        }))
    }
}

async fn listen(port: Option<u16>, flag: &str) -> Result<(Arc<TcpListener>, u16), CliError> {
    let port = port.unwrap_or(0);
    let failed = |source: std::io::Error| {
        let error = match source.kind() {
            ErrorKind::AddrInUse => {
                CliError::Prepare(format!("port {port} is already in use on this machine"))
            }
            _ => CliError::Local {
                what: format!("cannot listen on 127.0.0.1:{port}"),
                source,
            },
        };
        error.hint(format!(
            "choose another `{flag}` above 1023, or omit it to get a free port"
        ))
    };
    let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, port))
        .await
        .map_err(failed)?;
    let port = socket.local_addr().map_err(failed)?.port();
    Ok((Arc::new(socket), port))
}

impl Forwarder {
    async fn accept(self: Arc<Self>, socket: Arc<TcpListener>) {
        // Errors are temporary, such as a lack of file descriptors.
        let backoff = Backoff::default();
        let mut connections = JoinSet::new();
        loop {
            // The set also counts the connections that have ended.
            if connections.len() >= MAX_CONNECTIONS && connections.try_join_next().is_none() {
                self.report(Some(format!(
                    "{MAX_CONNECTIONS} connections are open; new ones wait"
                )));
                connections.join_next().await;
            }
            let accepted = backoff.retry(
                || socket.accept(),
                |_| true,
                |_, _, error| self.report(Some(format!("cannot accept a connection: {error}"))),
            );
            if let Ok((client, _)) = accepted.await {
                connections.spawn(Arc::clone(&self).carry(client));
            }
        }
    }

    async fn carry(self: Arc<Self>, mut client: TcpStream) {
        let mut route = match self.managers.dial(self.port).await {
            Ok(route) => route,
            Err(failures) => {
                let causes = Vec::from_iter(failures.iter().map(one_line)).join("\n  ");
                return self.report(Some(format!("no manager is reachable\n  {causes}")));
            }
        };
        let name = route.host.name();
        self.report((!route.is_healthy).then(|| format!("found no healthy manager; using {name}")));
        // Keystrokes and TLS handshakes must not wait for delayed ACKs.
        let _ = client.set_nodelay(true);
        // The client reports a broken connection itself.
        let _ = copy_bidirectional_with_sizes(&mut client, &mut route.stream, BUFFER, BUFFER).await;
    }

    /// Prints a problem once for as long as it lasts.
    fn report(&self, problem: Option<String>) {
        let mut previous = self.problem.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(text) = problem.as_ref().filter(|_| problem != *previous) {
            self.writer
                .say(&format!("warning: tunnel to port {}: {text}", self.port));
        }
        *previous = problem;
    }
}
