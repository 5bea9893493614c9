//! Windows Remote Management: the service of a host.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::FutureExt as _;
use rand::Rng as _;
use tokio::io::{DuplexStream, duplex};
use winrm_host::{
    Account, Happening, Machine, Order, Running, Service, Settings, Signal as Stop, Standing,
};

use super::Attached;
use super::login::Asked;
use crate::cut::Cut;
use crate::fault::Verdict;
use crate::files::Credentials;
use crate::handle::Fleet;
use crate::host::{Host, Sshd};
use crate::ids::{HostId, session_of};
use crate::network::Link;
use crate::pipe::Awaited;
use crate::process::Signal;
use crate::stream::watched_pipe;

/// Where Windows keeps its accounts. The service needs their passwords.
const ACCOUNTS: &str = "/C:/Windows/System32/config/SAM";

/// What Windows says of a program that Ctrl-C has ended.
const INTERRUPTED: u32 = 0xC000_013A;

/// How many bytes are on their way at most.
const MOST: usize = 256 << 10;

/// Gives the user who logs in to a host a password.
pub(crate) fn set_password(host: &mut Host, password: &str, now: Duration) {
    let text = format!("{}:{password}\n", host.login);
    let root = Credentials::root();
    let (directory, _) = crate::files::split(ACCOUNTS);
    // Nothing of these is in the way; a password that is not there is refused.
    let _ = host.files.make_dirs(directory, 0o755, &root, now);
    let _ = host.files.write(ACCOUNTS, text, 0o600, &root, now);
}

/// Gives the user who logs in to a host a password, if he has none yet.
pub fn expect_password(fleet: &Fleet, host: HostId, password: &str) {
    let now = fleet.time_of(host);
    fleet.host(host, |host| {
        if !host.files.exists(ACCOUNTS) {
            set_password(host, password, now);
        }
    });
}

/// The service of a host.
pub struct Listening {
    remote: Arc<Remote>,
    service: Service,
    /// The boot that its shells were made in.
    booted: AtomicU64,
}

impl Listening {
    /// Starts the service.
    pub fn new(remote: Remote) -> Self {
        let remote = Arc::new(remote);
        Self {
            booted: AtomicU64::new(remote.booted()),
            service: Service::new(Arc::clone(&remote) as Arc<dyn Machine>),
            remote,
        }
    }

    /// Returns what breaks the connections that are made now.
    pub fn cut(&self) -> Cut {
        self.remote.cut()
    }

    /// Returns a stream to the service, which ends when it is cut.
    pub fn open(&self) -> DuplexStream {
        let booted = self.remote.booted();
        if self.booted.swap(booted, Ordering::Relaxed) != booted {
            self.service.restart();
        }
        let (near, far) = duplex(MOST);
        let (service, cut) = (self.service.clone(), self.remote.cut());
        let server = self.remote.fleet.host(self.remote.host, |host| host.sshd);
        tokio::spawn(async move {
            match server {
                Sshd::Resets => drop(far),
                Sshd::Silent => {
                    cut.happens().await;
                    drop(far);
                }
                _ => tokio::select! {
                    () = service.serve(far, None) => {}
                    () = cut.happens() => {}
                },
            }
        });
        near
    }
}

/// A host as its service sees it.
pub struct Remote {
    fleet: Fleet,
    host: HostId,
    /// Whether plain messages and logins with the password are taken.
    pub is_lax: bool,
    /// Is told when the input of a command is waited for.
    pub(crate) watch: Option<Arc<dyn Awaited>>,
    cut: Mutex<Cut>,
}

impl Remote {
    /// Returns a host that takes encrypted messages only.
    pub fn new(fleet: &Fleet, host: HostId) -> Self {
        let cut = Cut::default();
        // The first connection brings another one.
        cut.cut();
        Self {
            fleet: fleet.clone(),
            host,
            is_lax: false,
            watch: None,
            cut: Mutex::new(cut),
        }
    }

    fn booted(&self) -> u64 {
        self.fleet.host(self.host, |host| host.booted.to_bits())
    }

    fn cut(&self) -> Cut {
        let mut cut = self.cut.lock().unwrap_or_else(PoisonError::into_inner);
        if cut.is_cut() {
            *cut = Cut::default();
            let entry = (self.host, cut.clone());
            self.fleet.world(|world| world.connections.push(entry));
        }
        cut.clone()
    }

    /// Starts a command line; returns nothing if the connection breaks first.
    fn run(&self, order: &Order) -> Option<Running> {
        let (number, verdict) = self.fleet.before_command(self.host);
        if verdict == Some(Verdict::LoseBefore) {
            self.cut().cut();
            return None;
        }
        self.fleet.count(self.host, |traffic| traffic.commands += 1);
        // Commands belong to their shell, which outlives the connections to it.
        let attached = Attached::new(&self.fleet, self.host, Cut::default());
        // The wire has its own time.
        let link = Link {
            latency: Duration::ZERO,
            jitter: Duration::ZERO,
            bandwidth: u64::MAX,
        };
        let asked = Asked::Cmd(order.line.clone());
        let input = watched_pipe(self.watch.clone());
        let command = attached.start(asked, input, (number, verdict), link);
        let exit = command.exit;
        let (fleet, host) = (self.fleet.clone(), self.host);
        let (own, others) = (attached.cut, self.cut());
        let is_stopped = Arc::new(AtomicBool::new(false));
        let was_stopped = Arc::clone(&is_stopped);
        let session = session_of(host, number);
        Some(Running {
            stdin: command.stdin,
            stdout: command.stdout,
            stderr: command.stderr,
            exit: async move {
                match exit.await {
                    Ok(ended) => Some(ended.code().unwrap_or(INTERRUPTED)),
                    Err(_lost) => {
                        if !was_stopped.load(Ordering::Relaxed) {
                            others.cut();
                        }
                        None
                    }
                }
            }
            .boxed(),
            stop: Box::new(move |stop| {
                let signal = match stop {
                    Stop::Interrupt => Signal::INT,
                    Stop::Terminate => Signal::KILL,
                };
                fleet.host(host, |host| {
                    host.processes.signal_session(session, signal, "root");
                });
                if stop == Stop::Terminate {
                    // One that hangs has no process.
                    is_stopped.store(true, Ordering::Relaxed);
                    own.cut();
                }
            }),
        })
    }
}

#[async_trait]
impl Machine for Remote {
    fn settings(&self) -> Settings {
        let name = self.fleet.host(self.host, |host| host.name.to_uppercase());
        Settings {
            has_basic: self.is_lax,
            allows_unencrypted: self.is_lax,
            ..Settings::stock(&name)
        }
    }

    fn account(&self, user: &str) -> Option<Account> {
        self.fleet.host(self.host, |host| {
            if host.sshd == Sshd::Rejects {
                return None;
            }
            let accounts = host.files.text(ACCOUNTS)?;
            let user = user.split('@').next().unwrap_or(user);
            let is_it = |(name, _): &(&str, &str)| name.eq_ignore_ascii_case(user);
            let (_, password) = accounts
                .lines()
                .filter_map(|line| line.split_once(':'))
                .find(is_it)?;
            Some(Account {
                password: password.to_owned(),
                // A filtered token can log in; commands then report the missing permissions.
                standing: Standing::Administrator,
            })
        })
    }

    fn time(&self) -> Duration {
        self.fleet.time_of(self.host)
    }

    fn random(&self) -> u128 {
        self.fleet.world(|world| world.rng.random())
    }

    async fn start(&self, order: Order) -> Running {
        match self.run(&order) {
            Some(running) => running,
            // The client is cut off before it hears of it.
            None => std::future::pending().await,
        }
    }

    fn happened(&self, what: Happening) {
        if let Happening::Request { .. } = what {
            self.fleet
                .count(self.host, |traffic| traffic.round_trips += 1);
        }
    }
}
