//! Runs launchpad and measures its resource usage.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use crate::peak::wait_with_peak_memory;

/// Path of the binary under test.
pub(crate) const BINARY: &str = env!("CARGO_BIN_EXE_launchpad");

/// The resource usage of one run.
pub(crate) struct Run {
    pub(crate) seconds: f64,
    pub(crate) cpu_seconds: f64,
    pub(crate) peak_megabytes: f64,
}

/// Runs launchpad to completion in the given home directory.
pub(crate) fn launchpad(home: &Path, arguments: &[&str]) -> Run {
    let before = children_cpu();
    let started = Instant::now();
    let mut child = Command::new(BINARY)
        .args(arguments)
        .current_dir(home)
        .env("HOME", home)
        .env_remove("SSH_AUTH_SOCK")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let (ended, peak_megabytes) = wait_with_peak_memory(&mut child);
    // `plan` exits with 3 if it finds changes.
    let is_done = matches!(ended.code(), Some(0 | 3));
    assert!(is_done, "{arguments:?}: {ended}");
    Run {
        seconds: started.elapsed().as_secs_f64(),
        cpu_seconds: children_cpu() - before,
        peak_megabytes,
    }
}

/// Returns the CPU time of all reaped child processes, in seconds.
fn children_cpu() -> f64 {
    cpu("self", CHILDREN)
}

/// Index of `cutime` (the CPU time of reaped children) in `/proc/PID/stat`, counted from the field
/// after the process name. `utime` is two fields earlier; see proc_pid_stat(5).
pub(crate) const CHILDREN: usize = 13;

/// Returns user plus system CPU time in seconds. `first` is the index of the user time field.
pub(crate) fn cpu(process: &str, first: usize) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap();
    let (_, after) = stat.rsplit_once(") ").unwrap();
    let ticks: f64 = after
        .split(' ')
        .skip(first)
        .take(2)
        .map(|field| field.parse::<f64>().unwrap())
        .sum();
    // One clock tick is 10 ms.
    ticks / 100.0
}
