//! A command on a host: its input goes there in pieces, its output is asked for until it ends.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;

use super::lane::Refusal;
use super::shell::Shell;
use super::soap::{self, Request, Signal};
use crate::connection::{ConnectionError, ExitStatus, Process};

/// How much input goes in one message: with what is around it, as much as a stock host takes
/// (`MaxEnvelopeSizekb`, 500).
const LARGEST_INPUT: usize = 360_000;
/// The same for hosts that take less.
const SMALL_INPUT: usize = 100_000;
/// How much output is buffered.
const OUTPUT: usize = 256 << 10;

/// How long output is not asked for, in case there is input. Both at the same time take two connections, and each
/// costs a login.
const GRACE: Duration = Duration::from_millis(20);
/// How long the first piece of input may take before output is asked for all the same: a command may take no more
/// before its output is read.
const FIRST_INPUT: Duration = Duration::from_secs(1);

/// How far the input of a command is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Input {
    /// There was none.
    Awaited,
    /// The first piece is on its way.
    Sent,
    /// The host has the first piece.
    Taken,
}

/// A command that runs on a host.
struct Running {
    shell: Arc<Shell>,
    command: String,
}

/// Manages a command; returns its streams. Each message on `interrupts` interrupts it.
pub(super) fn attend(
    shell: Arc<Shell>,
    command: String,
    interrupts: mpsc::Receiver<()>,
) -> Process {
    let (stdin, input) = duplex(LARGEST_INPUT);
    let (output, stdout) = duplex(OUTPUT);
    let (errors, stderr) = duplex(OUTPUT);
    let (tell, told) = oneshot::channel();
    shell.begin();
    let running = Running { shell, command };
    tokio::spawn(running.run((input, output, errors), interrupts, tell));
    let exit = async move {
        told.await.unwrap_or_else(|_gone| {
            Err(ConnectionError::Lost {
                reason: "it was closed here".to_owned(),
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

/// Returns what a refusal means for a command.
pub(super) fn explain(refusal: Refusal) -> ConnectionError {
    let reason = refusal.to_string();
    match refusal {
        Refusal::Fault(fault) if fault.is_quota() => ConnectionError::Quota { reason },
        _ => ConnectionError::Lost { reason },
    }
}

impl Running {
    async fn run(
        self,
        (input, stdout, stderr): (DuplexStream, DuplexStream, DuplexStream),
        mut interrupts: mpsc::Receiver<()>,
        mut tell: oneshot::Sender<Result<ExitStatus, ConnectionError>>,
    ) {
        let (tell_input, input_told) = watch::channel(Input::Awaited);
        let feeding = self.feed(input, &tell_input);
        let hearing = async {
            let mut told = input_told;
            let sent = told.wait_for(|input| *input != Input::Awaited);
            if timeout(GRACE, sent).await.is_ok() {
                // Then request output, even if the input is still being sent.
                let _ = timeout(FIRST_INPUT, told.wait_for(|input| *input == Input::Taken)).await;
            }
            self.hear(stdout, stderr).await
        };
        tokio::pin!(feeding, hearing);
        let mut is_fed = false;
        let ended = loop {
            tokio::select! {
                ended = &mut hearing => break Some(ended),
                fed = &mut feeding, if !is_fed => match fed {
                    Ok(()) => is_fed = true,
                    Err(refusal) => break Some(Err(refusal)),
                },
                Some(()) = interrupts.recv() => self.signal(Signal::Interrupt).await,
                () = tell.closed() => break None,
            }
        };
        let Some(ended) = ended else {
            // The caller has dropped the command: interrupt it, and give it time to exit.
            self.signal(Signal::Interrupt).await;
            let patience = self.shell.lanes.patience();
            // Whether it has ended or not, terminate it.
            let _ = timeout(patience, &mut hearing).await;
            self.signal(Signal::Terminate).await;
            self.shell.end();
            return;
        };
        self.shell.end();
        // The caller may have dropped it in the meantime.
        let _ = tell.send(ended.map_err(explain));
        // A command keeps its place until it is signalled, or its shell is deleted. The last one waits for that: most
        // shells run only one.
        if let Some(before) = self.shell.leave(&self.command) {
            self.signal_to(&before, Signal::Terminate).await;
        }
    }

    async fn signal(&self, signal: Signal) {
        self.signal_to(&self.command, signal).await;
    }

    /// Best effort: the command may have ended, or the connection.
    async fn signal_to(&self, command: &str, signal: Signal) {
        let request = Request::Signal {
            shell: &self.shell.id,
            command,
            signal,
        };
        let _ = self.shell.lanes.ask(request).await;
    }

    /// Forwards output until the command has ended; returns its status.
    async fn hear(
        &self,
        mut stdout: DuplexStream,
        mut stderr: DuplexStream,
    ) -> Result<ExitStatus, Refusal> {
        loop {
            let request = Request::Receive {
                shell: &self.shell.id,
                command: &self.command,
            };
            let answer = match self.shell.lanes.ask(request).await {
                // No output yet.
                Err(Refusal::Fault(fault)) if fault.is_time_out() => continue,
                answer => answer?,
            };
            let output = soap::output_of(&answer)?;
            // The caller may have dropped a stream that it does not need.
            let _ = tokio::join!(
                stdout.write_all(&output.stdout),
                stderr.write_all(&output.stderr)
            );
            if let Some(status) = output.status {
                return Ok(ExitStatus::Code(status));
            }
        }
    }

    /// Sends what is written to the command, and its end.
    async fn feed(
        &self,
        mut input: DuplexStream,
        tell: &watch::Sender<Input>,
    ) -> Result<(), Refusal> {
        let mut most = LARGEST_INPUT;
        let mut held = Vec::new();
        let mut is_end = false;
        while !is_end {
            is_end = gather(&mut input, &mut held).await;
            if *tell.borrow() == Input::Awaited {
                tell.send_replace(Input::Sent);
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
                let answer = self.shell.lanes.ask(request).await;
                tell.send_replace(Input::Taken);
                match answer {
                    Ok(_) => left = rest,
                    Err(Refusal::Fault(fault)) if fault.is_size() && most > SMALL_INPUT => {
                        most = SMALL_INPUT;
                        continue;
                    }
                    // Whether it was taken is not known: sending it again could double it.
                    Err(Refusal::Fault(fault)) if fault.is_time_out() => {
                        let reason = "the command does not read its input".to_owned();
                        return Err(Refusal::Lost(reason));
                    }
                    // The command has ended, or has closed its input.
                    Err(Refusal::Fault(_)) => return Ok(()),
                    Err(refusal) => return Err(refusal),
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

/// Waits for input and takes all that is there; returns whether that was the end.
async fn gather(input: &mut DuplexStream, held: &mut Vec<u8>) -> bool {
    held.reserve(64 << 10);
    // A local pipe has no errors; it only ends.
    if input.read_buf(held).await.unwrap_or_default() == 0 {
        return true;
    }
    // Callers often write several pieces in a row, or close the stream right after one. Sending them in one
    // message saves a round trip.
    while held.len() < LARGEST_INPUT {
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
