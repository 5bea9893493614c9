//! Ports of a host: what its programs listen on, and what its firewall keeps out. Those of the engine are
//! not here.

use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::task::{Context, Poll};

use bytes::Bytes;
use serde::Deserialize;
use tokio::io::DuplexStream;

use crate::wakers::Wakers;

/// How many connections or datagrams wait for a program: `net.core.somaxconn`.
const QUEUE: usize = 4096;

/// What travels to a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    /// Connections.
    Tcp,
    /// Datagrams.
    Udp,
}

/// A port, as `2377/tcp`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub struct Port {
    /// Its number.
    pub number: u16,
    /// What travels to it.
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

/// What a firewall keeps out, and how.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Wall {
    /// What vanishes.
    pub drop: Vec<Port>,
    /// What is answered with "administratively prohibited", as firewalld does.
    pub reject: Vec<Port>,
}

impl Wall {
    /// Returns whether a port is closed.
    pub(crate) fn keeps_out(&self, port: Port) -> bool {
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
    /// What the firewall keeps out.
    pub wall: Wall,
    sockets: Vec<(Port, Weak<Socket>)>,
}

impl Ports {
    /// Opens a socket; it is there as long as what is returned. `None` where the port is in use.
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

/// An open socket with what has come: datagrams, or an empty one for each connection.
#[derive(Debug, Default)]
pub struct Socket(Mutex<Inbox>);

#[derive(Debug, Default)]
struct Inbox {
    waiting: VecDeque<Bytes>,
    /// Connections that carry bytes.
    streams: VecDeque<DuplexStream>,
    wakers: Wakers,
}

impl Socket {
    /// Puts something into the queue; where that is full, it is lost.
    pub(crate) fn deliver(&self, datagram: Bytes) {
        let mut inbox = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if inbox.waiting.len() < QUEUE {
            inbox.waiting.push_back(datagram);
        }
        inbox.wakers.wake();
    }

    /// Puts a connection that carries bytes into the queue.
    pub(crate) fn connect(&self, stream: DuplexStream) {
        let mut inbox = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        inbox.streams.push_back(stream);
        inbox.wakers.wake();
    }

    /// Waits for a connection that carries bytes, and takes it.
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

    /// Waits until something has come, and leaves it there.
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

    /// Takes a datagram; what of it is longer than `most` is lost.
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
