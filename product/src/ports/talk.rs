//! Listens on ports and dials others: one session on each host, in which it does both.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use configurer::ports::{Order, Port, Protocol, Said};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use phase::Failure;
use rig::attached::{Attached, AttachedEnding};
use rig::{Command, Host};
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
    Split, Take,
};
use tokio::time::{Instant, timeout, timeout_at};

use crate::ports::Peer;
use crate::ports::routes::Route;
use crate::run::failure::explain_briefly;

/// How many hosts begin or end at the same time.
const AT_ONCE: usize = 64;
/// How long a host may take to become root and to listen.
const BEGIN: Duration = Duration::from_secs(30);
/// How long a host may take to dial others where all answer.
const DIAL: Duration = Duration::from_secs(30);
/// How much longer it may take for every 64 that do not.
const SILENCE: Duration = Duration::from_secs(6);
/// How long a host may take to report datagrams after all of them were sent.
const ARRIVAL: Duration = Duration::from_secs(3);
/// How long a host may take to close its ports.
const END: Duration = Duration::from_secs(15);
/// How many bytes are read of what a host says: two lines for each port of a thousand hosts.
const MOST: u64 = 16 << 20;

/// What a host has said.
#[derive(Debug, Default)]
pub(super) struct Heard {
    /// The ports that it has listened on for us.
    pub(super) listened: BTreeSet<Port>,
    /// Why it could not listen on others.
    pub(super) refused: BTreeMap<Port, String>,
    /// The ports that datagrams have come to, with the hosts that have sent them.
    pub(super) came: BTreeSet<(u16, usize)>,
    /// The addresses that it has dialled.
    pub(super) dialled: BTreeSet<String>,
    /// The ports that it has reached.
    pub(super) open: BTreeSet<(String, u16)>,
    /// What it was told at others.
    pub(super) barred: BTreeMap<(String, u16), String>,
    /// Why it has not taken part to the end.
    pub(super) trouble: Option<Failure>,
}

/// Lets all hosts listen, then dial, then close their ports. Answers come in the order of `peers`.
pub(super) async fn test(
    peers: &[Peer],
    routes: &[Route],
    lines: Vec<(Host, Command)>,
) -> Vec<Heard> {
    let mut dials: Vec<Vec<&Route>> = peers.iter().map(|_| Vec::new()).collect();
    let mut wanted: Vec<BTreeSet<Port>> = peers.iter().map(|_| BTreeSet::new()).collect();
    let mut incoming: Vec<Vec<&Route>> = peers.iter().map(|_| Vec::new()).collect();
    for route in routes {
        incoming[route.to].push(route);
        dials[route.from].push(route);
        wanted[route.to].extend(route.ports.iter().map(|(port, _)| *port));
    }
    let begun = lines
        .into_iter()
        .enumerate()
        .map(|(place, (host, command))| {
            let ports = free(&wanted[place], &peers[place]);
            let is_idle = wanted[place].is_empty() && dials[place].is_empty();
            async move {
                let session = match is_idle {
                    true => Session::idle(),
                    false => Session::begin(&host, command, &ports).await,
                };
                (place, session)
            }
            .boxed()
        });
    let begun = in_order(begun, AT_ONCE).await;
    let dialled = begun.into_iter().map(|(place, mut session)| {
        let orders: Vec<String> = dials[place]
            .iter()
            .map(|route| {
                let ports: Vec<Port> = route.ports.iter().map(|(port, _)| *port).collect();
                Order::Dial(&peers[route.to].address, &ports).to_string()
            })
            .collect();
        async move {
            session.dial(&orders).await;
            (place, session)
        }
        .boxed()
    });
    // It is the hosts that work now, and who waits for a time limit is not to be waited for.
    let dialled = in_order(dialled, usize::MAX).await;
    let received = dialled.into_iter().map(|(place, mut session)| {
        let incoming = std::mem::take(&mut incoming[place]);
        async move {
            session.receive(incoming, peers).await;
            (place, session)
        }
        .boxed()
    });
    let received = in_order(received, usize::MAX).await;
    let ended = received
        .into_iter()
        .map(|(place, session)| async move { (place, session.end().await) }.boxed());
    let heard = in_order(ended, AT_ONCE).await;
    heard.into_iter().map(|(_, heard)| heard).collect()
}

async fn in_order<T, F>(work: impl Iterator<Item = F>, at_once: usize) -> Vec<(usize, T)>
where
    F: Future<Output = (usize, T)>,
{
    let work: Vec<F> = work.collect();
    let most = at_once.min(work.len()).max(1);
    let mut done: Vec<(usize, T)> = stream::iter(work).buffer_unordered(most).collect().await;
    done.sort_by_key(|(place, _)| *place);
    done
}

/// Returns the ports that a host can listen on for us: datagrams may be taken by others without our knowledge,
/// which the host says then.
fn free(wanted: &BTreeSet<Port>, peer: &Peer) -> BTreeSet<Port> {
    let is_free = |port: &&Port| match port.protocol {
        Protocol::Tcp => !peer.in_use.contains(&port.number),
        Protocol::Udp => true,
    };
    wanted.iter().filter(is_free).copied().collect()
}

type Output = Box<dyn AsyncRead + Send + Unpin>;

/// The session on a host.
struct Session {
    heard: Heard,
    /// None where it could not begin, or has failed.
    line: Option<Line>,
}

struct Line {
    stdin: Box<dyn AsyncWrite + Send + Unpin>,
    stdout: Split<BufReader<Take<Output>>>,
    stderr: Take<Output>,
    ending: AttachedEnding,
}

impl Session {
    /// Returns that of a host that has nothing to do.
    fn idle() -> Self {
        Self {
            heard: Heard::default(),
            line: None,
        }
    }

    async fn begin(host: &Host, command: Command, ports: &BTreeSet<Port>) -> Self {
        let mut session = Self::idle();
        let attached = match timeout(BEGIN, host.attach(command, true)).await {
            Ok(Ok(attached)) => attached,
            Ok(Err(error)) => {
                let failure = explain_briefly("the host cannot take part in the test", &error);
                session.heard.trouble = Some(failure);
                return session;
            }
            Err(_) => {
                session.fail("the host did not start the test");
                return session;
            }
        };
        let Attached {
            stdin,
            stdout,
            stderr,
            ending,
        } = attached;
        session.line = Some(Line {
            stdin,
            stdout: BufReader::new(stdout.take(MOST)).split(b'\n'),
            stderr: stderr.take(MOST),
            ending,
        });
        // Connections first: where another test holds a port, its datagrams are not taken away, which Linux
        // would allow.
        for protocol in [Protocol::Tcp, Protocol::Udp] {
            let of_it = ports.iter().filter(|port| port.protocol == protocol);
            let numbers: Vec<u16> = of_it.map(|port| port.number).collect();
            if !numbers.is_empty() && session.heard.refused.is_empty() {
                session.listen(protocol, &numbers).await;
            }
        }
        session
    }

    /// Listens on ports, and returns when the host does or has said why not.
    async fn listen(&mut self, protocol: Protocol, numbers: &[u16]) {
        self.tell(&Order::Listen(protocol, numbers).to_string())
            .await;
        let deadline = Instant::now() + BEGIN;
        let mut left: BTreeSet<u16> = numbers.iter().copied().collect();
        while !left.is_empty() {
            let port = |number: u16| Port { number, protocol };
            match self.hear(deadline).await {
                Some(Said::Listens(number)) if left.remove(&number) => {
                    self.heard.listened.insert(port(number));
                }
                Some(Said::Refused(number, why)) => {
                    self.heard.refused.insert(port(number), why);
                    left.remove(&number);
                    if protocol == Protocol::Tcp {
                        // They are opened as one.
                        let all = self.heard.listened.iter();
                        let all = all.filter(|port| port.protocol == Protocol::Udp);
                        self.heard.listened = all.copied().collect();
                        return;
                    }
                }
                Some(Said::CannotListen) => {
                    let why = "`systemd-socket-activate` is not there";
                    let refused = left.iter().map(|number| (port(*number), why.to_owned()));
                    self.heard.refused.extend(refused);
                    return;
                }
                Some(_) => {}
                None => return,
            }
        }
    }

    /// Dials other hosts, and returns when all of them have answered or had the time to.
    async fn dial(&mut self, orders: &[String]) {
        if orders.is_empty() {
            return;
        }
        let text = format!("{}{}", orders.concat(), Order::Wait);
        self.tell(&text).await;
        let rounds = u32::try_from(orders.len() / 64 + 1).unwrap_or(u32::MAX);
        let deadline = Instant::now() + DIAL + SILENCE * rounds;
        while let Some(said) = self.hear(deadline).await {
            if said == Said::Dialled {
                return;
            }
        }
    }

    /// Waits until the host has reported the datagrams of all routes to it, or has had the time to. Its listener
    /// starts a program for the first datagram, and closing the port earlier would lose them all.
    async fn receive(&mut self, incoming: Vec<&Route>, peers: &[Peer]) {
        let deadline = Instant::now() + ARRIVAL;
        for route in incoming {
            let sender = peers[route.from].id.0;
            for (port, _) in &route.ports {
                if port.protocol != Protocol::Udp || !self.heard.listened.contains(port) {
                    continue;
                }
                while !self.heard.came.contains(&(port.number, sender)) {
                    if !self.drain(deadline).await {
                        return;
                    }
                }
            }
        }
    }

    /// Lets the host close its ports, and hears what has come to them.
    async fn end(mut self) -> Heard {
        let deadline = Instant::now() + END;
        if let Some(line) = &mut self.line {
            // The far end may be gone already: then its outputs have ended, too.
            let _ = line.stdin.shutdown().await;
        }
        while self.drain(deadline).await {}
        if let Some(mut line) = self.line.take() {
            let mut rest = Vec::new();
            let over = async {
                let _ = line.stderr.read_to_end(&mut rest).await;
                line.ending.wait().await
            };
            if timeout_at(deadline, over).await.is_err() {
                line.ending.end().await;
            }
        }
        self.heard
    }

    async fn tell(&mut self, text: &str) {
        let Some(line) = &mut self.line else {
            return;
        };
        let written = async {
            line.stdin.write_all(text.as_bytes()).await?;
            line.stdin.flush().await
        };
        if !matches!(timeout(BEGIN, written).await, Ok(Ok(()))) {
            self.fail("the connection was lost");
        }
    }

    /// Returns the next thing that matters; nothing where there is none in time.
    async fn hear(&mut self, deadline: Instant) -> Option<Said> {
        loop {
            let line = match &mut self.line {
                Some(line) => timeout_at(deadline, line.stdout.next_segment()).await,
                None => return None,
            };
            match line {
                Ok(Ok(Some(bytes))) => {
                    let said = Said::read(&String::from_utf8_lossy(&bytes));
                    if let Some(said) = said {
                        self.heard.note(&said);
                        return Some(said);
                    }
                }
                Ok(_) => self.fail("the connection was lost"),
                Err(_) => self.fail("the host does not answer in time"),
            }
        }
    }

    /// Hears one more line; returns whether there was one.
    async fn drain(&mut self, deadline: Instant) -> bool {
        let Some(line) = &mut self.line else {
            return false;
        };
        match timeout_at(deadline, line.stdout.next_segment()).await {
            Ok(Ok(Some(bytes))) => {
                let said = Said::read(&String::from_utf8_lossy(&bytes));
                said.iter().for_each(|said| self.heard.note(said));
                true
            }
            Ok(_) | Err(_) => false,
        }
    }

    fn fail(&mut self, why: &str) {
        // What was begun is ended with it.
        self.line = None;
        let hint = "check whether the host is overloaded, then test again: `launchpad check ports`";
        let failure = Failure::new(format!("the host cannot take part in the test: {why}"));
        self.heard.trouble.get_or_insert(failure.hint(hint));
    }
}

impl Heard {
    fn note(&mut self, said: &Said) {
        match said {
            Said::Dials(address) => {
                self.dialled.insert(address.clone());
            }
            Said::Open(address, port) => {
                self.open.insert((address.clone(), *port));
            }
            Said::Barred(address, port, why) => {
                self.barred.insert((address.clone(), *port), why.clone());
            }
            Said::Came(port, name) => {
                let from = name.parse().ok();
                self.came.extend(from.map(|from| (*port, from)));
            }
            Said::CannotListen | Said::Listens(_) | Said::Refused(..) | Said::Dialled => {}
        }
    }
}
