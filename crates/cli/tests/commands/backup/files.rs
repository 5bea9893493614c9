//! Tests `backup list`, `backup verify` and `backup --keep`.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use crate::backup::create::{backups, key};
use crate::recovery::restore::{Backup, fail_pings};
use crate::site::{Site, assert_has};
use crate::{CONFIG, Given, bare, installed, run, run_in, run_words};

/// A backup without a manifest, made with `gpg`. Its passphrase begins with a byte order mark.
const OLD: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/data/backups/toy-mke-3.8.8-20261201T120000Z-oldswarm.tar.gpg"
);

/// Decrypts a file with the real `gpg`, and returns the paths in the archive.
pub(crate) fn open_with_gpg(file: &Path, key: &Path) -> Vec<String> {
    let home = tempfile::tempdir().unwrap();
    let output = std::process::Command::new("gpg")
        .args([
            "--batch",
            "--no-autostart",
            "--no-symkey-cache",
            "--homedir",
        ])
        .arg(home.path())
        .args(["--pinentry-mode=loopback", "--decrypt", "--passphrase-file"])
        .args([key, file])
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}");
    let plain = &output.stdout[..];
    let plain: Box<dyn std::io::Read> = match plain.starts_with(b"\x1f\x8b") {
        true => Box::new(flate2::read::GzDecoder::new(plain)),
        false => Box::new(plain),
    };
    let mut archive = tar::Archive::new(plain);
    let entries = archive.entries().unwrap().map(Result::unwrap);
    entries
        .map(|entry| entry.path().unwrap().display().to_string())
        .collect()
}

/// Replaces one character in the middle of a file.
fn alter(file: &Path) {
    let mut bytes = std::fs::read(file).unwrap();
    let middle = (bytes.len() / 2..).find(|at| bytes[*at] != b'\n').unwrap();
    bytes[middle] = if bytes[middle] == b'A' { b'B' } else { b'A' };
    std::fs::write(file, bytes).unwrap();
}

#[tokio::test(start_paused = true)]
async fn new_backup_is_listed_verified_and_opened_by_gpg() {
    let hosts = installed().await;
    let made = run(&hosts, CONFIG, "backup launchpad.yaml").await;
    let files = backups(made.home.path());

    let listed = run_in(made.home, &hosts, CONFIG, "backup list --output json").await;
    let newest = run_in(listed.home, &hosts, CONFIG, "backup verify --output json").await;
    let line = format!("backup verify {}.json", files[0].display());
    let named = run_in(newest.home, &hosts, "no configuration", &line).await;

    assert_eq!((newest.status, named.status), (0, 0), "{}", named.stderr);
    let row: Value = serde_json::from_str(&newest.stdout).unwrap();
    assert_eq!(row["file"], made.stdout.trim());
    assert_eq!(row["parts"], json!(["mke", "swarm"]));
    assert_eq!(listed.stdout.parse::<Value>().unwrap(), json!([row]));
    assert!(
        open_with_gpg(&files[0], &key(named.home.path())).contains(&"./ucp-kv/data".to_owned())
    );
}

#[tokio::test(start_paused = true)]
async fn wrong_passphrase_and_damage_are_told_apart() {
    /// Receives the file of MKE and the key.
    type Change = fn(&Path, &Path);
    let hosts = installed().await;
    let cases: [(Change, u8, &str); 6] = [
        (|_, key| alter(key), 2, "needs its passphrase or its key"),
        (
            |_, key| std::fs::remove_file(key).unwrap(),
            2,
            "needs its passphrase",
        ),
        (|file, _| alter(file), 1, "checksum differs"),
        (
            |file, _| std::fs::write(file, &std::fs::read(file).unwrap()[..999]).unwrap(),
            1,
            "it is incomplete",
        ),
        (
            |file, _| {
                std::fs::remove_file(file.with_added_extension("json")).unwrap();
                alter(file);
            },
            1,
            "is damaged",
        ),
        (
            |file, _| {
                std::fs::write(file.with_added_extension("json"), r#"{"format": 2}"#).unwrap()
            },
            1,
            "newer launchpad",
        ),
    ];

    for (change, status, told) in cases {
        let made = run(&hosts, CONFIG, "backup").await;
        let files = backups(made.home.path());
        change(&files[0], &key(made.home.path()));
        let ran = run_in(made.home, &hosts, CONFIG, "backup verify").await;

        assert_eq!((ran.status, &*ran.stdout), (status, ""), "{}", ran.stderr);
        assert!(ran.stderr.contains(told), "{told}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn old_backup_opens_with_a_passphrase_file_that_has_a_byte_order_mark() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("passphrase");
    std::fs::write(&file, "\u{feff}old passphrase\r\n").unwrap();
    let directory = Path::new(OLD).parent().unwrap().display();
    let directory = format!("--backup-dir={directory}");
    let passphrase = format!("--passphrase-file={}", file.display());
    let words = ["backup", "verify", &directory, &passphrase];

    let ran = run_words(&bare(), CONFIG, &words, Given::default()).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let row = "-oldswarm.tar.gpg\n    created: 2026-12-01T12:00:00Z  MKE: 3.8.8  parts: MKE\n";
    assert!(ran.stdout.ends_with(row), "{}", ran.stdout);
}

#[tokio::test(start_paused = true)]
async fn passphrase_is_asked_for_on_a_terminal() {
    for (answer, status) in [("old passphrase", 0), ("another", 1)] {
        let given = Given {
            answer: Some(answer),
            ..Given::default()
        };

        let ran = run_words(&bare(), CONFIG, &["backup", "verify", OLD], given).await;

        assert_eq!(ran.status, status, "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn keep_removes_whole_backups_of_this_swarm_only_after_a_success() {
    let hosts = installed().await;
    let first = run(&hosts, CONFIG, "backup").await;
    let oldest = Path::new(first.stdout.trim());
    let foreign = oldest.with_file_name(Path::new(OLD).file_name().unwrap());
    std::fs::copy(OLD, &foreign).unwrap();
    tokio::time::advance(Duration::from_secs(60)).await;
    let second = run_in(first.home, &hosts, CONFIG, "backup").await;
    tokio::time::advance(Duration::from_secs(60)).await;

    let failed = run_in(second.home, &bare(), CONFIG, "backup --keep 1").await;
    let third = run_in(failed.home, &hosts, CONFIG, "backup --keep 2").await;

    assert_eq!((failed.status, third.status), (1, 0), "{}", third.stderr);
    for kept in [second.stdout.trim(), third.stdout.trim()] {
        assert!(Path::new(kept).exists(), "{kept}");
    }
    assert!(foreign.exists() && !oldest.exists());
    // Two backups with the swarm and a manifest each, and the foreign file.
    assert_eq!(oldest.parent().unwrap().read_dir().unwrap().count(), 7);
}

#[tokio::test(start_paused = true)]
async fn keep_removes_nothing_while_the_cluster_may_need_an_older_backup() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let directory = backup.directory.path().display();
    let keep = format!("backup --keep 1 --backup-dir {directory}");

    for label in ["restoring", "restoring-msr"] {
        let label = format!("com.mirantis.launchpad.{label}");
        let update = "docker node update m1";
        site.on("m1", &format!("{update} --label-add {label}=a"))
            .await;
        let ran = site.expect(&keep, 0).await;
        site.on("m1", &format!("{update} --label-rm {label}")).await;

        assert_has(&ran.stderr, "has not finished");
    }
    fail_pings(&site, "m1", None).await;
    let ran = site.expect(&keep, 0).await;

    assert_has(&ran.stderr, "MKE is not healthy");
    assert!(backup.file.exists());
}

#[tokio::test(start_paused = true)]
async fn dry_run_names_the_backups_that_keep_would_remove() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let directory = backup.directory.path().display();
    let keep = |count| format!("backup --dry-run --keep {count} --backup-dir {directory}");

    let one = site.expect(&keep(1), 3).await;
    let two = site.expect(&keep(2), 3).await;

    let removal = format!("Would remove the backup `{}`", backup.file.display());
    assert_has(&one.stderr, &removal);
    assert!(!two.stderr.contains(&removal), "{}", two.stderr);
    assert!(backup.file.exists());
}
