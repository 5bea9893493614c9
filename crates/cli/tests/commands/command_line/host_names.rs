//! Tests that commands accept configured host names and use them in their output.

use serde_json::Value;

use crate::*;

/// Returns the configuration with names for both hosts.
fn named() -> String {
    CONFIG
        .replace("- role: manager", "- role: manager\n    name: boss")
        .replace("- role: worker", "- role: worker\n    name: db1")
}

#[tokio::test(start_paused = true)]
async fn commands_select_hosts_by_name() {
    let fleet = bare();
    let config = named();

    let ran = run(&fleet, &config, "exec -t db1 hostname").await;
    assert_eq!(
        (ran.status, ran.stdout.as_str()),
        (0, "w1\n"),
        "{}",
        ran.stderr
    );
    let ran = run(&fleet, &config, "exec -t 10.77.1.11,BOSS --all hostname").await;
    assert_eq!(ran.stdout, "db1: w1\nboss: m1\n", "{}", ran.stderr);
    let ran = run(&fleet, &config, "upload -t db1 launchpad.yaml /tmp/x").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let ran = run(&fleet, &config, "download -t db1 /tmp/x copy").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let ran = run(&fleet, &config, "check ssh -t boss --output json").await;
    let checked: Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(checked["hosts"][0]["host"], "boss");
    let ran = run(&fleet, &config, "exec -t db2 hostname").await;
    assert_eq!(ran.status, 2);
    assert!(ran.stderr.contains("has `boss`, `db1`"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn names_appear_in_output_and_do_not_change_hosts() {
    let fleet = bare();

    let ran = run(&fleet, &named(), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let files = ran.files();
    let (_, events) = files
        .iter()
        .find(|(path, _)| path.ends_with("events.jsonl"))
        .unwrap();
    let first: Value = serde_json::from_str(events.lines().next().unwrap()).unwrap();
    assert_eq!(first["hosts"], serde_json::json!(["boss", "db1"]));
    let plan = run(&fleet, CONFIG, "plan").await;
    assert_eq!(
        plan.status, 0,
        "names change nothing on hosts: {}",
        plan.stdout
    );

    let table = run(&fleet, &named(), "describe hosts").await.stdout;
    let rows: Vec<Vec<&str>> = table
        .lines()
        .map(|line| line.split_whitespace().take(2).collect())
        .collect();
    assert_eq!(
        rows,
        [
            ["NAME", "ADDRESS"],
            ["boss", "10.77.1.1"],
            ["db1", "10.77.1.11"]
        ]
    );
    let rows = run(&fleet, &named(), "describe hosts --output json")
        .await
        .stdout;
    let rows: Value = serde_json::from_str(&rows).unwrap();
    assert_eq!(
        (&rows[1]["name"], &rows[1]["address"]),
        (&"db1".into(), &"10.77.1.11".into())
    );
    let rows = run(&fleet, CONFIG, "describe hosts --output json")
        .await
        .stdout;
    assert!(!rows.contains("\"name\""), "{rows}");
}

#[tokio::test(start_paused = true)]
async fn identical_failures_of_named_hosts_are_reported_once() {
    let fleet = empty_fleet();

    let ran = run(&fleet, &named(), "apply").await;

    assert_eq!(ran.status, 1);
    assert_eq!(
        ran.stderr.matches("cannot connect").count(),
        1,
        "{}",
        ran.stderr
    );
    assert!(ran.stderr.contains("hosts: boss, db1"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn bundle_source_can_be_selected_by_name() {
    let fleet = installed_with_small_images().await;

    let ran = run(&fleet, &named(), "bundle --from DB1").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(ran.log().contains("db1"), "{}", ran.log());
}
