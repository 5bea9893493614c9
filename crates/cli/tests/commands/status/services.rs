//! Tests what `status` says about services and clocks.

use crate::engine::turns::intercept;
use crate::plain_swarm::installed;
use crate::site::{assert_has, settle};

#[tokio::test(start_paused = true)]
async fn a_paused_update_is_reported_although_all_replicas_run() {
    let site = installed(&["m1"], &[]).await;
    let create = "docker service create --quiet --name web --update-order start-first nginx";
    site.on("m1", create).await;
    let before = site.expect("status", 0).await.stdout;
    site.on("m1", "! docker service update --args no-such-program web")
        .await;
    // With `start-first`, a real swarm keeps the old task, which the simulated one has stopped.
    let complete = r#"/usr/bin/docker "$@" | sed 's| 0/1 | 1/1 |'; exit"#;
    intercept(&site, "m1", "docker", "'service ls'*", complete).await;

    let paused = site.expect("status", 0).await.stdout;

    assert_has(&paused, "after failures: web");
    assert_has(&paused, "[paused-update]");
    assert!(!paused.contains("[missing-replicas]"), "{paused}");
    assert!(!before.contains("[paused-update]"), "{before}");
}

#[tokio::test(start_paused = true)]
async fn tasks_on_a_node_that_is_down_do_not_count() {
    let site = installed(&["m1", "w1"], &[]).await;
    for (name, node) in [("db", "w1"), ("web", "m1")] {
        let flags = format!("--name {name} --constraint node.hostname=={node}");
        let create = format!("docker service create --quiet {flags} nginx");
        site.on("m1", &create).await;
    }
    site.fleet.power_off(site.id("w1"));
    settle().await;
    // A real engine lists the last report of the node, and counts its task.
    let edit = "s| 0/1 | 1/1 |; s| Shutdown Shutdown | Shutdown Running |";
    let stale = format!(r#"/usr/bin/docker "$@" | sed '{edit}'; exit"#);
    intercept(&site, "m1", "docker", "service*", &stale).await;
    let list = "docker service ps --format '{{.ID}} {{.DesiredState}} {{.CurrentState}}' db";
    site.on("m1", &format!("{list} | grep -q 'Shutdown Running'"))
        .await;

    let status = site.expect("status --all", 1).await.stdout;

    assert_has(
        &status,
        "services lack replicas: db (0/1) [missing-replicas]",
    );
}

#[tokio::test(start_paused = true)]
async fn a_skewed_clock_is_a_warning() {
    let site = installed(&["m1", "w1", "w2"], &[]).await;
    let ahead = "expr $(/usr/bin/date +%s) + 600; exit";
    intercept(&site, "w2", "date", "+%s.%N", ahead).await;

    let status = site.expect("status", 0).await.stdout;

    assert_has(&status, "warning: w2: the clock is ");
    assert_has(&status, "ahead of those of the other hosts");
}

const CREATE: &str = "docker service create --detach --name";

async fn minutes(count: u64) {
    tokio::time::sleep(std::time::Duration::from_mins(count)).await;
}

#[tokio::test(start_paused = true)]
async fn a_service_without_a_replica_is_an_error_once_it_outlasts_a_deployment() {
    for service in [
        "--constraint node.labels.missing==yes nginx",
        "--mount type=bind,src=/missing,dst=/data nginx",
        "busybox sh -c 'exit 1'",
        "busybox sh -c 'sleep 3; exit 1'",
        "--health-cmd true --health-interval 1s busybox sleep 2",
    ] {
        let mut site = installed(&["m1"], &[]).await;
        site.on("m1", &format!("{CREATE} api {service}")).await;
        settle().await;
        site.expect("status", 0).await;
        minutes(2).await;

        // The attempts of a crash loop run for a part of the time.
        for _ in 0..10 {
            let dead = site.expect("status --quiet", 1).await;
            assert_has(&dead.stdout, "services have no ready replica: api (0/1)");
            site.on("m1", "sleep 1").await;
        }
        site.edits
            .push(("  mcr:", "  update: {ignoreWorkloads: [api]}\n  mcr:"));
        assert_eq!(site.expect("status --quiet", 0).await.stdout, "");
    }
}

#[tokio::test(start_paused = true)]
async fn a_deployment_that_fails_is_not_healthy_with_any_exit_status() {
    // The last two are also the statuses of a container that has ended with its engine.
    for code in [1, 137, 255] {
        let site = installed(&["m1"], &[]).await;
        let service = format!("api --restart-delay 40s busybox sh -c 'exit {code}'");
        site.on("m1", &format!("{CREATE} {service}; sleep 20"))
            .await;

        let status = site.expect("status", 0).await.stdout;

        assert!(!status.starts_with("toy: healthy"), "{code}: {status}");
        assert_has(&status, "services lack replicas: api (0/1)");
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_is_an_error_among_many_services() {
    let site = installed(&["m1"], &[]).await;
    let many = format!("for n in $(seq 200); do {CREATE} idle$n --replicas 0 nginx; done");
    site.on("m1", &many).await;
    site.on(
        "m1",
        &format!("{CREATE} api busybox sh -c 'sleep 3; exit 1'"),
    )
    .await;
    minutes(3).await;

    for _ in 0..10 {
        site.expect("status --quiet", 1).await;
        site.on("m1", "sleep 1").await;
    }
}

#[tokio::test(start_paused = true)]
async fn deployments_single_crashes_and_jobs_are_no_errors() {
    let site = installed(&["m1", "w1"], &[]).await;
    for service in [
        "web nginx",
        "once --restart-condition none busybox true",
        "hourly --restart-delay 1h busybox true",
        "idle --replicas 0 nginx",
    ] {
        site.on("m1", &format!("{CREATE} {service}")).await;
    }
    minutes(20).await;

    for (change, flags) in [
        (
            "docker service update --detach --force web",
            " --fail-on-warning --skip-check backup-age",
        ),
        ("sleep 600; docker ps -q | xargs -r docker kill", ""),
    ] {
        for name in ["m1", "w1"] {
            site.fleet.run_script(site.id(name), change).await;
            for _ in 0..8 {
                site.expect(&format!("status{flags}"), 0).await;
                site.on("m1", "sleep 1").await;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_that_restarts_itself_after_some_work_is_no_error() {
    let site = installed(&["m1"], &[]).await;
    let service = "queue --health-cmd true --health-interval 1s busybox sleep 30";
    site.on("m1", &format!("{CREATE} {service}")).await;
    minutes(5).await;

    for _ in 0..15 {
        site.expect("status", 0).await;
        site.on("m1", "sleep 2").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_has_lost_its_node_between_two_runs_is_a_warning() {
    let site = installed(&["m1", "w1"], &[]).await;
    let daily = "--restart-delay 24h";
    let script = format!(
        "docker node update --availability pause m1; {CREATE} job {daily} busybox true; \
         {CREATE} api {daily} --health-cmd true nginx; sleep 60; \
         docker node update --availability active m1"
    );
    site.on("m1", &script).await;
    site.fleet.power_off(site.id("w1"));
    minutes(10).await;
    // A real swarm forgets the tasks of a node that is removed, or has been down for a day.
    let forgotten = r#"/usr/bin/docker "$@" | sed '/ Shutdown Complete /d'; exit"#;
    intercept(&site, "m1", "docker", "'service ps'*", forgotten).await;

    let status = site.expect("status --all", 1).await.stdout;

    assert_has(&status, "services lack replicas: job (0/1) [");
    assert_has(&status, "services have no ready replica: api (0/1) [");
}

#[tokio::test(start_paused = true)]
async fn a_live_run_excuses_only_what_it_changes() {
    let site = installed(&["m1", "w1", "w2"], &[]).await;
    site.on(
        "m1",
        &format!("{CREATE} db --constraint node.hostname==w1 nginx"),
    )
    .await;
    minutes(5).await;
    let monitor = async {
        site.on(
            "w1",
            "until test -e /tmp/begun; do sleep 1; done; sleep 200",
        )
        .await;
        let given = || crate::Given {
            run_id: Some("c011ea90"),
            ..Default::default()
        };
        site.expect_with(
            given(),
            "status --fail-on-warning --skip-check backup-age",
            0,
        )
        .await;
        site.on(
            "m1",
            &format!("{CREATE} api --constraint node.hostname==none nginx; sleep 150"),
        )
        .await;
        site.expect_with(given(), "status", 1).await
    };
    site.on(
        "w1",
        "echo 'touch /tmp/begun; systemctl stop docker.socket docker; sleep 400' >/srv/slow",
    )
    .await;

    let (_, ran) = tokio::join!(
        site.expect("roll --yes --reboot --only w1 --sudo -- sh /srv/slow", 0),
        monitor
    );

    assert_has(&ran.stdout, "no ready replica: api (0/1) [");
}

#[tokio::test(start_paused = true)]
async fn an_untested_network_is_unknown_if_a_service_uses_it() {
    let site = installed(&["m1", "w1"], &[]).await;
    site.on(
        "m1",
        &format!("docker network create -d overlay back; {CREATE} web --network back nginx"),
    )
    .await;
    minutes(3).await;

    for fault in ["intercept", "rm /usr/local/bin/nsenter /usr/bin/nsenter"] {
        match fault {
            "intercept" => intercept(&site, "w1", "nsenter", "*", "sleep 600").await,
            script => site.on("w1", script).await,
        }
        let status = site.expect("status", 1).await.stdout;

        assert!(status.starts_with("toy: unknown, 1 error"), "{status}");
        assert_has(&status, "[overlay-unknown]");
        site.expect("status --skip-check overlay-unknown", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_network_gets_time_after_the_restart_of_an_engine() {
    let site = installed(&["m1", "w1"], &[]).await;
    site.on(
        "m1",
        &format!("docker network create -d overlay back; {CREATE} web --network back nginx"),
    )
    .await;
    minutes(3).await;
    let block = "iptables -I INPUT -p udp --dport 4789 -j DROP";
    site.on(
        "w1",
        &format!("systemctl restart docker; {block}; sleep 20"),
    )
    .await;

    tokio::join!(
        site.expect("status", 0),
        site.on("w1", "sleep 40; iptables -F INPUT")
    );
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_for_logs_or_updates_is_an_error() {
    let site = installed(&["m1"], &[]).await;
    site.on("m1", "mkdir -p /var/log /var/cache /boot").await;
    for (row, place) in ["/var/log", "/var/cache", "/boot"].into_iter().enumerate() {
        let full = format!("/dev/vdb 900 900 0 100% 50 40 {place}");
        let script = format!(r#"/usr/bin/df "$@" | sed '{}s|.*|{full}|'; exit"#, row + 2);
        intercept(&site, "m1", "df", "*/boot", &script).await;

        let status = site.expect("status", 1).await.stdout;

        assert_has(&status, &format!("`{place}` is full"));
    }
}
