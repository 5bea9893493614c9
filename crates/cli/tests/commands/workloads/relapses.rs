//! Tests replicas that seem to return, and crash later.

use fleet::daemon::mke::kubernetes::Crashes;

use super::repeating::has_record;
use super::*;

/// Crashes 15 s after its start, if the engine has the new setting.
const PROGRAM: &str =
    "busybox sh -c 'grep -q debug /host/docker/daemon.json && sleep 15 && exit 7; sleep 1000000'";

const APPLY: &str = "apply --drain-timeout 20s";

/// Changes a setting of all workers twice, and returns the output of the second attempt.
async fn assert_last_worker_is_spared(site: &mut Site) -> String {
    // The hook makes a downtime longer than a replica lives.
    site.edits.push((
        "role: worker",
        "role: worker, hooks: {maintenance: {before: [sleep 15]}}",
    ));
    site.edits
        .push(("role: worker", "role: worker, mcrConfig: {debug: true}"));
    let before = site.fleet.starts();
    site.expect(APPLY, 1).await;
    let again = site.expect(APPLY, 1).await;
    let restarted = site
        .fleet
        .starts()
        .into_iter()
        .zip(before)
        .filter(|(now, before)| now != before);
    assert_eq!(restarted.count(), 2, "{}", again.stderr);
    again.stderr
}

#[tokio::test(start_paused = true)]
async fn a_late_crash_of_a_task_stops_every_run_until_the_setting_is_reverted() {
    let mut site = Site::undrained(THREE, &[]).await;
    let flags = "--replicas 3 --replicas-max-per-node 1 --constraint node.role==worker --mount type=bind,src=/etc,dst=/host,readonly";
    site.on(
        "m1",
        &format!("docker service create --quiet --name web {flags} {PROGRAM}"),
    )
    .await;

    assert_has(
        &assert_last_worker_is_spared(&mut site).await,
        "non-zero exit (7)",
    );

    site.edits.pop();
    site.expect(APPLY, 0).await;
    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn a_late_crash_of_a_container_stops_every_run() {
    let mut site = Site::undrained(THREE, &[]).await;
    for worker in &THREE[1..] {
        site.on(
            worker,
            &format!("docker run --detach --name db --restart always -v /etc:/host {PROGRAM}"),
        )
        .await;
    }

    assert_has(
        &assert_last_worker_is_spared(&mut site).await,
        "the container `db`",
    );
}

#[tokio::test(start_paused = true)]
async fn a_late_crash_of_a_pod_stops_every_run() {
    for kind in [Kind::StatefulSet, Kind::DaemonSet] {
        let mut site = Site::undrained(THREE, &[]).await;
        let crashes = Some(Crashes {
            after: Duration::from_secs(15),
            since: EPOCH + site.fleet.elapsed() + Duration::from_secs(30),
        });
        let db = Workload {
            replicas: 3,
            crashes,
            ..Workload::new(kind, "db")
        };
        site.fleet
            .kubernetes(site.id("m1"), |kubernetes| kubernetes.run(db));
        settle().await;

        assert_has(
            &assert_last_worker_is_spared(&mut site).await,
            "CrashLoopBackOff (exit status 1)",
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_between_two_runs_keeps_the_record_open() {
    let mut site = Site::undrained(TWO, &[]).await;
    let flags = "--constraint node.hostname==w1 --health-cmd true --health-interval 20s --mount type=bind,src=/etc,dst=/host,readonly";
    site.on(
        "m1",
        &format!("docker service create --quiet --name web {flags} {PROGRAM}"),
    )
    .await;
    site.hosts.insert("w1", "mcrConfig: {debug: true}");
    site.expect("apply --drain-timeout 10s", 1).await;
    settle().await;

    site.expect("apply --drain-timeout 1m", 1).await;

    assert!(has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn the_policy_skip_spares_the_namesakes_of_a_container_that_crashes_late() {
    let mut site = Site::undrained(THREE, &[]).await;
    site.edits
        .push(("cluster:", "update: {drainPolicy: skip}\n  cluster:"));
    for worker in &THREE[1..] {
        site.on(
            worker,
            &format!("docker run --detach --name db --restart always -v /etc:/host {PROGRAM}"),
        )
        .await;
    }

    assert_last_worker_is_spared(&mut site).await;
}

#[tokio::test(start_paused = true)]
async fn the_policy_skip_does_not_trust_a_task_between_its_crashes() {
    let mut site = Site::undrained(THREE, &[]).await;
    site.edits
        .push(("cluster:", "update: {drainPolicy: skip}\n  cluster:"));
    site.on("m1", &format!("docker service create --quiet --name web --mode global --restart-delay 1ms --mount type=bind,src=/etc,dst=/host,readonly {PROGRAM}")).await;

    assert_last_worker_is_spared(&mut site).await;
}

#[tokio::test(start_paused = true)]
async fn a_container_that_recycles_itself_is_no_relapse() {
    let site = Site::undrained(TWO, &[]).await;
    site.on(
        "w1",
        "docker run --detach --restart always busybox sleep 30; sleep 40",
    )
    .await;

    site.expect("roll --yes --only worker -- sleep 40", 0).await;
}
