//! Tests `exec`, `upload` and `download` on simulated hosts.

use serde_json::{Value, json};
use tokio::sync::mpsc::unbounded_channel;

use crate::*;

async fn exec(fleet: &Fleet, words: &[&str]) -> Ran {
    run_words(fleet, CONFIG, words, Given::default()).await
}

fn objects(ran: &Ran) -> Vec<Value> {
    let lines = ran.stdout.lines();
    lines
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn single_host_output_and_status_are_passed_through() {
    let fleet = bare();
    let text = "printf 'no line end'; echo words >&2; exit 37";

    let ran = exec(&fleet, &["exec", "-t", "10.77.1.11", "sh", "-c", text]).await;

    let expected = (37, "no line end", "words\n");
    assert_eq!(
        (ran.status, ran.stdout.as_str(), ran.stderr.as_str()),
        expected
    );
    assert_eq!(sent(&fleet).0, 1, "one round trip");
    assert_eq!(ran.files().len(), 2, "the configuration and the record");
}

#[tokio::test(start_paused = true)]
async fn shell_command_in_one_argument_gets_a_hint() {
    let fleet = bare();

    let ran = exec(&fleet, &["exec", "-r", "worker", "uptime; id"]).await;
    assert_eq!(ran.status, 127);
    assert!(
        ran.stderr.contains("use: sh -c 'uptime; id'"),
        "{}",
        ran.stderr
    );

    for words in [
        &["exec", "-r", "worker", "uptimes"][..],
        &["exec", "-r", "worker", "sh", "-c", "no such"],
    ] {
        let ran = exec(&fleet, words).await;
        assert_eq!(ran.status, 127);
        assert!(!ran.stderr.contains("hint"), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn unreadable_file_suggests_sudo() {
    let fleet = bare();

    let ran = exec(
        &fleet,
        &["download", "-r", "worker", "/etc/shadow", "shadow"],
    )
    .await;

    assert_eq!(ran.status, 1);
    assert!(
        ran.stderr.contains("may not read /etc/shadow: try --sudo"),
        "{}",
        ran.stderr
    );
    assert!(!ran.stderr.contains("eval"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn unwritable_directory_suggests_sudo() {
    let fleet = bare();

    for (path, place) in [
        ("/etc/license.lic", "/etc"),
        ("/etc/new/er/", "/etc"),
        ("/root/license.lic", "/root"),
    ] {
        let ran = exec(&fleet, &["upload", "-r", "worker", "launchpad.yaml", path]).await;

        assert_eq!(ran.status, 1, "{path}");
        let told = format!("cause: lab cannot write to {place}: try --sudo\n");
        assert!(ran.stderr.contains(&told), "{path}: {}", ran.stderr);
        assert!(!ran.stderr.contains("eval"), "{path}: {}", ran.stderr);
    }
    let words = ["upload", "-r", "worker", "launchpad.yaml", "/tmp/new/er/"];
    let allowed = exec(&fleet, &words).await;
    assert_eq!(allowed.status, 0, "{}", allowed.stderr);
}

#[tokio::test(start_paused = true)]
async fn arguments_are_passed_verbatim() {
    let fleet = bare();
    let words = [
        "printf", "%s|", "a b", "it's", "$HOME", "*", "", "-l", "--all",
    ];

    let ran = exec(
        &fleet,
        &[&["exec", "-r", "worker"], words.as_slice()].concat(),
    )
    .await;

    assert_eq!(ran.stdout, "a b|it's|$HOME|*||-l|--all|", "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn multiple_hosts_require_all_and_get_prefixed_output() {
    let fleet = bare();

    let refused = exec(&fleet, &["exec", "hostname"]).await;
    let ran = exec(
        &fleet,
        &["exec", "--all", "sh", "-c", "hostname; printf end"],
    )
    .await;

    assert_eq!((refused.status, refused.stdout.as_str()), (2, ""));
    assert!(
        refused.stderr.contains("2 hosts match"),
        "{}",
        refused.stderr
    );
    assert_eq!(
        ran.stdout,
        "10.77.1.1: m1\n10.77.1.1: end\n10.77.1.11: w1\n10.77.1.11: end\n"
    );
    assert_eq!((ran.status, ran.stderr.as_str()), (0, ""));
}

#[tokio::test(start_paused = true)]
async fn sequential_exec_stops_at_the_first_failure_but_parallel_does_not() {
    let fleet = bare();

    let in_turn = exec(&fleet, &["exec", "-A", "sh", "-c", "echo x; exit 3"]).await;
    let parallel = exec(&fleet, &["exec", "-A", "-p", "sh", "-c", "echo no; exit 3"]).await;

    assert_eq!(
        (in_turn.status, in_turn.stdout.as_str()),
        (1, "10.77.1.1: x\n")
    );
    assert!(
        in_turn.stderr.contains("- 10.77.1.11: not started"),
        "{}",
        in_turn.stderr
    );
    assert_eq!(parallel.status, 1);
    let summary = "error: 2 of 2 hosts failed\n- 2 hosts: exit status 3\n    \
                   hosts: 10.77.1.1, 10.77.1.11\n    | no\n";
    assert_eq!(parallel.stderr, summary);
}

#[tokio::test(start_paused = true)]
async fn json_output_has_one_object_per_host() {
    let fleet = bare();
    let words = [
        "exec",
        "-A",
        "--output",
        "json",
        "sh",
        "-c",
        "hostname; echo no >&2; exit 1",
    ];

    let ran = exec(&fleet, &words).await;

    let objects = objects(&ran);
    assert_eq!((ran.status, ran.stderr.as_str()), (1, ""));
    assert_eq!(objects.len(), 2, "{}", ran.stdout);
    let mut first = objects[0].clone();
    first.as_object_mut().unwrap().remove("duration_ms");
    let expected = json!({
        "host": "10.77.1.1", "state": "failed", "status": 1, "signal": null, "error": null,
        "stdout": "m1\n", "stderr": "no\n",
    });
    assert_eq!(first, expected);
    assert_eq!(objects[1]["state"], "not-begun");
}

#[tokio::test(start_paused = true)]
async fn stdin_is_forwarded_only_with_the_stdin_flag() {
    let fleet = bare();
    let given = || Given {
        stdin: b"to all\n".to_vec(),
        ..Given::default()
    };

    let without = run_words(&fleet, CONFIG, &["exec", "-A", "cat"], given()).await;
    let one = run_words(&fleet, CONFIG, &["exec", "-f", "--stdin", "cat"], given()).await;
    let all = run_words(&fleet, CONFIG, &["exec", "-A", "--stdin", "cat"], given()).await;
    let as_root = ["exec", "-f", "--stdin", "--sudo", "sh", "-c", "id -u; cat"];
    let as_root = run_words(&fleet, CONFIG, &as_root, given()).await;

    assert_eq!(without.stdout, "", "{}", without.stderr);
    assert_eq!(one.stdout, "to all\n", "{}", one.stderr);
    assert_eq!(all.stdout, "10.77.1.1: to all\n10.77.1.11: to all\n");
    assert_eq!(as_root.stdout, "0\nto all\n", "{}", as_root.stderr);
}

#[tokio::test(start_paused = true)]
async fn timeout_kills_the_remote_command() {
    let fleet = bare();
    let words = [
        "exec",
        "-f",
        "--timeout",
        "90s",
        "sh",
        "-c",
        "echo begun; sleep 1000",
    ];

    let ran = exec(&fleet, &words).await;

    assert_eq!((ran.status, ran.stdout.as_str()), (124, "begun\n"));
    assert_eq!(ran.stderr, "error: 10.77.1.1: timed out after 90 s\n");
    let left = exec(
        &fleet,
        &["exec", "-f", "sh", "-c", "pgrep -x sleep || echo nothing"],
    )
    .await;
    assert_eq!(left.stdout, "nothing\n");
}

#[tokio::test(start_paused = true)]
async fn ctrl_c_kills_remote_commands() {
    let fleet = bare();
    let (send, signals) = unbounded_channel();
    let press = tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(30)).await;
        send.send(2).unwrap();
        send
    });
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };

    let ran = run_words(
        &fleet,
        CONFIG,
        &["exec", "-A", "-p", "sleep", "1000"],
        given,
    )
    .await;

    drop(press.await);
    assert_eq!(ran.status, 130, "{}", ran.stderr);
    assert!(
        ran.stderr.contains("2 hosts: interrupted"),
        "{}",
        ran.stderr
    );
    let left = exec(
        &fleet,
        &["exec", "-A", "sh", "-c", "pgrep -x sleep || echo nothing"],
    )
    .await;
    assert_eq!(left.stdout.matches("nothing").count(), 2);
}

#[tokio::test(start_paused = true)]
async fn unreachable_host_exits_with_255() {
    let fleet = bare();
    fleet.host(HostId(1), |host| host.sshd = Sshd::Down);

    let ran = exec(&fleet, &["exec", "-A", "-p", "hostname"]).await;

    assert_eq!((ran.status, ran.stdout.as_str()), (255, "10.77.1.1: m1\n"));
    assert!(
        ran.stderr
            .contains("error: 1 of 2 hosts failed\n- 10.77.1.11: cannot connect"),
        "{}",
        ran.stderr
    );
    assert!(ran.stderr.contains("refused"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn filters_hosts_by_operating_system() {
    let fleet = bare();

    let linux = exec(&fleet, &["exec", "-A", "-o", "linux", "hostname"]).await;
    let ubuntu = exec(&fleet, &["exec", "-f", "-o", "ubuntu", "hostname"]).await;
    let windows = exec(&fleet, &["exec", "-A", "-o", "windows", "hostname"]).await;

    assert_eq!(linux.stdout.lines().count(), 2, "{}", linux.stderr);
    assert_eq!(ubuntu.stdout, "m1\n", "{}", ubuntu.stderr);
    assert_eq!(
        (
            windows.status,
            windows.stdout.as_str(),
            windows.stderr.as_str()
        ),
        (0, "", "no hosts found\n")
    );
}

#[tokio::test(start_paused = true)]
async fn invalid_arguments_are_rejected_before_connecting() {
    let fleet = bare();
    for (words, text) in [
        (
            &["exec", "-f"][..],
            "no command given, and stdin is not a terminal",
        ),
        (&["exec", "-f", "-i", "top"], "needs a terminal"),
        (&["exec", "-f", "--stdin"], "no command given"),
        (
            &["exec", "-f", "-i", "--output", "json", "top"],
            "cannot be combined",
        ),
        (&["exec", "-f", ""], "the command is empty"),
        (
            &["exec", "-t", "10.77.1.9", "true"],
            "no host `10.77.1.9` in the configuration",
        ),
        (&["download", "-f", "/etc/", "x"], "is not a file name"),
        (&["upload", "-f", "nothing-there", "/tmp/"], "cannot read"),
    ] {
        let ran = exec(&fleet, words).await;

        assert!(ran.status == 2 || ran.status == 1, "{words:?}");
        assert!(ran.stderr.contains(text), "{words:?}: {}", ran.stderr);
    }
    assert_eq!(sent(&fleet).0, 0);
}

#[tokio::test(start_paused = true)]
async fn upload_and_download_preserve_content_and_mode() {
    let fleet = bare();
    let home = tempfile::tempdir().unwrap();
    let work = home.path().join("work");
    std::fs::create_dir_all(&work).unwrap();
    let content: Vec<u8> = (0..=255).cycle().take(200_000).collect();
    std::fs::write(work.join("it's a file"), &content).unwrap();
    let mode = std::fs::Permissions::from_mode(0o640);
    std::fs::set_permissions(work.join("it's a file"), mode).unwrap();
    let given = |home| Given {
        home: Some(home),
        ..Given::default()
    };

    let up = ["upload", "-A", "-p", "--sudo", "it's a file", "/srv/new/"];
    let first = run_words(&fleet, CONFIG, &up, given(home)).await;
    let again = run_words(&fleet, CONFIG, &up, given(first.home)).await;
    let down = ["download", "-A", "-s", "/srv/new/it's a file", "back"];
    let down = run_words(&fleet, CONFIG, &down, given(again.home)).await;
    let one = [
        "download",
        "-f",
        "-s",
        "--output",
        "json",
        "/srv/new/it's a file",
        ".",
    ];
    let one = run_words(&fleet, CONFIG, &one, given(down.home)).await;

    assert_eq!(first.status, 0, "{}", first.stderr);
    assert_eq!(
        first
            .stdout
            .matches("/srv/new/it's a file written\n")
            .count(),
        2
    );
    assert_eq!(
        again
            .stdout
            .matches("/srv/new/it's a file unchanged\n")
            .count(),
        2
    );
    assert_eq!(down.status, 0, "{}", down.stderr);
    let work = one.home.path().join("work");
    for host in ["10.77.1.1", "10.77.1.11"] {
        let back = work.join("back").join(host).join("it's a file");
        assert!(std::fs::read(&back).unwrap() == content, "{host}");
        let mode = std::fs::metadata(&back).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o640);
    }
    let object: Value = serde_json::from_str(&one.stdout).unwrap();
    assert_eq!(
        (&object["state"], &object["bytes"]),
        (&json!("done"), &json!(200_000))
    );
    let left: Vec<_> = std::fs::read_dir(&work)
        .unwrap()
        .map(|it| it.unwrap().file_name())
        .collect();
    assert!(
        left.iter()
            .all(|name| !name.to_string_lossy().starts_with('.')),
        "{left:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn failed_download_leaves_no_files() {
    let fleet = bare();

    let missing = exec(&fleet, &["download", "-f", "/no/such", "here"]).await;
    let directory = exec(&fleet, &["download", "-f", "/etc", "here"]).await;

    assert_eq!(missing.status, 1);
    assert!(
        missing.stderr.contains("cause: there is no /no/such"),
        "{}",
        missing.stderr
    );
    assert!(
        directory.stderr.contains("/etc is not a file"),
        "{}",
        directory.stderr
    );
    assert_eq!(missing.files().len(), 1, "only the configuration");

    for words in [
        &["download", "--all", "/no/such", "logs"][..],
        &["download", "-f", "/no/such", "new/logs/"],
        &["download", "-f", "/etc/shadow", "a/b/c"],
    ] {
        let ran = exec(&fleet, words).await;

        assert_eq!(ran.status, 1, "{words:?}: {}", ran.stderr);
        let left = std::fs::read_dir(ran.home.path().join("work")).unwrap();
        assert_eq!(left.count(), 1, "{words:?}: only the configuration");
    }
}
