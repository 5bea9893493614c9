//! Tests what a pipeline relies on: complete plans, `--fail-on-warning`, and a result for every ending.

use serde_json::{Value, json};

use crate::site::{Site, assert_has};
use crate::*;

/// The warning of every site's configuration.
const PASSWORD_IN_FILE: &str = "LP-C0084";

fn parsed(ran: &Ran) -> Value {
    serde_json::from_str(&ran.stdout).unwrap()
}

fn ids(list: &Value) -> Vec<&str> {
    let items = list.as_array().unwrap().iter();
    items.map(|item| item["id"].as_str().unwrap()).collect()
}

#[tokio::test(start_paused = true)]
async fn warnings_are_part_of_the_plan_and_can_stop_it() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.remove("w1");
    let idle = parsed(&site.expect("plan --json", 0).await);
    assert_eq!(idle["cluster"], "toy");
    assert_eq!(ids(&idle["warnings"]), [PASSWORD_IN_FILE, "unlisted-node"]);
    let strict = parsed(&site.refused("plan --fail-on-warning --json").await);
    assert_eq!(ids(&strict["failures"]), ["fail-on-warning"]);

    site.hosts.insert("m1", "labels: {zone: a}");
    let skip = format!("--skip-check {PASSWORD_IN_FILE},unlisted-node");
    site.expect_refusal("apply --fail-on-warning", &skip).await;
    let line = "apply --fail-on-warning --skip-check unlisted-node";
    site.expect_refusal(line, "the plan has 1 warning").await;

    let line = format!("plan --fail-on-warning {skip} --out plan.json");
    let plan = site.expect(&line, 3).await;
    let text = plan.stdout.clone();
    assert_has(&text, "Plan for the cluster `toy`");
    assert_has(&text, "[unlisted-node]");
    let shown = site.expect_after(plan, "plan --show plan.json", 0).await;
    assert_eq!(shown.stdout, text.replace("      + zone: a\n", ""));
    assert_eq!(sent(&site.fleet).0, 0);
    // A warning that is newer than the plan can be accepted without another plan.
    site.edits.push(("kind: mke", "kind: mke # TODO"));
    let line = "apply --plan plan.json --fail-on-warning";
    let newer = site.expect_after(shown, line, 1).await;
    assert_has(&newer.stderr, "add `--skip-check LP-C0086`");
    site.expect_after(newer, &format!("{line} --skip-check LP-C0086"), 0)
        .await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_second_plan_lists_only_the_warnings_that_still_apply() {
    let mut site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    site.make_leader("m3");
    site.hang_engine("m1").await;
    site.hosts.remove("w1");
    site.hosts.insert("m1", "labels: {zone: a}");

    let result = parsed(&site.expect("apply --json", 0).await);

    let first = ids(&result["earlier_plans"][0]["warnings"]);
    assert!(first.contains(&"engine-down"), "{first:?}");
    let second = ids(&result["plan"]["warnings"]);
    assert_eq!(second, [PASSWORD_IN_FILE, "unlisted-node"]);
}

#[tokio::test(start_paused = true)]
async fn an_exempted_warning_does_not_skip_the_error_of_its_check() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.edits.push(("role: worker", "role: manager"));

    let line =
        format!("apply --fail-on-warning --skip-check {PASSWORD_IN_FILE},LP-C0080,node-role");

    site.expect_refusal(&line, "[node-role]").await;
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_remembers_its_hops() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.mke = "3.8.17";
    let plan = site.expect("plan --multi-hop --out plan.json", 3).await;

    let only = site
        .expect_after(plan, "apply --plan plan.json --only m1", 2)
        .await;
    assert_has(&only.stderr, "created with `--multi-hop`");
    let done = site
        .expect_after(only, "apply --plan plan.json --json", 0)
        .await;

    let result = parsed(&done);
    assert_eq!(result["plan"]["hops"].as_array().unwrap().len(), 1);
    let report = site.expect_after(done, "report --out -", 0).await.stdout;
    let backup = result["backups"][0].as_str().unwrap();
    assert_has(&report, &format!("<dt>Backup</dt><dd>{backup}</dd>"));
    assert_has(&report, "<dt>Operator</dt><dd>rehearsal@fleet</dd>");
    assert_has(&report, "<dt>Ended</dt>");
}

#[tokio::test(start_paused = true)]
async fn the_result_names_the_hosts_that_stay_drained() {
    let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    let script = "test $(hostname) = w1";
    let words = [
        "roll", "-y", "--json", "-t", "worker", "--", "sh", "-c", script,
    ];

    let failed = run_words(&site.fleet, &site.config(), &words, Given::default()).await;

    assert_eq!(
        parsed(&failed)["drained"],
        json!(["w2"]),
        "{}",
        failed.stderr
    );
    let report = site.expect_after(failed, "report --out -", 0).await;
    assert_has(&report.stdout, "Still drained:</strong> w2</p>");
}

#[tokio::test(start_paused = true)]
async fn errors_before_the_run_reach_json_and_the_notify_command() {
    let mut site = Site::bare(&["m1"], &[]);
    let notify =
        "echo told: $LAUNCHPAD_RESULT $LAUNCHPAD_STATUS $LAUNCHPAD_ERROR $LAUNCHPAD_CLUSTER.";

    for (line, status, id, cluster) in [
        ("backup --passphrase-file absent", 1, "local-io", " toy"),
        ("apply -c absent.yaml", 2, "no-configuration", ""),
        ("apply --bogus", 2, "usage", ""),
        ("reset", 2, "usage", " toy"),
    ] {
        let words = Vec::from_iter(line.split(' ').chain(["--json", "--notify", notify]));
        let ran = run_words(&site.fleet, &site.config(), &words, Given::default()).await;

        let result = parsed(&ran);
        assert_eq!(
            (ran.status, &result["status"]),
            (status, &json!(status)),
            "{line}"
        );
        assert_eq!(ids(&result["failures"]), [id], "{line}");
        assert_has(
            &ran.stderr.replace(" .", "."),
            &format!("told: failed {status} {id}{cluster}.\n"),
        );
    }
    site.edits.push(("role: manager", "role: boss"));
    let invalid = parsed(&site.expect("status --json", 2).await);
    assert!(
        ids(&invalid["failures"])[0].starts_with("LP-C"),
        "{invalid}"
    );
}

#[tokio::test(start_paused = true)]
async fn json_with_too_many_values_is_refused() {
    let site = Site::bare(&["m1"], &[]);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("many.json");
    let text = format!(r#"{{"snapshot":1,"a":[{}0]}}"#, "{},".repeat(700_000));
    std::fs::write(&file, text).unwrap();

    for command in ["plan --show", "rehearse --from", "init --inventory"] {
        let ran = site
            .expect(&format!("{command} {}", file.display()), 2)
            .await;

        assert_has(&ran.stderr, "JSON values");
    }
}

#[tokio::test(start_paused = true)]
async fn reset_does_not_ignore_errors_that_may_matter() {
    let mut site = Site::bare(&["m1"], &[]);

    site.edits = vec![("adminUsername", "adminUsernme")];
    site.expect_refusal(
        "reset --yes --fail-on-warning",
        "--skip-check LP-C0084,ignored-errors",
    )
    .await;
    site.edits = vec![("adminUsername", "protect: true, adminUsername")];
    assert_has(&site.expect("reset --yes", 2).await.stderr, "`protect`");
}
