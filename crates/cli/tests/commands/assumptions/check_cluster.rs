//! Tests `check cluster`, and replays the saved answers in `data/clusters`.

use fake_mke::quirk::Quirk;
use fleet::daemon::mke::https::sessions;
use fleet::snapshot::differences;
use product::assumptions::{ASSUMPTIONS, Assessment, FORMAT, Recording, Verdict};
use serde_json::Value;

use crate::site::{Site, assert_has, settle};
use crate::*;

fn replay(text: &str) -> Vec<(&'static str, Verdict)> {
    let recording: Recording = localfile::versioned(text, "recording", FORMAT).unwrap();
    let verdicts = Assessment::of(&recording).0.into_iter();
    verdicts.map(|(one, verdict)| (one.id, verdict)).collect()
}

/// Returns the ids of the items of `list` that have this result.
fn ids(ran: &Ran, list: &str, result: &str) -> Vec<String> {
    let output: Value = serde_json::from_str(&ran.stdout).unwrap();
    let items = output[list].as_array().unwrap().iter();
    let items = items.filter(|item| item["result"] == result);
    items
        .map(|item| item["id"].as_str().unwrap().to_owned())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn tests_a_cluster_without_changes_and_saves_no_secrets() {
    let mut site = Site::bare(&["m1", "m2", "w1", "r1"], &[]);
    site.fleet.add_proxy("proxy.lab");
    let proxy = "environment: {HTTP_PROXY: 'http://ann:hunter2@proxy.lab:3128', NO_PROXY: '*'}, labels: {team: hunter2}";
    site.hosts.insert("w1", proxy);
    site.expect("apply", 0).await;
    settle().await;
    // The configuration does not know these secrets.
    site.hosts.insert("w1", "");
    let before = site.fleet.snapshots();
    let open = || ["m1", "m2"].map(|name| sessions(&site.fleet, site.id(name)).unwrap().open());
    let open_before = open();

    let ran = site
        .expect("check cluster --out answers.json --disable-redact", 0)
        .await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&site.fleet).1, 0);
    assert_eq!(differences(&before, &site.fleet.snapshots()), [""; 0]);
    assert_eq!(open(), open_before);
    let saved = std::fs::read_to_string(ran.home.path().join("work/answers.json")).unwrap();
    for secret in [PASSWORD, "hunter2", "auth_token", "SWMTKN", "PRIVATE KEY"] {
        assert!(!saved.contains(secret), "{secret}");
    }
    for (id, verdict) in replay(&saved) {
        // This cluster has no license, and the simulated etcd has no metrics.
        let is_absent = id.starts_with("license-") || id == "etcd-quota";
        assert_eq!(verdict == Verdict::Holds, !is_absent, "{id}: {verdict:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn names_the_commands_that_a_wrong_assumption_affects() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet.set_quirk(Quirk::KubernetesRejectsToken, true);

    let ran = site.expect("check cluster --output json", 1).await;

    assert_eq!(ids(&ran, "assumptions", "fails"), ["kubernetes-token"]);
    assert_eq!(
        ids(&ran, "commands", "at-risk"),
        ["upgrade-engines", "upgrade-mke"]
    );
    assert_eq!(ids(&ran, "commands", "works"), ["status", "plan"]);
}

#[tokio::test(start_paused = true)]
async fn verdicts_come_first_and_only_verbose_lists_what_holds() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet.set_quirk(Quirk::KubernetesRejectsToken, true);

    let brief = site.expect("check cluster", 1).await.stdout;
    let verbose = site.expect("check cluster --verbose", 1).await.stdout;

    for text in [&brief, &verbose] {
        assert!(text.starts_with("COMMAND "), "{text}");
        assert_has(text, "fails       kubernetes-token: ");
    }
    for detail in ["holds       mke-ping", "irrelevant  msr-", "forced-swarm: "] {
        assert_has(&verbose, detail);
        assert!(!brief.contains(detail), "{brief}");
    }
}

#[tokio::test(start_paused = true)]
async fn explain_describes_every_assumption() {
    let fleet = empty_fleet();

    for id in ASSUMPTIONS.iter().map(|one| one.id) {
        let ran = run(&fleet, "", &format!("explain {id}")).await;

        assert_has(&ran.stdout, &format!("assumption[{id}]: "));
        assert!(!ran.stdout.contains("]("), "{}", ran.stdout);
    }
    let misspelt = run(&fleet, "", "explain mke-pong").await;
    assert_has(&misspelt.stderr, "did you mean `mke-ping`?");
}

#[tokio::test(start_paused = true)]
async fn nothing_is_known_to_work_without_an_answer() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.edits.push(("adminPassword: s3cret-of-admin, ", ""));
    let without_login = site.expect("check cluster", 0).await;
    site.fleet.power_off(site.id("w1"));
    let without_host = site.expect("check cluster --output json", 1).await;
    let bare = Site::bare(&["m1"], &[]);
    let without_cluster = bare.expect("check cluster --output json", 1).await;

    assert_has(
        &without_login.stdout,
        "mke-login: `spec.mke.adminPassword` is not set",
    );
    for ran in [without_host, without_cluster] {
        assert_eq!(ids(&ran, "commands", "works"), [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rejected_password_is_not_sent_again() {
    let mut site = Site::installed(&["m1", "m2", "r1", "r2"], &[]).await;
    site.edits.push((PASSWORD, "wrong-password"));

    let ran = site.expect("check cluster --output json", 1).await;

    assert_eq!(ids(&ran, "assumptions", "fails").len(), 1, "{}", ran.stdout);
    assert_has(&ran.stdout, "has rejected the same password");
}

/// A failure here means that a cluster has answered in a way that the parsers do not understand.
#[test]
fn saved_answers_of_clusters_are_understood() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/data/clusters");
    let files = Vec::from_iter(
        folder
            .read_dir()
            .unwrap()
            .map(|entry| entry.unwrap().path()),
    );

    assert!(!files.is_empty());
    for file in files {
        let verdicts = replay(&std::fs::read_to_string(&file).unwrap());
        assert!(
            verdicts.contains(&("engine-api", Verdict::Holds)),
            "{}",
            file.display()
        );
        for (id, verdict) in verdicts {
            assert!(
                !matches!(verdict, Verdict::Fails(_)),
                "{}: {id}: {verdict:?}",
                file.display()
            );
        }
    }
}
