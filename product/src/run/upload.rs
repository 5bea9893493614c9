//! Sends parts of files to commands on hosts, and says how far that is.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::Command;
use rig::transfer::{Part, TransferError};
use tokio::time::Instant;

use crate::run::domain::MkeDomain;
use crate::run::failure::explain;

/// How often the progress of an upload is told.
const PAUSE: Duration = Duration::from_secs(10);

/// Runs a command with a part of a file as its input. `failed` is what cannot be done if it fails.
///
/// # Errors
///
/// Fails if the command does, and if the file cannot be read.
pub(crate) async fn upload(
    cx: &Context<MkeDomain>,
    id: HostId,
    command: Command,
    title: &str,
    part: &Part,
    sent: &Sent,
    failed: &str,
) -> Result<(), Failure> {
    let before = sent.bytes.load(Ordering::Relaxed);
    let tell = |bytes: u64| {
        if let Some(text) = sent.told(before + bytes) {
            cx.progress(id, text);
        }
    };
    let host = cx.run.host(id)?;
    match host.feed(command, title, part, &tell).await {
        Ok(_) => Ok(()),
        Err(TransferError::Command { source, .. }) => Err(explain(failed, &source)),
        Err(error) => Err(Failure::new(failed).caused_by(&error)),
    }
}

/// How far the upload to a host is.
pub(crate) struct Sent {
    total: AtomicU64,
    started: Instant,
    bytes: AtomicU64,
    /// When it was told last, in milliseconds after the start.
    told: AtomicU64,
}

impl Sent {
    pub(crate) fn new(total: u64) -> Self {
        Self {
            total: AtomicU64::new(total),
            started: Instant::now(),
            bytes: AtomicU64::new(0),
            told: AtomicU64::new(0),
        }
    }

    /// Takes note of bytes that the host has from elsewhere.
    pub(crate) fn spare(&self, bytes: u64) {
        self.total.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Takes note of all bytes that were sent; returns what to tell of it now and then.
    fn told(&self, bytes: u64) -> Option<String> {
        self.bytes.store(bytes, Ordering::Relaxed);
        let elapsed = self.started.elapsed();
        let now = elapsed.as_millis() as u64;
        if now < self.told.load(Ordering::Relaxed) + PAUSE.as_millis() as u64 {
            return None;
        }
        self.told.store(now, Ordering::Relaxed);
        Some(progress(bytes, self.total.load(Ordering::Relaxed), elapsed))
    }
}

/// Says how much was sent, how fast, and how long the rest takes at that rate.
fn progress(bytes: u64, total: u64, elapsed: Duration) -> String {
    let rate = bytes as f64 / elapsed.as_secs_f64().max(0.001);
    let left = total.saturating_sub(bytes) as f64 / rate.max(1.0);
    format!(
        "{} of {} MB sent, {:.0} MB/s, {:.0} s left",
        megabytes(bytes),
        megabytes(total),
        rate / 1e6,
        left
    )
}

pub(crate) fn megabytes(bytes: u64) -> u64 {
    bytes.div_ceil(1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_tells_how_long_it_will_take() {
        let said = progress(500_000_000, 2_000_000_000, Duration::from_secs(10));

        assert_eq!(said, "500 of 2000 MB sent, 50 MB/s, 30 s left");
    }
}
