//! Tests services that are idle or broken for reasons of their own.

use super::*;

const ROLL_MANAGER: &str = "roll --yes --only m1 --drain-timeout 30s --sudo --";

async fn with_service(flags: &str, script: &str) -> Site {
    let site = Site::undrained(TWO, &[]).await;
    let create = "docker service create --detach --name app --constraint node.hostname==m1";
    site.on("m1", &format!("{create} {flags} busybox sh -c '{script}'"))
        .await;
    settle().await;
    site
}

#[tokio::test(start_paused = true)]
async fn an_old_crash_loop_is_not_awaited() {
    let site = with_service("", "sleep 4; exit 1").await;
    site.on("m1", "for n in 0 1; do until docker service ls | grep \" app .* $n/1\"; do sleep 0.1; done; done").await;

    let ran = site.expect(&format!("{ROLL_MANAGER} true"), 0).await;

    assert!(!ran.stderr.contains("workload-down"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_task_that_completes_by_itself_is_not_down() {
    for flags in ["--restart-condition on-failure", "--restart-delay 24h"] {
        let site = with_service(flags, "sleep 100").await;

        let ran = site.expect(&format!("{ROLL_MANAGER} sleep 100"), 0).await;

        assert!(!ran.stderr.contains("workload-down"), "{}", ran.stderr);
        site.on("m1", "docker service ps app | grep Complete").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_crash_loop_is_reported_with_its_error() {
    let mount = "--mount type=bind,src=/tmp,dst=/host,readonly";
    let site = with_service(
        mount,
        "until test -e /host/broken; do sleep 1; done; exit 78",
    )
    .await;

    let ran = site
        .expect(&format!("{ROLL_MANAGER} touch /tmp/broken"), 1)
        .await;

    assert_has(
        &ran.stderr,
        "0 of 1 replicas ready: task: non-zero exit (78)",
    );
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_without_a_restart_delay_is_not_taken_for_a_return() {
    let flags = "--restart-delay 1ms --mount type=bind,src=/tmp,dst=/host,readonly";
    let site = with_service(
        flags,
        "until test -e /host/broken; do sleep 1; done; sleep 3; exit 1",
    )
    .await;

    let ran = site
        .expect(
            "roll --yes --only m1 --drain-timeout 3m -- touch /tmp/broken",
            1,
        )
        .await;

    assert_has(&ran.stderr, "the service `app` has");
}

#[tokio::test(start_paused = true)]
async fn tasks_that_are_recycled_in_turn_are_not_a_crash_loop() {
    let site = with_service("--restart-delay 1ms", "sleep 32").await;
    site.on(
        "m1",
        "for n in 2 3 4 5 6 7 8; do docker service scale --detach app=$n; sleep 4; done",
    )
    .await;

    let ran = site
        .expect("roll --yes --only m1 --drain-timeout 3m -- true", 0)
        .await;

    assert!(!ran.stderr.contains("workload-down"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_task_that_completes_every_few_seconds_is_not_down() {
    let site = with_service("--restart-delay 8s", "sleep 4").await;
    site.on("m1", "for n in 0 1; do until docker service ls | grep \" app .* $n/1\"; do sleep 0.1; done; done").await;

    let ran = site.expect(&format!("{ROLL_MANAGER} true"), 0).await;

    assert!(!ran.stderr.contains("workload-down"), "{}", ran.stderr);
}
