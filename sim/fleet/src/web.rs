//! Addresses, requests and pages of HTTP.

use std::time::Duration;

use crate::network::Barred;

/// An address, taken apart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Url {
    /// `http` or `https`.
    pub scheme: String,
    /// The name or address of the host.
    pub host: String,
    /// The port, also where the text has none.
    pub port: u16,
    /// The path with its query.
    pub(crate) path: String,
}

impl Url {
    /// Takes an address apart; without a scheme it is one of HTTP.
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

/// What came back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// The status.
    pub status: u16,
    /// The body.
    pub body: Vec<u8>,
    /// Bytes per second.
    pub bandwidth: u64,
    /// Whether the certificate leads to an authority that the host knows; of HTTP: yes.
    pub is_trusted: bool,
}

/// Why nothing came back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unfetched {
    /// The name does not resolve.
    NoName,
    /// Nothing listens.
    Refused,
    /// Nothing answers.
    Silent,
    /// There is no way there.
    NoRoute,
    /// What answers speaks no TLS, or no HTTP.
    Garbled,
}

impl From<Barred> for Unfetched {
    fn from(barred: Barred) -> Self {
        match barred {
            Barred::NoName => Self::NoName,
            Barred::NoRoute => Self::NoRoute,
            Barred::Silent => Self::Silent,
            Barred::Refused => Self::Refused,
        }
    }
}

/// A request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request<'a> {
    /// The method.
    pub method: &'a str,
    /// The header `Authorization`.
    pub authorization: Option<&'a str>,
    /// The header `X-Registry-Auth`, with which clients pass a login to an engine.
    pub registry_auth: Option<&'a str>,
    /// The header `Content-Type`.
    pub content_type: Option<&'a str>,
    /// The body.
    pub body: &'a [u8],
}

impl Request<'_> {
    /// A request without anything but an address.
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
