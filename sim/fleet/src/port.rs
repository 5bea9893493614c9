//! The listening sockets and firewall rules of a host, excluding the container engine's ports.

use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::task::{Context, Poll};

use bytes::Bytes;
use serde::Deserialize;
use tokio::io::DuplexStream;

use crate::wakers::Wakers;

/// The maximum number of queued connections or datagrams (`net.core.somaxconn`).
const QUEUE: usize = 4096;

/// A transport protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
}

/// A port and its protocol, such as `2377/tcp`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub struct Port {
    /// Its number.
    pub number: u16,
    /// Its protocol.
    pub protocol: Protocol,
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let protocol = match self.protocol {
            Protocol::Tcp => "tcp",
            Protocol::Udp => "udp",
        };
        write!(f, "{}/{protocol}", self.number)
    }
}

impl FromStr for Port {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (number, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
        let protocol = match protocol {
            "tcp" => Some(Protocol::Tcp),
            "udp" => Some(Protocol::Udp),
            _ => None,
        };
        let port = number.parse().ok().zip(protocol);
        let port = port.map(|(number, protocol)| Self { number, protocol });
        port.ok_or_else(|| format!("`{text}` is not a port such as `2377/tcp`"))
    }
}

impl TryFrom<String> for Port {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

/// The ports that a firewall blocks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Firewall {
    /// Ports whose packets are silently dropped.
    pub drop: Vec<Port>,
    /// Ports that are rejected with ICMP "administratively prohibited", as firewalld does.
    pub reject: Vec<Port>,
}

impl Firewall {
    pub(crate) fn blocks(&self, port: Port) -> bool {
        self.drop.contains(&port) || self.reject.contains(&port)
    }

    /// Returns its rules as `iptables-save` prints them.
    pub(crate) fn rules(&self) -> String {
        let rule = |port: &Port, target: &str| {
            let protocol = match port.protocol {
                Protocol::Tcp => "tcp",
                Protocol::Udp => "udp",
            };
            format!(
                "-A INPUT -p {protocol} -m {protocol} --dport {} -j {target}\n",
                port.number
            )
        };
        let dropped = self.drop.iter().map(|port| rule(port, "DROP"));
        let prohibited = "REJECT --reject-with icmp-host-prohibited";
        let rejected = self.reject.iter().map(|port| rule(port, prohibited));
        dropped.chain(rejected).collect()
    }
}

/// The ports of a host.
#[derive(Debug, Clone, Default)]
pub struct Ports {
    /// The firewall rules.
    pub firewall: Firewall,
    sockets: Vec<(Port, Weak<Socket>)>,
}

impl Ports {
    /// Binds a socket, which stays open until its last `Arc` is dropped. Returns `None` if the port is in use.
    pub fn open(&mut self, port: Port) -> Option<Arc<Socket>> {
        if self.at(port).is_some() {
            return None;
        }
        let socket = Arc::new(Socket::default());
        self.sockets.retain(|(_, socket)| socket.strong_count() > 0);
        self.sockets.push((port, Arc::downgrade(&socket)));
        Some(socket)
    }

    /// Returns the socket of a port, if there is one.
    pub fn at(&self, port: Port) -> Option<Arc<Socket>> {
        let mut of_port = self.sockets.iter().filter(|(one, _)| *one == port);
        of_port.find_map(|(_, socket)| socket.upgrade())
    }

    /// Returns the ports that have a socket.
    pub fn open_ports(&self) -> impl Iterator<Item = Port> + '_ {
        let open = self.sockets.iter();
        let open = open.filter(|(_, socket)| socket.strong_count() > 0);
        open.map(|(port, _)| *port)
    }
}

/// A listening socket and its receive queue. A TCP probe is queued as an empty datagram.
#[derive(Debug, Default)]
pub struct Socket(Mutex<Inbox>);

#[derive(Debug, Default)]
struct Inbox {
    waiting: VecDeque<Bytes>,
    /// TCP streams that have not been accepted yet.
    streams: VecDeque<DuplexStream>,
    wakers: Wakers,
}

impl Socket {
    /// Queues a datagram, or drops it if the queue is full.
    pub(crate) fn deliver(&self, datagram: Bytes) {
        let mut inbox = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if inbox.waiting.len() < QUEUE {
            inbox.waiting.push_back(datagram);
        }
        inbox.wakers.wake();
    }

    /// Queues an incoming TCP stream.
    pub(crate) fn connect(&self, stream: DuplexStream) {
        let mut inbox = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        inbox.streams.push_back(stream);
        inbox.wakers.wake();
    }

    /// Waits for an incoming TCP stream and returns it.
    pub async fn accept(&self) -> DuplexStream {
        std::future::poll_fn(|context| {
            let mut inbox = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            match inbox.streams.pop_front() {
                Some(stream) => Poll::Ready(stream),
                None => {
                    inbox.wakers.wait(context);
                    Poll::Pending
                }
            }
        })
        .await
    }

    /// Waits until a datagram or a probe is queued, without consuming it.
    pub async fn readable(&self) {
        std::future::poll_fn(|context| {
            let mut inbox = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            match inbox.waiting.is_empty() {
                true => {
                    inbox.wakers.wait(context);
                    Poll::Pending
                }
                false => Poll::Ready(()),
            }
        })
        .await;
    }

    /// Receives a datagram, truncated to `most` bytes.
    pub(crate) fn poll_read(&self, context: &Context<'_>, most: usize) -> Poll<Bytes> {
        let mut inbox = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match inbox.waiting.pop_front() {
            Some(mut datagram) => {
                datagram.truncate(most);
                Poll::Ready(datagram)
            }
            None => {
                inbox.wakers.wait(context);
                Poll::Pending
            }
        }
    }
}
