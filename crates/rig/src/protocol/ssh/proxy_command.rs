//! Runs the user's ProxyCommand as the transport to a host.

use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::process::{Child, ChildStderr, Command};
use tokio::sync::{Mutex as AsyncMutex, watch};

use crate::connection::{ByteStream, ConnectError};
use crate::protocol::console::Console;
use crate::protocol::held::Held;
use crate::sys::{self, OwnGroup as _};

/// Number of trailing stderr bytes to keep.
const MAX_STDERR_LEN: usize = 4 << 10;

/// Timeout for reading the remaining stderr output after the transport has closed.
const STDERR_TIMEOUT: Duration = Duration::from_secs(1);

/// Number of trailing stderr lines in an error. A login address is often followed by an explanation.
const MAX_LINES: usize = 3;

/// A running ProxyCommand.
pub(super) struct Running {
    pub(super) process_id: Option<u32>,
    pub(super) stderr: ProxyStderr,
    child: Arc<AsyncMutex<Child>>,
}

impl Running {
    /// Returns `false` if the shell has exited because it cannot find or execute the program.
    pub(super) async fn has_started(&self) -> bool {
        let mut child = self.child.lock().await;
        let status = tokio::time::timeout(STDERR_TIMEOUT, child.wait()).await;
        !matches!(status, Ok(Ok(status)) if matches!(status.code(), Some(126 | 127)))
    }
}

/// The tail of a proxy command's stderr.
#[derive(Clone, Default)]
pub(super) struct ProxyStderr(Arc<StderrBuffer>);

#[derive(Default)]
struct StderrBuffer {
    text: Mutex<Vec<u8>>,
    is_complete: watch::Sender<bool>,
}

impl ProxyStderr {
    /// Returns the last non-empty lines, if any. Waits for EOF first, because the command can exit
    /// before its stderr has been read.
    pub(super) async fn last_lines(&self) -> Option<String> {
        let mut is_complete = self.0.is_complete.subscribe();
        // If the command is still running, assume it prints its error before the timeout.
        let _ = tokio::time::timeout(
            STDERR_TIMEOUT,
            is_complete.wait_for(|is_complete| *is_complete),
        )
        .await;
        let bytes = self.0.text.lock().unwrap_or_else(PoisonError::into_inner);
        let text = String::from_utf8_lossy(&bytes);
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let lines = Vec::from_iter(lines.map(crate::observer::printable));
        lines.rchunks(MAX_LINES).next().map(|last| last.join("; "))
    }

    fn add(&self, bytes: &[u8]) {
        let mut kept = self.0.text.lock().unwrap_or_else(PoisonError::into_inner);
        kept.extend_from_slice(bytes);
        let surplus = kept.len().saturating_sub(MAX_STDERR_LEN);
        kept.drain(..surplus);
    }
}

/// Starts a command whose stdin and stdout carry the connection to `target`.
pub(super) fn start(
    command: &str,
    shell: Option<&str>,
    target: &str,
    console: Option<&Console>,
) -> Result<(Box<dyn ByteStream>, Running), ConnectError> {
    let failed = |reason: String| ConnectError::ProxyCommand {
        target: target.to_owned(),
        reason,
        has_started: false,
    };
    // Like ssh, use the user's shell and `exec` the command.
    let mut child = Command::from(sys::local_shell(shell, &format!("{}{command}", sys::EXEC)))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        // Use a separate process group so that only launchpad receives Ctrl-C.
        .in_own_group()
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| failed(error.to_string()))?;
    let missing = || failed("a stream is missing".to_owned());
    let stdin = child.stdin.take().ok_or_else(missing)?;
    let stdout = child.stdout.take().ok_or_else(missing)?;
    let stderr = child.stderr.take().ok_or_else(missing)?;
    let kept = ProxyStderr::default();
    tokio::spawn(capture_stderr(stderr, kept.clone(), console.cloned()));
    let running = Running {
        process_id: child.id(),
        stderr: kept,
        child: Arc::new(AsyncMutex::new(child)),
    };
    // Dropping both values kills the command.
    let stream = Held::new(tokio::io::join(stdout, stdin), Arc::clone(&running.child));
    Ok((Box::new(stream), running))
}

/// Captures the command's stderr until EOF.
async fn capture_stderr(mut stderr: ChildStderr, kept: ProxyStderr, console: Option<Console>) {
    let mut buffer = [0; 1024];
    while let Ok(read @ 1..) = stderr.read(&mut buffer).await {
        kept.add(&buffer[..read]);
        console.iter().for_each(|it| it.show(&buffer[..read]));
    }
    kept.0.is_complete.send_replace(true);
}
