//! Handlers for the signals that stop a run.

use std::io;
use std::process::Command;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// Listens for SIGINT, SIGTERM and SIGHUP, unless they are ignored.
///
/// The parent process may have set a signal to be ignored: `nohup` ignores SIGHUP, and a shell
/// script ignores SIGINT for background jobs. Installing a handler would override that.
pub(crate) fn signals() -> io::Result<UnboundedReceiver<i32>> {
    let (sender, receiver) = unbounded_channel();
    let mask = ignored_mask();
    for kind in [
        SignalKind::interrupt(),
        SignalKind::terminate(),
        SignalKind::hangup(),
    ] {
        let number = kind.as_raw_value();
        let is_ignored = match mask {
            Some(mask) => mask & (1 << (number - 1)) != 0,
            None => child_survives(number),
        };
        if !is_ignored {
            tokio::spawn(pass_on(kind, signal(kind)?, sender.clone()));
        }
    }
    Ok(receiver)
}

/// Reads the mask of ignored signals from `/proc`, which only Linux has.
fn ignored_mask() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let bits = status
        .lines()
        .find_map(|line| line.strip_prefix("SigIgn:"))?;
    u64::from_str_radix(bits.trim(), 16).ok()
}

/// Returns whether a signal is ignored, which children inherit. `sigaction` would need unsafe code.
fn child_survives(signal: i32) -> bool {
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", &format!("kill -{signal} $$")])
        .env_clear();
    shell.output().is_ok_and(|output| output.status.success())
}

async fn pass_on(kind: SignalKind, mut signals: Signal, sender: UnboundedSender<i32>) {
    while signals.recv().await.is_some() {
        if sender.send(kind.as_raw_value()).is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNDER_NOHUP: &str = "LAUNCHPAD_TEST_UNDER_NOHUP";

    #[test]
    fn detects_nohup_without_proc() {
        if std::env::var_os(UNDER_NOHUP).is_some() {
            assert!(child_survives(SignalKind::hangup().as_raw_value()));
            assert!(!child_survives(SignalKind::terminate().as_raw_value()));
            return;
        }

        let again = Command::new("nohup")
            .arg(std::env::current_exe().unwrap())
            .arg("detects_nohup_without_proc")
            .env(UNDER_NOHUP, "1")
            .output();

        let printed = String::from_utf8(again.unwrap().stdout).unwrap();
        assert!(printed.contains("1 passed"), "{printed}");
    }
}
