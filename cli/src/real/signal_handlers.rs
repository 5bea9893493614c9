//! Handlers for the signals that stop a run.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// Listens for SIGINT, SIGTERM and SIGHUP, unless they are ignored.
///
/// The parent process may have set a signal to be ignored: `nohup` ignores SIGHUP, and a shell
/// script ignores SIGINT for background jobs. Installing a handler would override that.
pub(super) fn signals() -> io::Result<UnboundedReceiver<i32>> {
    let (sender, receiver) = unbounded_channel();
    let ignored = ignored(&std::fs::read_to_string("/proc/self/status").unwrap_or_default());
    for kind in [
        SignalKind::interrupt(),
        SignalKind::terminate(),
        SignalKind::hangup(),
    ] {
        if ignored & (1 << (kind.as_raw_value() - 1)) == 0 {
            tokio::spawn(pass_on(kind, signal(kind)?, sender.clone()));
        }
    }
    Ok(receiver)
}

/// Parses the mask of ignored signals from `/proc/self/status`. Returns 0 on systems other than
/// Linux, which lack this file.
fn ignored(status: &str) -> u64 {
    let mut lines = status.lines();
    let bits = lines.find_map(|line| line.strip_prefix("SigIgn:"));
    bits.and_then(|bits| u64::from_str_radix(bits.trim(), 16).ok())
        .unwrap_or_default()
}

async fn pass_on(kind: SignalKind, mut signals: Signal, sender: UnboundedSender<i32>) {
    while signals.recv().await.is_some() {
        if sender.send(kind.as_raw_value()).is_err() {
            return;
        }
    }
}
