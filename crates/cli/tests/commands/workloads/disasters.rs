//! Tests what `backup`, `recover` and `restore` do to services, and to those with local data.

use fleet::fault::{Fault, Trigger};

use super::storage::{DATABASE, create_on, swarm};
use super::*;
use crate::engine::turns::intercept;
use crate::recovery::restore::Backup;

const MANAGERS: &[&str] = &["m1", "m2", "m3", "w1"];
const RECOVER: &str = "recover --lost m2,m3 --yes";
const DATA: &str = "/var/lib/docker/volumes/data/_data";

/// Creates a service on an overlay network that only `m1` can run.
async fn create_web(site: &Site) {
    site.on("m1", "docker network create --driver overlay inner")
        .await;
    create(
        site,
        "web",
        "--network inner --constraint node.hostname==m1",
    )
    .await;
}

async fn lose_majority(site: &Site) {
    for name in ["m2", "m3"] {
        site.fleet.power_off(site.id(name));
    }
    settle().await;
}

async fn assert_runs(site: &Site, node: &str, name: &str) {
    site.on(node, &format!("docker ps | grep ' {name}[.]1[.]'"))
        .await;
}

async fn assert_no_volume(site: &Site, nodes: &[&str]) {
    for node in nodes {
        site.on(node, &format!("test ! -e {DATA}")).await;
    }
}

/// Asserts that no pin and no label of an unfinished run is left.
fn assert_tidy(site: &Site) {
    let unfinished =
        "launchpad[.](pins?|pin.undo|stopped|paused|drained|forced|strayed|restoring-swarm)$";
    let unfinished = regex::Regex::new(unfinished).unwrap();
    let mut labels: Vec<String> = site.fleet.world(|world| {
        let swarm = world.swarm(0);
        let of_nodes = swarm.nodes.values().map(|node| &node.labels);
        let all = of_nodes.chain(swarm.services.values().map(|it| &it.spec.labels));
        all.flat_map(|labels| labels.keys().cloned()).collect()
    });
    labels.retain(|label| unfinished.is_match(label));
    assert_eq!(labels, [""; 0]);
}

/// Returns a site whose hosts were all wiped after a backup. `db` had its data on `home`.
async fn lost_site(names: &[&'static str], home: &str, flags: &str) -> (Site, Backup) {
    let site = swarm(names).await;
    create_on(&site, home, "db", flags).await;
    create_web(&site).await;
    let backup = Backup::of(&site, "backup").await;
    for name in names {
        site.reinstall(site.id(name));
    }
    settle().await;
    (site, backup)
}

#[tokio::test(start_paused = true)]
async fn a_backup_stops_no_engine_and_no_container() {
    let site = swarm(&["m1"]).await;
    create_on(&site, "m1", "db", DATABASE).await;
    let starts = "docker inspect --format '{{.State.StartedAt}}' $(docker ps -q)";
    site.on(
        "m1",
        &format!("docker run -d nginx && {starts} >/root/before"),
    )
    .await;

    let plan = site.expect("backup --dry-run", 3).await;
    site.expect("backup", 0).await;

    assert!(!plan.stdout.contains("Outage"), "{}", plan.stdout);
    site.on("m1", &format!("{starts} | cmp - /root/before"))
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_is_out_of_date_or_has_changed_is_repeated() {
    let log = "/var/lib/docker/swarm/raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal";
    for spoil in [
        format!("cp /root/old {log}"),
        format!("echo damaged >{log}"),
        "echo >>/var/lib/docker/swarm/certificates/swarm-node.key".to_owned(),
    ] {
        let site = swarm(&["m1"]).await;
        site.on("m1", &format!("cp {log} /root/old")).await;
        let script = format!(
            "[ -e /root/sound ] || {{ {spoil}; }}; [ ! -e /root/once ] || touch /root/sound"
        );
        intercept(&site, "m1", "tar", "*swarm*", &script).await;

        let failed = site.expect("backup", 1).await;
        site.on("m1", "touch /root/once").await;
        let made = site.expect("backup", 0).await;

        assert_has(&failed.stderr, "none of 20 copies was sound");
        let mut left = failed.files().into_keys();
        assert!(!left.any(|path| path.to_str().unwrap().contains("/backups/")));
        site.expect_after(made, "backup verify", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn autolock_refuses_a_backup_and_with_mke_the_other_parts_need_the_override() {
    let (plain, with_mke) = (swarm(&["m1"]).await, Site::installed(&["m1"], &[]).await);
    for site in [&plain, &with_mke] {
        site.on("m1", "docker swarm update --autolock").await;
    }

    plain.expect_refusal("backup", "[autolock]").await;
    with_mke.expect_refusal("backup", "it has autolock").await;
    let skipping = "backup --skip-check backup-incomplete";
    let ran = with_mke.expect(skipping, 0).await;

    assert_has(&ran.stderr, "Not included: images; volumes; the swarm's");
}

#[tokio::test(start_paused = true)]
async fn a_recovery_removes_a_task_whose_start_the_restart_has_interrupted() {
    let site = swarm(MANAGERS).await;
    create_web(&site).await;
    // Simulated tasks start at once, so this container represents one that was only created.
    let create = "docker create --name api.1.33c2l4gtb2lgjp3lb3b9auo9y nginx && \
                  docker create --name spare nginx";
    site.on("m1", create).await;
    lose_majority(&site).await;

    site.expect(RECOVER, 0).await;

    site.on("m1", "! docker ps --all | grep api.1").await;
    site.on("m1", "docker ps --all | grep spare").await;
    assert_runs(&site, "m1", "web").await;
}

#[tokio::test(start_paused = true)]
async fn a_recovery_brings_back_the_network_and_what_its_restart_has_stopped() {
    let site = swarm(MANAGERS).await;
    create_web(&site).await;
    create_on(&site, "m1", "db", DATABASE).await;
    site.on("m1", "docker run -d --name tool nginx").await;
    lose_majority(&site).await;

    site.expect(RECOVER, 0).await;

    assert_runs(&site, "m1", "web").await;
    assert_runs(&site, "m1", "db").await;
    site.on("m1", "ss -tln | grep 7946 && docker ps | grep tool")
        .await;
    let shutdowns = site.fleet.shutdowns("db");
    assert!(shutdowns.iter().all(|it| it.is_clean), "{shutdowns:?}");
    assert_no_volume(&site, &["w1"]).await;
    assert_tidy(&site);
}

#[tokio::test(start_paused = true)]
async fn a_recovery_that_has_failed_before_its_restart_repeats_that() {
    let site = swarm(MANAGERS).await;
    create_web(&site).await;
    lose_majority(&site).await;
    intercept(&site, "m1", "systemctl", "restart*", "exit 1").await;
    site.expect(RECOVER, 1).await;
    site.on("m1", "rm /usr/local/bin/systemctl && ! ss -tln | grep 7946")
        .await;

    site.expect(RECOVER, 0).await;

    assert_runs(&site, "m1", "web").await;
    assert_tidy(&site);
}

#[tokio::test(start_paused = true)]
async fn a_recovery_fails_until_a_service_that_can_run_is_back() {
    let site = swarm(MANAGERS).await;
    site.on("m1", "mkdir /srv/site").await;
    let flags = "--mount type=bind,src=/srv/site,dst=/site --constraint node.hostname==m1";
    create(&site, "web", flags).await;
    site.on("m1", "rmdir /srv/site").await;
    lose_majority(&site).await;

    for _ in 0..2 {
        let ran = site.expect(RECOVER, 1).await;
        assert_has(&ran.stderr, "services lack replicas: web (0/1)");
    }
    site.on("m1", "mkdir /srv/site").await;
    site.expect(RECOVER, 0).await;

    site.assert_nodes("m1 w1").await;
    assert_tidy(&site);
}

/// Creates a service with a restart delay of a day. Its task is on `node`, and can move to any manager.
async fn create_daily(site: &Site, name: &str, node: &str, rest: &str) {
    let label = |flag| format!("docker node update --label-add {name}=yes {flag}");
    let create = format!(
        "docker service create --detach --name {name} --restart-delay 24h \
         --constraint node.labels.{name}==yes {rest}"
    );
    let script = format!("{} && {create} && sleep 30 && {}", label(node), label("m1"));
    site.on("m1", &script).await;
}

#[tokio::test(start_paused = true)]
async fn jobs_between_their_runs_fail_neither_a_recovery_nor_status() {
    let mut site = swarm(MANAGERS).await;
    create_daily(&site, "here", "m1", "busybox true").await;
    create_daily(&site, "there", "m2", "busybox true").await;
    tokio::time::sleep(Duration::from_hours(2)).await;
    lose_majority(&site).await;

    let ran = site.expect(RECOVER, 0).await;
    tokio::time::sleep(Duration::from_mins(10)).await;
    site.hosts.retain(|name, _| !["m2", "m3"].contains(name));
    site.expect("status", 0).await;

    assert_has(&ran.stderr, "restart delay: here (0/1), there (0/1)");
    assert_tidy(&site);
}

#[tokio::test(start_paused = true)]
async fn a_recovery_waits_for_a_restart_delay_that_ends_in_time() {
    let site = swarm(MANAGERS).await;
    let flags = "--restart-delay 4m --constraint node.role==manager";
    create_on(&site, "m2", "queue", flags).await;
    lose_majority(&site).await;

    site.expect(RECOVER, 0).await;

    assert_runs(&site, "m1", "queue").await;
}

#[tokio::test(start_paused = true)]
async fn a_server_that_keeps_exiting_with_0_fails_a_recovery() {
    let site = swarm(MANAGERS).await;
    let service = "web --health-cmd true --health-interval 1s busybox sleep 2";
    site.on(
        "m1",
        &format!("docker service create --detach --name {service}"),
    )
    .await;
    lose_majority(&site).await;

    let ran = site.expect(RECOVER, 1).await;

    assert_has(&ran.stderr, "services lack replicas: web (0/1)");
}

#[tokio::test(start_paused = true)]
async fn a_server_with_a_long_restart_delay_fails_a_recovery_and_status() {
    let mut site = swarm(MANAGERS).await;
    create_daily(&site, "web", "m1", "--health-cmd true nginx").await;
    lose_majority(&site).await;

    let ran = site.expect(RECOVER, 1).await;
    site.hosts.retain(|name, _| !["m2", "m3"].contains(name));
    let status = site.expect("status --all", 1).await.stdout;

    assert_has(&ran.stderr, "services lack replicas: web (0/1)");
    assert_has(&status, "services have no ready replica: web (0/1)");
}

#[tokio::test(start_paused = true)]
async fn a_service_whose_data_is_on_a_lost_host_waits_until_it_is_released() {
    let mut site = swarm(MANAGERS).await;
    create_on(&site, "m2", "db", DATABASE).await;
    lose_majority(&site).await;

    let ran = site.expect(RECOVER, 0).await;
    tokio::time::sleep(Duration::from_secs(300)).await;

    assert_no_volume(&site, &["m1", "w1"]).await;
    assert_has(
        &ran.stderr,
        "`db` stays down, because its data is on a lost host",
    );
    assert_has(&ran.stderr, "move db --to HOST --no-copy");
    site.hosts.retain(|name, _| !["m2", "m3"].contains(name));
    site.expect("move db --to w1 --no-copy --yes", 0).await;
    assert_runs(&site, "w1", "db").await;
}

#[tokio::test(start_paused = true)]
async fn a_second_lost_host_does_not_make_a_missing_directory_unknown() {
    let site = swarm(MANAGERS).await;
    site.on("m3", "mkdir /srv/reports").await;
    let flags = "--mount type=bind,src=/srv/reports,dst=/reports,readonly";
    create_on(&site, "m3", "reports", flags).await;
    lose_majority(&site).await;

    let ran = site.expect(RECOVER, 0).await;

    assert_has(&ran.stderr, "`reports` stays down, because its data is on");
}

#[tokio::test(start_paused = true)]
async fn a_service_returns_to_a_surviving_manager_that_joins_again() {
    let site = swarm(&["m1", "m2", "m3", "m4", "m5"]).await;
    create_on(
        &site,
        "m1",
        "first",
        "--mount type=volume,src=first,dst=/data",
    )
    .await;
    create_on(&site, "m2", "db", DATABASE).await;
    for name in ["m3", "m4", "m5"] {
        site.fleet.power_off(site.id(name));
    }
    settle().await;

    site.expect("recover --lost m3,m4,m5 --yes", 0).await;

    assert_runs(&site, "m1", "first").await;
    assert_runs(&site, "m2", "db").await;
    assert_no_volume(&site, &["m1"]).await;
    assert_tidy(&site);
}

#[tokio::test(start_paused = true)]
async fn a_recovery_reports_a_service_that_no_pin_can_hold() {
    let site = swarm(&["m1", "m2", "m3"]).await;
    let flags = "--replicas 3 --mount 'type=volume,src=data-{{.Task.Slot}},dst=/data'";
    create(&site, "shards", flags).await;
    lose_majority(&site).await;

    let ran = site.expect(RECOVER, 1).await;

    assert_has(&ran.stderr, "without their data: shards (on m");
    site.assert_nodes("m1").await;
    site.expect(RECOVER, 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_restore_starts_a_service_only_on_the_host_that_has_its_data() {
    for (old, new) in [("m1", "m3"), ("m2", "m1"), ("m2", "m2")] {
        let names = ["m1", "m2", "m3"];
        let (site, backup) = lost_site(&names, old, DATABASE).await;
        let restore = backup.restore("--yes");

        let refused = site.expect_refusal(&restore, "[local-volume]").await;
        site.on(new, &format!("mkdir -p {DATA}")).await;
        let started = site.fleet.elapsed();
        site.expect(&restore, 0).await;

        let took = site.fleet.elapsed() - started;
        assert!(took.as_secs() < 300, "a wait has run out: {took:?}");
        assert_has(
            &refused.stderr,
            &format!("`db`, which was on {old}: {DATA}"),
        );
        assert_runs(&site, new, "db").await;
        assert_runs(&site, "m1", "web").await;
        let others: Vec<&str> = names.into_iter().filter(|it| *it != new).collect();
        assert_no_volume(&site, &others).await;
        assert_tidy(&site);
    }
}

#[tokio::test(start_paused = true)]
async fn of_several_hosts_with_the_data_only_the_recorded_one_is_chosen() {
    let (site, backup) = lost_site(&["m1", "m2", "m3"], "m3", DATABASE).await;
    let restore = backup.restore("--yes");
    for name in ["m1", "m2"] {
        site.on(name, &format!("mkdir -p {DATA}")).await;
    }

    site.expect_refusal(&restore, "several hosts").await;
    site.on("m3", &format!("mkdir -p {DATA}")).await;
    site.expect(&restore, 0).await;

    assert_runs(&site, "m3", "db").await;
}

#[tokio::test(start_paused = true)]
async fn the_override_lets_a_service_start_without_its_data() {
    let (site, backup) = lost_site(&["m1", "m2"], "m2", DATABASE).await;

    let line = backup.restore("--yes --skip-check local-volume");
    site.expect(&line, 0).await;

    site.on("m1", "docker service ls | grep ' db .* 1/1 '")
        .await;
    assert_tidy(&site);
}

#[tokio::test(start_paused = true)]
async fn a_restore_fails_if_the_host_with_the_data_may_not_run_the_service() {
    let flags = format!("{DATABASE} --constraint node.hostname==m2");
    let (site, backup) = lost_site(&["m1", "m2"], "m2", &flags).await;
    site.on("m1", &format!("mkdir -p {DATA}")).await;

    let ran = site.expect(&backup.restore("--yes"), 1).await;

    assert_has(&ran.stderr, "services lack replicas: db (0/1)");
    assert_no_volume(&site, &["m2"]).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn no_failure_of_a_restore_starts_a_service_without_its_data() {
    for step in (20..300).step_by(11) {
        let (site, backup) = lost_site(&["m1", "m2"], "m1", DATABASE).await;
        site.on("m2", &format!("mkdir -p {DATA}")).await;
        let (host, line) = (site.id("m1"), backup.restore("--yes"));
        site.fleet.forget_counts();
        let fault = Fault::PowerOff(None);
        site.fleet
            .schedule_fault(host, Trigger::Command(host, step), fault);
        if crate::run(&site.fleet, &site.config(), &line).await.status == 0 {
            assert!(step > 30, "{step}");
            return;
        }
        site.fleet.power_on(host).await;
        tokio::time::sleep(Duration::from_secs(120)).await;

        site.expect(&line, 0).await;

        assert_no_volume(&site, &["m1"]).await;
        assert_runs(&site, "m2", "db").await;
        assert_runs(&site, "m1", "web").await;
    }
}
