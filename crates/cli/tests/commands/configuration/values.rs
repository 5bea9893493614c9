//! Tests that a value which the loader accepts also works in a run, and in its hints.

use crate::site::assert_has;
use crate::*;

#[tokio::test(start_paused = true)]
async fn mke_accepts_a_password_with_line_breaks() {
    let config = CONFIG.replace("${PASSWORD}", "${FROM_FILE}");

    for password in ["from-a-file\r\n", "first-line\nA=second-line"] {
        let hosts = bare();
        let given = || Given {
            environment: [("FROM_FILE".to_owned(), password.to_owned())].into(),
            ..Given::default()
        };

        for command in ["apply", "client-config"] {
            let ran = run_words(&hosts, &config, &[command], given()).await;

            assert_eq!(ran.status, 0, "{password:?}: {}", ran.stderr);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn every_valid_cluster_name_has_a_log() {
    for name in ["prod (eu)", "a+b@c&d", "it's"] {
        let config = CONFIG.replace("name: toy", &format!("name: {name:?}"));

        let ran = run(&bare(), &config, "plan").await;

        assert_has(&ran.log(), name);
        let listed = run_in(ran.home, &bare(), &config, "runs --all").await;
        assert_has(&listed.stdout, name);
    }
}

#[tokio::test(start_paused = true)]
async fn commands_in_hints_have_no_secrets_outside_a_terminal() {
    let hosts = bare();
    hosts.power_off(HostId(0));
    let (script, notify) = (format!("echo {PASSWORD}"), "true t0ken");
    let directory = format!("--backup-dir={PASSWORD}");

    let apply = ["apply", "--notify", notify, &directory];
    let failed = run_words(&hosts, CONFIG, &apply, Given::default()).await;
    let refused = run_words(&hosts, CONFIG, &["roll", "--", &script], Given::default()).await;

    assert_has(&failed.stderr, "repeat with: launchpad apply ");
    assert_has(&refused.stderr, "put `sh -c` before it");
    for text in [failed.stderr, refused.stderr] {
        assert!(
            !text.contains(PASSWORD) && !text.contains("t0ken"),
            "{text}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn empty_or_fenced_facts_are_not_taken_for_a_configuration() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("facts.json");

    for text in ["\n", "```json\n{\"snapshot\": 1}\n```\n"] {
        std::fs::write(&file, text).unwrap();

        let ran = run(
            &bare(),
            CONFIG,
            &format!("rehearse --from {}", file.display()),
        )
        .await;

        assert_eq!(ran.status, 2);
        assert_has(&ran.stderr, "cannot use the facts in");
    }
}

#[tokio::test(start_paused = true)]
async fn report_warns_of_lines_that_it_omits() {
    let plan = run(&bare(), CONFIG, "plan").await;
    let mut files = plan.files().into_iter();
    let (path, events) = files
        .find(|(path, _)| path.ends_with("events.jsonl"))
        .unwrap();
    std::fs::write(&path, events + "{\n").unwrap();

    let ran = run(&bare(), CONFIG, &format!("report {}", path.display())).await;

    assert_eq!(ran.status, 0);
    assert_has(&ran.stderr, "the report omits lines");
}
