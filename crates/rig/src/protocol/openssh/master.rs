//! A control master: an `ssh` process that holds a connection and opens sessions on request.

use std::convert::Infallible;
use std::ffi::OsString;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::process::{Child, ChildStderr};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

use super::classify::{self, SshOutput};
use super::directory::Directory;
use super::mux;
use crate::connection::LoginNotices;
use crate::protocol::console::{self, Console, NeedsTerminal};
use crate::retry::Backoff;
use crate::sys::{self, OwnGroup as _};

/// Maximum number of bytes read from the end of a log.
const MAX_LOG_READ: u64 = 256 << 10;
/// Log size above which the log is truncated.
const MAX_LOG_SIZE: u64 = 1 << 20;
/// Time to wait at each stage of a master's shutdown before escalating.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);
/// Initial polling interval while waiting for the control socket.
const FIRST_POLL_INTERVAL: Duration = Duration::from_millis(4);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(60);

/// Parameters for starting a master.
pub(super) struct Start {
    pub(super) program: PathBuf,
    pub(super) arguments: Vec<OsString>,
    pub(super) environment: Vec<(OsString, OsString)>,
    pub(super) socket: PathBuf,
    pub(super) log: PathBuf,
    pub(super) limit: Duration,
    /// The terminal for a ProxyCommand, if it may use one.
    pub(super) console: Option<Console>,
    /// The server as `address:port`, for `notices`.
    pub(super) target: String,
    pub(super) notices: LoginNotices,
}

/// The reason why a master failed to start.
#[derive(Debug)]
pub(super) enum StartError {
    /// The program could not be spawned.
    Program(io::Error),
    /// The process exited with this output.
    Ended(SshOutput),
    /// The control socket was not ready in time.
    TimedOut(SshOutput),
    /// The ProxyCommand wants the terminal, but cannot have it.
    NeedsTerminal,
}

/// A running master. Dropping it terminates the process.
#[derive(Debug)]
pub(super) struct Master {
    socket: PathBuf,
    /// The log file, or `None` for a master that the user started.
    log: Option<PathBuf>,
    /// The log lines that describe the login.
    login: String,
    /// The exit reason, set when the process exits.
    gone: Option<watch::Receiver<Option<String>>>,
    /// Requests shutdown. Dropping the sender has the same effect.
    end: Option<mpsc::Sender<()>>,
    /// Number of open sessions and streams.
    open: AtomicUsize,
}

/// A guard that keeps a master alive while a session or stream is open.
#[derive(Debug)]
pub(super) struct MasterGuard(Arc<Master>);

impl Drop for MasterGuard {
    fn drop(&mut self) {
        self.0.open.fetch_sub(1, Ordering::AcqRel);
    }
}

impl std::ops::Deref for MasterGuard {
    type Target = Master;

    fn deref(&self) -> &Master {
        &self.0
    }
}

impl Master {
    /// Starts a master and waits until its control socket responds.
    pub(super) async fn start(
        start: Start,
        directory: Arc<Directory>,
    ) -> Result<Arc<Self>, StartError> {
        let mut running = Running::spawn(&start, directory).map_err(StartError::Program)?;
        let stderr = Arc::clone(&running.stderr);
        let is_ready = tokio::select! {
            biased;
            _ = running.child.wait() => None,
            is_ready = responds(&start.socket, start.limit) => Some(is_ready),
            NeedsTerminal = console::attend(start.console.as_ref(), running.process) => {
                return Err(StartError::NeedsTerminal);
            }
            never = show_pending_messages(&start, &stderr) => match never {},
        };
        match is_ready {
            Some(true) => {}
            None => return Err(StartError::Ended(running.ssh_output().await)),
            Some(false) => {
                running.end().await;
                return Err(StartError::TimedOut(running.ssh_output().await));
            }
        }
        // The rest of the login log is no longer needed.
        let login = classify::login_lines(&read(&start.log, 0));
        empty(&start.log, 0);
        let (end, ended) = mpsc::channel(1);
        let (exit_sender, gone) = watch::channel(None);
        tokio::spawn(running.supervise(ended, exit_sender));
        Ok(Arc::new(Self {
            socket: start.socket,
            log: Some(start.log),
            login,
            gone: Some(gone),
            end: Some(end),
            open: AtomicUsize::new(0),
        }))
    }

    /// Attaches to a user-started master, if it responds. Launchpad never terminates such a master.
    pub(super) async fn attach_existing(socket: &Path) -> Option<Arc<Self>> {
        let responds = socket.exists() && mux::process_of(socket).await.is_some();
        responds.then(|| {
            Arc::new(Self {
                socket: socket.to_owned(),
                log: None,
                login: String::new(),
                gone: None,
                end: None,
                open: AtomicUsize::new(0),
            })
        })
    }

    /// Returns a guard for a session or stream that is about to be opened.
    pub(super) fn hold(self: &Arc<Self>) -> MasterGuard {
        if self.open.fetch_add(1, Ordering::AcqRel) == 0
            && let Some(log) = &self.log
        {
            empty(log, MAX_LOG_SIZE);
        }
        MasterGuard(Arc::clone(self))
    }

    /// Returns the log lines that describe the login.
    pub(super) fn login(&self) -> &str {
        &self.login
    }

    pub(super) fn socket(&self) -> &Path {
        &self.socket
    }

    /// Returns whether the master appears to be running, without contacting it.
    pub(super) fn is_running(&self) -> bool {
        self.gone
            .as_ref()
            .is_none_or(|gone| gone.borrow().is_none())
            && self.socket.exists()
    }

    /// Returns whether the master responds to an alive check.
    pub(super) async fn is_alive(&self) -> bool {
        self.is_running() && mux::process_of(&self.socket).await.is_some()
    }

    /// Returns the exit reason. Waits briefly in case the master is still exiting.
    pub(super) async fn exit_reason(&self) -> String {
        let Some(gone) = &self.gone else {
            return "the master of `ssh` that is not ours ended".to_owned();
        };
        let mut gone = gone.clone();
        let known = tokio::time::timeout(SHUTDOWN_TIMEOUT, gone.wait_for(Option::is_some)).await;
        match known {
            Ok(Ok(reason)) => reason.clone(),
            _ => None,
        }
        .unwrap_or_else(|| "`ssh` does not answer".to_owned())
    }

    /// Returns the size of the log in bytes.
    pub(super) fn log_length(&self) -> u64 {
        let length = self.log.as_ref().and_then(|log| log.metadata().ok());
        length.map_or(0, |metadata| metadata.len())
    }

    /// Returns the contents of the log, starting at the given byte offset.
    pub(super) fn log_from(&self, offset: u64) -> String {
        self.log
            .as_deref()
            .map_or_else(String::new, |log| read(log, offset))
    }

    /// Terminates the master and waits for it to exit.
    pub(super) async fn close(&self) {
        let (Some(end), Some(gone)) = (&self.end, &self.gone) else {
            return;
        };
        // The channel is full if shutdown was already requested, and closed if the master exited.
        let _ = end.try_send(());
        let mut gone = gone.clone();
        // The supervisor task takes at most three times `SHUTDOWN_TIMEOUT`, including the kill.
        let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT * 4, gone.wait_for(Option::is_some)).await;
    }
}

/// Polls a control socket until it responds. Returns `false` on timeout.
async fn responds(socket: &Path, limit: Duration) -> bool {
    let backoff = Backoff {
        first: FIRST_POLL_INTERVAL,
        longest: MAX_POLL_INTERVAL,
        deadline: limit,
        ..Backoff::default()
    };
    let probe = || async {
        match socket.exists() && mux::process_of(socket).await.is_some() {
            true => Ok(()),
            false => Err(()),
        }
    };
    backoff.retry(probe, |()| true, |_, _, ()| {}).await.is_ok()
}

/// Shows each message after which the server stays silent.
async fn show_pending_messages(start: &Start, stderr: &Mutex<Vec<u8>>) -> Infallible {
    let period = LoginNotices::DELAY / 2;
    let mut polls = tokio::time::interval_at(tokio::time::Instant::now() + period, period);
    polls.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let (mut before, mut shown) = (None, None);
    loop {
        polls.tick().await;
        let message = classify::pending_message(&output_so_far(&start.log, stderr));
        // A console already shows everything that `ssh` prints.
        let is_due = start.console.is_none() && message == before && message != shown;
        if let Some(text) = message.as_ref().filter(|_| is_due) {
            start.notices.show(&start.target, text);
            shown.clone_from(&message);
        }
        before = message;
    }
}

fn output_so_far(log: &Path, stderr: &Mutex<Vec<u8>>) -> SshOutput {
    let stderr = stderr.lock().unwrap_or_else(PoisonError::into_inner);
    SshOutput {
        log: read(log, 0),
        stderr: String::from_utf8_lossy(&stderr).into_owned(),
    }
}

/// The process of a master. Killed on drop.
struct Running {
    child: Child,
    process: Option<u32>,
    stderr: Arc<Mutex<Vec<u8>>>,
    reader: Option<JoinHandle<()>>,
    socket: PathBuf,
    log: PathBuf,
    directory: Arc<Directory>,
}

impl Running {
    fn spawn(start: &Start, directory: Arc<Directory>) -> io::Result<Self> {
        let mut child = tokio::process::Command::new(&start.program)
            .args(&start.arguments)
            .env_clear()
            .envs(start.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            // Use a separate process group so that only launchpad receives Ctrl-C.
            .in_own_group()
            .kill_on_drop(true)
            .spawn()?;
        let process = child.id();
        if let Some(process) = process {
            directory.keep(process);
        }
        let stderr = Arc::default();
        let reader = child.stderr.take().map(|stream| {
            tokio::spawn(capture_stderr(
                stream,
                Arc::clone(&stderr),
                start.console.clone(),
            ))
        });
        Ok(Self {
            child,
            process,
            stderr,
            reader,
            socket: start.socket.clone(),
            log: start.log.clone(),
            directory,
        })
    }

    /// Supervises a master until it exits or shutdown is requested.
    async fn supervise(
        mut self,
        mut end: mpsc::Receiver<()>,
        exit_sender: watch::Sender<Option<String>>,
    ) {
        let ended_here = tokio::select! {
            _ = self.child.wait() => false,
            // Shutdown was requested, or the `Master` was dropped.
            _ = end.recv() => true,
        };
        let reason = if ended_here {
            self.end().await;
            "it was closed locally".to_owned()
        } else {
            classify::last_message(&self.ssh_output().await)
        };
        // There may be no receivers left.
        let _ = exit_sender.send(Some(reason));
    }

    /// Stops the process, escalating from a terminate request to SIGTERM and then SIGKILL.
    async fn end(&mut self) {
        let asked = mux::terminate(&self.socket);
        let left = async {
            let _ = asked.await;
            self.child.wait().await
        };
        if tokio::time::timeout(SHUTDOWN_TIMEOUT, left).await.is_ok() {
            return;
        }
        if let Some(process) = self.child.id() {
            // SIGTERM lets `ssh` terminate its child processes; SIGKILL does not.
            let _ = sys::terminate(process);
        }
        if tokio::time::timeout(SHUTDOWN_TIMEOUT, self.child.wait())
            .await
            .is_err()
        {
            // Last resort; ignore errors.
            let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, self.child.kill()).await;
        }
    }

    /// Returns the output of the exited process.
    async fn ssh_output(&mut self) -> SshOutput {
        if let Some(reader) = self.reader.take() {
            // A surviving child process may keep stderr open.
            let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT / 4, reader).await;
        }
        output_so_far(&self.log, &self.stderr)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(process) = self.process {
            self.directory.forget(process);
        }
        // The files may not exist.
        let _ = std::fs::remove_file(&self.socket);
        let _ = std::fs::remove_file(&self.log);
    }
}

/// Captures the start of stderr and discards the rest.
async fn capture_stderr(
    mut stream: ChildStderr,
    kept: Arc<Mutex<Vec<u8>>>,
    console: Option<Console>,
) {
    let mut buffer = [0; 1024];
    while let Ok(length @ 1..) = stream.read(&mut buffer).await {
        console.iter().for_each(|it| it.show(&buffer[..length]));
        let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
        let room = (16_usize << 10).saturating_sub(kept.len());
        kept.extend_from_slice(&buffer[..length.min(room)]);
    }
}

/// Reads the tail of a log, starting no earlier than the given byte offset.
fn read(path: &Path, offset: u64) -> String {
    let open = || -> io::Result<Vec<u8>> {
        let mut file = std::fs::File::open(path)?;
        let length = file.metadata()?.len();
        let start = offset.max(length.saturating_sub(MAX_LOG_READ));
        file.seek(SeekFrom::Start(start))?;
        let mut bytes = Vec::new();
        file.take(MAX_LOG_READ).read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    // `ssh` does not create the log if it rejects its options.
    String::from_utf8_lossy(&open().unwrap_or_default()).into_owned()
}

/// Truncates a log that exceeds `longest` bytes. Safe because `ssh` opens the log in append mode.
fn empty(path: &Path, longest: u64) {
    if path
        .metadata()
        .is_ok_and(|metadata| metadata.len() > longest)
        && let Ok(file) = std::fs::OpenOptions::new().write(true).open(path)
    {
        // Best effort: an untruncated log only wastes memory.
        let _ = file.set_len(0);
    }
}
