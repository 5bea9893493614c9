//! Commands whose raw input and output streams are handed to the caller.

use std::io::{self, Cursor};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use zeroize::Zeroizing;

use crate::command::Dialect;
use crate::command::lines::Lines;
use crate::connection::{Connection, ConnectionError, ExitStatus, Process};
use crate::error::CommandError;
use crate::exchange::{Preamble, READ_BUFFER, RemoteProcess, skip_to_mark};
use crate::observer::printable;
use crate::privilege::Elevation;
use crate::redact::Redactor;

/// Maximum amount of standard output to buffer while waiting for the marker on standard error.
/// Large enough to hold several SSH channel windows.
const READ_AHEAD: usize = 16 << 20;

/// Timeout for the login shell and sudo to start the command. The callers' timeouts for their streams
/// begin only afterwards.
const START_TIMEOUT: Duration = Duration::from_mins(5);

/// A running command.
///
/// Dropping it before the command exits terminates the command and its child processes.
pub struct Attached {
    /// Standard input. Shut it down to send EOF. Already closed if the command was started without
    /// input.
    pub stdin: Box<dyn AsyncWrite + Send + Unpin>,
    pub stdout: Box<dyn AsyncRead + Send + Unpin>,
    pub stderr: Box<dyn AsyncRead + Send + Unpin>,
    pub ending: ExitHandle,
}

/// A handle to wait for or terminate a running command.
pub struct ExitHandle {
    exit: futures_util::future::BoxFuture<'static, Result<ExitStatus, ConnectionError>>,
    remote: RemoteProcess,
    shown: String,
    _session: Option<OwnedSemaphorePermit>,
}

impl ExitHandle {
    /// Waits for the command to exit. Call this only once, and read both output streams to EOF.
    ///
    /// Fails if the connection is lost before the host reports the exit status.
    pub async fn wait(&mut self) -> Result<ExitStatus, CommandError> {
        let ended = (&mut self.exit).await;
        self.remote.forget();
        ended.map_err(|source| CommandError::Connection {
            command: self.shown.clone(),
            source,
        })
    }

    /// Terminates the command with SIGTERM, followed by SIGKILL if necessary.
    pub async fn end(&mut self) {
        self.remote.end().await;
    }
}

/// A newly started process, and the program to send to it.
pub(crate) struct Start {
    pub(crate) process: Process,
    pub(crate) connection: Arc<dyn Connection>,
    pub(crate) program: Zeroizing<String>,
    pub(crate) mark: String,
    pub(crate) dialect: Dialect,
    pub(crate) elevation: Elevation,
    pub(crate) shown: String,
    pub(crate) redactor: Redactor,
    pub(crate) session: Option<OwnedSemaphorePermit>,
    /// Whether standard input stays open after the program is sent.
    pub(crate) has_input: bool,
}

impl Start {
    /// Sends the program, and skips the login shell's greeting on both output streams.
    pub(crate) async fn begin(self) -> Result<Attached, CommandError> {
        let (command, limit) = (self.shown.clone(), START_TIMEOUT);
        let begun = tokio::time::timeout(limit, self.send_program()).await;
        begun.unwrap_or(Err(CommandError::TimedOut { command, limit }))
    }

    async fn send_program(self) -> Result<Attached, CommandError> {
        let Process {
            mut stdin,
            stdout,
            stderr,
            exit,
        } = self.process;
        let exit = exit.shared();
        let mut stderr = BufReader::with_capacity(READ_BUFFER / 2, stderr);
        let mut remote = RemoteProcess::new(self.connection, self.dialect, self.elevation);
        let program = self.program;
        let has_input = self.has_input;
        let mark = self.mark.as_str();
        let shown = self.shown;
        let lost = |source| CommandError::Connection {
            command: shown.clone(),
            source,
        };
        let begun = async {
            let write = async {
                // Ignore write errors: if the process has already exited, its output shows why.
                let _ = stdin.write_all(program.as_bytes()).await;
                if has_input {
                    let _ = stdin.flush().await;
                } else {
                    let _ = stdin.shutdown().await;
                }
            };
            let read = async {
                let (searching, searched) = oneshot::channel();
                let on_stdout = async {
                    let found = remote.read_process_id(stdout, exit.clone(), mark);
                    let (before, mut stdout) = found.await?;
                    let early = read_ahead(&mut stdout, searched).await?;
                    Ok((before, Cursor::new(early).chain(stdout)))
                };
                let on_stderr = async {
                    // The process id is only printed on standard output.
                    let before = skip_to_mark(&mut stderr, mark, &mut None).await;
                    drop(searching);
                    before
                };
                tokio::try_join!(on_stdout, on_stderr)
            };
            tokio::join!(write, read).1
        };
        let ((on_stdout, stdout), on_stderr) = begun
            .await
            .map_err(|error| lost(ConnectionError::Io(Arc::new(error))))?;
        let begun = (on_stdout, on_stderr);
        if !matches!(begun, (Preamble::Mark(_), Preamble::Mark(_))) {
            // Check for a lost connection first, so that it is not reported as a shell failure.
            let status = exit.await.map_err(lost)?;
            let (Preamble::Mark(on_stdout) | Preamble::End(on_stdout)) = begun.0;
            let (Preamble::Mark(on_stderr) | Preamble::End(on_stderr)) = begun.1;
            let printed = printable(&self.redactor.apply(&(on_stdout + &on_stderr)));
            return Err(CommandError::NoShell {
                dialect: self.dialect,
                status,
                printed: printed.trim().to_owned(),
            });
        }
        let stdin: Box<dyn AsyncWrite + Send + Unpin> = match self.dialect {
            Dialect::Posix => stdin,
            Dialect::PowerShell => Box::new(Lines::new(stdin)),
        };
        Ok(Attached {
            stdin,
            stdout: Box::new(stdout),
            stderr: Box::new(stderr),
            ending: ExitHandle {
                exit: exit.boxed(),
                remote,
                shown,
                _session: self.session,
            },
        })
    }
}

/// Reads standard output until the sender of `done` is dropped.
///
/// A connection multiplexes both output streams, and a server can send a lot of standard output
/// before the marker on standard error. That output must be drained, or the marker never arrives.
async fn read_ahead(
    stdout: &mut (impl AsyncRead + Unpin),
    mut done: oneshot::Receiver<()>,
) -> io::Result<Vec<u8>> {
    let mut early = Vec::new();
    while early.len() < READ_AHEAD {
        tokio::select! {
            biased;
            _ = &mut done => break,
            length = stdout.read_buf(&mut early) => if length? == 0 {
                break;
            },
        }
    }
    Ok(early)
}

#[cfg(test)]
mod tests {
    use tokio::io::DuplexStream;

    use super::*;
    use crate::protocol::local::Local;

    fn start(stdout: DuplexStream, stderr: DuplexStream) -> Start {
        Start {
            process: Process {
                stdin: Box::new(tokio::io::sink()),
                stdout: Box::new(stdout),
                stderr: Box::new(stderr),
                exit: async { Ok(ExitStatus::Code(0)) }.boxed(),
            },
            connection: Arc::new(Local),
            program: Zeroizing::default(),
            mark: "MARK".to_owned(),
            dialect: Dialect::Posix,
            elevation: Elevation::default(),
            shown: String::new(),
            redactor: Redactor::default(),
            session: None,
            has_input: false,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_shell_that_never_starts_the_command_times_out() {
        let (stdout, _to_stdout) = tokio::io::duplex(1024);
        let (stderr, _to_stderr) = tokio::io::duplex(1024);

        let begun = tokio::time::timeout(Duration::from_hours(1), start(stdout, stderr).begin());

        assert!(matches!(
            begun.await,
            Ok(Err(CommandError::TimedOut { .. }))
        ));
    }

    #[tokio::test(start_paused = true)]
    async fn large_output_before_the_stderr_marker_does_not_block() {
        let output = vec![b'x'; 1 << 20];
        let (stdout, mut to_stdout) = tokio::io::duplex(1024);
        let (stderr, mut to_stderr) = tokio::io::duplex(1024);
        // Like a real connection, this task writes to the two output streams sequentially.
        let sent = [b"MARK\n", output.as_slice()].concat();
        tokio::spawn(async move {
            to_stdout.write_all(&sent).await.unwrap();
            to_stderr.write_all(b"MARK\n").await.unwrap();
            to_stdout.write_all(b"end").await.unwrap();
        });
        let start = start(stdout, stderr);

        let begun = tokio::time::timeout(Duration::from_secs(60), start.begin()).await;

        let mut attached = begun.unwrap().unwrap();
        let mut received = Vec::new();
        attached.stdout.read_to_end(&mut received).await.unwrap();
        assert!(received == [output.as_slice(), b"end"].concat());
    }
}
