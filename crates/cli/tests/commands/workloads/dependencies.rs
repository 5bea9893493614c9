//! Tests what a run does and says when clients exit until their database is back.

use super::repeating::has_record;
use super::*;
use crate::site::fragile::{BREAKING_COMMAND, BREAKING_SETTINGS};
use crate::site::stack::Stack;

const HARMLESS: (&str, &str) = ("role: worker", "role: worker, mcrConfig: {debug: true}");

async fn with_stack(hosts: &[&'static str], stack: Stack) -> Site {
    let site = Site::undrained(hosts, &[]).await;
    stack.deploy(&site).await;
    site
}

#[tokio::test(start_paused = true)]
async fn a_partial_run_leaves_a_notice_that_the_next_one_clears() {
    let mut site = with_stack(THREE, Stack::pinned("w1", &THREE[1..])).await;
    site.hosts.insert("w1", "mcrConfig: {debug: true}");

    let first = site.expect("apply", 0).await;

    assert_has(&first.stderr, "[workload-unproven]");
    assert!(has_record(&site).await);
    site.expect("plan --fail-on-warning --skip-check LP-C0084", 0)
        .await;
    let status = site.expect("status", 0).await.stdout;
    assert!(!status.contains("unfinished-downtime"), "{status}");
    assert_has(&status, "[workload-unproven]");
    let idle = site.expect("apply", 0).await;
    assert!(!idle.log().contains("read the services"), "{}", idle.log());

    site.hosts.insert("w1", "");
    site.edits.push(HARMLESS);
    let second = site.expect("apply", 0).await;

    assert_has(&second.stderr, "seen to work on a changed host: api (w1).");
    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn without_a_safe_place_the_run_stops_until_the_printed_test_has_passed() {
    let mut site = with_stack(TWO, Stack::pinned("w1", &TWO[1..])).await;
    site.edits.push(HARMLESS);

    let first = site.expect("apply", 1).await;
    site.expect("apply", 1).await;

    assert_snapshot!(first.transcript());
    site.on("m1", "docker service update --force api").await;
    site.expect("apply", 0).await;
    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn a_drain_does_not_wait_for_the_client_of_a_database_that_it_keeps_down() {
    let site = with_stack(TWO, Stack::pinned("w1", &["w1"])).await;

    site.expect("roll --yes --only worker -- true", 0).await;

    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn without_a_safe_place_a_single_replica_moves_before_its_pinned_database_stops() {
    let site = with_stack(TWO, Stack::pinned("w1", &["w1"])).await;

    site.expect("roll --yes --only w1 -- true", 0).await;

    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn a_stop_before_any_change_blames_no_host() {
    let site = with_stack(TWO, Stack::pinned("w1", &["w1"])).await;
    // Otherwise, it would move before the database stops.
    site.on("m1", "docker node update --availability pause w2; docker service update --restart-max-attempts 99 api; docker node update --availability active w2").await;

    let ran = site.expect("roll --yes --only w1 -- true", 1).await;

    assert_has(&ran.stderr, "failed on w2 during an outage of `db`");
    for wrong in ["revert", "still down", "kubectl"] {
        assert!(!ran.stderr.contains(wrong), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_lists_the_changed_hosts_by_their_configured_names() {
    let mut site = with_stack(THREE, Stack::pinned("w3", &THREE[1..])).await;
    site.edits.push(("name: w", "name: worker-"));

    let roll = format!("roll --yes --only worker --sudo -- {BREAKING_COMMAND}");
    let ran = site.expect(&roll, 1).await;
    let status = site.expect("status", 0).await;

    for text in [&ran.stderr, &status.stdout] {
        assert_has(text, "correct the change on worker-1, worker-2, and");
    }
}

#[tokio::test(start_paused = true)]
async fn an_immediate_repeat_spares_the_node_to_which_the_clients_are_returning() {
    let site = with_stack(TWO, Stack::pinned("w2", &TWO[1..])).await;
    let roll = |only| format!("roll --yes --only {only} --sudo -- {BREAKING_COMMAND}");
    site.expect(&roll("worker"), 1).await;

    site.expect(&roll("w2"), 1).await;

    site.on("w2", "test ! -e /etc/broken").await;
}

#[tokio::test(start_paused = true)]
async fn after_a_failed_test_the_hint_still_says_where_to_revert() {
    let mut site = with_stack(TWO, Stack::pinned("w1", &TWO[1..])).await;
    let keys = format!("role: worker, mcrConfig: {BREAKING_SETTINGS}");
    site.edits.push(("role: worker", keys.leak()));
    site.expect("apply", 1).await;
    site.on("m1", "docker service update --detach --force api")
        .await;
    settle().await;

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "revert or correct the change on w1,");
}

#[tokio::test(start_paused = true)]
async fn a_service_needs_no_proof_for_a_node_that_it_now_excludes() {
    let mut site = with_stack(TWO, Stack::pinned("w1", &TWO[1..])).await;
    site.edits.push(HARMLESS);
    site.expect("apply", 1).await;

    site.on(
        "m1",
        "docker service update --constraint-add node.hostname==w2 api",
    )
    .await;

    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_container_on_every_worker_excuses_nothing() {
    let stack = Stack {
        has_agents: true,
        ..Stack::pinned("w3", &THREE[1..])
    };
    let mut site = with_stack(THREE, stack).await;
    site.hosts
        .insert("w1", format!("mcrConfig: {BREAKING_SETTINGS}").leak());

    let ran = site.expect("apply --only w1", 1).await;

    assert_has(&ran.stderr, "(replicas fail on w1)");
}

#[tokio::test(start_paused = true)]
async fn failures_during_two_downtimes_fail_the_run_until_the_change_is_reverted() {
    let stack = Stack {
        unrelated: vec!["w2"],
        ..Stack::pinned("w1", &THREE[1..])
    };
    let mut site = with_stack(THREE, stack).await;
    let keys = format!("role: worker, mcrConfig: {BREAKING_SETTINGS}");
    site.edits.push(("role: worker", keys.leak()));

    for _ in 0..2 {
        let ran = site.expect("apply --only w1,w2", 1).await;

        assert_has(&ran.stderr, "during the maintenance of two hosts");
    }

    assert_has(&site.expect("status", 0).await.stdout, "the service `api`");
    site.edits.pop();
    site.expect("apply", 0).await;
    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn a_restart_finishes_although_the_swarm_avoids_two_of_three_workers() {
    let mut stack = Stack::pinned("w1", &THREE[1..]);
    // This is long enough for five failures on each of w1 and w2.
    stack.database.starts_in = Duration::from_secs(69);
    let mut site = with_stack(THREE, stack).await;
    site.edits.push(HARMLESS);

    let ran = site.expect("apply", 0).await;

    let turn = |host| ran.stderr.find(&format!("{host}: going out")).unwrap();
    assert!(turn("w3") < turn("w2"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn with_drains_two_workers_finish_wherever_the_database_is() {
    for worker in ["w1", "w2"] {
        let site = with_stack(TWO, Stack::pinned(worker, &TWO[1..])).await;

        site.expect(ROLL, 0).await;

        assert_eq!(outages(&site), ["db"]);
    }
}

#[tokio::test(start_paused = true)]
async fn gathered_pods_move_before_their_pinned_database_stops() {
    for (command, status, stopped) in [("true", 0, &["db"][..]), (BREAKING_COMMAND, 1, &[])] {
        let stack = Stack {
            clients_are_pods: true,
            ..Stack::pinned("w2", &TWO[1..])
        };
        let site = with_stack(TWO, stack).await;

        let ran = site
            .expect(&format!("{ROLL} --sudo -- {command}"), status)
            .await;

        assert_eq!(outages(&site), stopped);
        assert!(!ran.stderr.contains("cannot tell"), "{}", ran.stderr);
        site.on("w2", "test ! -e /etc/broken").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_exits_with_its_database_does_not_stop_the_drain_after_its_canary() {
    let site = with_stack(TWO, Stack::pinned("w2", &["w1"])).await;
    let create = "docker node update --availability pause w1
        docker service create --quiet --name shop --replicas 2 --constraint node.role==worker \
            --mount type=bind,src=/etc,dst=/host,readonly busybox sh -c 'until test -e /host/db-down; do sleep 2; done; exit 1'
        docker node update --availability active w1";
    site.on("m1", create).await;
    let before = boot_ids(&site);

    site.expect("roll --yes --reboot --only w2", 0).await;

    assert_eq!(rebooted(&site, &before), ["w2"]);
    super::returning::assert_replicas(&site, "shop", "2/2").await;
}
