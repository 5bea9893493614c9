//! The in-process transport between launchpad's WinRM client and a simulated host's WinRM service.

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::{Duration, UNIX_EPOCH};

use async_trait::async_trait;
use fleet::connection::winrm::{Remote, WinrmServer, expect_password};
use fleet::disconnect::DisconnectToken;
use fleet::host::{Power, Sshd};
use fleet::network::Link;
use fleet::{Fleet, HostId};
use rig::ConnectError;
use rig::connection::ByteStream;
use rig::protocol::winrm::{Dialer, WinRmConnector, WinRmEndpoint, WinRmError, WinRmOptions};
use secrecy::ExposeSecret as _;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};
use tokio::time::{Instant, Sleep};

use crate::connector::{CONNECT_LIMIT, connect_bastion, host_at};

/// Returns a WinRM client that connects to the hosts of a fleet.
pub(crate) fn connector(fleet: &Fleet) -> WinRmConnector {
    let wires = Wires {
        fleet: fleet.clone(),
        listening: Mutex::default(),
    };
    let clock = fleet.clone();
    let clock = Arc::new(move || UNIX_EPOCH + clock.epoch() + clock.elapsed());
    WinRmConnector::new(WinRmOptions::new(Arc::new(wires), clock))
}

/// Returns an endpoint without TLS: no simulated host has the certificate that a configuration trusts.
pub(crate) fn without_tls(to: &WinRmEndpoint) -> WinRmEndpoint {
    let mut endpoint = to.clone();
    if to.uses_certificate() {
        // The host accepts the first password that it is given.
        endpoint.password.get_or_insert_with(|| "simulated".into());
    }
    if endpoint.password.is_some() {
        endpoint.use_https = false;
    }
    endpoint
}

/// A dialer for the WinRM services of simulated hosts.
struct Wires {
    fleet: Fleet,
    listening: Mutex<BTreeMap<HostId, Arc<WinrmServer>>>,
}

#[async_trait]
impl Dialer for Wires {
    async fn dial(&self, to: &WinRmEndpoint) -> Result<Box<dyn ByteStream>, ConnectError> {
        let target = format!("{}:{}", to.address, to.port);
        let mut link = Link::default();
        if let Some(bastion) = &to.bastion {
            let through = connect_bastion(&self.fleet, bastion).await?;
            link = self.fleet.host(through.host(), |host| host.link).then(link);
        }
        let host = host_at(&self.fleet, &to.address)?;
        let (is_up, server, own, runs) = self.fleet.host(host, |host| {
            let is_up = host.power == Power::On && host.has_cable;
            (is_up, host.sshd, host.link, host.runs_service("WinRM"))
        });
        if !is_up || server == Sshd::Filtered {
            tokio::time::sleep(CONNECT_LIMIT).await;
            return Err(WinRmError::NoAnswer {
                target,
                stage: "the TCP connection",
                limit: CONNECT_LIMIT,
            }
            .into());
        }
        let link = own.then(link);
        tokio::time::sleep(link.latency * 2).await;
        if !runs || server == Sshd::Down {
            let is_https = false;
            return Err(WinRmError::NoListener { target, is_https }.into());
        }
        self.fleet.count(host, |traffic| traffic.connections += 1);
        let listening = self.listening(host, to);
        Ok(Box::new(Wire {
            inner: listening.open(),
            cut: listening.cut(),
            link,
            is_answered: true,
            arrives: Instant::now(),
            delay: None,
            fleet: self.fleet.clone(),
            host,
        }))
    }
}

impl Wires {
    /// Returns the service of a host, set up as the configuration expects it.
    fn listening(&self, host: HostId, to: &WinRmEndpoint) -> Arc<WinrmServer> {
        let password = to
            .password
            .as_ref()
            .map(|password| password.expose_secret());
        expect_password(&self.fleet, host, password.unwrap_or_default());
        let mut all = self
            .listening
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let listening = all.entry(host).or_insert_with(|| {
            let mut remote = Remote::new(&self.fleet, host);
            remote.is_lax = to.use_ntlm == Some(false);
            Arc::new(WinrmServer::new(remote))
        });
        Arc::clone(listening)
    }
}

/// A byte stream that delays each response according to the link's latency and bandwidth.
struct Wire {
    inner: DuplexStream,
    cut: DisconnectToken,
    link: Link,
    /// Whether there has been a read since the last write.
    is_answered: bool,
    /// The earliest time at which the next response can arrive.
    arrives: Instant,
    delay: Option<Pin<Box<Sleep>>>,
    fleet: Fleet,
    host: HostId,
}

impl Wire {
    /// Adds the transmission time of `bytes` to the arrival time.
    fn take_time(&mut self, bytes: usize) {
        let time = bytes as f64 / self.link.bandwidth.max(1) as f64;
        self.arrives = self.arrives.max(Instant::now()) + Duration::from_secs_f64(time);
    }
}

impl AsyncRead for Wire {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let wire = &mut *self;
        if wire.cut.poll(context) {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        if let Some(delay) = &mut wire.delay {
            ready!(delay.as_mut().poll(context));
            wire.delay = None;
        }
        let before = buffer.filled().len();
        ready!(Pin::new(&mut wire.inner).poll_read(context, buffer))?;
        let bytes = buffer.filled().len() - before;
        wire.is_answered = true;
        wire.take_time(bytes);
        let count = bytes as u64;
        wire.fleet
            .count(wire.host, |traffic| traffic.received += count);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Wire {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let wire = &mut *self;
        if wire.cut.poll(context) {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        let written = ready!(Pin::new(&mut wire.inner).poll_write(context, bytes))?;
        if std::mem::take(&mut wire.is_answered) {
            wire.arrives = wire.arrives.max(Instant::now()) + wire.link.latency * 2;
        }
        wire.take_time(written);
        wire.delay = Some(Box::pin(tokio::time::sleep_until(wire.arrives)));
        let count = written as u64;
        wire.fleet.count(wire.host, |traffic| traffic.sent += count);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(context)
    }
}
