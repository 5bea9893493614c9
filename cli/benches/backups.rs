//! Measures the peak memory of the commands that handle a large backup: `./dev bench`. `--write`
//! saves the results to `docs/contributing/benchmarks.md`. `BACKUP_MIB` overrides the size.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a benchmark is a program of its own"
)]

#[expect(dead_code, reason = "each command runs once, so there is no median")]
mod figures;
#[path = "figures/listening.rs"]
mod listening;
#[path = "figures/peak.rs"]
mod peak;
#[path = "figures/run.rs"]
mod run;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use figures::{Figure, report};
use listening::Fleet;

/// The default size of the backup, in MiB.
const DEFAULT_MIB: u64 = 1024;
/// The memory budget of each command, in MB.
const BUDGET: f64 = 250.0;
const OPTIONS: [&str; 4] = ["-c", "fleet/launchpad.yaml", "--backup-dir", "backups"];

fn main() -> ExitCode {
    let mebibytes = std::env::var("BACKUP_MIB").map_or(DEFAULT_MIB, |text| text.parse().unwrap());
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    let fleet = Fleet::up(home, 1, &["--from", "installed", "--time", "instant"]);
    pad_next_backup(home, mebibytes << 20);

    let backup = measure(
        home,
        &["backup"],
        "backup-memory",
        "peak memory of `backup`",
    );
    let file = padded_backup(home, mebibytes << 20);
    let file = file.to_str().unwrap();
    let about = "peak memory of `backup verify`";
    let verify = measure(home, &["backup", "verify", file], "verify-memory", about);
    let about = "peak memory of `restore`";
    let restore = measure(home, &["restore", file, "--yes"], "restore-memory", about);

    println!(
        "the fleet opened in {:.2} s, and used {:.2} s of processor time and at most {:.0} MB",
        fleet.opening,
        fleet.cpu(),
        fleet.peak()
    );
    let section = format!("A backup of {mebibytes} MiB");
    report(&section, &[backup, verify, restore])
}

/// Wraps `docker` on the manager, so that the fake MKE adds `bytes` to its next backup. The backup
/// that `restore` makes of the replaced MKE stays small.
fn pad_next_backup(home: &Path, bytes: u64) {
    let script = format!(
        r#"cat >/usr/local/bin/docker <<'END'
#!/bin/sh
case "$*" in *" backup --passphrase "*)
  rm /usr/local/bin/docker
  set -- "$@" --sim-padding={bytes}
esac
exec /usr/bin/docker "$@"
END
chmod +x /usr/local/bin/docker"#
    );
    let exec = ["fleet", "exec", "--directory", "fleet", "10.77.10.1", "--"];
    run::launchpad(home, &[&exec[..], &["sh", "-c", &script]].concat());
}

/// Returns the backup, and fails if it is smaller than requested.
fn padded_backup(home: &Path, bytes: u64) -> PathBuf {
    let files = fs::read_dir(home.join("backups")).unwrap();
    let files = files.map(|entry| entry.unwrap().path());
    let size = |file: &PathBuf| fs::metadata(file).unwrap().len();
    let largest = files.max_by_key(size).unwrap();
    assert!(size(&largest) >= bytes, "the backup was not padded");
    largest
}

fn measure(home: &Path, command: &[&str], name: &'static str, about: &'static str) -> Figure {
    let run = run::launchpad(home, &[command, &OPTIONS].concat());
    println!(
        "{name}: the command took {:.2} s, with {:.2} s of processor time",
        run.seconds, run.cpu_seconds
    );
    Figure {
        name,
        value: run.peak_megabytes,
        unit: "MB",
        budget: BUDGET,
        about,
    }
}
