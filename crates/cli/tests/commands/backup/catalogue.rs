//! Tests whose backups count as a cluster's own, and which ones `--keep` spares.

use std::path::{Path, PathBuf};

use crate::backup::verification::faulty_docker;
use crate::recovery::restore::Backup;
use crate::site::{Site, assert_has, settle};
use crate::{Ran, run_in};

const UNINSTALL: &str = "docker run --rm -v /var/run/docker.sock:/var/run/docker.sock mirantis/ucp:3.8.8 \
    uninstall-ucp --id $(docker info --format '{{.Swarm.Cluster.ID}}')";

impl Backup {
    /// Runs a command with the directory of this backup.
    pub(crate) async fn expect(&self, site: &Site, line: &str, status: u8) -> Ran {
        let directory = self.directory.path().display();
        let ran = site
            .expect(&format!("{line} --backup-dir {directory}"), status)
            .await;
        settle().await;
        ran
    }

    /// Makes another backup in the same directory.
    pub(crate) async fn another(&self, site: &Site, line: &str) -> PathBuf {
        self.expect(site, line, 0).await.stdout.trim().into()
    }

    pub(crate) fn name(&self) -> &str {
        self.file.file_name().unwrap().to_str().unwrap()
    }

    async fn last_backup(&self, site: &Site, status: u8) -> Option<PathBuf> {
        let ran = self.expect(site, "status --output json", status).await;
        let status: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
        status["last_backup"]["file"].as_str().map(PathBuf::from)
    }
}

#[tokio::test(start_paused = true)]
async fn backups_stay_the_clusters_own_after_a_rename() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let made = site.expect("backup", 0).await;
    let name = Path::new(made.stdout.trim()).file_name().unwrap();
    let (name, mut home) = (name.to_str().unwrap().to_owned(), made.home);
    site.name = "other";

    for (line, status, shown) in [
        ("apply --rename", 0, ""),
        ("backup list", 0, &*name),
        ("status --output json", 0, &name),
        (&format!("restore {name} --dry-run"), 3, "restore MKE"),
    ] {
        let ran = run_in(home, &site.fleet, &site.config(), line).await;

        assert_eq!(ran.status, status, "{line}: {}", ran.stderr);
        assert_has(&ran.stdout, shown);
        home = ran.home;
    }
}

#[tokio::test(start_paused = true)]
async fn backups_stay_the_clusters_own_after_several_restores_and_a_new_manager() {
    let mut site = Site::installed(&["m1"], &["m2"]).await;
    let first = Backup::of(&site, "backup").await;
    site.wipe("m1").await;
    first.expect(&site, &first.restore("--yes"), 0).await;
    let second = first.another(&site, "backup").await;
    let restore_second = format!("restore {} --yes", second.display());
    first.expect(&site, &restore_second, 0).await;
    site.hosts.insert("m2", "");
    site.expect("apply", 0).await;
    settle().await;
    site.hosts.remove("m1");
    site.cluster = "prune: true";
    site.expect("apply", 0).await;

    first.expect(&site, &first.restore("--dry-run"), 3).await;

    assert_eq!(first.last_backup(&site, 0).await, Some(second));
}

#[tokio::test(start_paused = true)]
async fn the_backup_of_another_cluster_with_this_name_needs_a_flag() {
    let mut site = Site::installed(&["m1"], &["m2", "m3"]).await;
    let backup = Backup::of(&site, "backup").await;
    site.hosts = [("m2", ""), ("m3", "")].into();
    site.expect("apply", 0).await;

    let status = backup.expect(&site, "status", 0).await;
    let verified = backup.expect(&site, "backup verify", 0).await;
    backup.another(&site, "backup --keep 1").await;
    let refused = backup.expect(&site, &backup.restore("--yes"), 1).await;
    let forced = backup.restore("--dry-run --allow-foreign");
    backup.expect(&site, &forced, 3).await;

    let hint = format!("restore {} --allow-foreign", backup.name());
    assert_has(&status.stdout, "Last backup   none");
    assert_has(&status.stdout, &hint);
    assert_has(&refused.stderr, &hint);
    assert_has(&verified.stderr, "made on other managers");
}

#[tokio::test(start_paused = true)]
async fn the_configuration_of_another_cluster_neither_names_nor_removes_backups() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let first = Backup::of(&site, "backup").await;
    site.name = "other";

    let ran = first.expect(&site, "backup --keep 1", 0).await;
    site.wipe("m1").await;
    let status = first.expect(&site, "status", 1).await;

    assert!(first.file.exists());
    assert_has(&ran.stdout, "/toy-mke-");
    assert_has(&ran.stderr, "belong to the cluster `toy`");
    assert!(!status.stdout.contains("restore"), "{}", status.stdout);
}

#[tokio::test(start_paused = true)]
async fn a_configuration_with_another_name_finds_only_the_backups_that_it_made() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let first = Backup::of(&site, "backup").await;
    site.name = "other";
    let own = first.another(&site, "backup").await;
    let own = own.file_name().unwrap().to_str().unwrap();

    for line in ["backup list", "backup verify"] {
        let found = first.expect(&site, line, 0).await.stdout;

        assert_has(&found, own);
        assert!(!found.contains(first.name()), "{line}: {found}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_install_of_msr_is_no_reason_to_move_its_backups_away() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let lose = "docker rm -f $(docker ps -aq --filter name=dtr-) && \
        docker volume rm $(docker volume ls -q | grep dtr-)";
    site.on("r1", lose).await;
    site.on("r1", &faulty_docker("install", "UCP_SIM_FAIL=full"))
        .await;
    backup.expect(&site, "apply", 1).await;

    let status = backup.expect(&site, "status", 1).await.stdout;

    assert_has(&status, &format!("restore {} --only-msr", backup.name()));
    assert!(!status.contains("another installation"), "{status}");
}

#[tokio::test(start_paused = true)]
async fn a_swarm_without_a_leader_recognises_only_its_own_backups() {
    let (site, twin) = (
        Site::installed(&["m1", "m2"], &[]).await,
        Site::installed(&["m3"], &[]).await,
    );
    let foreign = Backup::of(&twin, "backup").await;
    let own = foreign.another(&site, "backup").await;
    site.fleet.power_off(site.id("m2"));
    settle().await;

    let with_own = foreign.last_backup(&site, 1).await;
    std::fs::remove_file(&own).unwrap();
    let without = foreign.last_backup(&site, 1).await;

    assert_eq!((with_own, without), (Some(own), None));
}

#[tokio::test(start_paused = true)]
async fn keep_spares_the_backups_from_before_an_empty_install() {
    for install in ["apply", "by hand"] {
        let site = Site::installed(&["m1"], &[]).await;
        let backup = Backup::of(&site, "backup").await;
        site.on("m1", UNINSTALL).await;
        if install == "apply" {
            site.expect("apply", 0).await;
        } else {
            let (run, _) = UNINSTALL.split_once("uninstall-ucp").unwrap();
            let login = format!(
                "--admin-username admin --admin-password {}",
                crate::PASSWORD
            );
            site.on("m1", &format!("{run} install {login} --san 10.77.1.1"))
                .await;
        }
        settle().await;

        let empty = backup.expect(&site, "status", 0).await;
        backup.another(&site, "backup --keep 1").await;
        let status = backup.expect(&site, "status", 0).await;

        assert_has(
            &empty.stdout,
            "no usable backup of the current installation",
        );
        assert!(backup.file.exists(), "{install}");
        assert_has(&status.stdout, &format!("restore {}", backup.name()));
    }
}

#[tokio::test(start_paused = true)]
async fn replaced_states_do_not_push_the_restored_backup_out() {
    let site = Site::installed(&["m1"], &[]).await;
    let good = Backup::of(&site, "backup").await;
    let discarded = good.another(&site, "backup").await;
    good.expect(&site, &good.restore("--yes"), 0).await;
    assert_eq!(good.last_backup(&site, 0).await.as_ref(), Some(&good.file));

    good.another(&site, "backup --keep 2").await;
    assert!(good.file.exists());
    good.another(&site, "backup --keep 2").await;

    assert!(!good.file.exists() && discarded.exists());
    let list = good.expect(&site, "backup list", 0).await;
    assert_has(&list.stdout, "the state before a restore");
}

#[tokio::test(start_paused = true)]
async fn keep_checks_what_it_keeps() {
    let site = Site::installed(&["m1"], &[]).await;
    let intact = Backup::of(&site, "backup --swarm --yes").await;
    let damaged = intact.another(&site, "backup --swarm --yes").await;
    std::fs::write(damaged.with_added_extension("swarm.gpg"), "cut").unwrap();

    let ran = intact.expect(&site, "backup --keep 2", 0).await;

    assert_has(&ran.stderr, "is damaged and does not count");
    assert!(intact.file.exists());
}

#[tokio::test(start_paused = true)]
async fn keep_spares_the_way_back_from_an_unfinished_upgrade() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    let before = Backup::of(&site, "backup").await;
    site.mke = "3.8.12";
    site.edits = vec![(
        "installFlags:",
        "upgradeFlags: [--manual-worker-upgrade], installFlags:",
    )];
    before.expect(&site, "apply", 0).await;

    let during = before.another(&site, "backup --keep 1").await;
    before.another(&site, "backup --keep 1").await;

    assert!(before.file.exists() && !during.exists());
}

#[tokio::test(start_paused = true)]
async fn a_restore_holds_its_files_against_keep_and_against_removal() {
    let site = Site::installed(&["m1"], &[]).await;
    let backup = Backup::of(&site, "backup").await;
    let held = backups::Checked::of(&backup.file).unwrap();
    let keep = backup.expect(&site, "backup --keep 1", 0).await;
    assert_has(&keep.stderr, "another run is using it");
    drop(held);
    let remove = async {
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        std::fs::remove_file(&backup.file).unwrap();
    };

    let restore = backup.restore("--yes");
    let (ran, ()) = tokio::join!(site.expect(&restore, 0), remove);

    assert_has(&ran.stderr, "Restore MKE: done");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn recover_restores_the_running_release_or_the_named_backup() {
    for is_named in [false, true] {
        let mut site = Site::installed(&["m1", "m2"], &[]).await;
        let backup = Backup::of(&site, "backup").await;
        site.fleet.power_off(site.id("m2"));
        settle().await;
        site.mke = "3.8.12";
        let named = format!(" --backup {}", backup.name());
        let line = format!(
            "recover --lost m2 --yes{}",
            if is_named { &named } else { "" }
        );

        let ran = backup.expect(&site, &line, 0).await;

        assert_has(
            &ran.stderr,
            "restoring MKE 3.8.8; `spec.mke.version` is 3.8.12",
        );
        assert_eq!(
            ran.stderr.contains(backup.name()),
            is_named,
            "{}",
            ran.stderr
        );
    }
}

#[tokio::test(start_paused = true)]
async fn recover_refuses_a_foreign_backup_before_it_forces_the_swarm() {
    let mut site = Site::installed(&["m3"], &["m1", "m2"]).await;
    let foreign = Backup::of(&site, "backup").await;
    site.hosts = [("m1", ""), ("m2", "")].into();
    site.expect("apply", 0).await;
    site.fleet.power_off(site.id("m2"));
    settle().await;

    let recover = format!("recover --lost m2 --backup {}", foreign.file.display());

    site.expect_refusal(&format!("{recover} --yes"), "belongs to another cluster")
        .await;
    site.expect(&format!("{recover} --allow-foreign --dry-run"), 3)
        .await;
}
