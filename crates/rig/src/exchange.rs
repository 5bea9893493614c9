//! Executes one command: sends its program, then collects its output and exit status.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, TryFutureExt as _};
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufReader,
};
use zeroize::Zeroizing;

use crate::command::{Command, Dialect, Effect, Encoded};
use crate::connection::{Connection, ConnectionError, ExitStatus, Process};
use crate::error::CommandError;
use crate::observer::{Observation, Observer, OutputStream, pieces, printable};
use crate::privilege::Elevation;
use crate::redact::Redactor;

/// Read buffer size. It is small because commands may run on a thousand hosts concurrently.
pub(crate) const READ_BUFFER: usize = 8 << 10;
/// Number of bytes to keep from the end of standard error.
const STDERR_TAIL: usize = 64 << 10;
/// Maximum length of a line. Longer lines are delivered in several chunks.
pub(crate) const MAX_LINE: usize = 1 << 20;
/// Timeout for each stage of terminating a remote process.
const TERMINATE_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns a random marker that cannot occur in a login banner.
///
/// The letter after `launchpad-` makes the command's declared effect visible on the host: `r` for
/// read-only, `c` for a possible change, `u` for a user-supplied command.
pub(crate) fn mark(command: &Command) -> String {
    let letter = match (command.is_user_supplied(), command.effect()) {
        (true, _) => 'u',
        (false, Effect::Read) => 'r',
        (false, Effect::Change) => 'c',
    };
    format!("launchpad-{letter}{:032x}", rand::random::<u128>())
}

/// The state of one command in progress.
pub(crate) struct Exchange<'a> {
    /// Receives the output lines.
    pub(crate) observer: &'a Arc<dyn Observer>,
    pub(crate) redactor: &'a Redactor,
    /// Sequence number of the command on its host.
    pub(crate) id: u64,
    /// The redacted command, for display.
    pub(crate) shown: &'a str,
    /// The marker that the program prints first on both output streams.
    pub(crate) mark: &'a str,
    pub(crate) remote: RemoteProcess,
    /// Whether output lines are sent to the observer.
    pub(crate) show_output: bool,
}

/// The result of a command, excluding standard output.
pub(crate) struct Completion {
    pub(crate) status: ExitStatus,
    /// The tail of standard error, redacted.
    pub(crate) stderr: String,
    /// Output printed before the program started, redacted.
    pub(crate) greeting: String,
}

impl Exchange<'_> {
    fn lost(&self, source: ConnectionError) -> CommandError {
        CommandError::Connection {
            command: self.shown.to_owned(),
            source,
        }
    }

    /// Sends the program and reads its output until the process exits.
    ///
    /// Fails if the connection is lost or the shell does not start.
    pub(crate) async fn execute(
        &mut self,
        process: Process,
        program: Zeroizing<String>,
        take: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Completion, CommandError> {
        let Process {
            mut stdin,
            stdout,
            stderr,
            exit,
        } = process;
        let redactor = self.redactor.clone();
        let observer = Arc::clone(self.observer);
        let (id, mark, show) = (self.id, self.mark, self.show_output);
        let write = async move {
            // Ignore write errors: if the process has already exited, its exit status shows why.
            let _ = stdin.write_all(program.as_bytes()).await;
            drop(program);
            let _ = stdin.shutdown().await;
            std::future::pending::<()>().await;
        };
        let show_line = |output: OutputStream, line: &[u8]| {
            let text = String::from_utf8_lossy(line);
            let line = printable(&redactor.apply(&text));
            observer.observe(Observation::OutputLine { id, output, line });
        };
        let exit = exit.shared();
        let announced = self.remote.read_process_id(stdout, exit.clone(), mark);
        let read_stdout = async {
            let (before, mut reader) = announced.await?;
            let greeting = match before {
                Preamble::Mark(greeting) => greeting,
                Preamble::End(printed) => return Ok(Err(printed)),
            };
            let mut lines = LineSplitter::default();
            loop {
                let chunk = reader.fill_buf().await?;
                if chunk.is_empty() {
                    break;
                }
                take(chunk);
                if show {
                    lines.take(chunk, |line| show_line(OutputStream::Stdout, line));
                }
                let length = chunk.len();
                reader.consume(length);
            }
            lines.finish(|line| show_line(OutputStream::Stdout, line));
            Ok::<_, std::io::Error>(Ok(greeting))
        };
        let read_stderr = async {
            let mut tail = Tail::new(mark);
            let mut lines = LineSplitter::default();
            let mut stderr = stderr;
            let mut buffer = vec![0; READ_BUFFER / 2];
            loop {
                let length = stderr.read(&mut buffer).await?;
                if length == 0 {
                    break;
                }
                tail.take(&buffer[..length]);
                if show {
                    lines.take(&buffer[..length], |line| {
                        if line != mark.as_bytes() {
                            show_line(OutputStream::Stderr, line);
                        }
                    });
                }
            }
            lines.finish(|line| show_line(OutputStream::Stderr, line));
            Ok::<_, std::io::Error>(tail.text())
        };
        let read = async { tokio::try_join!(read_stdout, read_stderr) };
        let read = tokio::select! {
            read = read => read,
            () = write => Err(std::io::Error::other("the writer ended")),
        };
        let status = exit.await;
        let (started, stderr) =
            read.map_err(|error| self.lost(ConnectionError::Io(Arc::new(error))))?;
        let status = status.map_err(|error| self.lost(error))?;
        let stderr = redactor.apply(&stderr).into_owned();
        match started {
            Ok(greeting) => Ok(Completion {
                status,
                stderr,
                greeting: printable_lines(&redactor.apply(greeting.trim())),
            }),
            Err(printed) => {
                let printed = printable(&redactor.apply(&format!("{printed} {stderr}")));
                Err(CommandError::NoShell {
                    dialect: self.remote.dialect,
                    status,
                    printed: printed.trim().to_owned(),
                })
            }
        }
    }
}

/// Removes control characters from each line.
fn printable_lines(text: &str) -> String {
    let lines: Vec<String> = text.lines().map(printable).collect();
    lines.join("\n")
}

/// The standard output of a process.
type Stdout = BufReader<Box<dyn AsyncRead + Send + Unpin>>;

/// A future that reads standard output up to the marker and the process id.
type Announcement = BoxFuture<'static, std::io::Result<(Preamble, Option<u32>, Stdout)>>;

/// The remote process group of a command. Terminated on drop if the command has not finished.
pub(crate) struct RemoteProcess {
    connection: Arc<dyn Connection>,
    dialect: Dialect,
    elevation: Elevation,
    /// The process id of the remote shell, once it is known.
    process_id: Option<u32>,
    /// The pending read of the process id. Stored here so that it survives cancellation, because
    /// the command may already be running.
    announcement: Option<Announcement>,
    is_finished: bool,
}

impl RemoteProcess {
    /// Starts tracking a process that is about to run.
    pub(crate) fn new(
        connection: Arc<dyn Connection>,
        dialect: Dialect,
        elevation: Elevation,
    ) -> Self {
        Self {
            connection,
            dialect,
            elevation,
            process_id: None,
            announcement: None,
            is_finished: false,
        }
    }

    /// Reads standard output up to the marker, and records the process id. Keeps `exit` alive
    /// during the read, because dropping it closes the channel.
    pub(crate) async fn read_process_id(
        &mut self,
        stdout: Box<dyn AsyncRead + Send + Unpin>,
        exit: impl Send + 'static,
        mark: &str,
    ) -> std::io::Result<(Preamble, Stdout)> {
        let mark = mark.to_owned();
        let announcement = Box::pin(async move {
            let mut reader = BufReader::with_capacity(READ_BUFFER, stdout);
            let mut process_id = None;
            let before = skip_to_mark(&mut reader, &mark, &mut process_id).await?;
            drop(exit);
            Ok((before, process_id, reader))
        });
        let announced = self.announcement.insert(announcement).await;
        self.announcement = None;
        let (before, process_id, reader) = announced?;
        self.process_id = process_id;
        Ok((before, reader))
    }

    /// Marks the process as finished, so that it is not terminated on drop.
    pub(crate) fn forget(&mut self) {
        self.is_finished = true;
    }

    /// Terminates the process group.
    pub(crate) async fn end(&mut self) {
        self.ending().await;
    }

    /// Returns a future that waits for the process id if necessary, then terminates the process
    /// group.
    fn ending(&mut self) -> impl Future<Output = ()> + use<> {
        self.is_finished = true;
        let (mut process_id, announcement) = (self.process_id, self.announcement.take());
        let connection = Arc::clone(&self.connection);
        let (dialect, elevation) = (self.dialect, self.elevation.clone());
        async move {
            if let Some(announcement) = announcement
                && let Ok(Ok((_, late, _))) =
                    tokio::time::timeout(TERMINATE_TIMEOUT, announcement).await
            {
                process_id = late;
            }
            if let Some(process_id) = process_id {
                let encoded = dialect.end_group(process_id, elevation.privilege);
                end_group(connection, &elevation, encoded).await;
            }
        }
    }
}

impl Drop for RemoteProcess {
    fn drop(&mut self) {
        if !self.is_finished
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(self.ending());
        }
    }
}

/// Runs a program that terminates a process group on the host.
async fn end_group(connection: Arc<dyn Connection>, elevation: &Elevation, encoded: Encoded) {
    let Encoded { line, program } = encoded;
    let end = async {
        let start = connection.exec(&line).map_err(|source| {
            let command = "kill".to_owned();
            CommandError::Connection { command, source }
        });
        let Ok(mut process) = elevation.start("kill", start).await else {
            return;
        };
        let _ = process.stdin.write_all(program.as_bytes()).await;
        let _ = process.stdin.shutdown().await;
        let mut sink = Vec::new();
        let _ = process.stdout.read_to_end(&mut sink).await;
        let _ = process.exit.await;
    };
    // Best effort: the connection itself may be broken.
    let _ = tokio::time::timeout(TERMINATE_TIMEOUT, end).await;
}

/// Output that precedes the program's own output.
pub(crate) enum Preamble {
    /// The text before the marker.
    Mark(String),
    /// All text in the stream, if it ended without a marker.
    End(String),
}

/// Reads up to and including the line that contains the marker.
pub(crate) async fn skip_to_mark<R: AsyncRead + Unpin>(
    reader: &mut BufReader<R>,
    mark: &str,
    process_id: &mut Option<u32>,
) -> std::io::Result<Preamble> {
    let mut printed = String::new();
    loop {
        let mut line = Vec::new();
        let mut limited = (&mut *reader).take(MAX_LINE as u64);
        let length = limited.read_until(b'\n', &mut line).await?;
        let text = String::from_utf8_lossy(&line);
        // A greeting may lack a final newline, so the marker can start in the middle of a line.
        if let Some((before, id)) = text.split_once(mark) {
            *process_id = id.trim().parse().ok();
            printed.push_str(before);
            return Ok(Preamble::Mark(printed));
        }
        if printed.len() < 2000 {
            printed.push_str(&text);
        }
        if length == 0 {
            return Ok(Preamble::End(printed));
        }
    }
}

/// Splits a byte stream into lines, and truncates overlong lines.
#[derive(Default)]
struct LineSplitter {
    rest: Vec<u8>,
}

impl LineSplitter {
    fn take(&mut self, bytes: &[u8], mut line: impl FnMut(&[u8])) {
        for piece in pieces(bytes) {
            let complete = piece.strip_suffix(b"\n");
            let room = (64_usize << 10).saturating_sub(self.rest.len());
            let kept = complete.unwrap_or(piece);
            self.rest.extend_from_slice(&kept[..kept.len().min(room)]);
            if complete.is_some() {
                line(&self.rest);
                self.rest.clear();
            }
        }
    }

    fn finish(&mut self, mut line: impl FnMut(&[u8])) {
        if !self.rest.is_empty() {
            line(&self.rest);
            self.rest.clear();
        }
    }
}

/// The tail of standard error, without the text before the marker.
struct Tail<'a> {
    mark: &'a str,
    bytes: std::collections::VecDeque<u8>,
}

impl<'a> Tail<'a> {
    fn new(mark: &'a str) -> Self {
        Self {
            mark,
            bytes: std::collections::VecDeque::new(),
        }
    }

    fn take(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
        let excess = self.bytes.len().saturating_sub(STDERR_TAIL);
        self.bytes.drain(..excess);
    }

    fn text(mut self) -> String {
        let text = String::from_utf8_lossy(self.bytes.make_contiguous()).into_owned();
        match text.split_once(self.mark) {
            Some((_, after)) => after.trim_start_matches(['\r', '\n']).to_owned(),
            None => text,
        }
    }
}
