//! Tests upgrades with nodes that an administrator has paused or drained, and with workers that
//! missed an upgrade of MKE.

use fleet::fault::{Fault, Trigger};

use crate::engine::packages::downloads::fail_halfway;
use crate::site::{Site, assert_has, settle};

const RELEASE: &str = "docker node update --label-rm com.docker.ucp.upgrade-hold w1";

async fn set(site: &Site, availability: &str) {
    let update = format!("docker node update --availability {availability} w1");
    site.on("m1", &update).await;
    settle().await;
}

async fn assert_is(site: &Site, availability: &str) {
    let read = "docker node inspect --format '{{.Spec.Availability}}' w1";
    let script = format!("test $({read}) = {availability}");
    site.on("m1", &script).await;
}

async fn assert_runs(site: &Site, name: &str, release: &str) {
    let read = "docker ps --filter name=ucp-proxy --format '{{.Image}}'";
    let script = format!("{read} | grep -q ':{release}$'");
    site.on(name, &script).await;
}

#[tokio::test(start_paused = true)]
async fn engine_upgrade_keeps_the_availability() {
    for availability in ["pause", "drain"] {
        let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
        let service = "docker service create --detach --name web --replicas 4 nginx";
        site.on("m1", service).await;
        settle().await;
        set(&site, availability).await;
        site.channel = "stable-26.1";

        let plan = site.expect("plan", 3).await;
        site.expect("apply", 0).await;

        assert_has(&plan.stderr, &format!("availability `{availability}`"));
        assert_is(&site, availability).await;
    }
}

#[tokio::test(start_paused = true)]
async fn next_run_restores_the_availability_after_a_failed_upgrade() {
    for availability in ["pause", "drain"] {
        let mut site = Site::installed(&["m1", "w1"], &[]).await;
        set(&site, availability).await;
        site.channel = "stable-26.1";
        fail_halfway(&site.fleet, site.id("w1")).await;

        site.expect("apply", 1).await;
        site.on("w1", "rm /usr/local/bin/apt-get").await;
        site.expect("apply", 0).await;

        assert_is(&site, availability).await;
        let nodes = site
            .fleet
            .kubernetes(site.id("m1"), |all| all.cordoned().count());
        assert_eq!(nodes, Some(0));
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn mke_upgrade_names_inactive_workers_until_they_are_upgraded() {
    for availability in ["pause", "drain"] {
        let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
        set(&site, availability).await;
        site.mke = "3.8.12";
        let activate = "docker node update --availability active w1";

        let plan = site.expect("plan", 3).await;
        site.expect("apply", 0).await;
        let later = site.expect("plan", 0).await;
        site.mke = "3.9.7";
        let next = site.expect_refusal("apply", "is not finished: w1").await;

        let first = format!("`{activate}` on a manager, set `spec.mke.version: 3.8.12`");
        assert_has(&next.stderr, &first);
        for ran in [plan, later, next] {
            assert_has(&ran.stderr, activate);
        }
        assert_is(&site, availability).await;
        assert_runs(&site, "w2", "3.8.12").await;
        site.mke = "3.8.12";
        set(&site, "active").await;
        site.expect("apply", 0).await;
        assert_runs(&site, "w1", "3.8.12").await;
    }
}

#[tokio::test(start_paused = true)]
async fn worker_with_an_old_release_is_found_without_the_hold_label() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.mke = "3.8.12";
    let manual = "upgradeFlags: [--manual-worker-upgrade], adminUsername";
    site.edits.push(("adminUsername", manual));
    site.expect("apply", 0).await;
    // Without the images, the new agent cannot replace the old containers.
    site.on(
        "w1",
        "docker rmi $(docker images -q --filter 'reference=*/*:3.8.12')",
    )
    .await;
    let outage = Fault::SiteDown("docker.io".to_owned(), None);
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet.schedule_fault(site.id("w1"), now, outage);
    settle().await;
    site.on("m1", RELEASE).await;
    settle().await;
    assert_runs(&site, "w1", "3.8.8").await;

    let manual = site.expect("plan", 0).await;
    site.edits.clear();
    let plan = site.expect("plan", 3).await;
    site.mke = "3.9.7";
    site.expect_refusal("plan", "is not finished: w1").await;

    assert_has(&manual.stderr, "the node `w1` still runs MKE 3.8.8");
    assert_has(&plan.stdout, "upgrade MKE 3.8.8 → 3.8.12");
}

#[tokio::test(start_paused = true)]
async fn the_plan_of_an_mke_upgrade_names_inactive_managers() {
    for availability in ["pause", "drain"] {
        let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
        let update = format!("docker node update --availability {availability} m3");
        site.on("m1", &update).await;
        settle().await;

        let idle = site.expect("plan", 0).await;
        site.mke = "3.8.12";
        let upgrade = site.expect("plan", 3).await;

        assert!(!idle.stderr.contains("-inactive]"), "{}", idle.stderr);
        let warning = format!("the manager `m3` while its availability is `{availability}`");
        assert_has(&upgrade.stderr, &warning);
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_failed_mke_upgrade_names_inactive_managers() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.on("m1", "docker node update --availability pause m3")
        .await;
    site.mke = "3.8.12";
    let activate = "docker node update --availability active m3";

    let failed = site.expect("apply", 1).await;
    site.on("m1", activate).await;
    site.expect("apply", 0).await;

    assert_has(
        &failed.stderr,
        &format!("paused managers: run `{activate}`"),
    );
    assert_runs(&site, "m3", "3.8.12").await;
}
