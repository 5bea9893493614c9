//! Tests that `restore` and `recover` remove only the parts of MKE.

use crate::restore::Backup;
use crate::site::{Site, assert_has, settle};
use crate::windows::mixed;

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

/// The fake MKE does not create the volume of etcd.
const CREATE_ETCD: &str = "docker volume create ucp-kv";
const HAS_NO_ETCD: &str = "! docker volume inspect ucp-kv";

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

    let ran = site.expect(&backup.restore("--yes"), 0).await;

    assert_has(&ran.stderr, "removing MKE without its uninstaller");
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
    let create = format!("{CREATE_ETCD} && docker volume create ucp-kv-copy && touch {file}");
    site.on("m2", &create).await;
    site.fleet.power_off(site.id("m2"));
    site.fleet.power_off(site.id("m3"));
    settle().await;
    site.expect("recover --lost m2,m3 --yes", 0).await;
    site.fleet.power_on(site.id("m2")).await;
    settle().await;

    let ran = site.expect("recover --lost m3 --yes", 0).await;

    assert_has(&ran.stderr, "its copy of MKE's data");
    let check = format!("{HAS_NO_ETCD} && docker volume inspect ucp-kv-copy && test -e {file}");
    site.on("m2", &check).await;
}
