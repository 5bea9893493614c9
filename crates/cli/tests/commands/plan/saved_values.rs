//! Tests that applying a saved plan runs only the reviewed steps, with the reviewed values.

use std::collections::BTreeMap;
use std::path::Path;

use insta::assert_snapshot;

use crate::engine::restarts::UNDRAINED;
use crate::site::{Site, assert_has, settle};
use crate::{Given, Ran, run_in, sent};

/// A plan saved in the format of commit 0508bb08.
const WITHOUT_PINS: &str = include_str!("../data/plan-without-pins.json");

async fn save(site: &Site, flags: &str) -> String {
    let ran = site
        .expect(&format!("plan --out plan.json{flags}"), 3)
        .await;
    std::fs::read_to_string(ran.home.path().join("work/plan.json")).unwrap()
}

fn home_with(plan: &str) -> tempfile::TempDir {
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join("work")).unwrap();
    std::fs::write(home.path().join("work/plan.json"), plan).unwrap();
    home
}

async fn apply(site: &Site, plan: &str, status: u8) -> Ran {
    let given = Given {
        home: Some(home_with(plan)),
        ..Given::default()
    };
    site.expect_with(given, "apply --no-backup --plan plan.json", status)
        .await
}

#[tokio::test(start_paused = true)]
async fn saved_plan_rejects_values_and_hooks_edited_after_review() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let mut transcripts = Vec::new();
    for (reviewed, edited) in [
        (
            "mcrConfig: {log-level: info}",
            "mcrConfig: {log-level: warn}",
        ),
        (
            "environment: {TOKEN: t0ken-one}",
            "environment: {TOKEN: t0ken-two}",
        ),
        (
            "environment: {A: b}, hooks: {apply: {before: [id]}}",
            "environment: {A: b}, hooks: {apply: {before: [reboot]}}",
        ),
    ] {
        site.hosts.insert("m1", reviewed);
        let plan = save(&site, "").await;
        site.hosts.insert("m1", edited);

        let refused = apply(&site, &plan, 1).await;

        transcripts.push(refused.transcript());
        assert_eq!(sent(&site.fleet).1, 0, "{edited}");
        assert!(!plan.contains("t0ken"), "{plan}");
    }
    assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn plan_with_missing_pins_is_rejected_as_damaged() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts.insert("m1", "environment: {SITE: east}");
    let plan = save(&site, "").await.replace("\"pins\"", "\"other\"");

    let refused = apply(&site, &plan, 2).await;

    assert_snapshot!(refused.transcript());
}

#[tokio::test(start_paused = true)]
async fn saved_plan_still_runs_after_a_leader_change() {
    let mut site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    site.hosts.remove("w1");
    (site.mke, site.cluster) = ("3.8.12", "prune: true");
    let plan = save(&site, " --no-backup").await;
    site.make_leader("m2");

    apply(&site, &plan, 0).await;

    site.assert_nodes("m1 m2 m3").await;
}

#[tokio::test(start_paused = true)]
async fn saved_plan_stops_before_unreviewed_follow_up_steps() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("w1", "systemctl stop docker.socket docker.service")
        .await;
    settle().await;
    site.channel = "stable-26.1";
    let plan = save(&site, "").await;

    let stopped = apply(&site, &plan, 1).await;

    assert_snapshot!(stopped.transcript());
    site.on(
        "w1",
        "docker version --format '{{.Server.Version}}' | grep -q ^25",
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_plan_without_digests_is_shown_but_not_applied() {
    let mut site = Site::undrained(&["m1", "w1", "w2"], &[]).await;
    site.hosts
        .insert("w1", "hooks: {apply: {after: [touch /tmp/ran]}}");

    let shown = run_in(
        home_with(WITHOUT_PINS),
        &site.fleet,
        "",
        "plan --show plan.json",
    )
    .await;
    let refused = apply(&site, WITHOUT_PINS, 1).await;

    assert_has(&shown.stdout, "3.8.12");
    assert_has(&refused.stderr, "review a new plan: `launchpad plan");
    site.on("w1", "test ! -e /tmp/ran").await;
}

#[tokio::test(start_paused = true)]
async fn reviewed_steps_that_do_not_run_are_listed() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts.insert("m1", "labels: {zone: east}");
    let plan = save(&site, "").await;
    site.hosts.insert("m1", "");

    let ran = apply(&site, &plan, 0).await;

    assert_snapshot!(ran.transcript());
}

fn read_sample(name: &str) -> String {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/data/released-plans");
    std::fs::read_to_string(samples.join(name)).unwrap()
}

/// Opens the plans that `data/released-plans/record.sh` has saved with a release, in their order. Each
/// either runs, or asks for a new plan.
async fn apply_plans_of(release: &str) -> (Site, String) {
    let id_after = |start: &str, plan: &str| Some(plan.split_once(start)?.1[..25].to_owned());
    let site = Site::bare(&["m1", "r1", "w1", "w2"], &[]);
    // These plans have the restarts without drains that were the default of their releases.
    let mut config = read_sample("launchpad.yaml").replace(UNDRAINED.0, UNDRAINED.1);
    for line in read_sample("changes.txt").lines() {
        let [name, old, new] = Vec::from_iter(line.split('|')).try_into().unwrap();
        config = config.replace(old, new);
        let mut plan = read_sample(&format!("{release}/{name}.json"));
        // Ids are random. Digests cover the id of the swarm, so the hosts take that of the sample.
        site.fleet.world(|world| {
            if let Some(id) = id_after("--id=", &plan) {
                world.swarm_mut(0).id = id;
            }
            if let Some(id) = id_after(r#""node":""#, &plan).filter(|_| name == "prune") {
                let member = world.engine(site.id("w2")).membership.clone().unwrap();
                plan = plan.replace(&id, &member.node);
            }
        });

        let run = |line| run_in(home_with(&plan), &site.fleet, &config, line);
        let shown = run("plan --show plan.json").await;
        // `--debug` makes launchpad add a flag for each installer.
        let mut ran = run("apply --debug --plan plan.json").await;
        if ran.stderr.contains("review a new plan") {
            assert_has(&ran.stderr, "nothing was changed");
            ran = run("apply --yes").await;
        }

        assert_has(&shown.stdout, "Plan for the cluster `toy`");
        assert_eq!(ran.status, 0, "{name}: {}", ran.stderr);
        settle().await;
    }
    site.assert_nodes("m1 r1 w1").await;
    let is_upgraded = "docker version | grep -q 26.1 && docker ps | grep -q :3.8.12 && docker ps | grep -q :2.9.28";
    site.on("r1", is_upgraded).await;
    (site, config)
}

/// Applies the plans of a release, and gives the nodes its labels, with a lineage and a pending hook on w1.
async fn assert_plans_and_labels_work(release: &str) {
    let (site, config) = apply_plans_of(release).await;
    let sample = read_sample(&format!("{release}/labels.json"));
    let nodes: BTreeMap<String, BTreeMap<String, String>> = serde_json::from_str(&sample).unwrap();
    for (node, labels) in &nodes {
        for (name, value) in labels {
            let update = format!("docker node update --label-add '{name}={value}' {node}");
            site.on("m1", &update).await;
        }
    }
    let config = config.replace(
        "hooks: {",
        "hooks: {maintenance: {after: [touch /tmp/back]}, ",
    );

    let applied = crate::run(&site.fleet, &config, "apply").await;
    let saved = crate::run(&site.fleet, &config, "backup").await;

    assert_eq!(applied.status, 0, "{}", applied.stderr);
    site.on("w1", "test -e /tmp/back").await;
    let manifest = std::fs::read_to_string(format!("{}.json", saved.stdout.trim())).unwrap();
    let parse = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
    let lineage = parse(&nodes["m1"]["com.mirantis.launchpad.lineage"]);
    assert_eq!(
        parse(&manifest)["lineage"]["ancestors"],
        lineage["ancestors"]
    );
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_of_0508bb08_still_open() {
    apply_plans_of("0508bb08").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_of_32c7200a_still_open() {
    apply_plans_of("32c7200a").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_and_labels_of_0_2_0_still_work() {
    assert_plans_and_labels_work("0.2.0").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_and_labels_of_0_3_0_still_work() {
    assert_plans_and_labels_work("0.3.0").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_and_labels_of_0_4_0_still_work() {
    assert_plans_and_labels_work("0.4.0").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_and_labels_of_0_5_0_still_work() {
    assert_plans_and_labels_work("0.5.0").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_and_labels_of_0_6_0_still_work() {
    assert_plans_and_labels_work("0.6.0").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_and_labels_of_0_7_0_still_work() {
    assert_plans_and_labels_work("0.7.0").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_and_labels_of_0_8_0_still_work() {
    assert_plans_and_labels_work("0.8.0").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn plans_and_labels_of_0_9_0_still_work() {
    assert_plans_and_labels_work("0.9.0").await;
}
