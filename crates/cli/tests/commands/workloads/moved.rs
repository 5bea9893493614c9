//! Tests that `status` notices a service that the swarm has moved away from its data.

use super::storage::{VOLUME, create_on, disposable, swarm};
use super::*;

/// Returns a swarm in which `db` has run on w1, and an operator's drain has moved it to m1.
pub(super) async fn moved_with(prepare: &str, mount: &str) -> Site {
    let site = swarm(&["m1", "w1"]).await;
    for host in ["m1", "w1"] {
        site.on(host, prepare).await;
    }
    create_on(&site, "w1", "db", mount).await;
    for state in ["drain", "active"] {
        let update = format!("docker node update --availability {state} w1");
        site.on("m1", &update).await;
        settle().await;
    }
    site.on("m1", "docker ps | grep ' db[.]1[.]'").await;
    site
}

#[tokio::test(start_paused = true)]
async fn status_fails_until_a_constraint_says_where_the_data_is() {
    for node in ["w1", "m1"] {
        let site = moved_with("true", VOLUME).await;

        let status = site.expect("status", 1).await.stdout;

        assert_has(&status, "`db` has moved from w1 to m1");
        let constrain = format!("docker service update --constraint-add node.hostname=={node} db");
        site.on("m1", &constrain).await;
        settle().await;
        site.expect("status", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_service_that_has_left_a_dead_engine_is_named() {
    let site = swarm(&["m1", "w1"]).await;
    create_on(&site, "w1", "db", VOLUME).await;
    site.on("w1", "systemctl stop docker.socket docker").await;
    tokio::time::sleep(Duration::from_mins(2)).await;

    let status = site.expect("status --all", 1).await.stdout;

    assert_has(&status, "`db` has moved from w1 to m1");
}

#[tokio::test(start_paused = true)]
async fn a_bind_mount_counts_like_a_volume() {
    let site = moved_with("mkdir /srv/db", "--mount type=bind,src=/srv/db,dst=/data").await;

    let status = site.expect("status", 1).await.stdout;

    assert_has(&status, "`db` has moved from w1 to m1");
}

#[tokio::test(start_paused = true)]
async fn the_move_is_found_among_hundreds_of_services() {
    let site = moved_with("true", VOLUME).await;
    let crowd = "for n in $(seq 200); do docker service create --detach --replicas 0 --name s$n nginx; done";
    site.on("m1", crowd).await;

    let status = site.expect("status", 1).await.stdout;

    assert_has(&status, "`db` has moved from w1 to m1");
}

#[tokio::test(start_paused = true)]
async fn a_service_without_own_data_may_move() {
    let nfs = "docker volume create -o type=nfs -o o=addr=10.77.0.9 -o device=:/data data";
    for (prepare, mount) in [
        (nfs, VOLUME),
        ("true", "--mount type=volume,src=data,dst=/data,readonly"),
        ("mkdir /run/db", "--mount type=bind,src=/run/db,dst=/data"),
    ] {
        let site = moved_with(prepare, mount).await;

        let status = site.expect("status", 0).await.stdout;

        assert!(!status.contains("has moved"), "{mount}: {status}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_disposable_service_may_move() {
    let mut site = moved_with("true", VOLUME).await;
    let ignored = ("cluster:", "update: {ignoreWorkloads: [db]}\n  cluster:");
    site.edits.push(ignored);
    site.expect("status", 1).await;

    site.edits.push(disposable("db"));
    site.expect("status", 0).await;
}
