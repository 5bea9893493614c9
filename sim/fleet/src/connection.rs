//! The host side of a connection.
//!
//! This behaves like OpenSSH without a terminal: when a connection drops, its processes keep running, their stdin
//! reaches EOF, and their output is lost.

pub mod login;
mod meter;
pub(crate) mod session;
mod throttled_pipe;
pub mod winrm;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::oneshot;

use crate::disconnect::DisconnectToken;
use crate::environment::Environment;
use crate::fault::CommandFault;
use crate::handle::Fleet;
use crate::ids::HostId;
use crate::network::Link;
use crate::pam::PamEnvironment;
use crate::process::ProcessExit;
use crate::stream::{Reader, Writer, pipe};
use login::SessionRequest;
pub(crate) use meter::Meter;
use session::{Session, Streams};
use throttled_pipe::ThrottledPipe;

/// A command that runs on a host.
pub struct Command {
    /// Its standard input.
    pub stdin: Box<dyn AsyncWrite + Send + Unpin>,
    /// Its standard output.
    pub stdout: Box<dyn AsyncRead + Send + Unpin>,
    /// Its standard error.
    pub stderr: Box<dyn AsyncRead + Send + Unpin>,
    /// Resolves to the exit status, or to the reason why the client receives none.
    pub exit: BoxFuture<'static, Result<ProcessExit, &'static str>>,
}

/// Why a command was not started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionError {
    /// The connection has reached the server's `MaxSessions` limit.
    TooManySessions,
    /// The connection was reset.
    Reset,
}

/// An open connection to a host.
pub struct HostConnection {
    fleet: Fleet,
    host: HostId,
    given: PamEnvironment,
    cut: DisconnectToken,
    sessions: Arc<AtomicU64>,
}

impl HostConnection {
    /// Opens a connection to `host` through the jump hosts in `way`. Disconnecting any of these hosts drops it.
    pub fn open(fleet: &Fleet, host: HostId, way: &[HostId]) -> Self {
        let cut = DisconnectToken::default();
        fleet.world(|world| {
            for of in way.iter().chain([&host]) {
                world.connections.push((*of, cut.clone()));
            }
        });
        fleet.count(host, |traffic| traffic.connections += 1);
        Self::new(fleet, host, cut)
    }

    fn new(fleet: &Fleet, host: HostId, cut: DisconnectToken) -> Self {
        Self {
            fleet: fleet.clone(),
            host,
            given: fleet.host(host, |host| PamEnvironment::at_login(host)),
            cut,
            sessions: Arc::default(),
        }
    }

    /// Returns the host.
    pub fn host(&self) -> HostId {
        self.host
    }

    /// Returns whether the connection has been dropped.
    pub fn is_cut(&self) -> bool {
        self.cut.is_cut()
    }

    /// Returns the signal that is set when the connection breaks.
    pub fn signal(&self) -> DisconnectToken {
        self.cut.clone()
    }

    /// Drops the connection.
    pub fn cut(&self) {
        self.cut.cut();
    }

    /// Starts a command line with the login shell of the user.
    ///
    /// # Errors
    ///
    /// Fails if the session limit is reached or a fault drops the connection.
    pub async fn run(&self, line: &str, link: Link) -> Result<Command, SessionError> {
        let most = self.fleet.host(self.host, |host| host.max_sessions);
        if self.sessions.load(Ordering::Relaxed) >= most {
            return Err(SessionError::TooManySessions);
        }
        tokio::time::sleep(link.latency * 2).await;
        let (number, injected) = self.fleet.before_command(self.host);
        if injected == Some(CommandFault::LoseBefore) {
            self.cut.cut();
            return Err(SessionError::Reset);
        }
        self.fleet.count(self.host, |traffic| {
            traffic.commands += 1;
            traffic.round_trips += 1;
        });
        let asked = SessionRequest::Command(line.to_owned());
        Ok(self.start(asked, pipe(), (number, injected), link))
    }

    /// Starts a session that reads its stdin from the pipe `input`.
    fn start(
        &self,
        asked: SessionRequest,
        input: (Writer, Reader),
        (number, injected): (u64, Option<CommandFault>),
        link: Link,
    ) -> Command {
        let (stdin_writer, stdin_reader) = input;
        let (stdout_writer, stdout_reader) = pipe();
        let (stderr_writer, stderr_reader) = pipe();
        let (ended, exit) = oneshot::channel();
        let meter = Arc::new(Meter::new(&self.fleet, self.host, number));
        let session = Session {
            fleet: self.fleet.clone(),
            host: self.host,
            number,
            injected,
            user: self.fleet.host(self.host, |host| host.login.clone()),
            environment: Environment::default(),
            given: self.given.clone(),
            asked,
            cut: self.cut.clone(),
        };
        let streams = Streams {
            stdin: stdin_reader,
            stdout: stdout_writer,
            stderr: stderr_writer,
        };
        self.sessions.fetch_add(1, Ordering::Relaxed);
        let sessions = Arc::clone(&self.sessions);
        tokio::spawn(async move {
            let status = session.run(streams).await;
            sessions.fetch_sub(1, Ordering::Relaxed);
            // The receiver may have been dropped.
            let _ = ended.send(status);
        });
        let cut = self.cut.clone();
        let exit = async move {
            let ended = async {
                let status = exit.await;
                tokio::time::sleep(link.latency).await;
                status
            };
            tokio::select! {
                biased;
                () = cut.wait() => Err("connection reset by peer"),
                status = ended => match status {
                    Ok(Some(ended)) => Ok(ended),
                    Ok(None) | Err(_) => Err("the channel was closed without a status"),
                },
            }
        };
        Command {
            stdin: Box::new(ThrottledPipe::new(stdin_writer, &self.cut, &meter, link)),
            stdout: Box::new(ThrottledPipe::new(stdout_reader, &self.cut, &meter, link)),
            stderr: Box::new(ThrottledPipe::new(stderr_reader, &self.cut, &meter, link)),
            exit: exit.boxed(),
        }
    }
}
