//! Tests containers that no orchestrator looks after.

use super::repeating::has_record;
use super::*;

#[tokio::test(start_paused = true)]
async fn a_stranded_container_is_started_unless_the_operator_has_stopped_it() {
    let site = Site::installed(TWO, &[]).await;
    site.on(
        "m1",
        "docker network create --driver overlay --attachable mesh",
    )
    .await;
    let run = "for name in kept earlier later; do \
               docker run --detach --name $name --restart unless-stopped --network mesh nginx; done";
    site.on("w1", &format!("{run}; docker stop earlier")).await;

    for work in [
        "--reboot --sudo -- docker stop later",
        "--sudo -- systemctl restart docker",
    ] {
        let ran = site
            .expect(&format!("roll --yes --only w1 {work}"), 0)
            .await;

        assert_has(
            &ran.log(),
            "started the containers that had not returned: kept\n",
        );
        site.on(
            "w1",
            "test $(docker ps --filter network=mesh --format '{{.Names}}') = kept",
        )
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_next_run_starts_the_containers_of_a_node_that_was_left_drained() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    site.on(
        "m1",
        "docker network create --driver overlay --attachable mesh",
    )
    .await;
    site.on(
        "r1",
        "docker run --detach --name db --restart always --network mesh nginx",
    )
    .await;
    site.on("m1", "docker node update --availability drain --label-add com.mirantis.launchpad.drained=true r1").await;
    site.on(
        "r1",
        "systemctl restart docker && sleep 60 && ! docker ps | grep -w db",
    )
    .await;

    site.expect("apply", 0).await;

    site.on("r1", "docker ps | grep -w db").await;
    site.expect("status", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_container_that_cannot_start_stops_the_run() {
    let site = Site::installed(TWO, &[]).await;
    site.on(
        "m1",
        "docker network create --driver overlay --attachable mesh",
    )
    .await;
    site.on(
        "w1",
        "docker run --detach --name db --restart always --network mesh nginx",
    )
    .await;
    site.on("m1", "docker node update --availability drain w1")
        .await;

    let ran = site
        .expect("roll --yes --reboot --only w1 --drain-timeout 1m", 1)
        .await;

    assert_has(&ran.stderr, "the container `db` is not ready");
    assert_has(&ran.stderr, "attaching to network failed");
}

#[tokio::test(start_paused = true)]
async fn a_repeated_run_starts_an_overlay_container_beside_broken_ones() {
    let site = Site::installed(TWO, &[]).await;
    site.on(
        "m1",
        "docker network create --driver overlay --attachable mesh",
    )
    .await;
    let script = "run='docker run --detach --restart always --name'; $run db --network mesh nginx; \
        $run never busybox /no/such; $run looping busybox sh -c 'sleep 3; exit 1'; sleep 20; \
        echo 'systemctl restart docker; test -e /tmp/fixed' >/tmp/work";
    site.on("w1", script).await;
    let roll = "roll --yes --only w1 --sudo -- sh /tmp/work";
    site.expect(roll, 1).await;
    settle().await;
    assert_has(
        &site.expect("status --all", 1).await.stdout,
        ": db [unfinished-downtime]",
    );

    let ran = site.expect("apply --skip-check failed-command", 0).await;

    site.on("w1", "docker ps | grep -w db").await;
    assert!(
        !ran.stderr.contains("never") && !has_record(&site).await,
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn a_broken_container_holds_up_every_run_until_its_owner_stops_it() {
    let site = Site::installed(TWO, &[]).await;
    let run = "docker run --detach --name db --restart unless-stopped -v /etc:/host busybox \
        sh -c 'test ! -e /host/broken && sleep 1000000'";
    site.on("w1", run).await;
    let roll = |only| {
        format!("roll --yes --reboot --drain-timeout 1m --only {only} --sudo -- touch /etc/broken")
    };
    site.expect(&roll("w1"), 1).await;
    site.expect(&roll("w2"), 1).await;
    site.on("w2", "test ! -e /etc/broken").await;

    tokio::join!(
        site.expect("apply", 0),
        site.on("w1", "sleep 30; docker stop db")
    );

    site.on("w1", "! docker ps | grep -w db").await;
}

#[tokio::test(start_paused = true)]
async fn the_plan_names_the_containers_that_are_started_again_or_end() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    let script = "run='docker run --detach --name'; $run plain nginx; $run brief --rm nginx; \
        $run kept --restart always nginx; $run edge --restart on-failure nginx; $run old nginx; docker stop old";
    site.on("r1", script).await;

    let plan = site.expect("roll --reboot --dry-run", 3).await;

    assert_has(
        &plan.stdout,
        "stop with their engine, and are then started again: edge (r1), plain (r1).",
    );
    assert_has(
        &plan.stdout,
        "end for good when their engine stops: brief (r1). ",
    );
}

#[tokio::test(start_paused = true)]
async fn no_container_is_started_on_a_host_that_the_run_does_not_select() {
    let site = Site::installed(TWO, &[]).await;
    site.on(
        "m1",
        "docker network create --driver overlay --attachable mesh",
    )
    .await;
    site.on(
        "w1",
        "docker run --detach --name db --restart always --network mesh nginx",
    )
    .await;
    site.on("m1", "docker node update --availability drain w1")
        .await;
    let roll = |only| format!("roll --yes --reboot --drain-timeout 1m --only {only}");
    site.expect(&roll("w1"), 1).await;
    site.on("m1", "docker node update --availability active w1")
        .await;

    site.expect(&roll("w2"), 1).await;

    site.on("w1", "! docker ps | grep -w db").await;
    site.expect("apply --only w1", 0).await;
    site.on("w1", "docker ps | grep -w db").await;
}
