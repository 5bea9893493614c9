//! URLs, HTTP requests and HTTP responses.

use std::time::Duration;

use crate::network::Unreachable;

/// A parsed URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Url {
    /// `http` or `https`.
    pub scheme: String,
    /// The name or address of the host.
    pub host: String,
    /// The port, or the scheme's default port.
    pub port: u16,
    /// The path with its query.
    pub(crate) path: String,
}

impl Url {
    /// Parses a URL. The scheme defaults to `http`.
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let (authority, path) = rest.split_at(end);
        let authority = authority.rsplit('@').next().unwrap_or(authority);
        let standard = if scheme == "https" { 443 } else { 80 };
        let (host, port) = match authority
            .strip_prefix('[')
            .and_then(|rest| rest.split_once(']'))
        {
            Some((host, port)) => (host, port.strip_prefix(':')),
            None => match authority.split_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (authority, None),
            },
        };
        let port = match port {
            Some(port) => port.parse().ok()?,
            None => standard,
        };
        if host.is_empty() {
            return None;
        }
        let path = match path.split('#').next().unwrap_or_default() {
            "" => "/".to_owned(),
            path if path.starts_with('?') => format!("/{path}"),
            path => path.to_owned(),
        };
        Some(Self {
            scheme: scheme.to_owned(),
            host: host.to_owned(),
            port,
            path,
        })
    }
}

/// An HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpResponse {
    /// The status.
    pub status: u16,
    /// The body.
    pub body: Vec<u8>,
    /// The transfer rate in bytes per second.
    pub bandwidth: u64,
    /// Whether the certificate chains to a CA that the host trusts. Always `true` for plain HTTP.
    pub is_trusted: bool,
}

/// Why a request got no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FetchError {
    /// The name does not resolve.
    NoName,
    /// The connection is refused.
    Refused,
    /// The server does not respond.
    Silent,
    /// There is no route to the server.
    NoRoute,
    /// The server does not speak the expected protocol (TLS or HTTP).
    Garbled,
}

impl From<Unreachable> for FetchError {
    fn from(barred: Unreachable) -> Self {
        match barred {
            Unreachable::NoName => Self::NoName,
            Unreachable::NoRoute => Self::NoRoute,
            Unreachable::Silent => Self::Silent,
            Unreachable::Refused => Self::Refused,
        }
    }
}

/// An HTTP request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request<'a> {
    /// The method.
    pub method: &'a str,
    /// The `Authorization` header.
    pub authorization: Option<&'a str>,
    /// The `X-Registry-Auth` header, which passes registry credentials to an engine.
    pub registry_auth: Option<&'a str>,
    /// The `Content-Type` header.
    pub content_type: Option<&'a str>,
    /// The body.
    pub body: &'a [u8],
}

impl Request<'_> {
    /// A `GET` request without headers or a body.
    pub const GET: Self = Self {
        method: "GET",
        authorization: None,
        registry_auth: None,
        content_type: None,
        body: b"",
    };
}

/// How long a round trip between a host and a site takes.
pub const ROUND_TRIP: Duration = Duration::from_millis(8);
