//! Tests that the passwords in the commands of `exec` and `roll` are masked like those in hooks.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;

use crate::history::support_bundle::members;
use crate::site::{Site, assert_has};
use crate::{Given, Ran, run_words};

/// The documented forms. Each password starts with `Planted`.
const FORMS: [&[&str]; 15] = [
    &[
        "docker",
        "login",
        "-u",
        "ci",
        "-p",
        "Planted&Planted'\"",
        "registry",
    ],
    &[
        "sh",
        "-c",
        "echo Planted2 | docker login -u ci --password-stdin",
    ],
    &[
        "curl",
        "-H",
        "Authorization: Basic Planted3",
        "https://cmdb/",
    ],
    &["curl", "--user", "ci:Planted4", "https://cmdb/"],
    &["curl", "-fsSu", "ci:/Planted", "https://cmdb/"],
    &["mysql", "-pmysqlPlanted"],
    &["sh", "-c", "echo Planted | docker secret create db -"],
    &["sh", "-c", "echo Planted | docker swarm unlock"],
    &["mysql", "-uroot", "-pPlanted5;Planted"],
    &["mariadb", "-uroot", "-pPlanted6"],
    &["sshpass", "-p", "Planted Planted", "true"],
    &["sh", "-c", "echo deploy:Planted8 | chpasswd"],
    &["sh", "-c", "echo Planted9 | sudo -S true"],
    &["true", "--license", "Planted10"],
    &["true", "Planted-registry"],
];

async fn run(site: &Site, earlier: Option<Ran>, flags: &str, command: &[&str]) -> Ran {
    let given = Given {
        home: earlier.map(|ran| ran.home),
        environment: [("REGISTRY_PASSWORD".into(), "Planted-registry".into())].into(),
        ..Given::default()
    };
    let words = Vec::from_iter(flags.split(' ').chain(command.iter().copied()));
    run_words(&site.fleet, &site.config(), &words, given).await
}

#[track_caller]
fn assert_masked<'a>(texts: impl IntoIterator<Item = &'a String>) {
    let mut lines = texts.into_iter().flat_map(|text| text.lines());
    assert_eq!(lines.find(|line| line.contains("Planted")), None);
}

/// Returns the home directory of `ran`, after replacing a text in the files of its runs.
fn rewrite(ran: Ran, old: &str, new: &str) -> Ran {
    for (path, text) in ran.files() {
        if path.iter().any(|part| part == "runs") {
            std::fs::write(path, text.replace(old, new)).unwrap();
        }
    }
    ran
}

#[tokio::test(start_paused = true)]
async fn records_of_exec_mask_every_documented_form() {
    let site = Site::bare(&["m1"], &[]);
    for form in FORMS {
        let ran = run(&site, None, "exec --all --disable-redact --", form).await;

        let files = ran.files();
        assert_masked(files.values());
        assert!(
            files.values().any(|text| text.contains("[REDACTED]")),
            "{form:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_record_keeps_the_words_after_join_token() {
    let site = Site::bare(&["m1"], &[]);
    for command in [
        "docker swarm join-token --rotate worker",
        "docker swarm join-token manager",
    ] {
        let ran = run(&site, None, &format!("exec --all -- {command}"), &[]).await;

        let listed = run(&site, Some(ran), "runs --all", &[]).await;

        assert_has(&listed.stdout, command);
    }
}

#[tokio::test(start_paused = true)]
async fn roll_masks_its_command_and_prints_no_command_with_a_mask() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    let script = "echo 'curl --user ci:Planted4' Planted-registry >&2; exit 1";

    let ran = run(
        &site,
        None,
        "roll --yes --debug --json --",
        &["sh", "-c", script],
    )
    .await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert_masked([&ran.stdout, &ran.stderr]);
    assert_masked(ran.files().values());
    assert_has(&ran.stderr, "repeat your original command with `--resume`.");
    assert!(!ran.stderr.contains("  launchpad roll"), "{}", ran.stderr);
    let result: Value = ran.stdout.parse().unwrap();
    let stored = rig::shell::split(result["next"][0]["command"].as_str().unwrap()).unwrap();
    let stored = Vec::from_iter(stored.iter().map(String::as_str));
    let pasted = run(&site, None, stored[1], &stored[2..]).await;
    assert_eq!(pasted.status, 2, "{}", pasted.stderr);
}

#[tokio::test(start_paused = true)]
async fn hints_for_a_quoted_command_line_do_not_repeat_its_password() {
    let site = Site::bare(&["m1"], &[]);
    for flags in ["roll --yes --", "exec --all --"] {
        let ran = run(&site, None, flags, &["docker login -p Planted1"]).await;

        let (_, hint) = ran.stderr.rsplit_once("hint:").unwrap();
        assert_has(hint, "put `sh -c` before it");
        assert!(!hint.contains("Planted"), "{hint}");
    }
}

#[tokio::test(start_paused = true)]
async fn passwords_that_an_earlier_release_has_stored_are_masked_when_shown_or_bundled() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    for flags in ["exec --all --", "roll --yes --"] {
        // launchpad does not mask this line, so it can be turned into the record of a password.
        let script = "echo 'other --user ci:Planted<Planted' >&2; exit 1";
        let ran = run(&site, None, flags, &["sh", "-c", script]).await;
        let ran = rewrite(ran, "other --user", "curl --user");
        assert!(ran.files().values().any(|text| text.contains("ci:Planted")));

        let listed = run(&site, Some(ran), "runs --all --json", &[]).await;
        assert_masked([&listed.stdout]);
        assert_has(&listed.stdout, "curl --user ci:[REDACTED]");
        let runs: Value = listed.stdout.parse().unwrap();
        let id = runs[0]["id"].as_str().unwrap();
        let shared = run(&site, Some(listed), "report --out -", &[id]).await;
        assert!(!shared.stdout.contains("curl"), "{}", shared.stdout);
        assert_has(&shared.stdout, "sh [REDACTED]");
        let report = run(
            &site,
            Some(shared),
            "report --disable-redact --out -",
            &[id],
        )
        .await;
        assert_masked([&report.stdout]);
        assert_has(&report.stdout, "curl --user ci:[REDACTED]");
        let bundle = run(&site, Some(report), "support-bundle", &[]).await;
        assert_masked(members(Path::new(bundle.stdout.trim_end())).values());
    }
}

/// No detector knows this form, and the command repeats its secret on both streams.
const UNKNOWN_FORM: &str = "echo Planted -a; printf Planted >&2; printf Planted";

async fn bundle_after(site: &Site, ran: Ran) -> BTreeMap<String, String> {
    assert!(ran.files().values().any(|text| text.contains("Planted")));
    let ran = run(site, Some(ran), "support-bundle", &[]).await;
    members(Path::new(ran.stdout.trim_end()))
}

#[track_caller]
fn assert_runs_name(bundle: &BTreeMap<String, String>, program: &str) {
    let of_runs = || bundle.iter().filter(|(name, _)| name.starts_with("runs/"));
    assert_eq!(of_runs().count(), 3, "{:?}", bundle.keys());
    for (_, text) in of_runs() {
        assert_has(text, &format!("{program} [REDACTED]"));
    }
}

#[tokio::test(start_paused = true)]
async fn support_bundle_has_only_the_program_of_a_roll() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    for (end, status) in [("\ntrue", 0), ("; exit 1 # it's `over`", 1)] {
        let script = format!("{UNKNOWN_FORM}{end}");
        let ran = run(&site, None, "roll --yes --", &["sh", "-c", &script]).await;
        assert_eq!(ran.status, status, "{}", ran.stderr);

        let bundle = bundle_after(&site, ran).await;

        assert_masked(bundle.values());
        assert_runs_name(&bundle, "sh");
    }
}

#[tokio::test(start_paused = true)]
async fn support_bundle_has_only_the_programs_of_hooks() {
    for (command, stage) in [
        ("apply --yes", "apply"),
        ("roll --yes --reboot --only w1", "maintenance"),
    ] {
        let mut site = Site::installed(&["m1", "w1"], &[]).await;
        let hooks = format!(
            "hooks: {{{stage}: {{before: ['{UNKNOWN_FORM}', 'A=Planted true'], \
             after: ['{UNKNOWN_FORM}; exit 1']}}}}"
        );
        site.hosts.insert("w1", hooks.leak());
        let ran = run(&site, None, command, &[]).await;
        assert_has(&ran.stderr, "hook 1 failed");

        let bundle = bundle_after(&site, ran).await;

        assert_masked(bundle.values());
        assert_runs_name(&bundle, "echo");
        assert_has(&bundle["launchpad.yaml"], "# echo");
    }
}
