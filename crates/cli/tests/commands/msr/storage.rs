//! Tests that restores and adoptions keep the storage of MSR.

use serde_json::Value;

use crate::assumptions::beliefs::wrap;
use crate::recovery::restore::Backup;
use crate::run;
use crate::site::{Site, assert_has};

pub(crate) const NFS: (&str, &str) = (
    "msr: {",
    "msr: {installFlags: ['--nfs-storage-url=nfs://nas.lab/msr'], ",
);
const VOLUME: (&str, &str) = (
    "msr: {",
    "msr: {installFlags: [--dtr-storage-volume=images], ",
);

/// Asserts that the registry on a host mounts a volume whose name matches a pattern.
pub(crate) async fn assert_volume(site: &Site, host: &str, pattern: &str) {
    let mounts = "docker inspect --format '{{json .Mounts}}' $(docker ps -q -f name=dtr-registry)";
    site.on(host, &format!("{mounts} | grep '/volumes/{pattern}/'"))
        .await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_restore_changes_the_storage_only_on_request() {
    for (edit, flag, volume) in [
        (
            NFS,
            "--nfs-storage-url=nfs://nas.lab/msr",
            "dtr-registry-nfs-.*",
        ),
        (VOLUME, "--dtr-storage-volume=images", "images"),
    ] {
        let mut site = Site::installed_with(&["m1", "r1"], &[], &[edit]).await;
        let backup = Backup::of(&site, "backup").await;
        let restore = backup.restore("--only-msr --yes --no-backup");

        let kept = site.expect(&restore, 0).await;
        assert!(!kept.log().contains("--dtr-use-default-storage"));
        assert_volume(&site, "r1", volume).await;
        site.edits.clear();
        let refused = site.expect_refusal(&restore, flag).await;
        site.expect(&format!("{restore} --skip-check msr-restore-storage"), 0)
            .await;

        assert_has(&refused.stderr, "`--skip-check msr-restore-storage`");
        assert_volume(&site, "r1", "dtr-registry-[0-9a-f]*").await;
    }
}

#[tokio::test(start_paused = true)]
async fn with_an_older_manifest_the_replicas_are_asked() {
    let mut site = Site::installed_with(&["m1", "r1"], &[], &[NFS]).await;
    let backup = Backup::of(&site, "backup").await;
    let path = format!("{}.json", backup.file.display());
    let mut manifest: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    let details = manifest["parts"]["msr"]["details"].as_object_mut().unwrap();
    assert_eq!(details.remove("storage").unwrap(), "nfs://nas.lab/msr");
    std::fs::write(path, manifest.to_string()).unwrap();
    let restore = backup.restore("--only-msr --dry-run");

    let same = site.expect(&restore, 3).await;
    site.edits.push(("nas.lab", "other.lab"));
    let other = site.refused(&restore).await;
    site.on("r1", "docker rm -f $(docker ps -q -f name=dtr-)")
        .await;
    let unknown = site.expect(&restore, 3).await;

    assert_has(&same.stdout, "with the NFS storage `nfs://nas.lab/msr`");
    assert_has(
        &other.stderr,
        "MSR runs with the NFS storage `nfs://nas.lab/msr`",
    );
    assert_has(&unknown.stderr, "the MSR storage in the backup is unknown");
}

#[tokio::test(start_paused = true)]
async fn adoption_reproduces_the_storage_or_says_that_it_is_unknown() {
    let site = Site::installed_with(&["m1", "r1"], &[], &[NFS]).await;
    let init = "init --from-cluster lab@10.77.1.1";

    let known = run(&site.fleet, "", init).await;
    site.on("r1", "docker rm -f $(docker ps -q -f name=dtr-registry)")
        .await;
    let unknown = run(&site.fleet, "", init).await;

    assert_has(&known.stdout, "--nfs-storage-url=nfs://nas.lab/msr");
    assert_has(&unknown.stderr, "MSR uses an unknown storage");
}

#[tokio::test(start_paused = true)]
async fn a_registry_with_other_mounts_has_an_unknown_storage() {
    let site = Site::installed_with(&["m1", "r1"], &[], &[NFS]).await;
    let script = r#"case "$*" in *.Mounts*) $real "$@" | sed s,/storage,/images,; exit ;; esac"#;
    wrap(&site, "r1", "docker", script).await;
    let backup = Backup::of(&site, "backup").await;

    let ran = site
        .expect(&backup.restore("--only-msr --dry-run"), 3)
        .await;

    assert_has(&ran.stderr, "the MSR storage in the backup is unknown");
}
