//! An open connection. Processes and streams either share one master or get a master each.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use async_trait::async_trait;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::sync::{Mutex, watch};
use tokio_util::task::AbortOnDropHandle;

use super::master::{Master, MasterGuard};
use super::mux::{self, ControlConnection, Forward, MuxError, Session, TerminalSession};
use super::{Inner, ResolvedHost, classify};
use crate::connection::{
    ByteStream, ConnectError, Connection, ConnectionDetails, ConnectionError, ExitStatus,
    Interactive, LoginNotices, OpenSshEndpoint, Process, Terminal, TerminalSize,
};
use crate::protocol::closing::Closing;
use crate::protocol::held::Held;
use crate::protocol::target;
use crate::sys::pty::Resize;
use crate::sys::{self, pipe};

/// Logged when the host reports that a signal killed a process. The log omits the signal name.
const SIGNALLED: &str = "rtype exit-signal";

pub(super) struct OpenSshConnection {
    masters: Masters,
    environment: Vec<String>,
    details: ConnectionDetails,
    is_closed: AtomicBool,
}

/// How sessions are assigned to masters.
enum Masters {
    /// All sessions share one master.
    Shared(Arc<Master>),
    /// Each session has a dedicated master (`disableMultiplexing`).
    Each {
        inner: Arc<Inner>,
        endpoint: OpenSshEndpoint,
        /// The master from the initial connection, kept for the first session.
        first: Mutex<Option<Arc<Master>>>,
    },
}

impl OpenSshConnection {
    /// Creates a connection from a running master.
    pub(super) fn new(
        inner: &Arc<Inner>,
        endpoint: &OpenSshEndpoint,
        reach: &ResolvedHost,
        master: Arc<Master>,
    ) -> Self {
        let details = classify::details(master.login(), &reach.settings);
        let masters = if endpoint.disable_multiplexing {
            Masters::Each {
                inner: Arc::clone(inner),
                endpoint: endpoint.clone(),
                first: Mutex::new(Some(master)),
            }
        } else {
            Masters::Shared(master)
        };
        Self {
            masters,
            environment: reach.settings.environment.clone(),
            details,
            is_closed: AtomicBool::new(false),
        }
    }

    /// Returns the master for the next session or stream.
    async fn master(&self) -> Result<MasterGuard, ConnectionError> {
        if self.is_closed.load(Ordering::Acquire) {
            return Err(ConnectionError::Lost {
                reason: "it was closed locally".to_owned(),
            });
        }
        let (inner, endpoint, first) = match &self.masters {
            Masters::Shared(master) => return Ok(master.hold()),
            Masters::Each {
                inner,
                endpoint,
                first,
            } => (inner, endpoint, first),
        };
        let kept = first.lock().await.take();
        if let Some(master) = kept
            && master.is_alive().await
        {
            return Ok(master.hold());
        }
        match inner.open(endpoint, &LoginNotices::default()).await {
            Ok((_, master)) => Ok(master.hold()),
            // Nothing was started and a retry may succeed, so treat this as a refused session.
            Err(
                error @ (ConnectError::ResetBeforeAuth { .. } | ConnectError::LoginDenied { .. }),
            ) => Err(ConnectionError::ChannelRefused {
                reason: error.to_string(),
            }),
            Err(error) => {
                self.is_closed.store(true, Ordering::Release);
                Err(ConnectionError::Lost {
                    reason: error.to_string(),
                })
            }
        }
    }
}

/// Returns the error for a session or stream that failed to open.
async fn not_opened(master: &Master, error: MuxError) -> ConnectionError {
    match error {
        MuxError::Refused(reason) => ConnectionError::ChannelRefused { reason },
        MuxError::Gone(_) => ConnectionError::Lost {
            reason: master.exit_reason().await,
        },
        MuxError::Pipes(error) => ConnectionError::Spawn(Arc::new(error)),
        MuxError::Version(_) => ConnectionError::Lost {
            reason: error.to_string(),
        },
    }
}

#[async_trait]
impl Connection for OpenSshConnection {
    async fn exec(&self, line: &str) -> Result<Process, ConnectionError> {
        let master = self.master().await?;
        let log_offset = master.log_length();
        let opened = mux::start_session(master.socket(), line, &self.environment).await;
        let Session {
            control_connection,
            stdin,
            stdout,
            stderr,
        } = match opened {
            Ok(session) => session,
            Err(error) => return Err(not_opened(&master, error).await),
        };
        Ok(Process {
            stdin: Box::new(Closing::new(stdin)),
            stdout: Box::new(stdout),
            stderr: Box::new(stderr),
            exit: ended(control_connection, master, log_offset).boxed(),
        })
    }

    async fn interact(
        &self,
        line: Option<&str>,
        terminal: &Terminal,
    ) -> Result<Interactive, ConnectionError> {
        let master = self.master().await?;
        let log_offset = master.log_length();
        let (socket, environment) = (master.socket(), self.environment.as_slice());
        let opened = mux::start_in_terminal(socket, line, environment, terminal).await;
        let TerminalSession {
            control_connection,
            stdin,
            stdout,
            resize,
        } = match opened {
            Ok(session) => session,
            Err(error) => return Err(not_opened(&master, error).await),
        };
        let process = mux::process_of(socket).await;
        let sizes = terminal.size.clone();
        let resizing =
            AbortOnDropHandle::new(tokio::spawn(forward_resizes(sizes, resize, process)));
        let exit = async move {
            let _resizing = resizing;
            ended(control_connection, master, log_offset).await
        };
        Ok(Interactive::Streams(Process {
            stdin: Box::new(Closing::new(stdin)),
            stdout: Box::new(stdout),
            stderr: Box::new(tokio::io::empty()),
            exit: exit.boxed(),
        }))
    }

    async fn dial(&self, host: &str, port: u16) -> Result<Box<dyn ByteStream>, ConnectionError> {
        let master = self.master().await?;
        let log_offset = master.log_length();
        match mux::start_forward(master.socket(), host, port).await {
            Ok(forward) => Ok(stream(forward, master)),
            Err(MuxError::Refused(reason)) => {
                let known = super::classify::dial_reason(&master.log_from(log_offset));
                let (target, reason) = (target(host, port), known.unwrap_or(reason));
                Err(match reason.starts_with("administratively prohibited") {
                    true => ConnectionError::DialForbidden { target, reason },
                    false => ConnectionError::DialRefused { target, reason },
                })
            }
            Err(error) => Err(not_opened(&master, error).await),
        }
    }

    fn details(&self) -> ConnectionDetails {
        self.details.clone()
    }

    fn is_open(&self) -> bool {
        let is_there = match &self.masters {
            Masters::Shared(master) => master.is_running(),
            Masters::Each { .. } => true,
        };
        is_there && !self.is_closed.load(Ordering::Acquire)
    }

    async fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        match &self.masters {
            Masters::Shared(master) => master.close().await,
            Masters::Each { first, .. } => {
                if let Some(master) = first.lock().await.take() {
                    master.close().await;
                }
            }
        }
    }
}

/// Forwards terminal size changes to a master.
async fn forward_resizes(
    mut sizes: watch::Receiver<TerminalSize>,
    resize: Resize,
    process: Option<u32>,
) {
    while sizes.changed().await.is_ok() {
        let size = *sizes.borrow_and_update();
        let is_resized = resize.to(size).is_ok();
        if let Some(process) = process.filter(|_| is_resized) {
            // The master queries the new size on SIGWINCH. Ignore errors: it may have exited.
            let _ = sys::report_resize(process);
        }
    }
}

/// Wraps a forwarded connection as a byte stream.
fn stream(forward: Forward, master: MasterGuard) -> Box<dyn ByteStream> {
    let output = Output {
        output: forward.output,
        master: Arc::new(master),
        at_end: None,
    };
    let both = tokio::io::join(output, Closing::new(forward.input));
    // The forward stays open as long as its control connection does.
    Box::new(Held::new(both, forward.control_connection))
}

/// Waits for a process to exit. `ssh` forwards exit codes but not signals, so if there is no exit
/// code, the master's state and log are used to tell a signal from a lost connection.
async fn ended(
    mut control_connection: ControlConnection,
    master: MasterGuard,
    log_offset: u64,
) -> Result<ExitStatus, ConnectionError> {
    if let Some(code) = control_connection.ended().await {
        return Ok(ExitStatus::Code(code));
    }
    if !master.is_alive().await {
        return Err(ConnectionError::Lost {
            reason: master.exit_reason().await,
        });
    }
    if master.log_from(log_offset).contains(SIGNALLED) {
        return Ok(ExitStatus::Signal("unknown".to_owned()));
    }
    Err(ConnectionError::Lost {
        reason: "the host closed the channel without reporting an exit status".to_owned(),
    })
}

/// The read half of a forwarded stream.
struct Output {
    output: pipe::Receiver,
    master: Arc<MasterGuard>,
    /// A check that the master is still alive, started on EOF.
    at_end: Option<BoxFuture<'static, Result<(), String>>>,
}

impl AsyncRead for Output {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.at_end.is_none() {
            let before = buffer.filled().len();
            ready!(Pin::new(&mut this.output).poll_read(context, buffer))?;
            if buffer.filled().len() > before || buffer.remaining() == 0 {
                return Poll::Ready(Ok(()));
            }
        }
        // The pipe reports EOF both for a remote close and for a lost connection. Check the master
        // to distinguish them.
        let master = Arc::clone(&this.master);
        let at_end = this.at_end.get_or_insert_with(|| {
            let ask = async move {
                match master.is_alive().await {
                    true => Ok(()),
                    false => Err(master.exit_reason().await),
                }
            };
            ask.boxed()
        });
        let answer = ready!(at_end.as_mut().poll(context));
        this.at_end = Some(std::future::ready(answer.clone()).boxed());
        Poll::Ready(answer.map_err(|reason| {
            io::Error::new(
                io::ErrorKind::ConnectionReset,
                ConnectionError::Lost { reason },
            )
        }))
    }
}
