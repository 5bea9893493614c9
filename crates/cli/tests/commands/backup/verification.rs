//! Tests the proof of backups, their passphrases, and backups that launchpad has not made.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::recovery::restore::Backup;
use crate::site::{Site, assert_has, settle};
use crate::{CONFIG, EPOCH, Given, bare, run_words};

const VENDOR_BACKUP: &str =
    "docker run --rm -v /var/run/docker.sock:/var/run/docker.sock mirantis/ucp:3.8.8 backup";

/// For each release, a backup of MKE, MSR and the swarm that it has written.
const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/backups");

pub(crate) const REMOVE_FAULT: &str = "rm /usr/local/bin/docker";

/// Returns a script that gives an operation of the fake a fault, until [`REMOVE_FAULT`] is run.
pub(crate) fn faulty_docker(operation: &str, variable: &str) -> String {
    format!(
        r#"cat >/usr/local/bin/docker <<'END'
#!/bin/sh
case "$*" in run*' {operation}'*|create*' {operation}'*) verb=$1; shift; set -- "$verb" --env {variable} "$@" ;; esac
exec /usr/bin/docker "$@"
END
chmod 755 /usr/local/bin/docker"#
    )
}

async fn set_fault(site: &Site, host: &str, variable: &str) {
    site.on(host, &faulty_docker("backup", variable)).await;
}

fn with_passphrase(value: &str) -> Given {
    Given {
        environment: [("MKE_BACKUP_PASSPHRASE".to_owned(), value.to_owned())].into(),
        ..Given::default()
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_backup_is_kept_removes_no_other_and_needs_a_flag() {
    let site = Site::installed(&["m1"], &[]).await;
    let good = Backup::of(&site, "backup").await;
    set_fault(&site, "m1", "UCP_SIM_PRIVATE_CIPHER=true").await;

    let made = good.expect(&site, "backup --keep 1", 1).await;
    let restore = format!("restore {} --yes", made.stdout.trim());
    let verified = good.expect(&site, "backup verify", 1).await;
    site.expect_refusal(&restore, "`--allow-unproved`").await;
    let flags = "--allow-unproved --skip-check backup-unproved";
    let restored = site.expect(&format!("{restore} {flags}"), 0).await;

    assert_has(&made.stderr, "saved, but could not be verified");
    assert!(good.file.exists());
    assert!(
        !verified.stderr.contains("passphrase"),
        "{}",
        verified.stderr
    );
    assert!(
        restored
            .files()
            .values()
            .all(|text| !text.contains(crate::PASSPHRASE))
    );
}

#[tokio::test(start_paused = true)]
async fn an_unproved_backup_stops_an_upgrade_until_the_check_is_skipped() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.mke = "3.8.12";
    set_fault(&site, "m1", "UCP_SIM_PRIVATE_CIPHER=true").await;

    let first = site.expect("apply", 1).await;
    let second = site.expect_after(first, "apply", 1).await;

    assert_has(&second.stderr, "saved, but could not be verified");
    site.on("m1", "docker ps | grep ucp-controller:3.8.8").await;
    let skipping = "apply --skip-check backup-unproved";
    site.expect_after(second, skipping, 0).await;
}

#[tokio::test(start_paused = true)]
async fn restores_backups_of_the_vendors_tool_under_any_name() {
    let site = Site::installed(&["m1"], &[]).await;
    let directory = tempfile::tempdir().unwrap();
    for (name, flags) in [
        ("backup.tar", "--no-passphrase"),
        ("a.json", "--passphrase open-sesame"),
    ] {
        site.on("m1", &format!("{VENDOR_BACKUP} {flags} >/root/made"))
            .await;
        let content = site
            .fleet
            .host(site.id("m1"), |host| host.files.text("/root/made"));
        let file = directory.path().join(name);
        std::fs::write(&file, &*content.unwrap()).unwrap();
        let expect = async |line: String, status| {
            site.expect_with(with_passphrase("open-sesame"), &line, status)
                .await
        };

        let verified = expect(format!("backup verify {}", file.display()), 0).await;
        let restore = format!("restore {} --yes", file.display());
        let unknown = expect(restore.clone(), 1).await;
        expect(format!("{restore} --mke-version 3.8.8"), 0).await;

        assert_has(&verified.stderr, "cannot confirm that it is an MKE backup");
        assert_has(&unknown.stderr, "--mke-version 3.8.8`");
        settle().await;
    }
    let junk = directory.path().join("junk");
    std::fs::write(&junk, [0; 4096]).unwrap();
    let restore = format!(
        "restore {} --yes --mke-version 3.8.8 --allow-unproved",
        junk.display()
    );
    site.expect_refusal(&restore, "is not a backup").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn opens_the_backups_of_releases_even_if_the_passphrase_had_a_line_end() {
    for (release, passphrase) in [
        ("32c7200a", "released"),
        ("32c7200a", "released\n"),
        ("32c7200a", "released\r\n"),
        ("0.2.0", "released"),
        ("0.3.0", "released"),
        ("0.4.0", "released"),
        ("0.5.0", "released"),
        ("0.6.0", "released"),
        ("0.7.0", "released"),
        ("0.8.0", "released"),
        ("0.9.0", "released"),
    ] {
        let directory = format!("{RELEASED}/{release}");
        let words = ["backup", "verify", "--backup-dir", &directory];

        let ran = run_words(&bare(), CONFIG, &words, with_passphrase(passphrase)).await;

        assert_eq!(ran.status, 0, "{}", ran.stderr);
        assert_has(&ran.stdout, "parts: MKE,MSR,swarm");
    }
}

#[tokio::test(start_paused = true)]
async fn parts_without_a_manifest_are_reported() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup --swarm --yes").await;
    std::fs::remove_file(backup.file.with_added_extension("json")).unwrap();
    site.wipe("m1").await;

    let verified = backup.expect(&site, "backup verify", 1).await;
    site.expect_refusal(&backup.restore("--yes --swarm"), "without the manifest")
        .await;

    assert_has(&verified.stderr, "unavailable parts: swarm");
}

#[tokio::test(start_paused = true)]
async fn a_variable_loses_its_line_end_and_an_empty_one_gives_a_warning() {
    let site = Site::installed(&["m1"], &[]).await;

    let made = site
        .expect_with(with_passphrase("sesame\r\n"), "backup", 0)
        .await;
    let empty = site.expect_with(with_passphrase(""), "backup", 0).await;

    let key = made.home.path().join("key");
    std::fs::write(&key, "sesame").unwrap();
    assert!(!crate::backup::files::open_with_gpg(made.stdout.trim().as_ref(), &key).is_empty());
    assert_has(&empty.stderr, "`MKE_BACKUP_PASSPHRASE` is empty");
}

/// Gives another answer to each question.
struct Typos(AtomicUsize);

impl cli::world::Ask for Typos {
    fn secret(&self, _: &str) -> std::io::Result<Option<secrecy::SecretString>> {
        Ok(Some(
            self.0.fetch_add(1, Ordering::Relaxed).to_string().into(),
        ))
    }

    fn line(&self, _: &str) -> std::io::Result<Option<String>> {
        Ok(None)
    }
}

#[tokio::test(start_paused = true)]
async fn a_typed_passphrase_must_be_repeated() {
    let given = Given {
        ask: Some(std::sync::Arc::new(Typos(0.into()))),
        ..Given::default()
    };

    let ran = run_words(&bare(), CONFIG, &["backup"], given).await;

    assert_eq!(ran.status, 1);
    assert_has(&ran.stderr, "the two passphrases differ");
}

#[tokio::test(start_paused = true)]
async fn a_swarm_backup_expires_with_its_certificate() {
    const DAY: Duration = Duration::from_secs(86_400);
    let site = Site::installed(&["m1"], &[]).await;
    let mut params = rcgen::CertificateParams::default();
    params.not_after = rcgen::date_time_ymd(1970, 1, 1) + EPOCH + DAY / 24;
    let pem = params
        .self_signed(&rcgen::KeyPair::generate().unwrap())
        .unwrap()
        .pem();
    let path = "/var/lib/docker/swarm/certificates/swarm-node.crt";
    site.on("m1", &format!("echo '{pem}' >{path}")).await;
    let backup = Backup::of(&site, "backup --swarm --yes").await;
    site.on("m1", &format!("rm {path}")).await;

    let soon = backup.expect(&site, "status", 0).await;
    site.wipe("m1").await;
    tokio::time::sleep(DAY / 24).await;
    let lost = backup.expect(&site, "status", 1).await;

    assert_has(
        &soon.stdout,
        "last backup of the swarm expires within 7 days",
    );
    assert!(!lost.stdout.contains("--swarm"), "{}", lost.stdout);
    site.expect_refusal(&backup.restore("--yes --swarm"), "expired 0 days ago")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_backup_of_a_healthy_mke_stops_the_restore_unless_it_is_waived() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    set_fault(&site, "m1", "UCP_SIM_FAIL=busy").await;

    let stopped = site.expect(&backup.restore("--yes"), 1).await;
    let waived = site.expect(&backup.restore("--yes --no-backup"), 0).await;

    assert_has(&stopped.stderr, "`--no-backup`");
    assert!(
        !stopped.stderr.contains("phase: Uninstall"),
        "{}",
        stopped.stderr
    );
    assert!(!waived.stderr.contains("Back up"), "{}", waived.stderr);
}

#[tokio::test(start_paused = true)]
async fn only_msr_leaves_mke_alone_and_needs_the_backup_of_a_healthy_registry() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let controller = "docker inspect --format '{{.Id}}' ucp-controller";
    site.on("m1", &format!("{controller} >/root/before")).await;
    let restore = backup.restore("--yes --only-msr");
    set_fault(&site, "r1", "UCP_SIM_FAIL=full").await;

    let stopped = site.expect(&restore, 1).await;
    site.on("r1", REMOVE_FAULT).await;
    let ran = site.expect(&restore, 0).await;

    assert_has(
        &stopped.stderr,
        "MSR has data that is not saved, so it was not changed",
    );
    assert_has(&ran.stderr, "Back up MSR: done");
    assert_has(&ran.stderr, "Restore MSR: done");
    site.on("m1", &format!("{controller} | cmp - /root/before"))
        .await;
    site.expect("plan", 0).await;
}
