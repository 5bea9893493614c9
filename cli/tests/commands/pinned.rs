//! Tests that applying a saved plan runs only the reviewed steps, with the reviewed values.

use insta::assert_snapshot;
use serde_json::Value;

use crate::site::{Site, settle};
use crate::{Given, Ran, sent};

/// A plan saved in the format of commit 0508bb08. Its steps match the changes made by the test.
const WITHOUT_PINS: &str = include_str!("data/plan-without-pins.json");

async fn save(site: &Site, flags: &str) -> String {
    let ran = site
        .expect(&format!("plan --out plan.json{flags}"), 3)
        .await;
    std::fs::read_to_string(ran.home.path().join("work/plan.json")).unwrap()
}

async fn apply(site: &Site, plan: &str, status: u8) -> Ran {
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join("work")).unwrap();
    std::fs::write(home.path().join("work/plan.json"), plan).unwrap();
    let given = Given {
        home: Some(home),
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
async fn legacy_plan_without_pins_runs_with_a_warning() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.on(
        "m1",
        "docker node update --label-rm com.mirantis.launchpad.cluster m1",
    )
    .await;
    site.hosts.remove("w2");
    (site.mke, site.cluster) = ("3.8.12", "prune: true");
    let keys = "mcrConfig: {debug: true}, environment: {SITE: east}, hooks: {apply: {after: [id]}}";
    site.hosts.insert("w1", keys);
    // The sample came from another swarm, so update its ids. Descriptions must not affect matching.
    let current: Value = serde_json::from_str(&save(&site, " --no-backup").await).unwrap();
    let mut sample: Value = serde_json::from_str(WITHOUT_PINS).unwrap();
    for step in sample["plan"]["steps"].as_array_mut().unwrap() {
        step["what"] = "another text".into();
        let mut steps = current["plan"]["steps"].as_array().unwrap().iter();
        let same = steps.find(|one| one["phase"] == step["phase"]).unwrap();
        for id in ["/change/node", "/change/flags/0"] {
            if let Some(old) = step.pointer_mut(id) {
                old.clone_from(same.pointer(id).unwrap());
            }
        }
    }
    let sample = sample.to_string();

    let refused = apply(&site, &sample.replace("3.8.12", "3.8.11"), 1).await;
    let ran = apply(&site, &sample, 0).await;

    assert_snapshot!(refused.transcript());
    assert_snapshot!(ran.transcript());
    site.assert_nodes("m1 w1").await;
}

#[tokio::test(start_paused = true)]
async fn reviewed_steps_that_do_not_run_are_listed() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.name = "renamed";
    let plan = save(&site, " --rename").await;

    let ran = apply(&site, &plan, 0).await;

    assert_snapshot!(ran.transcript());
}
