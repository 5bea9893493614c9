//! Tests the run history: listing, pruning and reports.

use std::path::{Path, PathBuf};

use crate::*;

/// Runs a command in the home directory of the previous command, and replies to prompts with
/// `answer`.
async fn again(before: Ran, hosts: &Fleet, line: &str, answer: Option<&'static str>) -> Ran {
    let given = Given {
        home: Some(before.home),
        answer,
        ..Given::default()
    };
    let words: Vec<&str> = line.split(' ').collect();
    run_words(hosts, CONFIG, &words, given).await
}

fn runs_of(home: &Path) -> PathBuf {
    home.join(".mirantis-launchpad/cluster/toy/runs")
}

fn directories(home: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(runs_of(home)).unwrap();
    let mut names: Vec<String> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

/// Creates a run directory whose event log ends with `last`.
fn add_run(home: &Path, name: &str, last: &str) {
    let directory = runs_of(home).join(name);
    std::fs::create_dir_all(&directory).unwrap();
    let first = r#"{"index":0,"at_ms":0,"event":"phase-started","phase":"connect"}"#;
    std::fs::write(directory.join("events.jsonl"), format!("{first}\n{last}")).unwrap();
}

#[tokio::test(start_paused = true)]
async fn apply_suggests_the_report_command() {
    let hosts = bare();

    let applied = run(&hosts, CONFIG, "apply").await;
    assert!(
        applied.stderr.contains("report: launchpad report "),
        "{}",
        applied.stderr
    );
    let listed = again(applied, &hosts, "runs", None).await;
    let reported = again(listed, &hosts, "report", None).await;

    assert_eq!(reported.status, 0, "{}", reported.stderr);
    let path = Path::new(reported.stdout.trim_end());
    assert_eq!(path.file_name().unwrap(), "report.html");
    let page = std::fs::read_to_string(path).unwrap();
    for part in [
        "launchpad apply on cluster toy",
        ": MKE 3.8.8 installed; 2 hosts changed",
        "<td>manager</td><td>changed</td>",
        "Install MKE",
        "3.8.8",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!page.contains(PASSWORD));
    assert_eq!(
        std::fs::metadata(path).unwrap().permissions().mode() & 0o777,
        0o600
    );
}

#[tokio::test(start_paused = true)]
async fn lists_runs_newest_first_and_hides_read_only_runs() {
    let hosts = bare();
    let applied = run(&hosts, CONFIG, "apply").await;
    let planned = again(applied, &hosts, "plan", None).await;
    let home = planned.home.path().to_owned();
    add_run(
        &home,
        "20200101T000000Z-apply-0000dead",
        "{\"index\":1,\"at_ms\":65000,\"eve",
    );
    add_run(&home, "notes", "");
    std::fs::create_dir(runs_of(&home).join("20200102T000000Z-reset-0000beef")).unwrap();

    let listed = again(planned, &hosts, "runs", None).await;

    let lines: Vec<&str> = listed.stdout.lines().collect();
    assert_eq!(lines.len(), 4, "{}", listed.stdout);
    assert!(lines[0].find("OPERATOR").unwrap() <= 80, "{}", lines[0]);
    assert!(lines[1].ends_with("  MKE 3.8.8 installed"), "{}", lines[1]);
    for (line, parts) in lines.iter().skip(1).zip([
        ["apply", "toy", "done", " 2 "],
        ["reset", "toy", "unreadable", "n/a"],
        ["apply", "toy", "cut off", "1m 05s"],
    ]) {
        assert!(
            parts.iter().all(|part| line.contains(part)),
            "{parts:?}: {line}"
        );
    }
    assert!(
        listed.stderr.contains("1 more changed no hosts"),
        "{}",
        listed.stderr
    );

    let all = again(listed, &hosts, "runs --all --json", None).await;
    let rows: serde_json::Value = serde_json::from_str(&all.stdout).unwrap();
    assert_eq!(rows.as_array().unwrap().len(), 4);
    assert_eq!(rows[3]["state"], "cut-off");
    assert_eq!(rows[3]["duration_ms"], 65000);
}

#[tokio::test(start_paused = true)]
async fn config_selects_the_runs_of_its_cluster() {
    let hosts = bare();
    let mut ran = run(&hosts, &CONFIG.replace("name: toy", "name: other"), "plan").await;
    add_run(ran.home.path(), "20200101T000000Z-apply-0000dead", "");

    for (flags, status, clusters) in [
        ("", 0, &["other", "toy"][..]),
        (" --config launchpad.yaml", 0, &["toy"]),
        (" -c missing.yaml", 2, &[]),
        (" -c launchpad.yaml --cluster other", 2, &[]),
    ] {
        ran = again(ran, &hosts, &format!("runs --all --json{flags}"), None).await;

        assert_eq!(ran.status, status, "{flags}: {}", ran.stderr);
        let rows: Vec<serde_json::Value> = serde_json::from_str(&ran.stdout).unwrap_or_default();
        let listed: Vec<_> = rows.iter().map(|row| row["cluster"].clone()).collect();
        assert_eq!(listed, clusters, "{flags}");
    }
}

#[tokio::test(start_paused = true)]
async fn prune_requires_confirmation_and_keeps_active_runs() {
    let hosts = bare();
    let first = run(&hosts, CONFIG, "plan").await;
    let home = first.home.path().to_owned();
    for name in [
        "20200101T000000Z-apply-00000001",
        "20200102T000000Z-apply-00000002",
    ] {
        add_run(&home, name, "");
    }
    add_run(&home, "20200103T000000Z-reset-00000003", "");
    add_run(&home, "notes", "");
    let running = runs_of(&home).join("20200103T000000Z-reset-00000003/events.jsonl");
    let running = std::fs::File::open(running).unwrap();
    running.lock().unwrap();
    let before = directories(&home);

    let unasked = again(first, &hosts, "runs --prune", None).await;
    let refused = again(unasked, &hosts, "runs --prune", Some("n")).await;
    assert_eq!((refused.status, directories(&home)), (1, before));
    let pruned = again(refused, &hosts, "runs --prune", Some("y")).await;

    assert_eq!(pruned.status, 0, "{}", pruned.stderr);
    assert!(pruned.stdout.contains("00000001"), "{}", pruned.stdout);
    assert!(
        pruned.stderr.contains("Removed 1 run, freed 64 B."),
        "{}",
        pruned.stderr
    );
    let left = directories(&home);
    assert_eq!(left.len(), 4, "{left:?}");
    assert!(!left.iter().any(|name| name.ends_with("00000001")));

    drop(running);
    let kept = again(pruned, &hosts, "runs --prune --keep 0 --yes", None).await;
    assert_eq!(kept.status, 0, "{}", kept.stderr);
    // Pruning keeps the latest `apply` run and any directory that does not belong to a run.
    assert_eq!(
        directories(&home),
        ["20200102T000000Z-apply-00000002", "notes"]
    );
}

#[tokio::test(start_paused = true)]
async fn report_accepts_a_run_id_directory_or_file() {
    let hosts = bare();
    let planned = run(&hosts, CONFIG, "plan").await;
    let home = planned.home.path().to_owned();
    let name = directories(&home).remove(0);
    let directory = runs_of(&home).join(&name);
    let id = name.rsplit('-').next().unwrap();
    let mut last = planned;

    for run in [
        id.to_owned(),
        id[..4].to_owned(),
        directory.display().to_string(),
        directory.join("events.jsonl").display().to_string(),
    ] {
        last = again(last, &hosts, &format!("report {run} --output -"), None).await;

        assert_eq!(last.status, 0, "{run}: {}", last.stderr);
        assert!(last.stdout.starts_with("<!doctype html>"), "{run}");
    }

    for (line, words) in [
        ("report", "there are only read-only runs so far"),
        ("report ffff0000", "no run `ffff0000`"),
        ("report ./nothing.jsonl", "nothing.jsonl"),
        ("report launchpad.yaml", "contains no run events"),
    ] {
        last = again(last, &hosts, line, None).await;

        assert_ne!(last.status, 0, "{line}");
        assert!(last.stderr.contains(words), "{line}: {}", last.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn the_headline_of_a_report_names_the_upgrades() {
    let mut site = crate::site::Site::installed(&["m1", "r1"], &[]).await;
    site.mke = "3.8.12";
    site.msr = "2.9.28";
    let applied = site.expect("apply --no-backup", 0).await;

    let reported = site.expect_after(applied, "report", 0).await;

    let page = std::fs::read_to_string(reported.stdout.trim_end()).unwrap();
    let headline = page.lines().find(|line| line.contains("<h1>")).unwrap();
    let changes = ": MKE 3.8.8 → 3.8.12, MSR 2.9.27 → 2.9.28; 2 hosts changed";
    assert!(headline.contains(changes), "{headline}");
    assert!(page.contains("<td>r1</td><td>msr</td>"), "{page}");
}

#[tokio::test(start_paused = true)]
async fn the_headline_of_a_report_names_removals_reboots_and_backups() {
    let mut site = crate::site::Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.remove("w1");
    site.cluster = "prune: true";
    for (line, headline) in [
        ("apply --yes", ": 1 worker removed; no host changed</h1>"),
        ("roll --reboot --yes", ": 1 reboot; 1 host changed</h1>"),
        ("backup", ": backup made; no host changed</h1>"),
    ] {
        let ran = site.expect(line, 0).await;

        let reported = site.expect_after(ran, "report --out -", 0).await;

        crate::site::assert_has(&reported.stdout, headline);
    }
}
