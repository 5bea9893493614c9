//! Tests that the removal of MKE finds all of its parts, and that `restore` and `recover` remove nothing else.

use crate::host::windows::mixed;
use crate::recovery::restore::Backup;
use crate::site::{Site, assert_has, settle};

/// Creates objects that no backup of MKE contains.
const CREATE: &str = "echo a | docker config create com.docker.ucp.interlock.conf-1 - && \
    echo b | docker secret create ucp-ldap-bind - && \
    docker service create --detach --name ucp-interlock --replicas 0 mirantis/ucp-proxy:3.8.8 && \
    docker service create --detach --name ucp-exporter alpine sleep 100000 && \
    docker create --name ucp-proxy-logs alpine true && \
    docker volume create ucp-kv-copy";
const HAS_ALL: &str = "docker config inspect com.docker.ucp.interlock.conf-1 && \
    docker secret inspect ucp-ldap-bind && docker service inspect ucp-interlock ucp-exporter && \
    docker inspect ucp-proxy-logs && docker volume inspect ucp-kv-copy";

const VOLUMES: &str = "/var/lib/docker/volumes";
const TASKS: &str = "ctr -n com.docker.ucp tasks ls -q";

/// Makes the tasks of MKE survive all attempts to stop them.
const HANG: &str = r#"printf '%s\n' '#!/bin/sh' '[ "$4" != rm ] && exec /usr/bin/ctr "$@"' >/usr/local/bin/ctr &&
    chmod +x /usr/local/bin/ctr && docker rm -f ucp-kubelet"#;

async fn with_other_objects() -> (Site, Backup) {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("m1", CREATE).await;
    let backup = Backup::of(&site, "backup").await;
    (site, backup)
}

async fn assert_only_mke_was_replaced(site: &Site) {
    site.on("m1", HAS_ALL).await;
    settle().await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn keeps_interlock_and_the_objects_of_users() {
    let (site, backup) = with_other_objects().await;

    site.expect(&backup.restore("--yes"), 0).await;

    assert_only_mke_was_replaced(&site).await;
}

#[tokio::test(start_paused = true)]
async fn keeps_other_objects_if_the_uninstaller_fails() {
    let (site, backup) = with_other_objects().await;
    let wrapper = r#"printf '%s\n' '#!/bin/sh' \
        'case "$*" in *" uninstall-ucp --id "*) set -- "$@" --sim-fail=broken --sim-at=checked ;; esac' \
        'exec /usr/bin/docker "$@"' >/usr/local/bin/docker && chmod +x /usr/local/bin/docker"#;
    site.on("m1", wrapper).await;
    let mark = "touch ucp-backup/_data/old ucp-etcd-root-ca/_data/old";
    site.on(
        "m1",
        &format!(
            "cd {VOLUMES} && {mark} && {TASKS} | grep . >/tmp/task && docker rm -f ucp-kubelet"
        ),
    )
    .await;

    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "removing MKE without its uninstaller");
    site.on(
        "m1",
        &format!("cd {VOLUMES} && test \"$(echo */_data/old)\" = ucp-backup/_data/old"),
    )
    .await;
    site.on("m1", &format!("! {TASKS} | grep \"$(cat /tmp/task)\""))
        .await;
    assert_only_mke_was_replaced(&site).await;
}

#[tokio::test(start_paused = true)]
async fn keeps_other_objects_if_mke_was_partly_removed() {
    let (site, backup) = with_other_objects().await;
    site.on("m1", "docker service rm ucp-agent").await;

    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "remove the remains of MKE");
    assert_only_mke_was_replaced(&site).await;
}

#[tokio::test(start_paused = true)]
async fn keeps_other_objects_on_a_windows_worker() {
    let mut site = Site::bare(&["m1", "w1"], &[]);
    site.fleet = mixed("windows-2022");
    site.expect("apply", 0).await;
    settle().await;
    let backup = Backup::of(&site, "backup").await;
    let volume = "exec --target w1 -- docker volume";
    site.expect(&format!("{volume} create ucp-own"), 0).await;
    site.on("m1", "docker service rm $(docker service ls -q)")
        .await;

    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "remove the remains of MKE");
    site.expect(&format!("{volume} inspect ucp-own"), 0).await;
}

#[tokio::test(start_paused = true)]
async fn former_manager_loses_the_data_of_mke_but_keeps_the_server_certificate() {
    let site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    let file = "/var/lib/docker/volumes/ucp-controller-server-certs/_data/own";
    let create = format!(
        "touch {VOLUMES}/ucp-kv/_data/old && docker volume create ucp-kv-copy && touch {file}"
    );
    site.on("m2", &create).await;
    site.fleet.power_off(site.id("m2"));
    site.fleet.power_off(site.id("m3"));
    settle().await;
    site.expect("recover --lost m2,m3 --yes", 0).await;
    site.fleet.power_on(site.id("m2")).await;
    settle().await;

    let ran = site.expect("recover --lost m3 --yes", 0).await;

    assert_has(&ran.stderr, "its copy of MKE's data");
    let check = format!(
        "! test -e {VOLUMES}/ucp-kv/_data/old && docker volume inspect ucp-kv-copy && test -e {file}"
    );
    site.on("m2", &check).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_surviving_kubelet_stops_the_run_on_a_manager_but_only_warns_on_a_worker() {
    let (site, backup) = with_other_objects().await;
    site.on("m1", HANG).await;
    site.on("w1", HANG).await;

    let stopped = site.expect(&backup.restore("--yes"), 1).await;
    site.on("m1", "rm /usr/local/bin/ctr").await;
    let repeated = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&stopped.stderr, "--skip-check mke-leftovers");
    assert_has(&repeated.stderr, "[mke-leftovers]");
    assert_only_mke_was_replaced(&site).await;
}

#[tokio::test(start_paused = true)]
async fn reset_ends_an_orphaned_kubelet_and_ignores_a_leftover_directory() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.edits.push(("mcr: {", "mcr: {prune: true, "));
    site.on("m1", "docker rm -f ucp-kubelet && mkdir /run/containerd/io.containerd.runtime.v2.task/com.docker.ucp/old").await;

    site.expect("reset --force", 0).await;

    site.on("m1", "! pgrep -x kubelet && ! test -e /var/lib/containerd")
        .await;
}
