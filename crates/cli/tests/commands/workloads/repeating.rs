//! Tests that repeating a failed or interrupted run does no more harm than the first one.

use std::sync::Arc;

use cli::world::Capture;
use phase::{Envelope, Sink};
use tokio::sync::Notify;

use super::returning::{assert_replicas, with_new_setting};
use super::*;
use crate::harness::{run_unjudged, trace};

const LABEL: &str = "com.mirantis.launchpad.downtime";

/// Returns a `roll` of these hosts.
fn roll(only: &str, command: &str) -> String {
    format!("roll --yes --drain-timeout 1m --sudo --only {only} -- {command}")
}

const BREAK: &str = "touch /tmp/broken";

/// Returns three workers with one replica of `web` each, after a run has broken those on `only`.
async fn broken(only: &str) -> Site {
    let site = Site::undrained(THREE, &[]).await;
    let create = "docker service create --quiet --name web --replicas 2 --replicas-max-per-node 1 \
        --constraint node.role==worker --mount type=bind,src=/tmp,dst=/host,readonly \
        busybox sh -c 'test ! -e /host/broken && sleep 1000000'";
    with_last_slot_on(&site, "w2", site.on("m1", create)).await;
    site.expect(&roll(only, BREAK), 1).await;
    site
}

pub(super) async fn has_record(site: &Site) -> bool {
    let script = format!("docker node inspect $(docker node ls -q) | grep -F {LABEL}");
    site.fleet.run_script(site.id("m1"), &script).await == 0
}

async fn assert_untouched(site: &Site, name: &str) {
    site.on(name, "test ! -e /tmp/broken").await;
}

#[tokio::test(start_paused = true)]
async fn no_repetition_takes_another_replica_or_succeeds() {
    let site = broken("w2").await;

    let all = site.expect(&roll("worker", BREAK), 1).await;
    let others = site
        .expect(
            &roll(
                "w1,w3 --concurrency 3 --fail-on-warning --skip-check LP-C0084",
                BREAK,
            ),
            1,
        )
        .await;
    let idle = site.expect("apply --drain-timeout 1m", 1).await;

    assert_has(&all.stderr, "w2: workloads have not returned");
    assert_untouched(&site, "w1").await;
    assert_untouched(&site, "w3").await;
    assert_has(&others.stderr, "so this one waits for them: web (w2).");
    assert_snapshot!(idle.transcript());
    assert_has(
        &site.expect("status", 0).await.stdout,
        "web [unfinished-downtime]",
    );
}

#[tokio::test(start_paused = true)]
async fn the_damaged_nodes_are_cured_first_and_one_at_a_time() {
    let site = broken("w2,w3 --concurrency 2").await;

    site.expect(&roll("worker", "rm -f /tmp/broken"), 0).await;

    assert_replicas(&site, "web", "3/3").await;
    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn a_record_closes_after_a_repair_a_stop_or_an_override() {
    for (host, script, line) in [
        ("w2", "rm /tmp/broken", "apply"),
        ("m1", "docker service scale --detach web=0", "apply"),
        ("m1", "docker service rm web", "apply"),
        ("m1", "true", "apply --ignore-workload web"),
        ("m1", "true", "apply --force-drain --drain-timeout 10s"),
    ] {
        let site = broken("w2").await;
        site.on(host, script).await;

        let plan = site
            .expect("plan --fail-on-warning --skip-check LP-C0084", 0)
            .await;
        assert_has(&plan.stderr, "has not seen the workloads of w2 return");
        assert!(has_record(&site).await);
        site.expect(line, 0).await;

        assert!(!has_record(&site).await, "{script}; {line}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_record_blocks_neither_unrelated_nodes_nor_backups_nor_its_removal() {
    let mut site = broken("w2").await;

    site.expect(&roll("m1", "true"), 0).await;
    site.expect("backup", 0).await;
    site.hosts.remove("w2");
    site.cluster = "prune: true";
    site.hosts.insert("w1", "mcrConfig: {debug: true}");
    site.expect("apply", 0).await;

    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn the_policy_skip_spares_the_remaining_replicas_in_every_run() {
    let mut site = broken("w2").await;
    site.edits
        .push(("cluster:", "update: {drainPolicy: skip}\n  cluster:"));

    site.expect(&roll("w1", BREAK), 1).await;
    site.expect("apply --drain-timeout 10s", 1).await;

    assert_untouched(&site, "w1").await;
    assert!(has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn a_damaged_record_covers_every_incomplete_workload() {
    let site = broken("w2").await;
    site.on(
        "m1",
        &format!("docker node update --label-add {LABEL}=x w2"),
    )
    .await;

    site.expect(&roll("w1", BREAK), 1).await;

    assert_untouched(&site, "w1").await;
}

#[tokio::test(start_paused = true)]
async fn the_next_run_waits_for_pods() {
    for kind in [Kind::StatefulSet, Kind::DaemonSet] {
        let site = with_new_setting().await;
        run_pods(&site, Workload::new(kind, "db"), &["w1", "w2"]).await;
        site.expect("apply --drain-timeout 20s", 1).await;

        let again = site.expect("apply --drain-timeout 20s", 1).await;
        site.expect("plan", 3).await;
        site.expect("apply", 0).await;

        assert_has(&again.stderr, "that an earlier run has stopped on");
        assert!(!has_record(&site).await);
    }
}

#[tokio::test(start_paused = true)]
async fn after_ctrl_c_the_hook_stays_pending_until_the_workloads_are_back() {
    let mut site = Site::undrained(TWO, &[]).await;
    let keys = "mcrConfig: {log-level: warn}, hooks: {maintenance: {after: [touch /tmp/joined]}}";
    site.hosts.insert("w1", keys);
    serve(&site, "proxy", "--mode global").await;
    let (sender, signals) = tokio::sync::mpsc::unbounded_channel();
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };
    let interrupt = async {
        site.on(
            "m1",
            "until docker service ps proxy | grep Starting; do sleep 1; done",
        )
        .await;
        sender.send(2).unwrap();
    };

    let (ran, ()) = tokio::join!(site.expect_with(given, "apply", 130), interrupt);
    assert_has(
        &ran.stderr,
        "w1: the run is stopping, and the workloads are not back yet [workload-down]",
    );
    site.expect("apply --drain-timeout 10s", 1).await;
    site.on("w1", "test ! -e /tmp/joined").await;
    site.expect("apply", 0).await;

    site.on("w1", "test -e /tmp/joined").await;
    assert_replicas(&site, "proxy", "2/2").await;
}

#[tokio::test(start_paused = true)]
async fn a_restart_delay_does_not_excuse_a_task_that_has_failed() {
    let site = broken("w2").await;

    for _ in 0..4 {
        site.expect("apply --drain-timeout 3s", 1).await;
    }

    assert!(has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn no_node_goes_down_if_the_recorded_workloads_become_unreadable() {
    let site = broken("w2").await;
    let line = roll("w1", BREAK);
    let fail = async {
        tokio::time::sleep(Duration::from_secs(30)).await;
        crate::safety::failed_queries::fail_program(
            &site.fleet,
            site.id("m1"),
            "docker",
            "'service ls'*",
        )
        .await;
    };

    let (ran, ()) = tokio::join!(site.expect(&line, 1), fail);

    assert_has(&ran.stderr, "[workload-down]");
    assert_untouched(&site, "w1").await;
}

#[tokio::test(start_paused = true)]
async fn a_new_node_cures_a_workload_before_the_pending_hooks_run() {
    let mut site = Site::undrained(TWO, &["w3"]).await;
    site.edits
        .push(("cluster:", "update: {drainPolicy: skip}\n  cluster:"));
    site.hosts
        .insert("m1", "hooks: {maintenance: {after: [touch /tmp/joined]}}");
    site.on("m1", "docker node update --label-add serves=yes m1")
        .await;
    create(&site, "web", "--constraint node.labels.serves==yes").await;
    site.expect(&roll("m1", "docker node update --label-rm serves m1"), 1)
        .await;
    site.on("m1", "test ! -e /tmp/joined").await;
    site.hosts.insert("w3", "labels: {serves: 'yes'}");

    site.expect("apply", 0).await;

    site.on("m1", "test -e /tmp/joined").await;
}

#[tokio::test(start_paused = true)]
async fn a_restore_closes_the_records() {
    let site = broken("w2").await;
    let backup = site.expect("backup", 0).await;
    let line = format!("restore {} --yes", backup.stdout.trim());

    site.expect_after(backup, &line, 0).await;

    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn without_a_record_the_plan_warns_of_the_last_ready_replica() {
    let site = broken("w2,w3 --concurrency 2").await;
    let plan = "roll --reboot --only w1 --dry-run";
    assert!(
        !site
            .expect(plan, 3)
            .await
            .stdout
            .contains("[may-not-return]")
    );

    site.expect("apply --ignore-workload web", 0).await;

    assert_has(
        &site.expect(plan, 3).await.stdout,
        "may fail, too: web [may-not-return]",
    );
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_replica_is_back_is_protected_despite_its_record() {
    let site = broken("w2,w3 --concurrency 2").await;
    site.on("w3", "rm /tmp/broken; sleep 200").await;

    site.expect(&roll("w3", BREAK), 1).await;

    assert_untouched(&site, "w3").await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_in_a_long_restart_delay_is_not_an_old_fault() {
    let mut site = Site::undrained(TWO, &[]).await;
    let flags =
        "--replicas 2 --replicas-max-per-node 1 --constraint node.role==worker --restart-delay 20m";
    create(&site, "web", flags).await;
    site.edits
        .push(("role: worker", "role: worker, mcrConfig: {debug: true}"));

    for _ in 0..2 {
        let ran = site.expect("apply", 1).await;

        assert_has(&ran.stderr, "waits for its restart delay");
        assert_replicas(&site, "web", "1/2").await;
    }
    for _ in 0..2 {
        tokio::time::sleep(Duration::from_mins(21)).await;
        site.expect("apply", 0).await;
    }
    assert!(!has_record(&site).await);
}

/// Notifies the test when a run has loaded the records, and has not taken the lock yet.
#[derive(Default)]
struct Planning(Notify);

impl Sink for Planning {
    fn receive(&self, envelope: &Envelope) {
        if serde_json::to_string(envelope)
            .unwrap()
            .contains("read the services")
        {
            self.0.notify_one();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_whose_second_plan_is_empty_waits_for_what_another_run_has_stopped() {
    let mut site = Site::undrained(TWO, &[]).await;
    serve(&site, "web", "--mode global").await;
    site.hosts.insert("w1", "mcrConfig: {debug: true}");
    let printed = Capture::default();
    let planning = Arc::new(Planning::default());
    let mut world = trace::world(&site.fleet, site.config(), &printed, None);
    world.listeners.push(planning.clone());
    let mut slow = Box::pin(run_unjudged(
        world,
        &["apply", "-c", "-", "--drain-timeout", "10s"],
    ));
    tokio::select! {
        () = planning.0.notified() => {}
        _ = &mut slow => panic!("the run has ended: {}", printed.text()),
    }

    let other = site.run(&["apply", "--drain-timeout", "10s"], None).await;

    assert_eq!(other.unwrap().status, 1);
    assert_eq!(slow.await, 1, "{}", printed.text());
    assert_has(&printed.text(), "that an earlier run has stopped on w1");
}
