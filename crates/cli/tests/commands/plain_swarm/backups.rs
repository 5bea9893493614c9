//! Tests the backup and restore of a plain swarm.

use std::time::Duration;

use fleet::fault::{Fault, Trigger};
use insta::assert_snapshot;

use super::{bare, installed, without_mke};
use crate::engine::turns::intercept;
use crate::recovery::recover::{ALL_READY, CREATE, HAS_ALL};
use crate::recovery::restore::Backup;
use crate::site::{EPOCH, Site, assert_has, settle};

const CERTIFICATE: &str = "/var/lib/docker/swarm/certificates/swarm-node.crt";

/// Returns a site whose managers were wiped after a backup.
async fn lost(site: Site) -> (Site, Backup) {
    site.on("m1", CREATE).await;
    let backup = Backup::of(&site, "backup --yes").await;
    for name in site.hosts.keys().filter(|name| name.starts_with('m')) {
        site.reinstall(site.id(name));
    }
    settle().await;
    (site, backup)
}

#[tokio::test(start_paused = true)]
async fn one_restore_on_bare_hosts_brings_the_swarm_back() {
    let (mut site, backup) = lost(installed(&["m1", "m2", "m3", "w1"], &[]).await).await;

    let status = backup.expect(&site, "status", 1).await;
    site.cluster = "protect: true";
    site.expect_refusal(&backup.restore("--yes"), "`spec.cluster.protect`")
        .await;
    site.cluster = "";
    let plan = site.expect(&backup.restore("--dry-run"), 3).await;
    let first = site.expect(&backup.restore("--yes"), 0).await;
    let second = site.expect(&backup.restore("--yes"), 0).await;

    assert!(
        !first.stderr.contains("already restored"),
        "{}",
        first.stderr
    );
    assert_has(&second.stderr, "already restored");
    let name = backup.file.file_name().unwrap().to_str().unwrap();
    assert_has(&status.stdout, &format!("`launchpad restore {name}"));
    assert_snapshot!(backup.transcript(&plan));
    site.on("m3", &format!("{HAS_ALL} && {ALL_READY}")).await;
    site.assert_nodes("m1 m2 m3 w1").await;
    site.expect("plan", 0).await;
    let runs = site.expect_after(first, "runs", 0).await;
    assert_has(&runs.stdout, &format!("swarm restored from {name}"));
    let status = backup.expect(&site, "status", 0).await;
    assert!(!status.stdout.contains("backup-"), "{}", status.stdout);
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_loses_its_host_at_any_command_can_be_repeated() {
    for step in (1..40).step_by(3) {
        let (site, backup) = lost(installed(&["m1"], &[]).await).await;
        let (host, line) = (site.id("m1"), backup.restore("--yes"));
        site.fleet.forget_counts();
        site.fleet
            .schedule_fault(host, Trigger::Command(host, step), Fault::PowerOff(None));
        let first = crate::run(&site.fleet, &site.config(), &line).await;
        if first.status == 0 {
            assert!(step > 10, "{step}");
            return;
        }
        site.fleet.power_on(host).await;
        settle().await;

        site.expect(&line, 0).await;

        site.on("m1", HAS_ALL).await;
        site.expect("plan", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_existing_swarm_is_never_replaced_and_a_lost_one_not_by_accident() {
    let mut site = installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup --yes").await;

    site.expect_refusal(&backup.restore("--yes"), "never replaces an existing one")
        .await;
    site.wipe("m1").await;
    let warned = backup.expect(&site, "plan", 3).await;
    site.cluster = "protect: true";
    let refused = backup.expect(&site, "apply", 1).await;

    assert_has(&warned.stderr, "`apply` creates an empty swarm");
    assert_has(&refused.stderr, "[empty-install]");
}

#[tokio::test(start_paused = true)]
async fn the_hint_after_a_mistaken_apply_leads_to_the_backup() {
    let (site, backup) = lost(installed(&["m1"], &[]).await).await;
    backup.expect(&site, "apply", 0).await;
    let restore = backup.restore("--yes");

    let refused = site.expect(&restore, 1).await;
    site.expect("reset --force", 0).await;
    site.expect(&restore, 0).await;

    assert_has(&refused.stderr, "dissolve the swarm with `reset`");
    assert!(!refused.stderr.contains("--allow-foreign"));
    site.on("m1", HAS_ALL).await;
}

#[tokio::test(start_paused = true)]
async fn a_newer_engine_is_accepted_and_an_older_one_needs_an_override() {
    for (old, new) in [("debian-12", "debian-13"), ("debian-13", "debian-12")] {
        let site = bare(old, &["m1"], &[]);
        site.expect("apply", 0).await;
        let (mut site, backup) = lost(site).await;
        site.change_system("m1", new).await;

        if new < old {
            let ran = site.expect(&backup.restore("--yes"), 1).await;
            assert_has(&ran.stderr, "has the older 20.10");
            site.expect_refusal(&backup.restore("--yes"), "--skip-check restore-engine")
                .await;
            site.expect(&backup.restore("--yes --skip-check restore-engine"), 0)
                .await;
        } else {
            site.expect(&backup.restore("--yes"), 0).await;
        }

        site.on("m1", HAS_ALL).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_waits_for_the_renewal_of_an_expired_certificate() {
    let expiring = |days: u64| {
        let mut params = rcgen::CertificateParams::default();
        params.not_after =
            rcgen::date_time_ymd(1970, 1, 1) + EPOCH + Duration::from_secs(days * 86_400);
        let signed = params.self_signed(&rcgen::KeyPair::generate().unwrap());
        format!("echo '{}' >{CERTIFICATE}", signed.unwrap().pem())
    };
    let site = installed(&["m1"], &[]).await;
    site.on("m1", &expiring(0)).await;
    let (site, backup) = lost(site).await;

    // Simulated managers do not renew certificates by themselves.
    let ran = site.expect(&backup.restore("--yes"), 1).await;
    site.expect_refusal("apply", "[unfinished-restore]").await;
    site.on("m1", &expiring(90)).await;
    site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "to renew its certificate");
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn each_kind_ignores_the_backups_of_the_other() {
    let with_mke = Site::installed(&["m1"], &[]).await;
    let of_mke = Backup::of(&with_mke, "backup --swarm --yes").await;
    let mut site = without_mke(with_mke.clone());
    site.wipe("m1").await;

    site.expect_refusal(
        &of_mke.restore("--yes"),
        "not of a cluster with `kind: swarm`",
    )
    .await;
    site.expect("apply", 0).await;
    let first = of_mke.expect(&site, "backup --yes", 0).await.stdout;
    let second = of_mke
        .expect(&site, "backup --yes --keep 1", 0)
        .await
        .stdout;
    let listed = of_mke.expect(&site, "backup list", 0).await.stdout;
    site.edits.clear();
    let line = format!("restore {} --yes", second.trim());
    site.expect_refusal(&line, "not of a cluster with `kind: mke`")
        .await;

    assert!(of_mke.file.exists() && !std::path::Path::new(first.trim()).exists());
    assert_eq!(listed.matches(".tar.gpg").count(), 1, "{listed}");
}

#[tokio::test(start_paused = true)]
async fn a_forced_swarm_is_given_its_address_pool_again() {
    let mut site = bare("debian-13", &["m1", "m2"], &[]);
    site.edits.push((
        "mcr: {",
        "mcr: {swarmInstallFlags: [--default-addr-pool=10.200.0.0/16]",
    ));
    site.expect("apply", 0).await;
    site.wipe("m1").await;

    let recovered = site.expect("recover --lost m1 --yes", 0).await;
    site.expect("apply", 0).await;
    let (site, backup) = lost(site).await;
    let restored = site.expect(&backup.restore("--yes"), 0).await;

    // `docker info` reports the old pool either way, so only the command shows the difference.
    for ran in [recovered, restored] {
        assert_has(
            &ran.log(),
            "'--default-addr-pool=10.200.0.0/16' '--default-addr-pool-mask-length=24'",
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_recovery_sets_the_address_pool_unless_a_manager_has_joined() {
    for has_joined in [false, true] {
        let mut site = bare("debian-13", &["m1", "m2", "w1"], &[]);
        site.edits.push((
            "mcr: {",
            "mcr: {swarmInstallFlags: [--default-addr-pool=10.200.0.0/16]",
        ));
        site.expect("apply", 0).await;
        site.wipe("m2").await;
        site.on("m1", "docker swarm init --force-new-cluster").await;
        settle().await;
        if has_joined {
            site.on("m1", "docker node promote w1").await;
            settle().await;
            // A restart would now cost the quorum, so that is left to the operator.
            let failed = site.expect("recover --lost m2 --yes", 1).await;
            assert_has(
                &failed.stderr,
                "run `systemctl restart docker` on this host",
            );
            site.on("m1", "systemctl restart docker").await;
            settle().await;
        }

        let ran = site.expect("recover --lost m2 --yes", 0).await;

        assert_eq!(
            ran.log().contains("'--default-addr-pool=10.200.0.0/16'"),
            !has_joined
        );
    }
}

/// Gives `m1` an address that launchpad would not choose.
fn add_second_address(site: &Site) {
    site.fleet.host(site.id("m1"), |host| {
        let mut interfaces = host.interfaces.iter_mut();
        let interface = interfaces.find(|it| it.name == "eth0").unwrap();
        interface.addresses.push(([10, 77, 2, 1].into(), 32));
    });
}

/// Returns a lost swarm whose manager had an address that the configuration does not mention.
async fn lost_with_second_address() -> (Site, Backup) {
    let mut site = bare("debian-13", &["m1"], &[]);
    add_second_address(&site);
    site.hosts.insert("m1", "swarmAddress: 10.77.2.1");
    site.expect("apply", 0).await;
    site.hosts.insert("m1", "");
    lost(site).await
}

#[tokio::test(start_paused = true)]
async fn a_backup_records_the_address_that_its_manager_has_in_the_swarm() {
    let (_, backup) = lost_with_second_address().await;

    let manifest = std::fs::read_to_string(backup.file.with_added_extension("json")).unwrap();

    assert_has(&manifest, r#""address": "10.77.2.1""#);
}

#[tokio::test(start_paused = true)]
async fn a_restore_needs_the_real_address_if_the_manifest_has_a_wrong_one() {
    let (site, backup) = lost_with_second_address().await;
    let path = backup.file.with_added_extension("json");
    let manifest = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, manifest.replace("10.77.2.1", "10.77.1.1")).unwrap();

    let refusal = "backed up on 10.77.2.1, but no manager has this address";
    site.expect_refusal(&backup.restore("--yes"), refusal).await;
    add_second_address(&site);
    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "`swarmAddress: 10.77.2.1`");
    site.on("m1", HAS_ALL).await;
}

/// Returns a site on which the restore of the first backup has failed after forcing the swarm, and
/// a later backup of the same swarm.
async fn half_restored() -> (Site, Backup, Backup) {
    let site = installed(&["m1"], &[]).await;
    let first = Backup::of(&site, "backup --yes").await;
    let (site, second) = lost(site).await;
    intercept(&site, "m1", "rm", "*launchpad-restore.json", "exit 1").await;
    site.expect(&first.restore("--yes"), 1).await;
    site.on("m1", "rm /usr/local/bin/rm && docker node ls")
        .await;
    (site, first, second)
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_restore_is_finished_only_with_its_own_backup() {
    let (site, first, second) = half_restored().await;
    let name = first.file.file_name().unwrap().to_str().unwrap();

    site.expect_refusal(&second.restore("--yes"), name).await;

    site.expect(&first.restore("--yes"), 0).await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_other_backup_can_be_restored_after_a_reset() {
    let (site, _first, second) = half_restored().await;

    site.expect("reset --force", 0).await;
    let ran = site.expect(&second.restore("--yes"), 0).await;

    assert!(!ran.stderr.contains("restore-target"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_an_earlier_release_has_begun_is_finished_with_a_warning() {
    let (site, first, _) = half_restored().await;
    site.on("m1", "rm -f /var/lib/docker/swarm/launchpad-backup")
        .await;

    let ran = site.expect(&first.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "has not recorded its backup");
}

#[tokio::test(start_paused = true)]
async fn a_restore_in_another_simulation_names_the_limit() {
    let backup = Backup::of(&installed(&["m1"], &[]).await, "backup --yes").await;
    let site = bare("debian-13", &["m1"], &[]);

    let ran = site.expect(&backup.restore("--yes"), 1).await;

    assert_has(&ran.stderr, "simulated hosts can restore a swarm only");
    site.on("m1", "! docker node ls").await;
}
