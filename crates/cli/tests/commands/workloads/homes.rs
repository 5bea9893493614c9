//! Tests that homes are recorded, outlive the history of tasks, and change only through `move`.

use serde_json::{Value, json};

use super::moved::moved_with;
use super::storage::{VOLUME, assert_runs_on, create_on, spec, swarm};
use super::*;

const CONSTRAINT: &str = "--constraint node.labels.launchpad.home.db==true";
const AWAY: &str = "but its data is on w1";

/// Returns a swarm in which w1 is the home of `db`.
async fn homed() -> Site {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", VOLUME).await;
    site.expect("roll --yes --only w2 -- true", 0).await;
    site
}

/// Lets the swarm start `db` on w2.
async fn displace(site: &Site) {
    let set = |state, node| format!("docker node update --availability {state} {node}");
    for (state, node) in [("pause", "m1"), ("drain", "w1")] {
        site.on("m1", &set(state, node)).await;
    }
    settle().await;
    for node in ["m1", "w1"] {
        site.on("m1", &set("active", node)).await;
    }
    assert_runs_on(site, "w2", "db").await;
}

async fn data(site: &Site, status: u8) -> Value {
    let ran = site.expect("status --output json", status).await;
    serde_json::from_str::<Value>(&ran.stdout).unwrap()["data"].take()
}

/// Makes the host of w1 join as a new node, after `between` has run on it.
async fn rejoin(site: &Site, between: &str) {
    site.on("w1", "docker swarm leave").await;
    tokio::time::sleep(Duration::from_mins(1)).await;
    site.on("m1", "docker node rm --force w1").await;
    site.on("w1", between).await;
    site.expect("apply --yes", 0).await;
    settle().await;
}

#[tokio::test(start_paused = true)]
async fn status_writes_nothing_and_the_first_turn_records_the_home() {
    let site = swarm(TWO).await;
    create_on(&site, "w1", "db", VOLUME).await;

    let before = site.expect("status", 0).await.stdout;
    site.expect("apply", 0).await;
    site.on("m1", "! docker node inspect w1 | grep launchpad.home")
        .await;
    site.expect("roll --yes --only w2 -- true", 0).await;

    assert_has(&before, "move db --to w1 --no-copy");
    let expected = json!([{"service": "db", "storage": ["volume data"], "home": "w1",
                           "runs_on": ["w1"], "state": "home"}]);
    assert_eq!(data(&site, 0).await, expected);
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_service_away_from_its_home_stays_an_error() {
    let site = homed().await;
    displace(&site).await;
    site.on(
        "m1",
        "docker node update --availability pause m1 && docker node update --availability drain w1",
    )
    .await;
    for release in 1..=6 {
        let deploy = format!("docker service update --env-add RELEASE={release} db");
        site.on("m1", &deploy).await;
    }
    site.on("m1", "docker node update --availability active m1 && docker node update --availability active w1")
        .await;
    site.on("w2", "touch /run/reboot-required").await;
    let before = boot_ids(&site);

    let patched = site.expect("patch --yes", 1).await;

    assert_has(&patched.stderr, AWAY);
    assert_eq!(rebooted(&site, &before), ["w2"]);
    assert_runs_on(&site, "w2", "db").await;
    for line in ["patch --yes", "roll --yes --only m1 -- true", "backup"] {
        assert_has(&site.expect(line, 1).await.stderr, AWAY);
    }
    assert_has(&site.expect("status", 1).await.stdout, AWAY);
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_home_outlives_its_node() {
    let mut site = homed().await;
    site.on("w1", "systemctl stop docker.socket docker").await;
    tokio::time::sleep(Duration::from_mins(2)).await;
    site.on("m1", "docker node rm --force w1").await;
    site.hosts.remove("w1");

    let found = data(&site, 1).await;
    let present = found[0]["runs_on"][0].as_str().unwrap();
    site.expect(&format!("move db --to {present} --no-copy --yes"), 0)
        .await;

    assert_eq!([&found[0]["home"], &found[0]["state"]], ["w1", "away"]);
    assert_eq!(data(&site, 0).await[0]["home"], present);
}

#[tokio::test(start_paused = true)]
async fn the_removal_of_a_dead_node_names_its_homes() {
    let mut site = homed().await;
    site.on("w1", "systemctl stop docker.socket docker").await;
    tokio::time::sleep(Duration::from_mins(2)).await;
    site.hosts.remove("w1");
    site.cluster = "prune: true";

    let ran = site.expect("apply --yes", 0).await;

    assert_has(&ran.stderr, "w1 has the data of the service `db`");
    assert_eq!(data(&site, 1).await[0]["state"], "away");
}

#[tokio::test(start_paused = true)]
async fn a_service_that_moved_before_it_had_a_home_gets_none() {
    let site = moved_with("true", VOLUME).await;

    site.expect("roll --yes --only w1 -- true", 1).await;
    site.on("m1", "docker node update --availability drain w1; for n in 1 2 3 4 5 6; do docker service update --env-add N=$n db; done; docker node update --availability active w1")
        .await;

    assert_eq!(data(&site, 1).await[0]["state"], "in-doubt");
    site.expect("move db --to w1 --no-copy --yes", 0).await;
    assert_runs_on(&site, "w1", "db").await;
    site.expect("status", 0).await;
}

#[tokio::test(start_paused = true)]
async fn only_an_older_volume_with_files_puts_a_first_home_in_doubt() {
    let fill = "docker volume create data && echo row >/var/lib/docker/volumes/data/_data/table";
    for (before, after, status) in [
        (fill, "true", 1),
        ("docker volume create data", "true", 0),
        ("true", fill, 0),
    ] {
        let site = swarm(TWO).await;
        site.on("w2", &format!("{before}; sleep 60")).await;
        create_on(&site, "w1", "db", VOLUME).await;
        site.on("w2", &format!("sleep 60; {after}")).await;

        site.expect("backup", status).await;
        site.expect("status", status).await;
    }
}

#[tokio::test(start_paused = true)]
async fn scaling_up_does_not_hide_that_a_service_has_left_its_home() {
    let site = homed().await;
    displace(&site).await;
    let scale = "docker node update --availability pause w1 && docker service scale db=2";
    site.on("m1", scale).await;

    assert_eq!(data(&site, 1).await[0]["state"], "away");
    site.expect("move db --to w2 --no-copy --yes", 0).await;
    site.expect("status", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_hint_does_not_restart_a_service_without_its_data() {
    let site = swarm(TWO).await;
    let flags = format!("{VOLUME} --restart-condition none");
    create_on(&site, "w1", "db", &flags).await;

    let ran = site.expect("roll --yes --reboot --only w1", 0).await;

    assert_has(&ran.stderr, "only once a constraint keeps it on the node");
}

#[tokio::test(start_paused = true)]
async fn move_returns_a_service_and_leaves_both_copies() {
    let site = homed().await;
    let original = spec(&site, "db");
    displace(&site).await;

    let plan = site.expect("move db --to w1 --no-copy --dry-run", 3).await;
    assert_runs_on(&site, "w2", "db").await;
    site.expect("move db --to w1 --no-copy --yes", 0).await;

    assert_snapshot!(plan.transcript());
    assert_runs_on(&site, "w1", "db").await;
    site.on("w2", "docker volume inspect data").await;
    assert_eq!(spec(&site, "db").constraints, original.constraints);
    site.expect("status", 0).await;
    site.expect("move db --to w1 --no-copy --dry-run", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_service_with_the_constraint_is_never_edited() {
    let site = swarm(TWO).await;
    site.expect("move db --to w1 --no-copy --yes", 0).await;
    create(&site, "db", &format!("{CONSTRAINT} {VOLUME}")).await;

    site.expect(ROLL, 0).await;
    assert_runs_on(&site, "w1", "db").await;
    let status = site.expect("status", 0).await.stdout;
    site.expect("move db --to w2 --no-copy --yes", 0).await;

    assert_runs_on(&site, "w2", "db").await;
    assert!(!status.contains("local-volume"), "{status}");
    site.on("m1", "! docker service inspect db | grep PreviousSpec")
        .await;
}

#[tokio::test(start_paused = true)]
async fn status_says_that_a_service_waits_for_its_dead_home() {
    let site = swarm(TWO).await;
    site.expect("move db --to w1 --no-copy --yes", 0).await;
    create(&site, "db", &format!("{CONSTRAINT} {VOLUME}")).await;
    site.on("w1", "systemctl stop docker.socket docker").await;
    tokio::time::sleep(Duration::from_mins(3)).await;

    let status = site.expect("status --all", 1).await.stdout;

    assert_has(&status, "`db` is on w1, which is down");
}

#[tokio::test(start_paused = true)]
async fn move_refuses_a_host_that_a_constraint_excludes() {
    let site = swarm(TWO).await;
    create(
        &site,
        "db",
        &format!("--constraint node.role==worker {VOLUME}"),
    )
    .await;

    site.expect_refusal("move db --to m1 --no-copy --yes", "node.role")
        .await;
    site.expect_refusal("move DB --to w1 --no-copy --yes", "spelled `db`")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_host_that_joins_again_inherits_a_home_only_with_its_data() {
    for (between, status, state) in [
        ("true", 0, "home"),
        (
            "docker ps -aq | xargs -r docker rm -f; docker volume rm data",
            1,
            "lost",
        ),
    ] {
        let site = swarm(TWO).await;
        site.expect("move db --to w1 --no-copy --yes", 0).await;
        create(&site, "db", &format!("{CONSTRAINT} {VOLUME}")).await;
        site.expect("roll --yes --only w2 -- true", 0).await;

        rejoin(&site, between).await;

        assert_eq!(data(&site, status).await[0]["state"], state);
    }
}

#[tokio::test(start_paused = true)]
async fn a_home_ends_only_with_its_storage() {
    let site = homed().await;
    let has_home = "docker node inspect w1 | grep launchpad.home.db";
    site.on("m1", "docker service rm db").await;
    settle().await;

    site.expect("backup", 0).await;
    site.on("m1", has_home).await;
    site.on("w1", "docker volume rm data").await;
    site.expect("backup", 0).await;

    site.on("m1", &format!("! {has_home}")).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_service_inherits_a_home_only_while_the_storage_exists() {
    let site = homed().await;
    site.on("m1", "docker service rm db").await;
    settle().await;
    create_on(&site, "w2", "db", VOLUME).await;

    assert_eq!(data(&site, 1).await[0]["state"], "away");
    site.on("w1", "docker volume rm data").await;
    site.expect("backup", 0).await;

    assert_eq!(data(&site, 0).await[0]["home"], "w2");
}

#[tokio::test(start_paused = true)]
async fn a_label_that_cannot_be_read_is_unknown() {
    let site = homed().await;
    let damage = "docker node update --label-add com.mirantis.launchpad.homes=oops m1";
    site.on("m1", damage).await;

    let ran = site.expect("roll --yes --only w2 -- true", 1).await;

    assert_has(&ran.stderr, "cannot read the label");
    assert_eq!(data(&site, 1).await[0]["state"], "unknown");
    site.on("m1", "docker node inspect m1 | grep oops").await;
}
