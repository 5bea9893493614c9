//! Lets a signal interrupt synchronous code that may block.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::mpsc::UnboundedReceiver;

/// Runs `work` on a thread, and waits for it or for a signal. The signal stays in the queue.
pub(super) fn until_signal<T: Send + 'static>(
    signals: &UnboundedReceiver<i32>,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    const POLL_INTERVAL: Duration = Duration::from_millis(50);
    let (sender, result) = mpsc::channel();
    std::thread::spawn(move || sender.send(work()));
    let wait = || loop {
        match result.recv_timeout(POLL_INTERVAL) {
            Ok(result) => return result,
            Err(RecvTimeoutError::Timeout) if signals.is_empty() => {}
            Err(_) => return Err(io::Error::other("interrupted")),
        }
    };
    // The runtime must keep running, because one of its tasks receives the signals.
    match Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        true => tokio::task::block_in_place(wait),
        false => wait(),
    }
}
