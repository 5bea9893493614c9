//! Lets signals interrupt blocking operations.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::error::CliError;
use crate::world::World;

/// Runs `work`, which may block indefinitely, on a blocking thread. A signal aborts the wait.
pub(crate) async fn interruptible<T: Send + 'static>(
    world: &mut World,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, CliError> {
    let work = tokio::task::spawn_blocking(work);
    tokio::select! {
        done = work => done.map_err(|error| CliError::Local {
            what: "failed while waiting for input".to_owned(),
            source: error.into(),
        }),
        Some(signal) = next_signal(&mut world.signals) => Err(CliError::Interrupted(signal)),
    }
}

/// Like [`interruptible`], for synchronous code. The signal stays in the queue.
pub(crate) fn until_signal<T: Send + 'static>(
    world: &World,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    const POLL_INTERVAL: Duration = Duration::from_millis(50);
    let (sender, result) = mpsc::channel();
    std::thread::spawn(move || sender.send(work()));
    let wait = || loop {
        match result.recv_timeout(POLL_INTERVAL) {
            Ok(result) => return result,
            Err(RecvTimeoutError::Timeout) if world.signals.is_empty() => {}
            Err(_) => return Err(io::Error::other("interrupted")),
        }
    };
    // The runtime must keep running, because one of its tasks receives the signals.
    match Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        true => tokio::task::block_in_place(wait),
        false => wait(),
    }
}

/// Checks for a signal before an input is reported as invalid. Ctrl-C also kills the writer of a
/// pipe, and the end of the input can arrive just before the signal.
pub(crate) async fn interruption(world: &mut World) -> Option<CliError> {
    const DELIVERY: Duration = Duration::from_millis(50);
    let signal = tokio::time::timeout(DELIVERY, world.signals.recv()).await;
    signal.ok()?.map(CliError::Interrupted)
}

/// Waits for the next signal. Never completes if the channel is closed.
pub(crate) async fn next_signal(signals: &mut UnboundedReceiver<i32>) -> Option<i32> {
    match signals.recv().await {
        Some(number) => Some(number),
        None => std::future::pending().await,
    }
}
