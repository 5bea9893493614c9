//! Tests for the streams, exit codes, signals and limits of commands.

use std::sync::Arc;
use std::time::Duration;

use rig::connection::{ExitStatus, Interactive, Terminal, TerminalSize};
use rig::protocol::winrm::WinRmTimeouts;
use rig::{Command, Connection, ConnectionError, Endpoint, Host};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::watch;

use crate::peer::{Peer, PeerSettings};
use crate::server::{DryRun, host_options};

/// The output and exit status of a command.
struct Ended {
    stdout: Vec<u8>,
    stderr: String,
    status: ExitStatus,
}

async fn run(connection: &Arc<dyn Connection>, line: &str, input: &[u8]) -> Ended {
    let process = connection.exec(line).await.unwrap();
    let (mut stdin, mut stdout, mut stderr) = (process.stdin, process.stdout, process.stderr);
    let (mut out, mut err) = (Vec::new(), String::new());
    let feed = async {
        stdin.write_all(input).await.unwrap();
        stdin.shutdown().await.unwrap();
    };
    let (read, errors, (), status) = tokio::join!(
        stdout.read_to_end(&mut out),
        stderr.read_to_string(&mut err),
        feed,
        process.exit
    );
    read.unwrap();
    errors.unwrap();
    Ended {
        stdout: out,
        stderr: err,
        status: status.unwrap(),
    }
}

#[tokio::test]
async fn transfers_input_and_output_unchanged() {
    let peer = Peer::start().await;
    let connection = peer.connect().await;
    let input: Vec<u8> = (0..1_000_000_u32).map(|one| (one % 251) as u8).collect();

    let copied = run(&connection, "copy", &input).await;
    let digest = run(&connection, "digest", &input).await;

    assert!(copied.stdout == input);
    assert_eq!(copied.status, ExitStatus::Code(0));
    let expected = hex::encode(Sha256::digest(&input));
    assert_eq!(
        String::from_utf8(digest.stdout).unwrap(),
        format!("1000000 {expected}")
    );
    assert_eq!(peer.count("shell made"), 1);
}

#[tokio::test]
async fn reports_the_exit_code_and_stderr_of_a_failed_command() {
    let peer = Peer::start().await;
    let connection = peer.connect().await;

    for status in [1, 3010, 3_221_225_786] {
        let failed = run(&connection, &format!("fail {status}"), b"").await;

        assert_eq!(failed.status, ExitStatus::Code(status));
        assert!(
            failed.stderr.contains("it &lt;failed&gt;"),
            "{}",
            failed.stderr
        );
    }
}

#[tokio::test]
async fn receives_large_output_completely() {
    let peer = Peer::start().await;
    let connection = peer.connect().await;

    let ended = run(&connection, "large 3000000", b"").await;

    assert_eq!(ended.stdout.len(), 3_000_000);
}

#[tokio::test]
async fn a_silent_command_can_run_longer_than_the_operation_timeout() {
    let peer = Peer::start().await;
    let timeouts = WinRmTimeouts {
        output: Duration::from_secs(1),
        ..WinRmTimeouts::default()
    };
    let connection = peer.connect_with(timeouts).await;

    let ended = run(&connection, "silent 2.2", b"").await;

    assert_eq!(ended.stdout, b"at last");
}

#[tokio::test]
async fn a_dropped_command_is_interrupted_and_then_terminated() {
    let peer = Peer::start().await;

    // `wait` exits when interrupted, so it gets a grace period that never expires. `stubborn`
    // ignores the interrupt, so it gets a short one.
    for (line, seconds, outcome) in [("wait", 600, "freed"), ("stubborn", 1, "terminated")] {
        let timeouts = WinRmTimeouts {
            interrupt_grace: Duration::from_secs(seconds),
            ..WinRmTimeouts::default()
        };
        let connection = peer.connect_with(timeouts).await;
        let mut process = connection.exec(line).await.unwrap();
        let mut ready = [0; 5];
        process.stdout.read_exact(&mut ready).await.unwrap();
        drop(process);

        peer.expect(&format!("interrupted {line}")).await;
        peer.expect(&format!("{outcome} {line}")).await;
    }
    assert_eq!(peer.count("terminated wait"), 0);
}

#[tokio::test]
async fn measures_command_line_length_in_utf16_units() {
    let peer = Peer::start().await;
    let connection = peer.connect().await;
    // Each emoji is four bytes in UTF-8, but two code units in UTF-16.
    let longest = format!("say {}x", "\u{1f600}".repeat(4093));

    let ended = run(&connection, &longest, b"").await;
    let refused = connection.exec(&format!("{longest}x")).await;

    assert_eq!(ended.stdout, &longest.as_bytes()[4..]);
    let error = refused.err().unwrap();
    let is_length = matches!(error, ConnectionError::LineTooLong { length: 8192, .. });
    assert!(is_length, "{error}");
}

#[tokio::test]
async fn sends_smaller_messages_if_the_host_has_a_lower_size_limit() {
    let peer = Peer::with(PeerSettings {
        largest_message: Some(150_000),
        ..PeerSettings::default()
    })
    .await;
    let connection = peer.connect().await;
    let input = vec![b'x'; 700_000];

    let copied = run(&connection, "copy", &input).await;

    assert!(copied.stdout == input);
}

#[tokio::test]
async fn replaces_a_shell_that_reached_its_command_limit() {
    let peer = Peer::with(PeerSettings {
        most_commands: Some(2),
        ..PeerSettings::default()
    })
    .await;
    let connection = peer.connect().await;

    for count in 0..5 {
        let line = format!("say {count}");
        let ended = run(&connection, &line, b"").await;
        assert_eq!(ended.stdout, count.to_string().as_bytes());
    }

    assert!(peer.count("shell deleted") >= 1);
}

#[tokio::test]
async fn a_quota_error_suggests_raising_the_quota() {
    let peer = Peer::with(PeerSettings {
        most_shells: Some(0),
        ..PeerSettings::default()
    })
    .await;

    let error = crate::peer::failure(&crate::peer::connector(), peer.endpoint()).await;

    assert_eq!(error.class(), "quota", "{error}");
    let hint = error.hint().unwrap_or_default();
    assert!(hint.contains("MaxShellsPerUser"), "{hint}");
}

#[tokio::test]
async fn runs_commands_concurrently() {
    let peer = Peer::start().await;
    let connection = peer.connect().await;

    // Each command runs until it is dropped.
    let starts = (0..5).map(|_| async {
        let mut process = connection.exec("wait").await.unwrap();
        process.stdout.read_exact(&mut [0; 5]).await.unwrap();
        process
    });
    let all = futures_util::future::join_all(starts);
    let running = tokio::time::timeout(Duration::from_secs(60), all).await;

    assert!(running.is_ok(), "a command waited for another one");
    assert_eq!(peer.count("shell made"), 1);
}

/// Advances a paused clock in steps of 1 ms, so that a stalled test does not trigger the client's
/// short timeouts.
async fn tick() {
    let step = Duration::from_millis(1);
    loop {
        // The clock does not auto-advance while a blocking task runs.
        let sleep = tokio::task::spawn_blocking(move || std::thread::sleep(step));
        sleep.await.unwrap();
        tokio::time::advance(step).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_command_takes_six_round_trips_after_the_login() {
    tokio::spawn(tick());
    let peer = Peer::simulated(PeerSettings::default()).await;
    let connection = peer.connect().await;

    run(&connection, "digest", b"what a host is asked").await;
    connection.close().await;

    assert_eq!(peer.count("login accepted"), 1);
    let requests = peer.happened("request ");
    assert!(requests.len() <= 6, "{requests:?}");
}

#[tokio::test]
async fn suggests_checking_applocker_if_powershell_is_blocked() {
    let peer = Peer::simulated(PeerSettings::default()).await;
    let host = Host::new(
        Arc::new(crate::peer::connector()),
        Endpoint::WinRm(peer.endpoint()),
        host_options(DryRun::No),
    );

    let error = host.run(Command::read("hostname")).await.err().unwrap();

    assert!(error.to_string().contains("group policy"), "{error}");
    let hint = error.hint().unwrap_or_default();
    assert!(hint.contains("Get-AppLockerPolicy"), "{hint}");
}

#[tokio::test]
async fn interactive_commands_support_line_editing_and_ctrl_c() {
    let peer = Peer::start().await;
    let connection = peer.connect().await;
    let (_size, size) = watch::channel(TerminalSize {
        columns: 80,
        rows: 24,
    });
    let terminal = Terminal {
        kind: "xterm".to_owned(),
        size,
    };
    for (line, keys, expected, status) in [
        ("copy", "ax\x7fb\r\x04", "ax\x08 \x08b\r\nab\r\n", 0),
        ("wait", "\x03", "^C\r\n", 3_221_225_786),
    ] {
        let started = connection.interact(Some(line), &terminal).await;
        let Ok(Interactive::Streams(mut process)) = started else {
            panic!("no terminal for {line}");
        };
        process.stdin.write_all(keys.as_bytes()).await.unwrap();
        let mut shown = String::new();
        process.stdout.read_to_string(&mut shown).await.unwrap();

        assert_eq!(shown.replace("ready", ""), expected);
        assert_eq!(process.exit.await.unwrap(), ExitStatus::Code(status));
    }
}
