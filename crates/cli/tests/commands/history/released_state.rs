//! Opens the samples that `data/released-state/record.sh` has saved with each release.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use configurer::owned::Owned;
use serde_json::Value;

use crate::site::{PASSWORD, Site, assert_has};
use crate::{bare, run_in};

const RELEASES: [&str; 6] = ["0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"];
const CONFIG: &str = include_str!("../data/released-state/launchpad.yaml");

fn sample(release: &str, name: &str) -> PathBuf {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/data/released-state");
    samples.join(release).join(name)
}

fn home_of(release: &str) -> tempfile::TempDir {
    let home = tempfile::tempdir().unwrap();
    for (name, place) in [
        ("cluster", ".mirantis-launchpad/cluster"),
        ("kubeconfig", ".kube/config"),
        ("facts.json", "work/facts.json"),
    ] {
        let place = home.path().join(place);
        fs::create_dir_all(place.parent().unwrap()).unwrap();
        let copied = Command::new("cp")
            .arg("-R")
            .args([sample(release, name), place])
            .status();
        assert!(copied.unwrap().success());
    }
    home
}

#[test]
fn ownership_records_open_whole() {
    for release in RELEASES {
        let text = fs::read_to_string(sample(release, "owned.json")).unwrap();

        let owned = Owned::parse(&text).unwrap();

        assert!(owned.other.is_empty(), "{release}");
        assert_eq!(
            owned.to_text().parse::<Value>().unwrap(),
            text.parse::<Value>().unwrap()
        );
    }
}

#[tokio::test(start_paused = true)]
async fn saved_facts_are_rehearsed() {
    let config = CONFIG
        .replace("east", "west")
        .replace("${PASSWORD}", PASSWORD);
    for release in RELEASES {
        let ran = run_in(
            home_of(release),
            &bare(),
            &config,
            "rehearse --from facts.json",
        )
        .await;

        assert_eq!(ran.status, 0, "{release}: {}", ran.stderr);
        assert_has(&ran.stdout, "Restart engines on workers");
    }
}

#[tokio::test(start_paused = true)]
async fn stored_runs_are_reported() {
    for release in RELEASES {
        let listed = run_in(home_of(release), &bare(), "", "runs --all --output json").await;
        let runs: Value = listed.stdout.parse().unwrap();
        let line = format!("report {} --out -", runs[0]["id"].as_str().unwrap());

        let ran = run_in(listed.home, &bare(), "", &line).await;

        assert_eq!(ran.status, 0, "{release}: {}", ran.stderr);
        assert_has(&ran.stdout, release);
    }
}

#[tokio::test(start_paused = true)]
async fn the_audit_trail_of_0_6_0_is_listed_and_reported() {
    let listed = run_in(home_of("0.6.0"), &bare(), "", "runs --all --json").await;
    let runs: Vec<Value> = serde_json::from_str(&listed.stdout).unwrap();

    for (command, summary) in [
        ("apply", "team: shop"),
        ("exec", "test -e /tmp/note"),
        ("upload", "/tmp/note"),
    ] {
        let run = runs.iter().find(|run| run["command"] == command).unwrap();
        let line = format!(
            "report {} --disable-redact --out -",
            run["id"].as_str().unwrap()
        );
        let report = run_in(home_of("0.6.0"), &bare(), "", &line).await;

        assert_eq!(run["operator"], "user@machine");
        assert_has(run["summary"].as_str().unwrap(), summary);
        assert_has(&report.stdout, summary);
    }
}

#[tokio::test(start_paused = true)]
async fn a_directory_of_0_4_0_keeps_serving_drills_once_it_is_marked() {
    let site = Site::installed(&["m1"], &[]).await;
    let copy = format!("{}\n{}", config::SIMULATED, site.config());
    let home = home_of("0.4.0");
    fs::write(
        home.path().join(".mirantis-launchpad/cluster/toy/.drill"),
        "",
    )
    .unwrap();

    let ran = run_in(home, &site.fleet, &copy, "backup").await;

    assert_has(&ran.stdout, "cluster/toy/backups");
}

#[tokio::test(start_paused = true)]
async fn a_drill_of_0_5_0_gives_way_to_the_real_cluster() {
    let site = Site::installed(&["m1"], &[]).await;

    let ran = run_in(
        home_of("0.5.0"),
        &site.fleet,
        &site.config(),
        "client-config --merge",
    )
    .await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let home = ran.home.path();
    assert!(home.join(".mirantis-launchpad/drill/toy/runs").is_dir());
    let kubeconfig = fs::read_to_string(home.join(".kube/config")).unwrap();
    assert!(!kubeconfig.contains("simulated-"), "{kubeconfig}");
}
