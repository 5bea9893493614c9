//! Drives a remote command: sends its input in chunks, and polls for output until it exits.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;

use super::http::RequestError;
use super::shell::Shell;
use super::soap::{self, Request, Signal};
use crate::connection::{ConnectionError, ExitStatus, Process};

/// Maximum input size per message. Including encoding and envelope overhead, this fits within the
/// default `MaxEnvelopeSizekb` of 500.
const MAX_INPUT: usize = 360_000;
/// Maximum input size per message for hosts with a lower limit.
const SMALL_INPUT: usize = 100_000;
/// Buffer size of each output stream.
const OUTPUT: usize = 256 << 10;

/// Time to wait for input before polling for output. Sending and polling concurrently requires a
/// second connection, and therefore a second login.
const GRACE: Duration = Duration::from_millis(20);
/// Maximum time to delay polling for output while the first input chunk is being sent. A command
/// may stop reading input until its output is consumed.
const FIRST_INPUT: Duration = Duration::from_secs(1);

/// Progress of the first input chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Input {
    /// No input has been written yet.
    Awaited,
    /// The first chunk is being sent.
    Sent,
    /// The host has received the first chunk.
    Taken,
}

struct Running {
    shell: Arc<Shell>,
    command: String,
}

/// Spawns a task that drives a command, and returns the command's streams. Each message on
/// `interrupts` sends Ctrl-C.
pub(super) fn spawn(shell: Arc<Shell>, command: String, interrupts: mpsc::Receiver<()>) -> Process {
    let (stdin, input) = duplex(MAX_INPUT);
    let (output, stdout) = duplex(OUTPUT);
    let (errors, stderr) = duplex(OUTPUT);
    let (sender, receiver) = oneshot::channel();
    shell.begin();
    let running = Running { shell, command };
    tokio::spawn(running.run((input, output, errors), interrupts, sender));
    let exit = async move {
        receiver.await.unwrap_or_else(|_gone| {
            Err(ConnectionError::Lost {
                reason: "it was closed locally".to_owned(),
            })
        })
    };
    Process {
        stdin: Box::new(stdin),
        stdout: Box::new(stdout),
        stderr: Box::new(stderr),
        exit: exit.boxed(),
    }
}

/// Converts a failed request into a [`ConnectionError`].
pub(super) fn explain(failure: RequestError) -> ConnectionError {
    let reason = failure.to_string();
    match failure {
        RequestError::Fault(fault) if fault.is_quota() => ConnectionError::Quota { reason },
        _ => ConnectionError::Lost { reason },
    }
}

impl Running {
    async fn run(
        self,
        (input, stdout, stderr): (DuplexStream, DuplexStream, DuplexStream),
        mut interrupts: mpsc::Receiver<()>,
        mut sender: oneshot::Sender<Result<ExitStatus, ConnectionError>>,
    ) {
        let (progress_sender, progress_receiver) = watch::channel(Input::Awaited);
        let feeding = self.feed(input, &progress_sender);
        let receiving = async {
            let mut receiver = progress_receiver;
            let sent = receiver.wait_for(|input| *input != Input::Awaited);
            if timeout(GRACE, sent).await.is_ok() {
                // After the timeout, poll for output even if the input is still being sent.
                let _ = timeout(
                    FIRST_INPUT,
                    receiver.wait_for(|input| *input == Input::Taken),
                )
                .await;
            }
            self.forward_output(stdout, stderr).await
        };
        tokio::pin!(feeding, receiving);
        let mut is_fed = false;
        let ended = loop {
            tokio::select! {
                ended = &mut receiving => break Some(ended),
                fed = &mut feeding, if !is_fed => match fed {
                    Ok(()) => is_fed = true,
                    Err(failure) => break Some(Err(failure)),
                },
                Some(()) = interrupts.recv() => self.signal(Signal::Interrupt).await,
                () = sender.closed() => break None,
            }
        };
        let Some(ended) = ended else {
            // The caller has dropped the command: interrupt it, and give it time to exit.
            self.signal(Signal::Interrupt).await;
            let interrupt_grace = self.shell.pool.interrupt_grace();
            // Send the terminate signal even if the command has exited.
            let _ = timeout(interrupt_grace, &mut receiving).await;
            self.signal(Signal::Terminate).await;
            self.shell.end();
            return;
        };
        self.shell.end();
        // The caller may have dropped the receiver in the meantime.
        let _ = sender.send(ended.map_err(explain));
        // A finished command counts against the quota until it is signalled or its shell is
        // deleted. Most shells run a single command, so defer this release to save a request, and
        // release the previous command instead.
        if let Some(before) = self.shell.defer_release(&self.command) {
            self.signal_to(&before, Signal::Terminate).await;
        }
    }

    async fn signal(&self, signal: Signal) {
        self.signal_to(&self.command, signal).await;
    }

    /// Sends a signal. Ignores errors, because the command or the connection may be gone.
    async fn signal_to(&self, command: &str, signal: Signal) {
        let request = Request::Signal {
            shell: &self.shell.id,
            command,
            signal,
        };
        let _ = self.shell.pool.send(request).await;
    }

    /// Forwards output until the command exits, and returns its exit status.
    async fn forward_output(
        &self,
        mut stdout: DuplexStream,
        mut stderr: DuplexStream,
    ) -> Result<ExitStatus, RequestError> {
        loop {
            let request = Request::Receive {
                shell: &self.shell.id,
                command: &self.command,
            };
            let answer = match self.shell.pool.send(request).await {
                // No output yet.
                Err(RequestError::Fault(fault)) if fault.is_timeout() => continue,
                answer => answer?,
            };
            let output = soap::output_of(&answer)?;
            // Ignore write errors: the caller may have dropped either stream.
            let _ = tokio::join!(
                stdout.write_all(&output.stdout),
                stderr.write_all(&output.stderr)
            );
            if let Some(status) = output.status {
                return Ok(ExitStatus::Code(status));
            }
        }
    }

    /// Forwards input to the command, followed by EOF.
    async fn feed(
        &self,
        mut input: DuplexStream,
        sender: &watch::Sender<Input>,
    ) -> Result<(), RequestError> {
        let mut most = MAX_INPUT;
        let mut held = Vec::new();
        let mut is_end = false;
        while !is_end {
            is_end = gather(&mut input, &mut held).await;
            if *sender.borrow() == Input::Awaited {
                sender.send_replace(Input::Sent);
            }
            let mut left = held.as_slice();
            loop {
                let (piece, rest) = left.split_at(left.len().min(most));
                let request = Request::Send {
                    shell: &self.shell.id,
                    command: &self.command,
                    input: piece,
                    is_end: is_end && rest.is_empty(),
                };
                let answer = self.shell.pool.send(request).await;
                sender.send_replace(Input::Taken);
                match answer {
                    Ok(_) => left = rest,
                    Err(RequestError::Fault(fault))
                        if fault.is_too_large() && most > SMALL_INPUT =>
                    {
                        most = SMALL_INPUT;
                        continue;
                    }
                    // The host may have accepted the chunk, so a retry could duplicate it.
                    Err(RequestError::Fault(fault)) if fault.is_timeout() => {
                        let reason = "the command does not read its input".to_owned();
                        return Err(RequestError::Lost(reason));
                    }
                    // The command has exited or closed its input.
                    Err(RequestError::Fault(_)) => return Ok(()),
                    Err(failure) => return Err(failure),
                }
                if left.is_empty() {
                    break;
                }
            }
            held.clear();
        }
        Ok(())
    }
}

/// Waits for input, then reads all available bytes. Returns whether EOF was reached.
async fn gather(input: &mut DuplexStream, held: &mut Vec<u8>) -> bool {
    held.reserve(64 << 10);
    // Reading from an in-memory pipe cannot fail.
    if input.read_buf(held).await.unwrap_or_default() == 0 {
        return true;
    }
    // Callers often write several chunks in a row, or close the stream right after a write.
    // Combining these into one message saves a round trip.
    while held.len() < MAX_INPUT {
        tokio::task::yield_now().await;
        let mut reading = std::pin::pin!(input.read_buf(held));
        match futures_util::poll!(&mut reading) {
            Poll::Ready(Ok(0) | Err(_)) => return true,
            Poll::Ready(Ok(_)) => {}
            Poll::Pending => return false,
        }
    }
    false
}
