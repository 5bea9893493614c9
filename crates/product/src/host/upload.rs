//! Streams parts of local files to commands on hosts, and reports the progress.

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::Command;
use rig::transfer::{Part, TransferError};
use tokio::time::Instant;

use crate::archive::compression::Compression;
use crate::run::ClusterDomain;
use crate::run::failure::explain;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The standard input of a command.
pub(crate) enum Input<'a> {
    Part(&'a Part),
    /// A file that this machine decompresses while it is sent.
    Decompressed(&'a Path),
    /// A backup that this machine decrypts while it is sent.
    Reader(Box<dyn Read + Send>),
}

/// Runs a command with a local file as its standard input, and returns its output. `failed` is the
/// failure message.
pub(crate) async fn upload(
    cx: &Context<ClusterDomain>,
    id: HostId,
    command: Command,
    title: &str,
    input: Input<'_>,
    sent: &UploadProgress,
    failed: &str,
) -> Result<String, Failure> {
    let before = sent.bytes.load(Ordering::Relaxed);
    let report = |bytes: u64| {
        if let Some(text) = sent.update(before + bytes) {
            cx.progress(id, text);
        }
    };
    let host = cx.run.host(id)?;
    let fed = match input {
        Input::Part(part) => host.feed(command, title, part, &report).await,
        Input::Reader(reader) => {
            host.feed_from(command, title, "backup", reader, &report)
                .await
        }
        Input::Decompressed(path) => {
            let open = |mut file: File| Ok(Compression::detect(&mut file)?.decompress(file));
            host.feed_through(command, title, path, open, &report).await
        }
    };
    match fed {
        Ok(printed) => Ok(printed),
        Err(TransferError::Command { source, .. }) => Err(explain(failed, &source)),
        Err(error) => Err(Failure::new(failed).caused_by(&error)),
    }
}

/// The progress of the uploads to one host.
pub(crate) struct UploadProgress {
    total: AtomicU64,
    started: Instant,
    bytes: AtomicU64,
    /// The time of the last report, in milliseconds since `started`.
    last_report: AtomicU64,
}

impl UploadProgress {
    /// `total` is 0 if the size is unknown.
    pub(crate) fn new(total: u64) -> Self {
        Self {
            total: AtomicU64::new(total),
            started: Instant::now(),
            bytes: AtomicU64::new(0),
            last_report: AtomicU64::new(0),
        }
    }

    /// Reduces the total by `bytes`, which the host received from another source.
    pub(crate) fn spare(&self, bytes: u64) {
        self.total.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Records the number of bytes sent so far. Returns a progress message if one is due.
    fn update(&self, bytes: u64) -> Option<String> {
        self.bytes.store(bytes, Ordering::Relaxed);
        let elapsed = self.started.elapsed();
        let now = elapsed.as_millis() as u64;
        if now < self.last_report.load(Ordering::Relaxed) + PROGRESS_INTERVAL.as_millis() as u64 {
            return None;
        }
        self.last_report.store(now, Ordering::Relaxed);
        Some(progress(bytes, self.total.load(Ordering::Relaxed), elapsed))
    }
}

fn progress(bytes: u64, total: u64, elapsed: Duration) -> String {
    if total == 0 {
        return format!("{} MB sent", megabytes(bytes));
    }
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
    fn progress_shows_the_rate_and_the_remaining_time() {
        let said = progress(500_000_000, 2_000_000_000, Duration::from_secs(10));

        assert_eq!(said, "500 of 2000 MB sent, 50 MB/s, 30 s left");
    }
}
