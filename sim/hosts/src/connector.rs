//! Opens in-process connections to simulated hosts, and simulates connection errors.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use fleet::connection::HostConnection;
use fleet::host::{Power, Sshd};
use fleet::{Fleet, HostId};
use rig::connection::SshEndpoint;
use rig::protocol::winrm::WinRmConnector;
use rig::{ConnectError, Connection, Connector, Endpoint};

use crate::connection::FleetConnection;
use crate::wire;

/// The TCP connect timeout, as in `rig`.
pub(crate) const CONNECT_LIMIT: Duration = Duration::from_secs(15);

/// The SSH handshake timeout.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(30);

/// Makes connections to the hosts of a fleet.
#[derive(Clone)]
pub struct FleetConnector {
    fleet: Fleet,
    /// Launchpad's real WinRM client, so a simulated Windows host receives the same requests as a real one.
    win_rm: WinRmConnector,
}

/// Returns a connector for the hosts of a fleet.
pub fn connector(fleet: &Fleet) -> FleetConnector {
    FleetConnector {
        fleet: fleet.clone(),
        win_rm: wire::connector(fleet),
    }
}

#[async_trait]
impl Connector for FleetConnector {
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError> {
        match endpoint {
            Endpoint::Ssh(ssh) => Ok(Box::pin(connect_ssh(&self.fleet, ssh)).await?),
            Endpoint::Local => {
                let found = self.fleet.world(|world| world.host_named("localhost"));
                let host = found.ok_or(ConnectError::Unsupported {
                    what: "a connection to this machine",
                })?;
                Ok(open(&self.fleet, host, Vec::new()))
            }
            // To the host, OpenSSH and the built-in client look the same.
            Endpoint::OpenSsh(ssh) => {
                let ssh = SshEndpoint {
                    address: ssh.address.clone(),
                    port: ssh.port,
                    user: ssh.user.clone(),
                    key_path: None,
                    host_key: None,
                    bastion: None,
                };
                Ok(Box::pin(connect_ssh(&self.fleet, &ssh)).await?)
            }
            Endpoint::WinRm(host) => {
                let endpoint = Endpoint::WinRm(wire::without_tls(host));
                self.win_rm.connect(&endpoint).await
            }
        }
    }

    async fn stays_silent(&self, endpoint: &Endpoint, limit: Duration) -> bool {
        let Endpoint::Ssh(ssh @ SshEndpoint { bastion: None, .. }) = endpoint else {
            return false;
        };
        let is_silent = host_at(&self.fleet, &ssh.address).is_ok_and(|host| {
            self.fleet.host(host, |host| {
                host.power != Power::On || !host.has_cable || host.sshd == Sshd::Filtered
            })
        });
        if is_silent {
            tokio::time::sleep(limit).await;
        }
        is_silent
    }
}

/// Connects to a host over SSH.
async fn connect_ssh(
    fleet: &Fleet,
    ssh: &SshEndpoint,
) -> Result<Arc<FleetConnection>, ConnectError> {
    let mut way = Vec::new();
    if let Some(bastion) = &ssh.bastion {
        let through = connect_bastion(fleet, bastion).await?;
        may_forward(fleet, bastion, ssh)?;
        way.extend(through.hosts());
    }
    let target = format!("{}:{}", ssh.address, ssh.port.unwrap_or(22));
    let host = host_at(fleet, &ssh.address)?;
    let (power, sshd, link, has_cable) = fleet.host(host, |host| {
        (host.power, host.sshd, host.link, host.has_cable)
    });
    if power != Power::On || !has_cable || sshd == Sshd::Filtered {
        tokio::time::sleep(CONNECT_LIMIT).await;
        return Err(ConnectError::TimedOut {
            target,
            stage: "the TCP connection",
            limit: CONNECT_LIMIT,
        });
    }
    tokio::time::sleep(link.latency * 2).await;
    match sshd {
        Sshd::Up | Sshd::Filtered => {}
        Sshd::OtherKey => {
            tokio::time::sleep(link.latency * 4).await;
            return Err(ConnectError::HostKeyChanged {
                target: ssh.address.clone(),
                reason:
                    "the host offers ssh-ed25519 SHA256:new, recorded is ssh-ed25519 SHA256:old \
                         (~/.ssh/known_hosts:1) (simulated)"
                        .to_owned(),
                file: None,
            });
        }
        Sshd::Down => return Err(ConnectError::Refused { target }),
        Sshd::Resets => {
            return Err(ConnectError::ResetBeforeAuth {
                target,
                reason: "connection reset by peer".to_owned(),
            });
        }
        Sshd::Silent => {
            tokio::time::sleep(HANDSHAKE_LIMIT).await;
            return Err(ConnectError::NoBanner {
                target,
                limit: HANDSHAKE_LIMIT,
            });
        }
        Sshd::Rejects => {
            tokio::time::sleep(link.latency * 10).await;
            return Err(ConnectError::Auth {
                remedy: None,
                user: ssh.user.clone().unwrap_or_else(|| "root".to_owned()),
                target,
                tried: "id_ed25519 (simulated)".to_owned(),
                accepted: "publickey".to_owned(),
            });
        }
    }
    // Version exchange, key exchange and authentication take five more round trips, plus CPU time.
    tokio::time::sleep(link.latency * 10 + fleet::time::of("handshake")).await;
    Ok(open(fleet, host, way))
}

pub(crate) async fn connect_bastion(
    fleet: &Fleet,
    bastion: &SshEndpoint,
) -> Result<Arc<FleetConnection>, ConnectError> {
    let connected = Box::pin(connect_ssh(fleet, bastion)).await;
    connected.map_err(|error| ConnectError::Bastion {
        bastion: bastion.address.clone(),
        source: Arc::new(error),
    })
}

/// Looks up a host by name or IP address.
pub(crate) fn host_at(fleet: &Fleet, address: &str) -> Result<HostId, ConnectError> {
    let found = fleet.world(|world| world.host_at(address));
    found.ok_or_else(|| ConnectError::Dns {
        name: address.to_owned(),
        source: std::io::Error::other("Name or service not known"),
    })
}

/// Fails if the bastion forbids TCP forwarding.
fn may_forward(fleet: &Fleet, bastion: &SshEndpoint, to: &SshEndpoint) -> Result<(), ConnectError> {
    let found = fleet.world(|world| world.host_at(&bastion.address));
    if found.is_none_or(|host| fleet.host(host, |host| host.forwards)) {
        return Ok(());
    }
    Err(ConnectError::ForwardingRefused {
        bastion: bastion.address.clone(),
        target: format!("{}:{}", to.address, to.port.unwrap_or(22)),
        reason: "it is not allowed".to_owned(),
    })
}

fn open(fleet: &Fleet, host: HostId, way: Vec<HostId>) -> Arc<FleetConnection> {
    let attached = HostConnection::open(fleet, host, &way);
    Arc::new(FleetConnection::new(fleet, way, attached))
}
