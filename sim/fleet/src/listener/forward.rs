//! TCP forwarding (`direct-tcpip`), which lets a host act as a bastion.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use russh::server::{ChannelOpenHandle, Handle, Msg};
use russh::{Channel, ChannelOpenFailure};
use tokio::io::copy_bidirectional;

use super::client::IncomingConnection;
use super::limits::{HostPermit, behaviour_of, outcome_of};
use super::relay::relay;
use super::serve::LoadedConfig;
use super::server::Server;
use crate::disconnect::DisconnectToken;
use crate::network::{self, Unreachable};
use crate::reachability::ConnectOutcome;
use crate::stream::ByteStream;

/// The port of SSH.
const SSH: u16 = 22;

/// `SSH_OPEN_CONNECT_FAILED`.
const CONNECT_FAILED: u32 = 2;

const REFUSED: &str = "Connection refused";

const TIMED_OUT: &str = "Connection timed out";

/// The buffer size of a stream between two hosts.
const MIDDLE: usize = 64 << 10;

/// The kernel's TCP connect timeout.
const CONNECT: Duration = Duration::from_secs(130);

/// A request to forward a TCP connection through a host.
pub(super) struct ForwardRequest {
    /// The server that the client is connected to.
    pub(super) server: Arc<Server>,
    /// The address of the client.
    pub(super) peer: SocketAddr,
    /// The SSH session of the client.
    pub(super) session: Handle,
    /// Fires when the client's connection breaks.
    pub(super) cut: DisconnectToken,
    /// The destination host name or IP address.
    pub(super) target: String,
    pub(super) port: u16,
}

impl ForwardRequest {
    /// Connects to the destination and relays the channel to it.
    pub(super) async fn lead(self, channel: Channel<Msg>, reply: ChannelOpenHandle) {
        let shared = &self.server.shared;
        shared
            .fleet
            .count(self.server.host, |traffic| traffic.dials += 1);
        let found = tokio::select! {
            () = self.cut.wait() => return,
            found = self.find() => found,
        };
        let mut far = match found {
            Ok(far) => far,
            Err(why) => {
                let (code, reason) = (CONNECT_FAILED, why.to_owned());
                reply
                    .reject(ChannelOpenFailure::Other { code, reason })
                    .await;
                return;
            }
        };
        reply.accept().await;
        // russh 0.65 polls its queue of confirmations, and then that of data. If both are filled in
        // between, one message overtakes the confirmation, and is dropped. Let that be an empty
        // one, which is never sent.
        if self.session.data(channel.id(), Bytes::new()).await.is_err() {
            return;
        }
        let mut near = channel.into_stream();
        // A nested SSH connection tracks its own waits for the simulated clock.
        let is_listener = matches!(self.server_there(), Ok(Some(_)));
        let copied = async {
            match is_listener {
                // An error ends the relay just as EOF does.
                true => drop(copy_bidirectional(&mut near, &mut far).await),
                false => relay(&shared.simulation, near, far).await,
            }
        };
        tokio::select! {
            () = self.cut.wait() => {}
            () = copied => {}
        }
    }

    /// Connects to the destination. An error is the operating system's message.
    async fn find(&self) -> Result<Box<dyn ByteStream>, &'static str> {
        let shared = &self.server.shared;
        if let Some(other) = self.server_there()? {
            return self.connect_to(other).await;
        }
        let (fleet, from) = (&shared.fleet, self.server.host);
        let (target, port) = (&self.target, self.port);
        let stream = shared
            .simulation
            .enter(|| crate::daemon::seam::dial(fleet, from, target, port));
        match stream {
            Some(stream) => Ok(Box::new(stream)),
            None => Err(REFUSED),
        }
    }

    /// Returns the destination's SSH server, or `None` if the destination is another service.
    fn server_there(&self) -> Result<Option<Arc<Server>>, &'static str> {
        let shared = &self.server.shared;
        let servers = shared.servers.get().ok_or(REFUSED)?;
        let outside = self.target.parse().ok().and_then(|address| {
            let wanted = SocketAddr::new(address, self.port);
            servers.values().find(|server| server.address == wanted)
        });
        let name = match outside {
            // External clients identify hosts by the addresses of their listeners.
            Some(server) => {
                let address = shared.fleet.host(server.host, |host| host.address());
                address.map(|one| one.to_string()).unwrap_or_default()
            }
            None if self.port != SSH => return Ok(None),
            None => self.target.clone(),
        };
        let host = match shared.route(self.server.host, &name) {
            Ok(network::Destination::Here) => self.server.host,
            Ok(network::Destination::Host(host)) => host,
            Ok(network::Destination::Site(_)) => return Ok(None),
            Err(Unreachable::NoName) => return Err("Name or service not known"),
            Err(Unreachable::NoRoute) => return Err("No route to host"),
            Err(Unreachable::Refused) => return Err(REFUSED),
            Err(Unreachable::Silent) => return Err(TIMED_OUT),
        };
        Ok(servers.get(&host).map(Arc::clone))
    }

    /// Connects to the server of another host.
    async fn connect_to(&self, server: Arc<Server>) -> Result<Box<dyn ByteStream>, &'static str> {
        let connect_outcome = outcome_of(&server);
        if connect_outcome == ConnectOutcome::Dropped {
            tokio::time::sleep(self.server.shared.simulation.pace().outside(CONNECT)).await;
            return Err(TIMED_OUT);
        }
        if connect_outcome == ConnectOutcome::Refused {
            return Err(REFUSED);
        }
        let place = HostPermit::take(&server).ok_or(REFUSED)?;
        let (near, far) = tokio::io::duplex(MIDDLE);
        let Some(behaviour) = behaviour_of(connect_outcome) else {
            // Accept the connection, then close it or hold it open without sending anything.
            if connect_outcome == ConnectOutcome::Silence {
                tokio::spawn(async move {
                    tokio::time::sleep(CONNECT).await;
                    drop((far, place));
                });
            }
            return Ok(Box::new(near));
        };
        let arrival = IncomingConnection {
            served: Arc::new(LoadedConfig::read(&server)),
            server,
            behaviour,
            peer: self.peer,
            place,
        };
        tokio::spawn(arrival.receive(Box::new(far)));
        Ok(Box::new(near))
    }
}
