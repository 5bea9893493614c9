//! Connects to a host directly, through an HTTP proxy, or through a bastion host.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use endpoint::WinRmEndpoint;
use http_body_util::Empty;
use hyper::header::{HOST, HeaderValue, PROXY_AUTHORIZATION};
use hyper::{Method, Request, Uri};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::WinRmError;
use crate::connection::{ByteStream, ConnectError};
use crate::protocol::ssh::SshConnector;
use crate::protocol::target;

/// Timeout for connecting, including name resolution.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// Opens streams to hosts.
#[async_trait]
pub trait Dialer: Send + Sync {
    /// Opens a stream to the WinRM listener of a host.
    async fn dial(&self, to: &WinRmEndpoint) -> Result<Box<dyn ByteStream>, ConnectError>;
}

/// A dialer for the real network, with support for proxies and bastion hosts.
pub struct Network {
    ssh: SshConnector,
    proxies: Matcher,
}

impl Network {
    /// Reads the proxy settings (`HTTP_PROXY`, `HTTPS_PROXY`, `NO_PROXY`) from `environment`. `ssh`
    /// is used for bastion hosts.
    pub fn new(ssh: SshConnector, environment: &BTreeMap<String, String>) -> Self {
        let value = |lower: &str, upper: &str| {
            let found = environment.get(lower).or_else(|| environment.get(upper));
            found.cloned().unwrap_or_default()
        };
        let proxies = Matcher::builder()
            .http(value("http_proxy", "HTTP_PROXY"))
            .https(value("https_proxy", "HTTPS_PROXY"))
            .no(value("no_proxy", "NO_PROXY"))
            .build_lossy();
        Self { ssh, proxies }
    }

    fn proxy_for(&self, target: &str, is_https: bool) -> Option<Intercept> {
        let scheme = if is_https { "https" } else { "http" };
        let uri: Uri = format!("{scheme}://{target}/").parse().ok()?;
        let host = uri.host()?.trim_matches(['[', ']']);
        let is_loopback =
            host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        // Loopback addresses bypass the proxy.
        if is_loopback {
            None
        } else {
            self.proxies.intercept(&uri)
        }
    }
}

#[async_trait]
impl Dialer for Network {
    async fn dial(&self, to: &WinRmEndpoint) -> Result<Box<dyn ByteStream>, ConnectError> {
        let target = target(&to.address, to.port);
        if let Some(bastion) = &to.bastion {
            return self.ssh.dial_through(bastion, &to.address, to.port).await;
        }
        let is_https = to.use_https;
        let dialing = async {
            let Some(proxy) = self.proxy_for(&target, is_https) else {
                return Ok(Box::new(connect(&to.address, to.port, is_https).await?) as _);
            };
            let shown = proxy
                .uri()
                .authority()
                .map(|one| one.as_str())
                .unwrap_or_default();
            // Strip the credentials.
            let shown = shown.rsplit('@').next().unwrap_or_default().to_owned();
            let opened = through_proxy(&proxy, &target).await;
            opened.map_err(|reason| {
                ConnectError::from(WinRmError::Proxy {
                    target: target.clone(),
                    proxy: shown,
                    reason,
                })
            })
        };
        let dialed = tokio::time::timeout(CONNECT_TIMEOUT, dialing).await;
        dialed.unwrap_or_else(|_elapsed| {
            let stage = "the TCP connection";
            Err(WinRmError::NoAnswer {
                target: target.clone(),
                stage,
                limit: CONNECT_TIMEOUT,
            }
            .into())
        })
    }
}

/// Tries each resolved address in order, and returns the first successful connection.
async fn connect(address: &str, port: u16, is_https: bool) -> Result<TcpStream, ConnectError> {
    let dns = |source| ConnectError::Dns {
        name: address.to_owned(),
        source,
    };
    let found = tokio::net::lookup_host((address, port))
        .await
        .map_err(dns)?;
    let found: Vec<_> = found.collect();
    let mut last = io::Error::other("the name has no address");
    let started = Instant::now();
    for (index, one) in found.iter().enumerate() {
        // An unresponsive address must not use up the time for the remaining addresses.
        let share = match found.len() - index {
            1 => Duration::MAX,
            _ => Duration::from_secs(3),
        };
        match tokio::time::timeout(share, TcpStream::connect(one)).await {
            Ok(Ok(stream)) => {
                // Disable Nagle's algorithm, because a request consists of several writes. The
                // connection still works if this call fails.
                let _ = stream.set_nodelay(true);
                return Ok(stream);
            }
            Ok(Err(error)) => last = error,
            Err(_elapsed) => last = io::ErrorKind::TimedOut.into(),
        }
    }
    let target = target(address, port);
    Err(match last.kind() {
        io::ErrorKind::ConnectionRefused => WinRmError::NoListener { target, is_https }.into(),
        io::ErrorKind::TimedOut => WinRmError::NoAnswer {
            target,
            stage: "the TCP connection",
            limit: started.elapsed(),
        }
        .into(),
        _ if found.is_empty() => dns(last),
        _ => ConnectError::Unreachable {
            target,
            source: last,
        },
    })
}

/// Opens a `CONNECT` tunnel through a proxy.
async fn through_proxy(proxy: &Intercept, target: &str) -> Result<Box<dyn ByteStream>, String> {
    let uri = proxy.uri();
    if uri.scheme_str() != Some("http") {
        let kind = uri.scheme_str().unwrap_or_default();
        return Err(format!("proxies of the kind `{kind}` are not supported"));
    }
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let stream = TcpStream::connect((host, uri.port_u16().unwrap_or(80)))
        .await
        .map_err(|error| error.to_string())?;
    let _ = stream.set_nodelay(true);
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(|error| error.to_string())?;
    // The task ends when the tunnel closes. Errors are reported through the stream.
    tokio::spawn(connection.with_upgrades());
    let mut request = Request::builder().method(Method::CONNECT).uri(target);
    if let Some(login) = proxy.basic_auth() {
        request = request.header(PROXY_AUTHORIZATION, login);
    }
    let host = HeaderValue::from_str(target).map_err(|error| error.to_string())?;
    let request = request.header(HOST, host).body(Empty::<Bytes>::new());
    let request = request.map_err(|error| error.to_string())?;
    let answer = sender
        .send_request(request)
        .await
        .map_err(|error| error.to_string())?;
    if !answer.status().is_success() {
        return Err(format!("it answers {}", answer.status()));
    }
    let tunnel = hyper::upgrade::on(answer)
        .await
        .map_err(|error| error.to_string())?;
    Ok(Box::new(TokioIo::new(tunnel)))
}
