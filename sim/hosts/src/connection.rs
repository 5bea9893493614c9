//! An in-process stand-in for an SSH connection, implementing `rig`'s `Connection`.

use std::time::Duration;

use async_trait::async_trait;
use fleet::connection::{HostConnection, SessionError};
use fleet::host::Power;
use fleet::network::Link;
use fleet::process::ProcessExit;
use fleet::{Fleet, HostId};
use futures_util::FutureExt as _;
use futures_util::future::join;
use rig::connection::{ByteStream, ConnectionDetails, ExitStatus, Process};
use rig::{Connection, ConnectionError};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

/// How long a client waits for a host that has stopped answering: three keep-alives.
const KEEP_ALIVE: Duration = Duration::from_secs(45);

pub(crate) struct FleetConnection {
    fleet: Fleet,
    /// The bastions, in connection order.
    way: Vec<HostId>,
    attached: HostConnection,
}

impl FleetConnection {
    /// Creates a connection through the bastions in `way`.
    pub(crate) fn new(fleet: &Fleet, way: Vec<HostId>, attached: HostConnection) -> Self {
        Self {
            fleet: fleet.clone(),
            way,
            attached,
        }
    }

    pub(crate) fn host(&self) -> HostId {
        self.attached.host()
    }

    /// Returns the bastions, followed by the destination host.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = HostId> {
        self.way.iter().copied().chain([self.host()])
    }

    /// Returns the combined link of all hops. Fails after the keep-alive timeout if a hop is unresponsive.
    async fn expect_answer(&self) -> Result<Link, ConnectionError> {
        if self.attached.is_cut() {
            return Err(lost("the connection was reset by peer"));
        }
        let fleet = &self.fleet;
        if self.hosts().all(|host| is_online(fleet, host)) {
            let links = self.hosts().map(|host| fleet.host(host, |host| host.link));
            return Ok(links.reduce(Link::then).unwrap_or_default());
        }
        tokio::time::sleep(KEEP_ALIVE).await;
        self.attached.cut();
        Err(lost("no answer to keep-alives"))
    }

    /// Forwards a stream until the connection breaks. Requests are lost while a host is offline.
    fn forward(&self, server: DuplexStream) -> DuplexStream {
        let (client, near) = tokio::io::duplex(64 << 10);
        let (mut from_client, mut to_client) = tokio::io::split(near);
        let (mut from_server, mut to_server) = tokio::io::split(server);
        let (fleet, hosts) = (self.fleet.clone(), Vec::from_iter(self.hosts()));
        let requests = async move {
            let mut buffer = vec![0; 16 << 10];
            while let length @ 1.. = from_client.read(&mut buffer).await? {
                if hosts.iter().all(|host| is_online(&fleet, *host)) {
                    to_server.write_all(&buffer[..length]).await?;
                }
            }
            to_server.shutdown().await
        };
        let responses = async move {
            tokio::io::copy(&mut from_server, &mut to_client).await?;
            to_client.shutdown().await
        };
        let broken = self.attached.signal();
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = broken.wait() => {}
                _ = join(requests, responses) => {}
            }
        });
        client
    }
}

#[async_trait]
impl Connection for FleetConnection {
    async fn exec(&self, line: &str) -> Result<Process, ConnectionError> {
        let link = self.expect_answer().await?;
        let command = self.attached.run(line, link).await;
        let command = command.map_err(|refusal| match refusal {
            SessionError::TooManySessions => ConnectionError::ChannelRefused {
                reason: "open failed".to_owned(),
            },
            SessionError::Reset => lost("connection reset by peer"),
        })?;
        let exit = command.exit.map(|ended| match ended {
            Ok(ended) => Ok(exit_status(ended)),
            Err(reason) => Err(lost(reason)),
        });
        Ok(Process {
            stdin: command.stdin,
            stdout: command.stdout,
            stderr: command.stderr,
            exit: exit.boxed(),
        })
    }

    async fn dial(&self, host: &str, port: u16) -> Result<Box<dyn ByteStream>, ConnectionError> {
        let link = self.expect_answer().await?;
        tokio::time::sleep(link.latency * 2).await;
        let from = self.host();
        self.fleet.count(from, |traffic| traffic.dials += 1);
        if !self.fleet.host(from, |host| host.forwards) {
            return Err(ConnectionError::DialForbidden {
                target: format!("{host}:{port}"),
                reason: "administratively prohibited".to_owned(),
            });
        }
        match fleet::daemon::seam::dial(&self.fleet, from, host, port) {
            Some(stream) => Ok(Box::new(self.forward(stream))),
            None => Err(ConnectionError::DialRefused {
                target: format!("{host}:{port}"),
                reason: "Connection refused".to_owned(),
            }),
        }
    }

    fn is_open(&self) -> bool {
        !self.attached.is_cut()
    }

    fn details(&self) -> ConnectionDetails {
        let server = self.fleet.host(self.host(), |host| match &host.windows {
            None => Some("SSH-2.0-OpenSSH_8.9p1"),
            Some(windows) if windows.names_itself => Some("SSH-2.0-OpenSSH_for_Windows_9.5"),
            Some(_) => None,
        });
        ConnectionDetails {
            server: server.map(str::to_owned),
            ..ConnectionDetails::default()
        }
    }

    async fn close(&self) {
        self.attached.cut();
    }
}

fn is_online(fleet: &Fleet, host: HostId) -> bool {
    fleet.host(host, |host| host.power == Power::On && host.has_cable)
}

fn lost(reason: &str) -> ConnectionError {
    ConnectionError::Lost {
        reason: reason.to_owned(),
    }
}

fn exit_status(ended: ProcessExit) -> ExitStatus {
    match ended {
        ProcessExit::Code(code) => ExitStatus::Code(u32::from(code)),
        ProcessExit::Long(code) => ExitStatus::Code(code),
        ProcessExit::Signal(signal) => ExitStatus::Signal(signal.name().to_owned()),
    }
}
