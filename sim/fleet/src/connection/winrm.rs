//! The Windows Remote Management (WinRM) service of a host.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::FutureExt as _;
use rand::RngExt as _;
use tokio::io::{DuplexStream, duplex};
use winrm_host::{
    AccessLevel, Account, CommandRequest, Machine, Running, Service, ServiceEvent, Settings,
    Signal as Stop,
};

use super::HostConnection;
use super::login::SessionRequest;
use crate::disconnect::DisconnectToken;
use crate::fault::CommandFault;
use crate::files::Credentials;
use crate::handle::Fleet;
use crate::host::{Host, Sshd};
use crate::ids::{HostId, session_of};
use crate::network::Link;
use crate::pipe::InputObserver;
use crate::process::Signal;
use crate::stream::watched_pipe;

/// The Windows account database, from which the service reads passwords.
const ACCOUNTS: &str = "/C:/Windows/System32/config/SAM";

/// The exit code of a program ended by Ctrl-C (`STATUS_CONTROL_C_EXIT`).
const INTERRUPTED: u32 = 0xC000_013A;

/// The maximum number of bytes in flight on a connection.
const MOST: usize = 256 << 10;

/// Sets the password of a host's login user.
pub(crate) fn set_password(host: &mut Host, password: &str, now: Duration) {
    let text = format!("{}:{password}\n", host.login);
    let root = Credentials::root();
    let (directory, _) = crate::files::split(ACCOUNTS);
    // These should not fail. If they do, logins with this password are rejected.
    let _ = host.files.make_dirs(directory, 0o755, &root, now);
    let _ = host.files.write(ACCOUNTS, text, 0o600, &root, now);
}

/// Sets the password of a host's login user, unless one is already set.
pub fn expect_password(fleet: &Fleet, host: HostId, password: &str) {
    let now = fleet.time_of(host);
    fleet.host(host, |host| {
        if !host.files.exists(ACCOUNTS) {
            set_password(host, password, now);
        }
    });
}

/// The running WinRM service of a host.
pub struct WinrmServer {
    remote: Arc<Remote>,
    service: Service,
    /// The boot time at the last connection. Remote shells do not survive a reboot.
    booted: AtomicU64,
}

impl WinrmServer {
    /// Starts the service.
    pub fn new(remote: Remote) -> Self {
        let remote = Arc::new(remote);
        Self {
            booted: AtomicU64::new(remote.booted()),
            service: Service::new(Arc::clone(&remote) as Arc<dyn Machine>),
            remote,
        }
    }

    /// Returns the cancellation token for new connections.
    pub fn cut(&self) -> DisconnectToken {
        self.remote.cut()
    }

    /// Opens a connection to the service. The stream ends if a fault drops the connection.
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
                    cut.wait().await;
                    drop(far);
                }
                _ => tokio::select! {
                    () = service.serve(far, None) => {}
                    () = cut.wait() => {}
                },
            }
        });
        near
    }
}

/// The adapter through which the WinRM service accesses a simulated host.
pub struct Remote {
    fleet: Fleet,
    host: HostId,
    /// Whether unencrypted messages and Basic authentication are allowed.
    pub is_lax: bool,
    /// Notified when a command blocks on stdin.
    pub(crate) watch: Option<Arc<dyn InputObserver>>,
    cut: Mutex<DisconnectToken>,
}

impl Remote {
    /// Creates an adapter that only allows encrypted messages.
    pub fn new(fleet: &Fleet, host: HostId) -> Self {
        let cut = DisconnectToken::default();
        // Start with a cancelled token, so that the first connection creates and registers a new one.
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

    fn cut(&self) -> DisconnectToken {
        let mut cut = self.cut.lock().unwrap_or_else(PoisonError::into_inner);
        if cut.is_cut() {
            *cut = DisconnectToken::default();
            let entry = (self.host, cut.clone());
            self.fleet.world(|world| world.connections.push(entry));
        }
        cut.clone()
    }

    /// Starts a command line. Returns `None` if the connection drops first.
    fn run(&self, order: &CommandRequest) -> Option<Running> {
        let (number, injected) = self.fleet.before_command(self.host);
        if injected == Some(CommandFault::LoseBefore) {
            self.cut().cut();
            return None;
        }
        self.fleet.count(self.host, |traffic| traffic.commands += 1);
        // Commands belong to their shell, which outlives the connections to it.
        let attached = HostConnection::new(&self.fleet, self.host, DisconnectToken::default());
        // The transport already accounts for network delay.
        let link = Link {
            latency: Duration::ZERO,
            jitter: Duration::ZERO,
            bandwidth: u64::MAX,
        };
        let asked = SessionRequest::Cmd(order.line.clone());
        let input = watched_pipe(self.watch.clone());
        let command = attached.start(asked, input, (number, injected), link);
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
                    // A command hung by a fault has no process to kill.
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
                standing: AccessLevel::Administrator,
            })
        })
    }

    fn time(&self) -> Duration {
        self.fleet.time_of(self.host)
    }

    fn random(&self) -> u128 {
        self.fleet.world(|world| world.rng.random())
    }

    async fn start(&self, order: CommandRequest) -> Running {
        match self.run(&order) {
            Some(running) => running,
            // The connection has dropped, so the client gets no response.
            None => std::future::pending().await,
        }
    }

    fn happened(&self, what: ServiceEvent) {
        if let ServiceEvent::Request { .. } = what {
            self.fleet
                .count(self.host, |traffic| traffic.round_trips += 1);
        }
    }
}
