//! Tests that services stay with their local data. The judge fails any run that starts one elsewhere,
//! or that succeeds and leaves a pin.

use fleet::engine::swarm::service::Spec;

use super::*;
use crate::engine::turns::BAD_BIP;
use crate::maintenance::resume::kill;
use crate::site::kind::Kind;

pub(super) const VOLUME: &str = "--mount type=volume,src=data,dst=/data";

/// A database that needs twice as long to shut down as its engine would allow.
pub(super) const DATABASE: &str = "--mount type=volume,src=data,dst=/data \
                                   --container-label fleet.shutdown=20 --stop-grace-period 60s";

pub(super) const DEBUG: (&str, &str) = (
    "  hosts:",
    "  hostDefaults: {all: {mcrConfig: {debug: true}}}\n  hosts:",
);

/// Returns the edit that lists `entry` in `spec.data.disposable`.
pub(super) fn disposable(entry: &str) -> (&'static str, &'static str) {
    let keys = format!("data: {{disposable: ['{entry}']}}\n  cluster:");
    ("cluster:", keys.leak())
}

pub(super) async fn swarm(names: &[&'static str]) -> Site {
    Site::installed_as(Kind::Channel, names, &[], &[]).await
}

/// Creates a service without a constraint, whose replicas start on `node`.
pub(super) async fn create_on(site: &Site, node: &str, name: &str, flags: &str) {
    let set = |state: &str| {
        let others = site.hosts.keys().filter(|other| **other != node);
        let update = |other| format!("docker node update --availability {state} {other};");
        others.map(update).collect::<String>() + "true"
    };
    site.on("m1", &set("pause")).await;
    create(site, name, flags).await;
    site.on("m1", &set("active")).await;
    settle().await;
}

pub(super) fn spec(site: &Site, name: &str) -> Spec {
    site.fleet
        .world(|world| world.swarm(0).find_service(name).unwrap().spec.clone())
}

pub(super) async fn assert_runs_on(site: &Site, node: &str, name: &str) {
    site.on(node, &format!("docker ps | grep ' {name}[.]1[.]'"))
        .await;
}

/// Asserts that `db` runs on `node`, has never run on another one, and has never been killed.
pub(super) async fn assert_intact(site: &Site, node: &str) {
    assert_runs_on(site, node, "db").await;
    for other in site.hosts.keys().filter(|other| **other != node) {
        site.on(other, "! docker volume ls -q | grep -x data").await;
    }
    let shutdowns = site.fleet.shutdowns("db");
    assert!(!shutdowns.is_empty());
    assert!(shutdowns.iter().all(|it| it.is_clean), "{shutdowns:?}");
    let labels = "launchpad[.](pin|stopped|paused|drained|runtime)";
    let all = "docker node inspect $(docker node ls -q); docker service inspect --format '{{json .Spec}}' db";
    site.on("m1", &format!("! ({all}) | grep -E '{labels}'"))
        .await;
}

pub(super) fn is_drained(site: &Site, name: &str) -> bool {
    let id = site.node_id(name);
    let node = site.fleet.world(|world| world.swarm(0).nodes[&id].clone());
    node.labels.contains_key("com.mirantis.launchpad.drained")
}

#[tokio::test(start_paused = true)]
async fn a_new_setting_keeps_a_database_on_its_node() {
    let mut site = swarm(TWO).await;
    create_on(&site, "w1", "db", DATABASE).await;
    let original = spec(&site, "db");
    site.edits.push(DEBUG);

    let ran = site.expect("apply --yes", 0).await;

    assert_snapshot!(ran.transcript());
    assert_intact(&site, "w1").await;
    assert_eq!(spec(&site, "db"), original);
    let previous = "docker service inspect --format '{{json .PreviousSpec}}' db";
    site.on("m1", &format!("! {previous} | grep node.id")).await;
}

#[tokio::test(start_paused = true)]
async fn every_command_that_stops_an_engine_keeps_a_database() {
    for (names, node, line) in [
        (TWO, "w1", "roll --yes --reboot --only w1"),
        (TWO, "w1", "patch --yes --only w1"),
        (TWO, "w1", "apply --yes"),
        (&["m1"], "m1", "roll --yes --reboot"),
    ] {
        let mut site = swarm(names).await;
        create_on(&site, node, "db", DATABASE).await;
        site.on(node, "touch /run/reboot-required").await;
        if line.starts_with("apply") {
            site.channel = "stable-26.1";
        }

        site.expect(line, 0).await;

        assert_intact(&site, node).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_database_on_a_manager_of_mke_stops_cleanly_without_a_drain() {
    let site = Site::installed(TWO, &[]).await;
    create_on(&site, "m1", "db", DATABASE).await;

    site.expect("roll --yes --reboot --only m1", 0).await;

    assert_intact(&site, "m1").await;
}

#[tokio::test(start_paused = true)]
async fn a_command_that_restarts_an_undrained_engine_does_not_move_a_database() {
    let site = swarm(&["m1", "m2", "m3"]).await;
    create_on(&site, "m2", "db", VOLUME).await;
    site.on(
        "m2",
        "echo 'systemctl stop docker; sleep 60; systemctl start docker' >/tmp/work",
    )
    .await;

    site.expect("roll --yes --sudo --only m2 -- sh /tmp/work", 0)
        .await;

    assert_runs_on(&site, "m2", "db").await;
}

#[tokio::test(start_paused = true)]
async fn replicas_stay_if_no_other_node_has_their_bind_source() {
    let site = swarm(TWO).await;
    site.on("w1", "mkdir /srv/pages").await;
    let flags = "--replicas 2 --mount type=bind,src=/srv/pages,dst=/pages,readonly";
    create_on(&site, "w1", "wiki", flags).await;

    let ran = site.expect(ROLL, 0).await;

    assert_has(&ran.stderr, "wiki (/srv/pages on w1)");
    assert_runs_on(&site, "w1", "wiki").await;
}

#[tokio::test(start_paused = true)]
async fn services_without_local_data_are_not_edited() {
    let mut site = swarm(TWO).await;
    create_on(
        &site,
        "w1",
        "reader",
        "--mount type=bind,src=/etc,dst=/host,readonly",
    )
    .await;
    create(
        &site,
        "bound",
        &format!("--constraint node.hostname==w1 {VOLUME}"),
    )
    .await;
    create(
        &site,
        "cache",
        "--replicas 3 --mount type=volume,src=cache,dst=/cache",
    )
    .await;
    site.edits.push(disposable("cache"));

    site.expect(ROLL, 0).await;

    site.on(
        "m1",
        "! docker service inspect reader bound cache | grep PreviousSpec",
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_service_that_must_not_be_edited_costs_only_its_own_host() {
    let site = swarm(&["m1", "m2", "m3", "w1"]).await;
    create_on(&site, "m2", "db", DATABASE).await;
    site.fleet.remove_placement("db");
    let before = boot_ids(&site);

    let ran = site.expect("roll --yes --reboot", 1).await;
    let alone = site.refused("roll --yes --reboot --only m2").await;

    assert_eq!(rebooted(&site, &before), ["m1", "m3", "w1"]);
    assert_has(&ran.stderr, "cannot change m2, because the service `db`");
    assert_has(&alone.stderr, "add the constraint `node.hostname==m2`");
    assert!(site.fleet.shutdowns("db").is_empty());
}

#[tokio::test(start_paused = true)]
async fn skipping_the_check_lets_only_the_unprotected_service_move() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", DATABASE).await;
    create_on(
        &site,
        "w1",
        "cache",
        "--mount type=volume,src=cache,dst=/cache",
    )
    .await;
    site.fleet.remove_placement("cache");

    site.expect("roll --yes --reboot --only w1 --skip-check local-volume", 0)
        .await;

    assert_intact(&site, "w1").await;
    site.on("w1", "! docker ps | grep cache").await;
}

#[tokio::test(start_paused = true)]
async fn a_database_that_loses_its_constraint_during_the_run_gets_a_pin() {
    let site = swarm(TWO).await;
    create(
        &site,
        "db",
        &format!("--constraint node.hostname==w2 {DATABASE}"),
    )
    .await;
    let unconstrain =
        "sleep 30; docker service update --detach --constraint-rm node.hostname==w2 db";

    tokio::join!(
        site.expect("roll --yes --only worker -- sleep 60", 0),
        site.on("m1", unconstrain)
    );

    assert_intact(&site, "w2").await;
}

#[tokio::test(start_paused = true)]
async fn replicas_with_volumes_of_their_own_that_share_a_node_need_the_cure() {
    let site = swarm(TWO).await;
    let flags = "--constraint node.role==worker \
                 --mount 'type=volume,src=data-{{.Task.Slot}},dst=/data'";
    create(&site, "kafka", &format!("--replicas 4 {flags}")).await;
    let before = boot_ids(&site);

    let refused = site
        .expect_refusal(ROLL, "--replicas-max-per-node N kafka")
        .await;
    let mut limited = spec(&site, "kafka");
    limited.max_per_node = 2;
    assert!(site.fleet.deploy("kafka", &limited));
    settle().await;
    site.expect(ROLL, 0).await;

    assert_has(&refused.stderr, "cannot change w1, w2");
    assert_eq!(rebooted(&site, &before), ["w1", "w2"]);
}

#[tokio::test(start_paused = true)]
async fn a_paused_node_keeps_its_database_running() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", DATABASE).await;
    site.on("m1", "docker node update --availability pause w1")
        .await;

    site.expect_refusal("roll --yes --reboot --only w1", "its node is paused")
        .await;
}

#[tokio::test(start_paused = true)]
async fn the_same_command_removes_the_pin_of_a_killed_run() {
    for seconds in [0, 1, 10, 21, 23, 30] {
        let mut site = swarm(TWO).await;
        create_on(&site, "w1", "db", DATABASE).await;
        site.on("w1", "docker run --detach --name tool nginx").await;
        let original = spec(&site, "db");
        site.edits.push(DEBUG);
        let pinned_at = std::cell::OnceCell::new();
        let has_come = || {
            if spec(&site, "db") != original {
                pinned_at.get_or_init(tokio::time::Instant::now);
            }
            pinned_at
                .get()
                .is_some_and(|at| at.elapsed().as_secs() >= seconds)
        };

        kill(&site, "apply --yes", has_come).await;
        site.expect("apply --yes", 0).await;

        assert_intact(&site, "w1").await;
        assert_eq!(spec(&site, "db"), original, "{seconds}");
        site.on("w1", "docker ps | grep -w tool").await;
    }
}

#[tokio::test(start_paused = true)]
async fn status_names_the_command_that_lifts_the_pin_of_a_lost_node() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", DATABASE).await;
    let original = spec(&site, "db");
    site.expect("roll --yes --only w1 -- false", 1).await;
    site.on("w1", "systemctl stop docker.socket docker").await;
    settle().await;

    let status = site.expect("status --output json", 1).await.stdout;
    assert_has(&status, "move db --to HOST --no-copy");
    site.expect("move db --to w2 --no-copy --yes", 0).await;

    assert_runs_on(&site, "w2", "db").await;
    assert_eq!(spec(&site, "db").constraints, original.constraints);
    assert_eq!(spec(&site, "db").labels, original.labels);
}

#[tokio::test(start_paused = true)]
async fn a_deployment_during_the_turn_gets_the_pin_again_and_fails_the_run() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", DATABASE).await;
    let deploy = async {
        while !is_drained(&site, "w1") {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let unpin = format!(
            "sleep 40; docker service update --detach --env-add RELEASE=2 --label-rm \
             com.mirantis.launchpad.pin --constraint-rm node.id=={} db",
            site.node_id("w1")
        );
        site.on("m1", &unpin).await;
    };

    let (ran, ()) = tokio::join!(site.expect("roll --yes --only w1 -- sleep 120", 1), deploy);

    assert_has(&ran.stderr, "deployment");
    assert_intact(&site, "w1").await;
    assert_eq!(spec(&site, "db").constraints, [""; 0]);
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn removing_the_node_of_a_database_is_declared_as_a_loss_of_data() {
    let mut site = swarm(TWO).await;
    create_on(&site, "w1", "db", VOLUME).await;
    site.hosts.remove("w1");
    site.cluster = "prune: true";

    let plan = site.expect("plan --output json", 3).await.stdout;

    assert_has(&plan, "the data of the service `db` (volume data on w1)");
}

#[tokio::test(start_paused = true)]
async fn a_setting_that_the_engine_rejects_does_not_leave_the_database_down() {
    let mut site = swarm(&["m1"]).await;
    create_on(&site, "m1", "db", DATABASE).await;
    site.on("m1", "docker run --detach --name tool nginx").await;
    site.hosts.insert("m1", BAD_BIP);

    let ran = site.expect("apply --yes", 1).await;
    settle().await;

    assert_has(&ran.stderr, "it is running with the previous ones again");
    assert_runs_on(&site, "m1", "db").await;
    site.on("m1", "docker ps | grep -w tool").await;
}
