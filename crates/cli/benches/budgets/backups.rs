//! Measures the peak memory of the commands that handle a large backup. `BACKUP_MIB` overrides the
//! size.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use crate::figures::{Figure, report};
use crate::listening::Fleet;
use crate::run;

/// The default size of the backup, in MiB.
const DEFAULT_MIB: u64 = 1024;
/// The memory budget of each command, in MB.
const BUDGET: f64 = 250.0;
const OPTIONS: [&str; 3] = [
    "--config=fleet/launchpad.yaml",
    "--backup-dir=backups",
    "--passphrase-file=passphrase",
];

pub(crate) fn benchmark() -> ExitCode {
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

/// Wraps `docker` on the manager, so that its next backup has `bytes` more. The backup that `restore`
/// makes of the replaced MKE stays small. gpg encrypts the archive, because the fake would block all
/// simulated hosts for minutes.
fn pad_next_backup(home: &Path, bytes: u64) {
    let script = format!(
        r#"manager() {{ ssh -F fleet/ssh_config 10.77.10.1 "$@"; }}
echo "a long passphrase" >passphrase
manager sudo docker run --rm -i -v /var/run/docker.sock:/var/run/docker.sock mirantis/ucp:3.8.8 \
  backup --no-passphrase --sim-padding={bytes} >archive </dev/null
gpg --homedir . --batch --quiet --no-permission-warning --no-autostart --no-symkey-cache \
  --symmetric -z 0 --s2k-count 65536 --passphrase-file passphrase archive
# Appending to a simulated file copies it, so the pieces are small.
split -b 4M archive.gpg piece.
for piece in piece.*; do manager "cat >/tmp/$piece" <"$piece"; done
rm archive archive.gpg piece.*
manager 'sudo tee /usr/local/bin/docker >/dev/null && sudo chmod +x /usr/local/bin/docker' <<'END'
#!/bin/sh
case "$*" in *" backup --passphrase "*)
  rm /usr/local/bin/docker
  exec cat /tmp/piece.*
esac
exec /usr/bin/docker "$@"
END"#
    );
    let mut shell = Command::new("sh");
    let status = shell.args(["-ec", &script]).current_dir(home).status();
    assert!(status.unwrap().success(), "the backup cannot be prepared");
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
