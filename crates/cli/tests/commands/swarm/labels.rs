//! Tests the node labels in the configuration.

use insta::assert_snapshot;

use crate::site::{Site, assert_has};
use crate::{Given, host, run};

/// Returns a script that succeeds if a node has exactly these labels outside `com.`.
fn has_labels(node: &str, labels: &str) -> String {
    let format = r#"{{range $key, $value := .Spec.Labels}}{{$key}}={{$value}}{{"\n"}}{{end}}"#;
    let list =
        format!("docker node inspect --format '{format}' {node} | grep -v '^com\\.' | grep .");
    format!("test \"$({list} | tr '\\n' ';')\" = '{labels}'")
}

#[tokio::test(start_paused = true)]
async fn adds_changes_and_removes_labels() {
    let mut site = Site::installed(&["m1", "w1"], &["w2"]).await;
    let defaults = "  hostDefaults: {all: {labels: {zone: east, disk: ssd}}}\n  mcr:";
    site.edits.push(("  mcr:", defaults));
    site.hosts
        .insert("w1", "labels: {disk: null, gpu: '', rack: 07}");
    site.hosts
        .insert("w2", r#"labels: {zone: 'a "b" \n, $$c'}"#);

    site.expect("apply", 0).await;

    site.on("m1", &has_labels("m1", "disk=ssd;zone=east;"))
        .await;
    site.on("m1", &has_labels("w1", "gpu=;rack=07;zone=east;"))
        .await;
    site.on("m1", &has_labels("w2", r#"disk=ssd;zone=a "b" \n, $c;"#))
        .await;
    site.expect("plan", 0).await;

    site.hosts.insert("w1", "labels: {rack: 8, zone: null}");
    let planned = site.expect("plan", 3).await;
    site.expect("apply", 0).await;

    assert_snapshot!(planned.transcript());
    site.on("m1", &has_labels("w1", "disk=ssd;rack=8;")).await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn keeps_labels_that_an_administrator_has_set_or_edited() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let add = |label| format!("docker node update --label-add {label} m1");
    for label in ["team=db", "zone=east"] {
        site.on("m1", &add(label)).await;
    }
    site.hosts
        .insert("m1", "labels: {zone: east, disk: ssd, rack: 1}");
    site.expect("apply", 0).await;
    site.on("m1", &add("rack=2")).await;

    site.hosts.insert("m1", "");
    let planned = site.expect("plan", 3).await;
    site.expect("apply", 0).await;

    assert_has(
        &planned.stdout,
        "remove the label disk; stop managing the label rack",
    );
    site.on("m1", &has_labels("m1", "rack=2;team=db;zone=east;"))
        .await;
    site.on("m1", &add("rack=1")).await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn only_labels_the_selected_hosts() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts
        .values_mut()
        .for_each(|keys| *keys = "labels: {zone: east}");

    site.expect("apply --only w1", 0).await;

    site.on("m1", &has_labels("w1", "zone=east;")).await;
    site.on("m1", &has_labels("m1", "")).await;
}

#[tokio::test(start_paused = true)]
async fn saved_plan_rejects_labels_edited_after_review() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts.insert("m1", "labels: {disk: ssd}");
    site.expect("apply", 0).await;
    let reviewed = "labels: {disk: ssd, zone: east}";
    for (edited, status) in [
        ("labels: {disk: ssd, zone: west}", 1),
        ("labels: {zone: east}", 1),
        (reviewed, 0),
    ] {
        site.hosts.insert("m1", reviewed);
        let saved = site.expect("plan --out plan.json", 3).await;
        site.hosts.insert("m1", edited);
        let given = Given {
            home: Some(saved.home),
            ..Given::default()
        };

        site.expect_with(given, "apply --plan plan.json", status)
            .await;
    }
    site.on("m1", &has_labels("m1", "disk=ssd;zone=east;"))
        .await;
}

#[tokio::test(start_paused = true)]
async fn labels_a_windows_worker_during_the_install() {
    let fleet = host::windows::mixed("windows-2022");
    let labelled = "role: worker\n    labels: {os: windows}";
    let config = host::windows::with_windows().replace("role: worker", labelled);

    let ran = run(&fleet, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let script = has_labels("w1", "os=windows;");
    assert_eq!(fleet.run_script(fleet::HostId(0), &script).await, 0);
}
