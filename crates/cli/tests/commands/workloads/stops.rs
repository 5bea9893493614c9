//! Tests that a turn stops tasks cleanly, and starts what no restart policy brings back.

use super::storage::{DATABASE, DEBUG, assert_intact, create_on, swarm};
use super::*;
use crate::engine::restarts::UNDRAINED;

async fn assert_running(site: &Site, names: &str) {
    let list = "docker ps --format '{{.Names}}' | sort | tr '\\n' ' '";
    site.on("w1", &format!("test \"$({list})\" = '{names} '"))
        .await;
}

#[tokio::test(start_paused = true)]
async fn tasks_get_their_grace_periods_and_return_without_a_drain() {
    let mut site = swarm(TWO).await;
    create_on(&site, "w1", "db", DATABASE).await;
    create_on(&site, "w1", "queue", "--restart-condition on-failure").await;
    site.edits.extend([DEBUG, UNDRAINED]);

    let ran = site.expect("apply --yes --only w1", 0).await;

    assert_intact(&site, "w1").await;
    assert_has(&ran.log(), "started the service `queue` again");
    site.on("m1", "docker service ls | grep ' queue .* 1/1 '")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_task_whose_start_a_restart_has_interrupted_is_removed() {
    let mut site = swarm(TWO).await;
    site.edits.extend([DEBUG, UNDRAINED]);
    // Simulated tasks start at once, so this container represents one that was only created.
    let create = "docker create --name api.1.33c2l4gtb2lgjp3lb3b9auo9y nginx";
    site.on("w1", create).await;

    site.expect("roll --yes --only w1 -- true", 0).await;
    site.on("w1", "docker ps --all | grep api.1").await;

    site.expect("apply --yes --only w1", 0).await;
    site.on("w1", "! docker ps --all | grep api.1").await;
}

#[tokio::test(start_paused = true)]
async fn only_the_containers_that_the_engine_has_stopped_are_started() {
    let site = swarm(TWO).await;
    let script = "run='docker run --detach --name'; $run tool nginx; $run retried --restart on-failure \
                  nginx; $run ignored nginx; $run job --rm nginx; $run earlier nginx; $run later nginx; \
                  docker stop earlier";
    site.on("w1", script).await;

    let line =
        "roll --yes --only w1 --reboot --ignore-workload ignored --sudo -- docker stop later";
    let ran = site.expect(line, 0).await;

    assert_running(&site, "retried tool").await;
    assert_has(
        &ran.stderr,
        "end for good when their engine stops: job (w1)",
    );
}

#[tokio::test(start_paused = true)]
async fn a_command_may_stop_a_container_or_restart_its_engine() {
    let site = swarm(TWO).await;
    site.on(
        "w1",
        "for name in tool old; do docker run --detach --name $name nginx; done",
    )
    .await;

    site.expect("roll --yes --only w1 --sudo -- docker stop old", 0)
        .await;
    site.expect("roll --yes --only w1 --sudo -- systemctl restart docker", 0)
        .await;

    assert_running(&site, "tool").await;
}

#[tokio::test(start_paused = true)]
async fn a_container_that_does_not_stay_up_fails_each_run_until_it_does() {
    let site = swarm(TWO).await;
    let run = "docker run --detach --name tool --mount type=bind,src=/etc,dst=/host busybox \
               sh -c 'test ! -e /host/broken || exit 3; sleep 10000000'";
    site.on("w1", run).await;
    let before = boot_ids(&site);

    let ran = site
        .expect(&format!("{ROLL} --sudo -- touch /etc/broken"), 1)
        .await;
    site.expect("apply", 1).await;
    site.on("w1", "rm /etc/broken").await;
    site.expect("apply", 0).await;

    assert_has(&ran.stderr, "`tool`: Exited (3)");
    assert_eq!(rebooted(&site, &before), ["w1"]);
    assert_running(&site, "tool").await;
}

#[tokio::test(start_paused = true)]
async fn finishing_an_earlier_turn_keeps_the_record_of_a_new_one() {
    let site = swarm(TWO).await;
    let run = "docker run --detach --name tool --mount type=bind,src=/etc,dst=/host busybox \
               sh -c 'test ! -e /host/broken || exit 3; sleep 10000000'";
    site.on("w2", run).await;
    let line = "roll --yes --only w2 --reboot --sudo -- touch /etc/broken";
    site.expect(line, 1).await;
    site.on("w2", "rm /etc/broken").await;
    for host in ["w1", "w2"] {
        let script = "echo 'sleep 30; systemctl restart docker' >/tmp/work";
        site.on(host, script).await;
    }

    let line = "roll --yes --only worker --concurrency 2 --sudo -- sh /tmp/work";
    site.expect(line, 0).await;

    site.on("w2", "docker ps | grep -w tool").await;
}
