//! Tests that a reboot does not take a file system away from the workloads that bind-mount it.

use super::roll::{boot_ids, rebooted};
use crate::site::{Site, assert_has, settle};

const ROLL: &str = "roll --yes --reboot --drain-timeout 3m --only";
const WORKERS: [&str; 3] = ["w1", "w2", "w3"];
const MOUNT: &str = "mkdir -p /mnt/shared/uploads && mount -t tmpfs storage:/shared /mnt/shared && mkdir -p /mnt/shared/uploads";
const BIND: &str = "--mount type=bind,src=/mnt/shared/uploads,dst=/data";
const MISSING: &str = "`/mnt/shared` is not mounted";

/// Simulated hosts keep their mounts across a reboot, so a unit removes this one. Their units start
/// in alphabetical order.
const LOSE_AT_BOOT: &str = r"printf '%s\n' '[Service]' Type=oneshot 'ExecStart=/usr/bin/umount /mnt/shared' \
    '[Install]' WantedBy=multi-user.target >/etc/systemd/system/clear.service
    systemctl daemon-reload && systemctl enable clear";

/// Returns a cluster whose hosts all lose `/mnt/shared` when they reboot.
async fn site() -> Site {
    let site = Site::installed(&["m1", "w1", "w2", "w3"], &[]).await;
    for name in site.hosts.keys() {
        site.on(name, MOUNT).await;
        site.on(name, LOSE_AT_BOOT).await;
    }
    site
}

async fn serve(site: &Site) {
    let create =
        "docker service create --quiet --name uploads --replicas 3 --constraint node.role==worker";
    site.on("m1", &format!("{create} {BIND} nginx")).await;
    settle().await;
}

async fn assert_availability(site: &Site, name: &str, wanted: &str) {
    let read = "docker node inspect --format '{{.Spec.Availability}}'";
    site.on("m1", &format!("test $({read} {name}) = {wanted}"))
        .await;
}

async fn assert_no_record(site: &Site) {
    site.on(
        "m1",
        "! docker node inspect m1 w1 w2 w3 | grep launchpad.mounts",
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_file_system_that_is_lost_after_its_test_fails_the_run() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    let hook = "hooks: {maintenance: {after: ['sudo umount /mnt/shared']}}";
    site.hosts.insert("w1", hook);
    site.on("w1", MOUNT).await;
    serve(&site).await;

    let ran = site.expect(&format!("{ROLL} w1"), 1).await;

    assert_has(&ran.stderr, MISSING);
    assert_has(&site.expect("status", 1).await.stdout, "[missing-mount]");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_node_stays_drained_until_its_file_system_is_back() {
    let site = site().await;
    serve(&site).await;
    let before = boot_ids(&site);

    for line in [
        &*format!("{ROLL} worker"),
        &format!("{ROLL} worker"),
        &format!("{ROLL} w2"),
        "apply",
    ] {
        let ran = site.expect(line, 1).await;

        for part in [
            MISSING,
            "RequiresMountsFor=/mnt/shared",
            "--skip-check missing-mount",
        ] {
            assert_has(&ran.stderr, part);
        }
        assert_eq!(rebooted(&site, &before), ["w1"]);
        assert_availability(&site, "w1", "drain").await;
    }

    assert_has(&site.expect("status", 1).await.stdout, "[missing-mount]");
    site.on("w1", MOUNT).await;
    site.expect("apply", 0).await;
    assert_availability(&site, "w1", "active").await;
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_without_a_replica_needs_the_file_system_too() {
    let site = site().await;
    site.on("m1", "docker node update --availability pause w1")
        .await;
    serve(&site).await;
    site.on("m1", "docker node update --availability active w1")
        .await;

    site.expect(&format!("{ROLL} w1"), 1).await;
    site.expect("apply --skip-check missing-mount", 0).await;

    assert_availability(&site, "w1", "active").await;
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_container_on_an_undrained_host_needs_the_file_system_behind_its_link() {
    let site = site().await;
    site.on(
        "m1",
        "ln -s /mnt/shared /files
         docker run -d --name files --restart always -v /files:/data nginx",
    )
    .await;

    let first = site.expect(&format!("{ROLL} m1"), 1).await;
    let second = site.expect("apply", 1).await;
    site.on("m1", MOUNT).await;
    site.on("m1", "docker restart files").await;
    site.expect("apply", 0).await;

    assert_has(&first.stderr, MISSING);
    assert_has(&second.stderr, MISSING);
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn late_and_unused_file_systems_do_not_stop_a_run() {
    let site = site().await;
    serve(&site).await;
    for name in WORKERS {
        let site = site.clone();
        let before = boot_ids(&site);
        tokio::spawn(async move {
            while !rebooted(&site, &before).contains(&name) {
                settle().await;
            }
            settle().await;
            site.on(name, MOUNT).await;
        });
    }

    let ran = site.expect(&format!("{ROLL} m1,worker"), 0).await;

    assert_has(&ran.stderr, "only after the engine had started");
    assert_no_record(&site).await;
}

/// Returns a cluster in which `m1` has a container with the file system, and mounts that at boot
/// in a unit with this name.
async fn mounted_at_boot(name: &str) -> Site {
    let site = site().await;
    let unit = format!(
        "printf '%s\\n' '[Service]' Type=oneshot \
         'ExecStart=/usr/bin/mount -t tmpfs storage:/shared /mnt/shared' \
         '[Install]' WantedBy=multi-user.target >/etc/systemd/system/{name}.service
         systemctl daemon-reload && systemctl enable {name}
         docker run -d --name files --restart always -v /mnt/shared:/data nginx"
    );
    site.on("m1", &unit).await;
    site
}

#[tokio::test(start_paused = true)]
async fn a_file_system_that_mounts_just_after_its_container_stops_the_run() {
    let site = mounted_at_boot("shared").await;
    let late = "the container `files` has started without `/mnt/shared`";

    let first = site.expect(&format!("{ROLL} m1"), 1).await;
    let second = site.expect("apply", 1).await;
    site.on("m1", "docker restart files").await;
    site.expect("apply", 0).await;

    assert_has(&first.stderr, late);
    assert!(!first.stderr.contains(MISSING), "{}", first.stderr);
    assert_has(&second.stderr, late);
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_file_system_that_mounts_before_the_engine_needs_no_warning() {
    let site = mounted_at_boot("data").await;

    let ran = site.expect(&format!("{ROLL} m1"), 0).await;

    assert!(!ran.stderr.contains("file systems"), "{}", ran.stderr);
    assert_no_record(&site).await;
}
