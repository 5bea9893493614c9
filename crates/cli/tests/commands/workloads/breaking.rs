//! Tests what a run does and says when its change breaks a service that can move between nodes.

use fleet::daemon::mke::kubernetes::Breakage;

use super::repeating::has_record;
use super::returning::assert_replicas;
use super::*;

pub(super) const CRASHES: &str = "busybox sh -c '! grep -q broken /host/docker/daemon.json && test ! -e /host/broken && sleep 1000000'";
const BREAKS: (&str, &str) = (
    "role: worker",
    "role: worker, mcrConfig: {labels: [broken=yes]}",
);

pub(super) async fn with_web(hosts: &[&'static str], rest: &str) -> Site {
    let site = Site::undrained(hosts, &[]).await;
    let create = "docker service create --quiet --name web --constraint node.role==worker --mount type=bind,src=/etc,dst=/host,readonly";
    site.on("m1", &format!("{create} {rest}")).await;
    site
}

#[tokio::test(start_paused = true)]
async fn a_service_that_avoids_the_changed_node_is_down_until_the_setting_is_reverted() {
    let mut site = with_web(THREE, &format!("--replicas 3 {CRASHES}")).await;
    site.edits.push(BREAKS);

    let first = site.expect("apply", 1).await;
    let again = site.expect("apply", 1).await;

    assert_has(&first.stderr, "non-zero exit (1) (replicas fail on w");
    assert!(
        !again.stderr.contains("going out of service"),
        "{}",
        again.stderr
    );
    assert_replicas(&site, "web", "3/3").await;
    assert_has(
        &site.expect("status", 0).await.stdout,
        "web [unfinished-downtime]",
    );
    site.edits.pop();
    site.expect("apply", 0).await;
    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn a_failing_health_check_is_named() {
    let site = with_web(
        TWO,
        "--mode global --health-cmd 'test ! -e /host/broken' --health-interval 2s nginx",
    )
    .await;

    let ran = site
        .expect(
            "roll --yes --only worker --drain-timeout 1m --sudo -- touch /etc/broken",
            1,
        )
        .await;
    let idle = site.expect("apply --drain-timeout 90s", 1).await;

    assert_snapshot!(ran.transcript());
    assert_has(&idle.stderr, "still running for");
    assert_has(&site.expect("status --all", 0).await.stdout, "web (1/2)");
    site.on("m1", "docker service rm web").await;
    let plan = site.expect(&format!("{ROLL} --dry-run"), 3).await;
    assert!(!plan.stdout.contains("web"), "{}", plan.stdout);
}

#[tokio::test(start_paused = true)]
async fn the_last_node_stays_unchanged_if_its_replicas_fail_on_a_node_of_an_earlier_run() {
    let site = with_web(TWO, &format!("--replicas 2 {CRASHES}")).await;
    let roll = |host| format!("roll --yes --only {host} --sudo -- touch /etc/broken");
    site.expect(&roll("w1"), 0).await;

    let ran = site.expect(&roll("w2"), 1).await;
    settle().await;
    let again = site.expect(&roll("w2"), 1).await;

    assert_has(&ran.stderr, "(replicas fail on w1)");
    assert!(
        !again.stderr.contains("going out of service"),
        "{}",
        again.stderr
    );
    site.on("w2", "test ! -e /etc/broken").await;
    assert_replicas(&site, "web", "2/2").await;
    site.on("w1", "rm /etc/broken").await;
    assert_has(&again.stderr, "`docker service update --force web`");
    site.on("m1", "docker service update --force web").await;
    site.expect("apply", 0).await;
    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_stays_drained_keeps_the_last_worker_in_service() {
    for mode in ["--mode global", "--replicas 2"] {
        let site = with_web(TWO, &format!("{mode} nginx")).await;

        let failed = site.expect("roll --yes --only worker -- false", 1).await;

        assert_has(&failed.stderr, "The roll is unfinished on w1, w2.");
        site.expect_refusal(
            "roll --yes --only w2 -- true",
            "while w1 stays out of service, only w2 can run",
        )
        .await;
        site.expect("apply", 1).await;
        site.on("m1", "docker node ls | grep 'w1 .*Drain'").await;
        assert_has(
            &site
                .expect("apply --skip-check failed-command", 0)
                .await
                .stderr,
            "the node returns to service, although",
        );
        assert!(!has_record(&site).await);
    }
}

#[tokio::test(start_paused = true)]
async fn replicas_that_have_gathered_are_not_restarted_unannounced() {
    let mut site = with_web(TWO, "--replicas 2 nginx").await;
    site.hosts.insert("w2", "mcrConfig: {debug: true}");
    site.hosts.insert(
        "m1",
        "mcrConfig: {debug: true}, hooks: {apply: {before: [docker node update --availability drain w1]}}",
    );

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "w2: not restarted: the service `web`");
    assert_has(&ran.stderr, "`docker service update --force web`");
}

#[tokio::test(start_paused = true)]
async fn earlier_restarts_do_not_make_a_server_periodic() {
    let program = "busybox sh -c 'test ! -e /host/broken || exit 0; trap \"exit 0\" TERM; sleep 1000000 & wait'";
    let site = with_web(TWO, &format!("--mode global {program}")).await;
    for worker in ["w1", "w2"].repeat(3) {
        site.on(worker, "systemctl restart docker; sleep 40").await;
    }

    site.expect(
        "roll --yes --only worker --drain-timeout 30s --sudo -- touch /etc/broken",
        1,
    )
    .await;

    site.on("w2", "test ! -e /etc/broken").await;
}

#[tokio::test(start_paused = true)]
async fn status_names_a_running_roll_and_advises_no_repair() {
    let site = with_web(TWO, "--mode global nginx").await;
    let status = async {
        site.on("w1", "until test -e /tmp/begun; do sleep 1; done")
            .await;
        let ran = site.expect("status", 0).await;
        site.on("w1", "touch /tmp/done").await;
        ran.stdout
    };
    site.on(
        "w1",
        "echo 'touch /tmp/begun; until test -e /tmp/done; do sleep 1; done' >/tmp/work",
    )
    .await;

    let (_, text) = tokio::join!(
        site.expect("roll --yes --only w1 -- sh /tmp/work", 0),
        status
    );

    assert_has(&text, "[other-run]");
    assert!(
        !text.contains("repair") && !text.contains("launchpad plan"),
        "{text}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_replacement_that_exits_at_once_has_not_finished() {
    let program = "busybox sh -c 'test -e /host/broken || sleep 1000000'";
    let site = with_web(
        TWO,
        &format!("--mode global --restart-condition on-failure {program}"),
    )
    .await;

    for _ in 0..2 {
        let ran = site
            .expect("roll --yes --only worker --sudo -- touch /etc/broken", 1)
            .await;

        assert_has(&ran.stderr, "and on any other host that has had it");
    }

    site.on("w2", "test ! -e /etc/broken").await;
    assert_has(&site.expect("status --all", 0).await.stdout, "web (1/2)");
}

#[tokio::test(start_paused = true)]
async fn the_plan_says_how_to_cure_a_worker_before_the_managers_restart() {
    let mut site = Site::undrained(TWO, &[]).await;
    let create = "docker service create --quiet --name web --mode global --mount type=bind,src=/etc,dst=/host,readonly";
    site.on("m1", &format!("{create} {CRASHES}")).await;
    site.hosts.insert("w1", "mcrConfig: {labels: [broken=yes]}");
    site.expect("apply --drain-timeout 30s", 1).await;
    site.hosts.insert("w1", "");
    site.hosts.insert("m1", "mcrConfig: {debug: true}");

    let plan = site.expect("plan", 3).await;

    assert_has(
        &plan.stdout,
        "make it first, with `launchpad apply --only w1`",
    );
    site.expect("apply --only w1", 0).await;
    site.expect("apply", 0).await;
    assert_replicas(&site, "web", "3/3").await;
}

#[tokio::test(start_paused = true)]
async fn the_hint_moves_a_sole_pod_back_from_the_node_on_which_it_fails() {
    let site = Site::undrained(TWO, &[]).await;
    let db = Workload {
        on_broken_node: Some(Breakage::Unready),
        ..Workload::new(Kind::StatefulSet, "db")
    };
    run_pods(&site, db, &["w2"]).await;
    site.fleet
        .kubernetes(site.id("m1"), |kubernetes| kubernetes.break_node("w1"));

    let ran = site
        .expect("roll --yes --only w2 -- touch /tmp/changed", 1)
        .await;

    assert_has(
        &ran.stderr,
        "`kubectl cordon w1` and `kubectl delete pod -n default db-0`",
    );
    site.on("w2", "test ! -e /tmp/changed").await;
}

#[tokio::test(start_paused = true)]
async fn a_plain_upgrade_and_its_repetition_fail_until_the_pods_are_back() {
    let mut site = Site::undrained(TWO, &[]).await;
    let db = Workload {
        on_broken_node: Some(Breakage::Unready),
        ..Workload::new(Kind::StatefulSet, "db")
    };
    run_pods(&site, db, &["w1", "w2"]).await;
    site.mke = "3.8.12";
    site.edits.push((
        "mke: {",
        "mke: {upgradeFlags: [--manual-worker-upgrade=false], ",
    ));
    let manager = site.id("m1");
    // Unlike a real one, a new simulated kubelet restarts no pod.
    let restart_pods = async {
        site.on(
            "m1",
            "until docker ps -f name=ucp-proxy | grep 3.8.12; do sleep 1; done",
        )
        .await;
        site.fleet.kubernetes(manager, |kubernetes| {
            kubernetes.break_node("w2");
            kubernetes.stop_kubelet("w2");
        });
        tokio::time::sleep(Duration::from_secs(2)).await;
        site.fleet
            .kubernetes(manager, |kubernetes| kubernetes.start_kubelet("w2"));
    };

    let (ran, ()) = tokio::join!(site.expect("apply --drain-timeout 30s", 1), restart_pods);

    assert_has(&ran.stderr, "`default/db` has 1 of 2 replicas ready");
    site.expect("apply --drain-timeout 30s", 1).await;
    site.fleet
        .kubernetes(manager, |kubernetes| kubernetes.repair_node("w2"));
    site.expect("apply", 0).await;
    assert!(!has_record(&site).await);
}

#[tokio::test(start_paused = true)]
async fn with_the_skip_only_the_first_node_waits_long_for_a_broken_service() {
    let mut site = with_web(TWO, &format!("--mode global {CRASHES}")).await;
    site.edits.push(BREAKS);

    let ran = site
        .expect("apply --skip-check workload-down --drain-timeout 2m", 0)
        .await;

    assert_eq!(
        ran.stderr.matches("not returned within 120 s").count(),
        1,
        "{}",
        ran.stderr
    );
    assert_has(&ran.stderr, "not returned within 60 s");
}
