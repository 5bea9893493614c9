//! Tests that a pin itself moves nothing, and that every replica returns to its data.

use super::storage::{
    DATABASE, VOLUME, assert_intact, assert_runs_on, create_on, is_drained, spec, swarm,
};
use super::*;

const ROLL_W1: &str = "roll --yes --reboot --only w1";

/// Lists the node of each slot.
const PLACES: &str =
    "docker service ps --filter desired-state=running --format '{{.Name}} {{.Node}}' db | sort";

#[tokio::test(start_paused = true)]
async fn a_pin_that_replaces_the_task_is_not_rolled_back() {
    let site = swarm(TWO).await;
    let flags = format!("{DATABASE} --update-failure-action rollback --with-registry-auth");
    create_on(&site, "w1", "db", &flags).await;
    let original = spec(&site, "db");
    assert!(site.fleet.deploy_with_token("db", &original));

    site.expect(ROLL_W1, 0).await;
    settle().await;

    assert_intact(&site, "w1").await;
    assert_eq!(spec(&site, "db").update, original.update);
}

#[tokio::test(start_paused = true)]
async fn a_later_deployment_with_a_new_token_keeps_the_task() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", DATABASE).await;
    let original = spec(&site, "db");
    site.expect(ROLL_W1, 0).await;
    let stops = site.fleet.shutdowns("db").len();

    assert!(site.fleet.deploy_with_token("db", &original));
    tokio::time::sleep(Duration::from_mins(2)).await;

    assert_eq!(site.fleet.shutdowns("db").len(), stops);
    assert_intact(&site, "w1").await;
}

#[tokio::test(start_paused = true)]
async fn each_replica_returns_to_its_own_volume() {
    for source in ["data", "data{{.Task.Slot}}"] {
        let site = swarm(THREE).await;
        let flags = format!(
            "--replicas 2 --constraint node.role==worker \
             --mount 'type=volume,src={source},dst=/data'"
        );
        create(&site, "db", &flags).await;
        site.on("m1", &format!("{PLACES} >/tmp/before")).await;
        let original = spec(&site, "db");

        site.expect(&format!("{ROLL} --concurrency 3"), 0).await;

        site.on(
            "m1",
            &format!(r#"[ "$({PLACES})" = "$(cat /tmp/before)" ]"#),
        )
        .await;
        assert_eq!(spec(&site, "db"), original, "{source}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_deployment_that_no_blocker_can_stop_fails_the_run() {
    let site = swarm(TWO).await;
    for host in TWO {
        site.on(host, "mkdir /srv/db").await;
    }
    create_on(&site, "w1", "db", "--mount type=bind,src=/srv/db,dst=/data").await;
    let mut release = spec(&site, "db");
    release.environment.push("RELEASE=2".to_owned());
    let deploy = async {
        while !is_drained(&site, "w1") {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        site.on("m1", "sleep 20").await;
        assert!(site.fleet.deploy("db", &release));
    };

    let (ran, ()) = tokio::join!(site.expect("roll --yes --only w1 -- sleep 120", 1), deploy);

    assert_has(&ran.stderr, "the service `db` has run on ");
    assert_has(&ran.stderr, "but its data is on w1");
    assert_runs_on(&site, "w1", "db").await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_down_gets_its_blocker_before_it_returns() {
    let site = swarm(&["m1", "w1", "w2", "w3"]).await;
    create_on(&site, "w3", "db", VOLUME).await;
    for (host, work) in [("w1", "sleep 20"), ("w3", "sleep 300")] {
        site.on(host, &format!("echo '{work}' >/tmp/work")).await;
    }
    let stop =
        "echo 'systemctl stop docker.socket docker; sleep 120; systemctl start docker' >/tmp/work";
    site.on("w2", stop).await;
    let look = async {
        while !is_drained(&site, "w3") {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        site.on("w2", "sleep 240; docker volume inspect data | grep blocker")
            .await;
    };

    let line = "roll --yes --only worker --concurrency 2 --sudo -- sh /tmp/work";
    tokio::join!(site.expect(line, 0), look);

    site.on("w2", "! docker volume inspect data").await;
}

#[tokio::test(start_paused = true)]
async fn a_volume_with_the_name_of_a_blocker_is_kept() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", VOLUME).await;
    site.on("w2", "docker volume create data").await;

    site.expect(ROLL_W1, 0).await;

    site.on("w2", "docker volume inspect data").await;
    site.on("m1", "! docker volume inspect data").await;
}

#[tokio::test(start_paused = true)]
async fn a_pin_of_the_previous_release_is_finished() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", DATABASE).await;
    let original = spec(&site, "db");
    let node = site.node_id("w1");
    let leave = format!(
        r#"id=$(docker service ls -q --filter name=db) &&
        docker node update --label-add "com.mirantis.launchpad.pins={{\"$id\":[]}}" w1 &&
        docker service update --detach --constraint-add node.id=={node} \
        --label-add com.mirantis.launchpad.pin={node} db"#
    );
    site.on("m1", &leave).await;
    tokio::time::sleep(Duration::from_mins(2)).await;

    site.expect("apply --yes", 0).await;

    assert_runs_on(&site, "w1", "db").await;
    assert_eq!(spec(&site, "db").constraints, original.constraints);
    site.on("m1", "! docker node inspect w1 | grep launchpad.pins")
        .await;
}
