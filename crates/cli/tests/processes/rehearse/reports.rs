//! Tests the reports and the events that rehearsals leave in their run directories.

use super::*;

#[test]
fn each_rehearsal_has_a_report_that_says_that_it_is_one() {
    let home = home("\"true\"");
    rehearse(&home, &[]);
    rehearse(&home, &["--command", "roll", "--reboot"]);
    let runs = home.path().join(".mirantis-launchpad/cluster/mine/runs");
    let names = names(&runs);
    let report = |id: &str| {
        let output = binary::launchpad(home.path())
            .args(["report", id, "--output", "page.html"])
            .output();
        assert!(output.unwrap().status.success());
        std::fs::read_to_string(home.path().join("page.html")).unwrap()
    };
    let [apply, roll] = [0, 1].map(|run| names[run].rsplit('-').next().unwrap());

    assert!(report(apply).contains("rehearsal of apply for cluster mine"));
    assert!(report(roll).contains("rehearsal of roll for cluster mine"));
    assert!(report(roll).contains("Your hosts were not contacted"));

    // Earlier releases gave all rehearsals with one seed the same id.
    let later = format!("29990101T000000Z-rehearse-roll-{apply}");
    std::fs::rename(runs.join(&names[1]), runs.join(later)).unwrap();
    assert!(report(apply).contains("rehearsal of roll"));
    assert!(report(runs.join(&names[0]).to_str().unwrap()).contains("rehearsal of apply"));
}

/// Returns the only run directory.
fn only_run(home: &TempDir) -> std::path::PathBuf {
    let runs = home.path().join(".mirantis-launchpad/cluster/mine/runs");
    let names = names(&runs);
    assert_eq!(names.len(), 1, "{names:?}");
    runs.join(&names[0])
}

/// Returns the report for a copy of the events of a run, outside its directory.
fn report_of_copy(home: &TempDir, run: &std::path::Path) -> String {
    std::fs::copy(run.join("events.jsonl"), home.path().join("copy.jsonl")).unwrap();
    let output = binary::launchpad(home.path())
        .args(["report", "copy.jsonl", "--output", "page.html"])
        .output();
    assert!(output.unwrap().status.success());
    std::fs::read_to_string(home.path().join("page.html")).unwrap()
}

#[test]
fn summary_and_report_have_the_same_figures() {
    let home = home_with_upgrade();

    let (out, error, status) = rehearse(&home, &["--from", "old.yaml"]);

    assert_eq!(status, 0, "{error}");
    let page = report_of_copy(&home, &only_run(&home));
    assert!(page.contains("rehearsal of apply"), "{page}");
    let rows = |title: &str| {
        let lines = out.lines().skip_while(move |line| *line != title).skip(2);
        let rows = lines.take_while(|line| !line.is_empty()).map(|line| {
            let cells = line.split("  ").map(str::trim);
            cells.filter(|cell| !cell.is_empty()).collect::<Vec<_>>()
        });
        rows.collect::<Vec<_>>()
    };
    let has_line = |parts: [String; 2]| {
        let mut lines = page.lines();
        lines.any(|line| parts.iter().all(|part| line.contains(part)))
    };
    assert!(rows("Timeline").len() > 5, "{out}");
    for row in rows("Timeline") {
        let parts = [format!(">{}<", row[0]), format!("note\">{}<", row[1])];
        assert!(has_line(parts), "{row:?}\n{page}");
    }
    assert_eq!(rows("Hosts").len(), 4, "{out}");
    for row in rows("Hosts") {
        let parts = [row[0], row[3]].map(|cell| format!("<td>{cell}<"));
        assert!(has_line(parts), "{row:?}\n{page}");
    }
    let (_, seen) = page.split_once("API seen down</dt><dd>").unwrap();
    let (seen, _) = seen.split_once('<').unwrap();
    let line = format!("seen down for {seen} by launchpad's own health checks");
    assert!(out.contains(&line), "{line}\n{out}");
}

#[test]
fn run_is_not_dated_in_the_future() {
    let home = home("hostname");

    rehearse(&home, &["--command", "reset"]);

    let run = report::runs::StoredRun::of(&only_run(&home)).unwrap();
    assert_eq!(run.kind, "rehearse-reset");
    assert!(run.started_at <= jiff::Timestamp::now(), "{run:?}");
}

/// Returns the report of the newest rehearsal of a command, as if it had been a real run.
fn report_of(home: &TempDir, command: &str) -> String {
    let runs = home.path().join(".mirantis-launchpad/cluster/mine/runs");
    let kind = format!("-rehearse-{command}-");
    let name = names(&runs).into_iter().rfind(|name| name.contains(&kind));
    let run = runs.join(name.unwrap());
    let events = std::fs::read_to_string(run.join("events.jsonl")).unwrap();
    let events = events.replace("\"rehearsal\":true", "\"rehearsal\":false");
    std::fs::write(run.join("events.jsonl"), events).unwrap();
    report_of_copy(home, &run)
}

/// Rehearses a command on the cluster of the tutorial. Returns the home directory and the summary.
fn rehearse_tutorial(command: &str) -> (TempDir, String) {
    let home = home("hostname");
    let config =
        include_str!("../../../../../docs/tutorial.yaml").replace("name: tutorial", "name: mine");
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    let (out, error, status) = rehearse(&home, &["--command", command]);
    assert_eq!(status, 0, "{out}{error}");
    (home, out)
}

#[test]
#[ignore = "slow"]
fn report_of_a_restore_shows_the_outage_and_the_restored_mke() {
    for (command, hosts, shown) in [
        ("restore", 5, "; 5"),
        ("recover", 3, ", new swarm forced; 3 of 5"),
    ] {
        let (home, out) = rehearse_tutorial(command);

        let page = report_of(&home, command);

        assert!(!page.contains(">removed<"), "{page}");
        assert!(page.contains(">3.8.8, restored<"), "{page}");
        let (_, summary) = page.split_once(": MKE 3.8.8 restored from mine-").unwrap();
        let (_, rest) = summary.split_once(".tar.gpg").unwrap();
        assert!(
            rest.starts_with(&format!("{shown} hosts changed")),
            "{page}"
        );
        let (_, seen) = page.split_once("API seen down</dt><dd>").unwrap();
        let (seen, _) = seen.split_once('<').unwrap();
        assert!(seen.starts_with("1m ") || seen.starts_with("2m "), "{seen}");
        assert!(out.contains(&format!("seen down for {seen} by")), "{out}");
        let mut runs =
            report::runs::kept(&home.path().join(".mirantis-launchpad/cluster")).into_iter();
        let run = runs
            .find(|run| run.kind == format!("rehearse-{command}"))
            .unwrap();
        assert_eq!(run.glance(|_| ()).unwrap().changed.len(), hosts);
    }
}

#[test]
fn report_of_a_restore_without_health_checks_shows_the_outage() {
    let (home, _) = rehearse_tutorial("restore");
    // Earlier releases checked the API only at the end.
    let run = only_run(&home);
    let events = std::fs::read_to_string(run.join("events.jsonl")).unwrap();
    let last_check = r#""step-started","step":{"phase":"validate-mke-health""#;
    let (during, after) = events.split_at(events.rfind(last_check).unwrap());
    let during = during.replace("\"fact\":\"manager\"", "\"fact\":\"other\"");
    std::fs::write(run.join("events.jsonl"), during + after).unwrap();

    let page = report_of_copy(&home, &run);

    assert!(page.contains("uninstalled. It was seen again at"), "{page}");
}

#[test]
#[ignore = "slow"]
fn reports_of_recover_and_reset_do_not_imply_that_mke_is_up() {
    let recover = report_of(&rehearse_tutorial("recover").0, "recover");
    let reset = report_of(&rehearse_tutorial("reset").0, "reset");

    assert!(
        recover.contains("outage may have begun before"),
        "{recover}"
    );
    assert!(reset.contains(">removed<"), "{reset}");
    assert!(reset.contains("API went down permanently"), "{reset}");
}

#[test]
fn phase_is_done_before_the_next_one_on_its_hosts_is_announced() {
    let home = home("hostname");
    // A host without settings could begin with the installation before any other is configured.
    let config = include_str!("../../../../../docs/tutorial.yaml").replace("worker:", "all:");
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();

    let (_, log, _) = rehearse(&home, &["--log"]);

    for (earlier, later) in [
        ("List MKE images", "Pull MKE images"),
        ("Install MKE", "Join managers"),
        ("Join managers", "Check MKE health"),
        ("Check MKE health", "Label nodes"),
    ] {
        let done = format!("{earlier}: done in");
        let (before, _) = log.split_once(&format!("phase: {later}")).unwrap();
        assert!(before.contains(&done), "{earlier}\n{log}");
        assert_eq!(log.matches(&done).count(), 1, "{log}");
    }
    let overlap = "phase: Install the engine (while \"Configure the engine\" continues)\n";
    assert!(log.contains(overlap), "{log}");
    assert!(log.contains("phase: Install MKE\n"), "{log}");
}
