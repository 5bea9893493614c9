//! Opens the samples that `data/released-swarm/record.sh` has saved with each release.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::bare;
use crate::site::{Site, assert_has, settle};
use crate::{Given, Ran, run_words};

const RELEASES: [&str; 1] = ["0.7.0"];
const CONFIG: &str = include_str!("../data/released-swarm/launchpad.yaml");

fn sample(release: &str, name: &str) -> PathBuf {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/data/released-swarm");
    samples.join(release).join(name)
}

fn hosts() -> Site {
    bare("debian-13", &["m1", "w1", "w2"], &[])
}

async fn expect(site: &Site, words: &[&str], status: u8) -> Ran {
    let given = Given {
        environment: [("MKE_BACKUP_PASSPHRASE".into(), "released".into())].into(),
        ..Given::default()
    };
    let ran = run_words(&site.fleet, CONFIG, words, given).await;
    assert_eq!(ran.status, status, "{}", ran.stderr);
    settle().await;
    ran
}

/// Installs a swarm, and gives one node the labels of a sample and an availability.
async fn with_labels(sample: &Path, node: &str, availability: &str) -> Site {
    let site = hosts();
    expect(&site, &["apply"], 0).await;
    let text = std::fs::read_to_string(sample).unwrap();
    let labels: BTreeMap<String, String> = serde_json::from_str(&text).unwrap();
    let mut update = format!("docker node update --availability {availability}");
    for (name, value) in labels {
        update += &format!(" --label-add '{name}={value}'");
    }
    site.on("m1", &format!("{update} {node}")).await;
    site
}

#[tokio::test(start_paused = true)]
async fn the_saved_plan_installs_the_swarm() {
    for release in RELEASES {
        let (site, plan) = (hosts(), sample(release, "install.json"));

        expect(&site, &["apply", "--plan", plan.to_str().unwrap()], 0).await;

        site.assert_nodes("m1 w1 w2").await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_backup_is_verified() {
    for release in RELEASES {
        let directory = sample(release, "backup");
        let words = [
            "backup",
            "verify",
            "--backup-dir",
            directory.to_str().unwrap(),
        ];

        let ran = expect(&hosts(), &words, 0).await;

        assert_has(&ran.stdout, "parts: swarm");
    }
}

#[tokio::test(start_paused = true)]
async fn the_pause_of_an_interrupted_run_is_undone() {
    for release in RELEASES {
        let site = with_labels(&sample(release, "paused.json"), "w1", "pause").await;

        expect(&site, &["apply"], 0).await;

        site.on("m1", "! docker node inspect w1 | grep -i pause")
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_without_its_file_system_stays_drained() {
    for release in RELEASES {
        let site = with_labels(&sample(release, "unmounted.json"), "w2", "drain").await;

        let ran = expect(&site, &["apply", "--drain-timeout", "10s"], 1).await;

        assert_has(&ran.stderr, "`/mnt/shared` is not mounted");
        site.on("m1", "docker node ls | grep w2 | grep Drain").await;
    }
}
