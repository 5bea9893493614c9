//! Tests that the record of a run says who has changed what, and stays small.

use serde_json::{Value, json};

use crate::engine::turns::BAD_BIP;
use crate::site::{PASSWORD, Site, assert_has, settle};
use crate::{Given, Ran};

/// Returns the content of all files that the runs have stored.
fn stored(ran: &Ran) -> String {
    let mut files = ran.files();
    files.retain(|path, _| path.iter().any(|part| part == "runs"));
    files.into_values().collect()
}

fn listed(ran: &Ran) -> Vec<Value> {
    serde_json::from_str(&ran.stdout).unwrap()
}

fn changes(page: &str) -> &str {
    let (_, rest) = page.split_once("<h2>Changes</h2>").unwrap();
    rest.split_once("</section>").unwrap().0
}

#[tokio::test(start_paused = true)]
async fn the_list_the_log_and_the_report_have_the_new_value() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts
        .insert("w1", "mcrConfig: {log-opts: {max-size: 7351m}}");
    let value = "log-opts.max-size: 7351m";
    let planned = site.expect("plan --out plan.json", 3).await;
    let applied = site.expect_after(planned, "apply", 0).await;

    let runs = site.expect_after(applied, "runs --json", 0).await;
    let run = listed(&runs).remove(0);
    let report = site.expect_after(runs, "report --out -", 0).await;

    assert_eq!(run["summary"], value);
    assert_eq!(run["hosts"], json!(["w1"]));
    assert_has(&report.stdout, run["operator"].as_str().unwrap());
    assert_has(&report.log(), value);
    assert_has(&report.stdout, "<main>\n<section>\n<h2>Changes</h2>");
    assert_has(changes(&report.stdout), value);
    let plan = &report.files()[&report.home.path().join("work/plan.json")];
    assert!(!plan.contains("7351m"), "{plan}");
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_is_summarised_and_its_report_has_no_outdated_note() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.mke = "3.8.12";
    let applied = site.expect("apply --no-backup", 0).await;
    assert_has(&applied.stderr, "not tested yet");

    let runs = site.expect_after(applied, "runs", 0).await;
    assert_has(&runs.stdout, "  MKE 3.8.8 → 3.8.12\n");
    let report = site.expect_after(runs, "report --out -", 0).await;

    for part in ["not tested yet", "nothing to do"] {
        assert!(!report.stdout.contains(part), "{part}");
    }
}

#[tokio::test(start_paused = true)]
async fn hosts_whose_turn_never_came_are_not_changed() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.extend([("m1", BAD_BIP), ("w1", BAD_BIP)]);
    let applied = site.expect("apply", 1).await;
    assert_has(&applied.stderr, "on 2 hosts; applied at each restart");

    let runs = site.expect_after(applied, "runs --json", 0).await;
    let run = listed(&runs).remove(0);
    let report = site.expect_after(runs, "report --out -", 0).await;

    assert_eq!(run["hosts"], json!(["m1"]));
    assert_eq!(run["summary"], "bip: 172.26.0.0/16 (reverted)");
    assert_has(&report.stdout, "<td>reverted</td>");
    assert!(!report.stdout.contains("may still be in effect"));
    let changes = changes(&report.stdout);
    assert!(
        !changes.contains("w1") && !changes.contains("done"),
        "{changes}"
    );
}

#[tokio::test(start_paused = true)]
async fn secrets_old_values_variables_and_files_stay_out_even_without_redaction() {
    let mut site = Site::installed(&["m1"], &[]).await;
    for (round, absent) in [("first", "planted"), ("second", "first-tag")] {
        let keys = format!(
            "environment: {{SITE: planted-{round}}}, files: [{{dst: /etc/a, data: planted-{round}-file}}], \
             mcrConfig: {{log-opts: {{tag: {round}-tag}}, labels: [password=planted-{round}-label], \
             proxies: {{http-proxy: 'http://eve:planted-{round}-proxy@proxy:3128', no-proxy: '*'}}}}"
        );
        site.hosts.insert("m1", keys.leak());

        let applied = site.expect("apply --disable-redact", 0).await;
        let stored = stored(&site.expect_after(applied, "report", 0).await);

        for part in [
            &format!("log-opts.tag: {round}-tag"),
            "proxies.http-proxy",
            "SITE set",
            "/etc/a",
        ] {
            assert_has(changes(&stored), part);
        }
        let leak = stored
            .lines()
            .find(|line| line.contains("planted") || line.contains(absent));
        assert_eq!(leak, None);
    }
}

#[tokio::test(start_paused = true)]
async fn exec_is_recorded_without_its_output_or_known_secrets() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("m1", "echo private-output >/etc/note").await;
    let line = format!("exec --all --sudo --disable-redact grep -v {PASSWORD} /etc/note");
    let ran = site.expect(&line, 1).await;
    assert_has(&ran.stdout, "private-output");

    let runs = site.expect_after(ran, "runs --all --json", 0).await;
    let run = listed(&runs).remove(0);
    let line = format!("report {}", run["id"].as_str().unwrap());
    let stored = stored(&site.expect_after(runs, &line, 0).await);

    assert_eq!(run["summary"], "sudo grep -v '[REDACTED]' /etc/note");
    assert_eq!(run["hosts"], json!(["m1", "w1"]));
    assert_eq!(run["state"], "failed");
    assert!(run["operator"].is_string());
    assert_has(&stored, "<td>m1</td><td>exit status 0</td>");
    assert_has(&stored, "<td>w1</td><td>exit status 2</td>");
    assert!(!stored.contains("private-output") && !stored.contains(PASSWORD));
}

#[tokio::test(start_paused = true)]
async fn records_of_exec_and_upload_do_not_take_the_place_of_runs() {
    let site = Site::installed(&["m1"], &[]).await;
    let mut ran = site.expect("backup", 0).await;
    for line in [
        "plan",
        "exec --all true",
        "upload --all launchpad.yaml /tmp/unshared",
        "runs --prune --keep 1 --yes",
    ] {
        settle().await;
        ran = site.expect_after(ran, line, 0).await;
    }

    for (line, commands) in [
        ("runs --all --json", &["upload", "plan", "backup"][..]),
        ("runs --json", &["backup"]),
    ] {
        ran = site.expect_after(ran, line, 0).await;
        assert_eq!(
            Vec::from_iter(listed(&ran).iter().map(|run| run["command"].clone())),
            commands
        );
    }
    assert_has(&stored(&ran), "write /tmp/unshared");
    let report = site.expect_after(ran, "report --out -", 0).await;
    assert_has(&report.stdout, "launchpad backup on");
    let bundle = site.expect_after(report, "support-bundle", 0).await;
    let members = crate::history::support_bundle::members(bundle.stdout.trim_end().as_ref());
    assert!(!members.values().any(|text| text.contains("/tmp/unshared")));
}

#[tokio::test(start_paused = true)]
async fn exec_runs_if_its_record_cannot_be_written() {
    let site = Site::bare(&["m1"], &[]);
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join(".mirantis-launchpad"), "").unwrap();
    let given = Given {
        home: Some(home),
        ..Given::default()
    };

    let ran = site.expect_with(given, "exec --all hostname", 0).await;

    assert_has(&ran.stdout, "m1");
    assert_has(&ran.stderr, "this command is not recorded");
}

#[tokio::test(start_paused = true)]
async fn a_polled_list_is_logged_once() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.on(
        "m1",
        "docker service create -d --name other --replicas 5 --constraint node.role==manager nginx
        docker service create -d --name web --mode global nginx",
    )
    .await;
    settle().await;
    site.hosts.insert("w1", "mcrConfig: {debug: true}");

    let log = site.expect("apply", 0).await.log();

    assert_eq!(log.matches(" other replicated 5/5").count(), 1);
    assert_has(&log, "[output of a repeated read omitted]");
}
