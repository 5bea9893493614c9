//! Tests that what a host was running is back before the next host goes down.

use super::*;
use crate::safety::failed_queries::fail_program;

const FRAGILE: &str = "--replicas 2 --constraint node.role==worker --restart-condition on-failure";
const SETTING: &str = "mcrConfig: {log-level: warn}";

/// Returns a cluster whose next `apply` restarts the engines of both workers without a drain.
pub(super) async fn with_new_setting() -> Site {
    let mut site = Site::undrained(TWO, &[]).await;
    site.hosts.extend([("w1", SETTING), ("w2", SETTING)]);
    site
}

/// Creates an `on-failure` service that launchpad must not edit, and so cannot start again.
async fn create_fragile(site: &Site, name: &str, flags: &str) {
    create(site, name, flags).await;
    site.fleet.remove_placement(name);
}

pub(super) async fn assert_replicas(site: &Site, name: &str, count: &str) {
    site.on(
        "m1",
        &format!("docker service ls | grep ' {name} .* {count} '"),
    )
    .await;
}

/// Runs the command for a manager that the output offers last.
async fn paste_cure(site: &Site, ran: &Ran) {
    let (_, rest) = ran
        .stderr
        .rsplit_once("on a manager, run `")
        .expect(&ran.stderr);
    site.on("m1", rest.split('`').next().unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn a_task_that_the_swarm_gives_up_stops_the_run_at_once_and_status_warns_until_the_cure() {
    let site = with_new_setting().await;
    create_fragile(&site, "web", FRAGILE).await;
    let started = site.fleet.elapsed();

    let ran = site.expect("apply", 1).await;

    assert!(site.fleet.elapsed() - started < Duration::from_mins(1));
    assert_snapshot!(ran.transcript());
    assert_has(
        &site.expect("status", 0).await.stdout,
        "web (1/2) [missing-replicas]",
    );
    paste_cure(&site, &ran).await;
    assert!(!site.expect("status", 0).await.stdout.contains("web"));
}

#[tokio::test(start_paused = true)]
async fn repeating_a_stopped_run_does_not_take_the_last_replica() {
    let site = with_new_setting().await;
    create_fragile(&site, "web", FRAGILE).await;
    site.expect("apply", 1).await;

    site.expect("apply", 1).await;

    assert_replicas(&site, "web", "1/2").await;
    site.on("m1", "docker service update --restart-condition any web")
        .await;
    site.expect("apply", 0).await;
    assert_replicas(&site, "web", "2/2").await;
}

#[tokio::test(start_paused = true)]
async fn with_the_policy_skip_a_command_spares_the_nodes_with_the_remaining_replicas() {
    let mut site = Site::undrained(&["m1", "m2", "m3"], &[]).await;
    site.edits
        .push(("cluster:", "update: {drainPolicy: skip}\n  cluster:"));
    create_fragile(
        &site,
        "web",
        "--replicas 3 --replicas-max-per-node 1 --restart-condition on-failure",
    )
    .await;

    site.expect("roll --yes --sudo -- systemctl restart docker", 1)
        .await;

    assert_replicas(&site, "web", "2/3").await;
}

#[tokio::test(start_paused = true)]
async fn an_override_continues_and_names_the_loss_at_the_end() {
    for flag in ["--force-drain", "--skip-check workload-down"] {
        let site = with_new_setting().await;
        create_fragile(&site, "web", FRAGILE).await;

        let ran = site.expect(&format!("apply {flag}"), 0).await;

        assert_has(
            &ran.stderr,
            "still down after the run: the service `web` has 0 of 2",
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_policy_skip_changes_the_other_hosts_but_does_not_succeed() {
    let mut site = with_new_setting().await;
    site.edits
        .push(("cluster:", "update: {drainPolicy: skip}\n  cluster:"));
    create_fragile(
        &site,
        "web",
        &format!("{FRAGILE} --constraint node.hostname==w1"),
    )
    .await;

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "still down after the run: the service `web`");
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_next_manager_stays_up_if_a_global_task_is_lost() {
    let site = Site::undrained(&["m1", "m2", "m3"], &[]).await;
    create_fragile(
        &site,
        "agent",
        "--mode global --restart-condition on-failure",
    )
    .await;

    let ran = site
        .expect("roll --yes --sudo -- systemctl restart docker", 1)
        .await;

    assert_has(&ran.stderr, "`agent` has no ready replica on m");
    assert_replicas(&site, "agent", "2/2").await;
    assert_has(&site.expect("status --all", 0).await.stdout, "agent (2/3)");
    site.expect("roll --yes --reboot", 1).await;
    assert_replicas(&site, "agent", "2/2").await;
    paste_cure(&site, &ran).await;
    assert_replicas(&site, "agent", "3/3").await;
    site.on(
        "m1",
        "docker service update --constraint-add node.hostname==m1 agent",
    )
    .await;
    assert!(!site.expect("status", 0).await.stdout.contains("agent"));
}

#[tokio::test(start_paused = true)]
async fn a_recovery_starts_the_services_that_it_has_ended() {
    let site = Site::undrained(&["m1", "m2", "m3"], &[]).await;
    create(
        &site,
        "agent",
        "--mode global --restart-condition on-failure",
    )
    .await;

    for name in ["m2", "m3"] {
        site.wipe(name).await;
    }

    let ran = site.expect("recover --lost m2,m3 --yes", 0).await;

    assert_has(&ran.log(), "started the service `agent` again");
    site.on("m1", "docker ps | grep ' agent[.]'").await;
}

#[tokio::test(start_paused = true)]
async fn a_drain_that_uses_up_the_last_attempt_stops_the_run() {
    let site = Site::undrained(TWO, &[]).await;
    create(
        &site,
        "once",
        "--replicas 2 --constraint node.role==worker --restart-max-attempts 1",
    )
    .await;

    let ran = site.expect(ROLL, 1).await;
    let next = site.expect(&format!("{ROLL} --dry-run"), 3).await;

    assert_has(&ran.stderr, "once [may-not-return]");
    assert_has(&ran.stderr, "because of `max_attempts: 1`");
    site.on("m1", "! docker node ls | grep Drain").await;
    assert_has(
        &next.stdout,
        "restart attempts will not return: once [will-not-return]",
    );
}

#[tokio::test(start_paused = true)]
async fn what_will_not_return_is_repeated_at_the_end_with_its_cure() {
    let site = Site::undrained(TWO, &[]).await;
    create(&site, "never", "--replicas 3 --restart-condition none").await;

    site.expect_refusal(
        "roll --yes --reboot --fail-on-warning",
        "never [will-not-return]",
    )
    .await;
    let ran = site.expect("roll --yes --reboot", 0).await;

    assert_has(
        &ran.stderr,
        "still down after the run: the service `never` has 0 of 3",
    );
    paste_cure(&site, &ran).await;
    assert_replicas(&site, "never", "3/3").await;
}

#[tokio::test(start_paused = true)]
async fn losing_the_last_good_task_of_a_paused_update_stops_the_run() {
    let site = Site::undrained(TWO, &[]).await;
    create(&site, "web", "--replicas 2 --constraint node.hostname==w1").await;
    site.on("m1", "! docker service update --args no-such-program web")
        .await;

    let ran = site.expect(&format!("{ROLL} --drain-timeout 1m"), 1).await;

    assert_has(&ran.stderr, "web [paused-update]");
    assert_has(&ran.stderr, "`docker service rollback web`");
}

#[tokio::test(start_paused = true)]
async fn pods_are_awaited_without_a_drain() {
    for workload in [deployment("shop"), Workload::new(Kind::DaemonSet, "shop")] {
        let site = with_new_setting().await;
        run_pods(&site, workload, &["w1", "w2"]).await;

        let ran = site.expect("apply", 0).await;

        assert_has(
            &ran.stderr,
            "to return; last seen: the workload `default/shop` has",
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_removal_waits_for_what_can_run_elsewhere() {
    let mut site = Site::undrained(TWO, &[]).await;
    serve(&site, "web", "--replicas 2").await;
    create(&site, "own", "--constraint node.hostname==w1").await;
    create(&site, "agent", "--mode global").await;
    site.hosts.remove("w1");
    site.cluster = "prune: true";

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "- w1: drain and remove");
    assert_has(&ran.stderr, "will not return: own [will-not-return]");
    assert_replicas(&site, "web", "2/2").await;
}

#[tokio::test(start_paused = true)]
async fn a_restart_warns_of_workloads_that_cannot_be_read() {
    let site = with_new_setting().await;
    fail_program(&site.fleet, site.id("m1"), "docker", "'service ls'*").await;

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "w1: cannot check whether services return");
}

#[tokio::test(start_paused = true)]
async fn what_a_hook_has_stopped_is_not_awaited() {
    let mut site = Site::undrained(TWO, &[]).await;
    site.on("m1", "docker node update --label-add serves=yes m1")
        .await;
    create(&site, "web", "--constraint node.labels.serves==yes").await;
    site.hosts.insert(
        "m1",
        "hooks: {maintenance: {before: [docker node update --label-rm serves m1, sleep 5], \
         after: [docker node update --label-add serves=yes m1, sleep 30]}}",
    );

    site.expect("roll --yes --reboot --only m1", 0).await;

    assert_replicas(&site, "web", "1/1").await;
}

#[tokio::test(start_paused = true)]
async fn the_number_of_commands_does_not_grow_with_the_workloads() {
    let mut counts = Vec::new();
    for number in [1, 40] {
        let site = Site::undrained(TWO, &[]).await;
        for index in 0..number {
            create(&site, &format!("web{index}"), "--detach --replicas 3").await;
            site.on("w1", "docker run --detach --restart always nginx")
                .await;
        }
        settle().await;

        site.expect("roll --yes --reboot --only w1", 0).await;
        counts.push(sent(&site.fleet).0);
    }

    // The waits poll a few times more or less.
    assert!(counts[1] < counts[0] + 10, "{counts:?}");
}

#[tokio::test(start_paused = true)]
async fn interlock_and_add_ons_in_kube_system_are_awaited() {
    let site = with_new_setting().await;
    serve(&site, "ucp-interlock-proxy", "--replicas 2").await;
    let ingress = Workload {
        namespace: "kube-system".to_owned(),
        ..Workload::new(Kind::DaemonSet, "ingress")
    };
    run_pods(&site, ingress, &["w1", "w2"]).await;

    let ran = site
        .expect(
            "apply --fail-on-warning --skip-check LP-C0084 --drain-timeout 30s",
            1,
        )
        .await;

    assert_has(&ran.stderr, "`ucp-interlock-proxy` has 1 of 2");
    assert_has(&ran.stderr, "`kube-system/ingress` has no ready replica");
}

#[tokio::test(start_paused = true)]
async fn ignoring_a_workload_keeps_the_others_protected() {
    let mut site = with_new_setting().await;
    site.edits.push((
        "cluster:",
        "update: {ignoreWorkloads: [default/shop]}\n  cluster:",
    ));
    create(&site, "web", FRAGILE).await;
    serve(&site, "slow", "--replicas 2").await;
    let shop = Workload {
        name: "shop-5d9c".to_owned(),
        ..deployment("5d9c")
    };
    run_pods(&site, shop, &["w1", "w2"]).await;

    let ran = site
        .expect(
            "apply --fail-on-warning --skip-check LP-C0084 --drain-timeout 30s --ignore-workload web",
            1,
        )
        .await;

    assert_has(
        &ran.stderr,
        "may lose all replicas: default/shop-5d9c, web.",
    );
    assert_has(&ran.stderr, "pass `--ignore-workload slow`");
}

#[tokio::test(start_paused = true)]
async fn the_tasks_of_a_slow_engine_return_before_the_next_one_restarts() {
    let site = Site::undrained(TWO, &[]).await;
    serve(&site, "web", "--mode global").await;
    site.hang_engine("w1").await;
    site.hang_engine("w2").await;

    let ran = site.expect("apply --drain-timeout 30s", 1).await;

    assert_has(&ran.stderr, "`web` has no ready replica on w");
    assert_eq!(ran.stderr.matches("going out of service").count(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_tasks_of_a_slow_manager_must_return() {
    let site = Site::undrained(&["m1", "m2", "m3"], &[]).await;
    create(
        &site,
        "web",
        "--mode global --health-cmd true --health-interval 4m",
    )
    .await;
    site.hang_engine("m3").await;

    let ran = site.expect("apply --drain-timeout 30s", 1).await;

    assert_has(&ran.stderr, "`web` has no ready replica on m3");
}
