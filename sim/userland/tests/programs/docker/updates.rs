//! Tests which edits replace a task, and how updates, rollbacks and blockers end.

use serde_json::{Value, json};

use super::state::{CURL, with_database};
use crate::cluster::Cluster;

/// Without a slow shutdown, so that a stopped task ends within the monitoring period.
const QUICK: &str = "--container-label fleet.shutdown=0";

impl Cluster {
    async fn update_state(&self) -> Value {
        self.database().await["UpdateStatus"]["State"].clone()
    }

    async fn update(&self, flags: &str) {
        self.good(0, &format!("docker service update --detach {flags} db"))
            .await;
    }

    /// Blocks the database's volume on the worker that is not `home`, and returns that worker.
    async fn block(&self, home: usize) -> usize {
        let create = "docker volume create --label blocker=1 --opt type=none --opt o=bind \
            --opt device=/run/absent data1";
        self.good(3 - home, create).await;
        3 - home
    }
}

#[tokio::test(start_paused = true)]
async fn token_and_placement_replace_a_task_only_together() {
    let (cluster, node, _) = with_database(QUICK).await;

    cluster
        .update("--with-registry-auth --label-add a=b --update-order stop-first")
        .await;
    cluster.wait(10).await;
    assert_eq!(cluster.states().await, "Running");
    assert_eq!(cluster.update_state().await, Value::Null);
    cluster.pin(&node).await;
    assert_eq!(cluster.update_state().await, "updating");
    cluster.wait(10).await;

    assert_eq!(cluster.states().await, "Running Shutdown");
    assert_eq!(cluster.update_state().await, "completed");
}

#[tokio::test(start_paused = true)]
async fn drain_during_an_update_triggers_its_failure_action() {
    for (action, state, moves) in [
        ("pause", "paused", 0),
        ("continue", "completed", 0),
        ("rollback", "rollback_completed", 1),
    ] {
        let flags = format!("{QUICK} --update-failure-action {action}");
        let (cluster, node, _) = with_database(&flags).await;
        cluster.update("--with-registry-auth").await;

        cluster.pin(&node).await;
        cluster.wait(3).await;
        cluster.set_availability(&node, "drain").await;
        cluster.wait(30).await;

        assert_eq!(cluster.update_state().await, state);
        assert_eq!(cluster.moves(), moves, "{action}");
    }
}

#[tokio::test(start_paused = true)]
async fn task_that_keeps_the_pin_is_replaced_by_the_next_token() {
    let (cluster, node, _) = with_database(QUICK).await;
    let original = cluster.fleet.service_spec("db").unwrap();
    cluster.pin(&node).await;
    cluster.set_availability(&node, "drain").await;
    cluster.wait(5).await;
    cluster.set_availability(&node, "active").await;
    cluster.wait(5).await;

    assert!(cluster.fleet.deploy("db", &original));
    cluster.wait(10).await;
    assert_eq!(cluster.states().await, "Running Shutdown");
    let read = format!(
        "id=$(docker service ps --quiet --no-trunc db | head -n 1)
        {CURL} http://localhost/tasks/$id http://localhost/tasks/absent"
    );
    let answers = cluster.good(0, &read).await;
    assert!(
        answers.contains(&format!("[\"node.id=={node}\"]")),
        "{answers}"
    );
    assert!(answers.ends_with("\n{\"message\":\"task absent not found\"}\n"));
    assert!(cluster.fleet.deploy_with_token("db", &original));
    cluster.wait(10).await;

    assert_eq!(cluster.states().await, "Running Shutdown Shutdown");
}

#[tokio::test(start_paused = true)]
async fn new_placement_replaces_a_pending_task_in_the_order_of_the_update() {
    for (order, states) in [
        ("stop-first", "Pending Shutdown Shutdown"),
        ("start-first", "Pending Pending Shutdown"),
    ] {
        let (cluster, node, _) = with_database(QUICK).await;
        cluster.pin(&node).await;
        cluster.set_availability(&node, "drain").await;
        cluster.wait(5).await;

        let change = |spec: &mut Value| {
            spec["TaskTemplate"]["Placement"]["MaxReplicas"] = json!(2);
            spec["UpdateConfig"]["Order"] = json!(order);
        };
        cluster.edit(&cluster.database().await, change).await;
        cluster.wait(5).await;
        assert_eq!(cluster.states().await, states);
        cluster.set_availability(&node, "active").await;
        cluster.wait(15).await;

        assert_eq!(cluster.states().await, "Running Shutdown Shutdown");
        assert_eq!(cluster.update_state().await, "completed");
    }
}

#[tokio::test(start_paused = true)]
async fn update_takes_the_next_slot_once_a_new_task_runs() {
    for (parallelism, running) in [(1, 2), (0, 0)] {
        let (cluster, ..) = with_database(QUICK).await;
        cluster.good(0, "docker service scale db=3").await;

        let flags = format!("--update-parallelism {parallelism} --constraint-add node.labels.a==b");
        cluster.update(&flags).await;
        cluster.wait(30).await;
        assert_eq!(cluster.states().await.matches("Running").count(), running);
        cluster.good(0, "docker service rollback db").await;

        assert_eq!(cluster.states().await.matches("Running").count(), 3);
        let service = cluster.database().await;
        assert_eq!(service["UpdateStatus"]["State"], "rollback_completed");
        assert_eq!(
            service["PreviousSpec"]["UpdateConfig"]["Parallelism"],
            parallelism
        );
    }
}

#[tokio::test(start_paused = true)]
async fn blocker_exhausts_the_attempts_until_a_write_makes_the_slot_dirty() {
    let (cluster, node, home) = with_database(&format!("{QUICK} --restart-max-attempts 2")).await;
    let other = cluster.block(home).await;

    cluster.set_availability(&node, "drain").await;
    cluster.wait(60).await;
    cluster.set_availability(&node, "active").await;
    cluster.update("--label-add a=b").await;
    cluster.wait(30).await;
    assert_eq!(cluster.states().await, "Failed Failed Shutdown");
    let errors = cluster.good(0, "docker service ps --no-trunc db").await;
    let error = "failed to mount local volume: mount /run/absent:/var/lib/docker/volumes/data1/_data, \
        flags: 0x1000: no such file or directory";
    assert!(errors.contains(error), "{errors}");
    let (_, refusal) = cluster.bad(other, "docker volume rm data1").await;
    assert!(refusal.contains("volume is in use"), "{refusal}");
    cluster.pin(&node).await;
    cluster.wait(10).await;

    assert_eq!(cluster.states().await, "Running Failed Failed Shutdown");
    assert_eq!(cluster.moves(), 0);
}

#[tokio::test(start_paused = true)]
async fn each_task_gets_its_own_anonymous_volume() {
    let cluster = Cluster::swarm(1, 1, 0).await;
    let create = "docker service create --quiet --name db --mount type=volume,dst=/data nginx";
    cluster.good(0, create).await;
    let first = cluster.good(0, "docker volume ls --quiet").await;
    let write = r#"started=$(docker inspect --format '{{.HostnamePath}}' $(docker ps --quiet))
        cd /var/lib/docker/volumes/*/_data
        find . -newer "$started" && touch row && find . -type f -newer "$started""#;
    assert_eq!(cluster.good(0, write).await, "./row\n");

    cluster.good(0, "docker service update --force db").await;

    let second = cluster.good(0, "docker volume ls --quiet").await;
    assert_eq!((first.len(), second.len()), (65, 65));
    assert_ne!(first, second);
}

#[tokio::test(start_paused = true)]
async fn only_a_pulled_image_has_a_digest_and_a_registry() {
    let cluster = Cluster::swarm(1, 1, 0).await;
    let script = format!(
        "mkdir -p /var/run && touch /var/run/docker.sock
        docker pull --quiet nginx >/dev/null && docker tag nginx shop/own:1
        docker image ls --digests --format '{{{{.Repository}}}}:{{{{.Tag}}}} {{{{.Digest}}}}' | cut -c 1-19
        for image in nginx:latest shop/own:1; do
          {CURL} -o /dev/null -w '%{{http_code}} ' http://localhost/distribution/$image/json
        done"
    );

    let said = cluster.good(0, &script).await;

    assert_eq!(said, "nginx:latest sha256\nshop/own:1 <none>\n200 500 ");
}
