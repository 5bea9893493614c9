//! Tests `--notify`, which passes the result of a run to a user-supplied command.

use crate::*;

/// A notification command that prints the result of the run.
const PRINT_RESULT: &str = "echo told: $LAUNCHPAD_RESULT $LAUNCHPAD_STATUS $LAUNCHPAD_COMMAND $LAUNCHPAD_CLUSTER; \
                    echo \"$LAUNCHPAD_MESSAGE\"; test -s \"$LAUNCHPAD_DIRECTORY/events.jsonl\"";

async fn notified(hosts: &Fleet, command: &str, notify: &str, given: Given) -> Ran {
    let words: Vec<&str> = command.split(' ').chain(["--notify", notify]).collect();
    run_words(hosts, CONFIG, &words, given).await
}

#[tokio::test(start_paused = true)]
async fn command_receives_the_result_of_the_run() {
    let hosts = bare();

    let done = notified(&hosts, "apply", PRINT_RESULT, Given::default()).await;
    assert_eq!(done.status, 0, "{}", done.stderr);
    assert!(
        done.stderr.contains("told: done 0 apply toy\n"),
        "{}",
        done.stderr
    );
    assert!(
        !done.stderr.contains("`--notify` failed"),
        "{}",
        done.stderr
    );

    hosts.host(HostId(0), |host| host.sshd = Sshd::Down);
    let failed = notified(&hosts, "reset --force", PRINT_RESULT, Given::default()).await;
    assert_eq!(failed.status, 1, "{}", failed.stderr);
    for part in [
        "told: failed 1 reset toy\n",
        "launchpad reset on toy: failed after",
        "10.77.1.1: ",
    ] {
        assert!(failed.stderr.contains(part), "{part}: {}", failed.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn command_runs_after_an_interrupt() {
    let hosts = bare();
    let (send, signals) = tokio::sync::mpsc::unbounded_channel();
    let sent = hosts.when_sent(HostId(0), 8);
    let press = tokio::spawn(async move {
        sent.await.unwrap();
        send.send(2).unwrap();
        // Keep the sender alive, so that the signal channel stays open.
        std::future::pending::<()>().await;
    });
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };

    let ran = notified(&hosts, "apply", PRINT_RESULT, given).await;
    press.abort();

    assert_eq!(ran.status, 130, "{}", ran.stderr);
    assert!(
        ran.stderr.contains("told: interrupted 130 apply toy\n"),
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn failing_command_causes_only_a_warning() {
    let hosts = installed().await;

    for (notify, words) in [
        ("echo no; exit 7", "exit status: 7"),
        ("kill -KILL $$", "signal: 9"),
        // The background process keeps the output pipe open.
        ("sleep 5 & exit 3", "exit status: 3"),
    ] {
        let ran = notified(&hosts, "apply", notify, Given::default()).await;

        assert_eq!(ran.status, 0, "{notify}: {}", ran.stderr);
        assert!(
            ran.stderr
                .contains("warning: the command of `--notify` failed"),
            "{}",
            ran.stderr
        );
        assert!(ran.stderr.contains(words), "{notify}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn command_does_not_inherit_secret_variables() {
    let secrets = [
        "MKE_BACKUP_PASSPHRASE",
        "REGISTRY_PASSWORD",
        "LAUNCHPAD_SSH_PASSWORD",
    ];
    let environment = secrets.map(|name| (name.to_owned(), format!("hidden-{name}")));
    let given = Given {
        environment: environment
            .into_iter()
            .chain([("MINE".to_owned(), "kept".to_owned())])
            .collect(),
        ..Given::default()
    };

    let ran = notified(&installed().await, "apply", "env", given).await;

    assert!(ran.stderr.contains("MINE=kept"), "{}", ran.stderr);
    assert!(!ran.stderr.contains("hidden-"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn command_does_not_inherit_the_result_of_another_run() {
    let given = Given {
        environment: [("LAUNCHPAD_ERROR".to_owned(), "stale".to_owned())].into(),
        ..Given::default()
    };

    let ran = notified(&bare(), "apply", "echo \"told: [$LAUNCHPAD_ERROR]\"", given).await;

    assert!(ran.stderr.contains("told: []\n"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn command_does_not_inherit_the_secrets_in_the_settings_of_mke() {
    let mut site = site::Site::bare(&["m1"], &[]);
    site.edits.push((
        "mke: {",
        r#"mke: {configData: "[auth]\nreader_password = '${LDAP}'\nbackend = '${KIND}'", "#,
    ));
    let given = Given {
        environment: [
            ("LDAP".into(), "hidden-value".into()),
            ("KIND".into(), "ldap".into()),
        ]
        .into(),
        ..Given::default()
    };

    let ran = site
        .expect_with(given, "apply --dry-run --notify env", 3)
        .await;

    site::assert_has(&ran.stderr, "KIND=ldap");
    assert!(!ran.stderr.contains("LDAP="), "{}", ran.stderr);
}
