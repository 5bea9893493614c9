//! Runs the port test: one session per host, which both listens and dials.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use configurer::ports::{ListenerEvent, Order, Port, Protocol};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use phase::Failure;
use rig::attached::{Attached, ExitHandle};
use rig::{Command, Host};
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
    Split, Take,
};
use tokio::time::{Instant, timeout, timeout_at};

use crate::ports::Peer;
use crate::ports::routes::Route;
use crate::run::failure::explain_briefly;

/// Maximum number of sessions that start or end concurrently.
const CONCURRENCY: usize = 64;
/// Timeout for a host to become root and start listening.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// Base timeout for dialling, sufficient if all peers respond.
const DIAL_TIMEOUT: Duration = Duration::from_secs(30);
/// Additional timeout for every 64 peers, in case they do not respond.
const BATCH_TIMEOUT: Duration = Duration::from_secs(6);
/// Timeout for a host to report datagrams after all of them were sent.
const DATAGRAM_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for a host to close its ports.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum output per host in bytes. Allows two lines per port in a cluster of a thousand hosts.
const MAX_OUTPUT_BYTES: u64 = 16 << 20;

/// The results that one host reported.
#[derive(Debug, Default)]
pub(super) struct HostReport {
    /// The ports on which the host started a test listener.
    pub(super) listened: BTreeSet<Port>,
    /// The ports on which the host could not listen, with the errors.
    pub(super) refused: BTreeMap<Port, String>,
    /// The port and the sender's host id of each received datagram.
    pub(super) received: BTreeSet<(u16, usize)>,
    pub(super) dialled: BTreeSet<String>,
    /// The addresses and ports that accepted a connection.
    pub(super) open: BTreeSet<(String, u16)>,
    /// The errors of failed connections, by address and port.
    pub(super) rejected: BTreeMap<(String, u16), String>,
    /// Why the host did not complete the test.
    pub(super) failure: Option<Failure>,
}

/// Makes all hosts listen, then dial, then close their ports. Results are in the order of `peers`.
pub(super) async fn test(
    peers: &[Peer],
    routes: &[Route],
    lines: Vec<(Host, Command)>,
) -> Vec<HostReport> {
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
    let begun = in_order(begun, CONCURRENCY).await;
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
    // No concurrency limit: the hosts do the work, and one host's timeout must not delay the rest.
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
    let reports = in_order(ended, CONCURRENCY).await;
    reports.into_iter().map(|(_, report)| report).collect()
}

/// Makes one host dial TCP ports, and returns the results that it has reported by the deadline.
pub(super) async fn dial_only(
    host: &Host,
    command: Command,
    targets: &[(&str, u16)],
    deadline: Instant,
) -> HostReport {
    let no_ports = BTreeSet::new();
    let Ok(mut session) = timeout_at(deadline, Session::begin(host, command, &no_ports)).await
    else {
        return HostReport::default();
    };
    let order =
        |(address, port): &(&str, u16)| Order::Dial(address, &[Port::tcp(*port)]).to_string();
    let orders: Vec<String> = targets.iter().map(order).collect();
    if timeout_at(deadline, session.dial(&orders)).await.is_err() {
        session.fail("the host does not answer in time");
    }
    let report = std::mem::take(&mut session.report);
    // Dropping the session at the deadline also ends the remote command.
    let _ = timeout_at(deadline, session.end()).await;
    report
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

/// Returns the ports that are free for a test listener. Discovery does not list UDP ports, so UDP
/// conflicts are only detected when the host tries to listen.
fn free(wanted: &BTreeSet<Port>, peer: &Peer) -> BTreeSet<Port> {
    let is_free = |port: &&Port| match port.protocol {
        Protocol::Tcp => !peer.in_use.contains(&port.number),
        Protocol::Udp => true,
    };
    wanted.iter().filter(is_free).copied().collect()
}

type Output = Box<dyn AsyncRead + Send + Unpin>;

struct Session {
    report: HostReport,
    /// `None` if the session did not start, or has failed.
    line: Option<Channel>,
}

struct Channel {
    stdin: Box<dyn AsyncWrite + Send + Unpin>,
    stdout: Split<BufReader<Take<Output>>>,
    stderr: Take<Output>,
    ending: ExitHandle,
}

impl Session {
    fn idle() -> Self {
        Self {
            report: HostReport::default(),
            line: None,
        }
    }

    async fn begin(host: &Host, command: Command, ports: &BTreeSet<Port>) -> Self {
        let mut session = Self::idle();
        let attached = match timeout(START_TIMEOUT, host.attach(command, true)).await {
            Ok(Ok(attached)) => attached,
            Ok(Err(error)) => {
                let failure = explain_briefly("the host cannot take part in the test", &error);
                session.report.failure = Some(failure);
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
        session.line = Some(Channel {
            stdin,
            stdout: BufReader::new(stdout.take(MAX_OUTPUT_BYTES)).split(b'\n'),
            stderr: stderr.take(MAX_OUTPUT_BYTES),
            ending,
        });
        // Bind TCP first, so that a concurrent test is detected as a conflict. Linux would let us
        // bind the same UDP ports, and we would steal the other test's datagrams.
        for protocol in [Protocol::Tcp, Protocol::Udp] {
            let of_it = ports.iter().filter(|port| port.protocol == protocol);
            let numbers: Vec<u16> = of_it.map(|port| port.number).collect();
            if !numbers.is_empty() && session.report.refused.is_empty() {
                session.listen(protocol, &numbers).await;
            }
        }
        session
    }

    /// Starts the listeners, and waits until the host confirms them or reports an error.
    async fn listen(&mut self, protocol: Protocol, numbers: &[u16]) {
        self.send(&Order::Listen(protocol, numbers).to_string())
            .await;
        let deadline = Instant::now() + START_TIMEOUT;
        let mut left: BTreeSet<u16> = numbers.iter().copied().collect();
        while !left.is_empty() {
            let port = |number: u16| Port { number, protocol };
            match self.next_message(deadline).await {
                Some(ListenerEvent::Listens(number)) if left.remove(&number) => {
                    self.report.listened.insert(port(number));
                }
                Some(ListenerEvent::Refused(number, why)) => {
                    self.report.refused.insert(port(number), why);
                    left.remove(&number);
                    if protocol == Protocol::Tcp {
                        // The TCP ports are opened together, so one failure closes all of them.
                        let all = self.report.listened.iter();
                        let all = all.filter(|port| port.protocol == Protocol::Udp);
                        self.report.listened = all.copied().collect();
                        return;
                    }
                }
                Some(ListenerEvent::CannotListen) => {
                    let why = "`systemd-socket-activate` is not installed";
                    let refused = left.iter().map(|number| (port(*number), why.to_owned()));
                    self.report.refused.extend(refused);
                    return;
                }
                Some(_) => {}
                None => return,
            }
        }
    }

    /// Dials other hosts, and waits until all of them have responded or timed out.
    async fn dial(&mut self, orders: &[String]) {
        if orders.is_empty() {
            return;
        }
        let text = format!("{}{}", orders.concat(), Order::Wait);
        self.send(&text).await;
        let rounds = u32::try_from(orders.len() / 64 + 1).unwrap_or(u32::MAX);
        let deadline = Instant::now() + DIAL_TIMEOUT + BATCH_TIMEOUT * rounds;
        while let Some(said) = self.next_message(deadline).await {
            if said == ListenerEvent::Dialled {
                return;
            }
        }
    }

    /// Waits until the host reports the datagrams of all incoming routes, or the timeout expires.
    /// The listener only spawns its reader on the first datagram, so closing early loses all data.
    async fn receive(&mut self, incoming: Vec<&Route>, peers: &[Peer]) {
        let deadline = Instant::now() + DATAGRAM_TIMEOUT;
        for route in incoming {
            let sender = peers[route.from].id.0;
            for (port, _) in &route.ports {
                if port.protocol != Protocol::Udp || !self.report.listened.contains(port) {
                    continue;
                }
                while !self.report.received.contains(&(port.number, sender)) {
                    if !self.drain(deadline).await {
                        return;
                    }
                }
            }
        }
    }

    /// Makes the host close its ports, and reads the remaining output.
    async fn end(mut self) -> HostReport {
        let deadline = Instant::now() + CLOSE_TIMEOUT;
        if let Some(line) = &mut self.line {
            // Ignore errors: if the remote process has exited, its output streams are closed, too.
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
        self.report
    }

    async fn send(&mut self, text: &str) {
        let Some(line) = &mut self.line else {
            return;
        };
        let written = async {
            line.stdin.write_all(text.as_bytes()).await?;
            line.stdin.flush().await
        };
        if !matches!(timeout(START_TIMEOUT, written).await, Ok(Ok(()))) {
            self.fail("the connection was lost");
        }
    }

    /// Returns the next recognised message. Fails the session on a timeout or a lost connection.
    async fn next_message(&mut self, deadline: Instant) -> Option<ListenerEvent> {
        loop {
            let line = match &mut self.line {
                Some(line) => timeout_at(deadline, line.stdout.next_segment()).await,
                None => return None,
            };
            match line {
                Ok(Ok(Some(bytes))) => {
                    let said = ListenerEvent::read(&String::from_utf8_lossy(&bytes));
                    if let Some(said) = said {
                        self.report.note(&said);
                        return Some(said);
                    }
                }
                Ok(_) => self.fail("the connection was lost"),
                Err(_) => self.fail("the host does not answer in time"),
            }
        }
    }

    /// Records one more line of output. Returns `false` at the end of the output or on a timeout.
    async fn drain(&mut self, deadline: Instant) -> bool {
        let Some(line) = &mut self.line else {
            return false;
        };
        match timeout_at(deadline, line.stdout.next_segment()).await {
            Ok(Ok(Some(bytes))) => {
                let said = ListenerEvent::read(&String::from_utf8_lossy(&bytes));
                said.iter().for_each(|said| self.report.note(said));
                true
            }
            Ok(_) | Err(_) => false,
        }
    }

    fn fail(&mut self, why: &str) {
        // Dropping the channel ends the remote command.
        self.line = None;
        let hint = "check whether the host is overloaded, then run the same command again";
        let failure = Failure::new(format!("the host cannot take part in the test: {why}"));
        self.report.failure.get_or_insert(failure.hint(hint));
    }
}

impl HostReport {
    fn note(&mut self, said: &ListenerEvent) {
        match said {
            ListenerEvent::Dials(address) => {
                self.dialled.insert(address.clone());
            }
            ListenerEvent::Open(address, port) => {
                self.open.insert((address.clone(), *port));
            }
            ListenerEvent::Barred(address, port, why) => {
                self.rejected.insert((address.clone(), *port), why.clone());
            }
            ListenerEvent::Came(port, name) => {
                let from = name.parse().ok();
                self.received.extend(from.map(|from| (*port, from)));
            }
            ListenerEvent::CannotListen
            | ListenerEvent::Listens(_)
            | ListenerEvent::Refused(..)
            | ListenerEvent::Dialled => {}
        }
    }
}
