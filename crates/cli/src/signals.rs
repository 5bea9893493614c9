//! Lets signals interrupt blocking operations.

use std::time::Duration;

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
