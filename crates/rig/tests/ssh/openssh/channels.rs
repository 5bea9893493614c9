//! Tests processes, streams and commands over a control master.

use rig::command::{Command, Effect};
use rig::files::Written;
use rig::{ConnectionError, ExitStatus};
use secrecy::SecretString;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::{Client, TEST_TIMEOUT, status};
use crate::attached::{expect_ctrl_c_to_interrupt, expect_terminal_resize};
use crate::channels::{
    expect_blocked_write_to_fail, expect_many_processes, expect_unread_output_not_to_block,
};
use crate::host::{
    Stop, end, expect_kill, printed, script, server_with_delayed_output, started, upload,
};
use crate::port::ReservedPort;
use crate::server::Server;

#[tokio::test(flavor = "multi_thread")]
async fn processes_have_their_own_streams_and_exit_status() {
    let server = Server::start();
    let client = Client::of(&server);
    let connection = client.connect().await;

    let mut process = connection
        .exec("cat; echo words >&2; exit 255")
        .await
        .unwrap();
    process.stdin.write_all(b"in and out\n").await.unwrap();
    process.stdin.shutdown().await.unwrap();
    let (mut stdout, mut stderr) = (String::new(), String::new());
    process.stdout.read_to_string(&mut stdout).await.unwrap();
    process.stderr.read_to_string(&mut stderr).await.unwrap();
    let ended = timeout(TEST_TIMEOUT, process.exit).await.unwrap().unwrap();

    assert_eq!(stdout, "in and out\n");
    // The login shell of the user running the tests may also write to stderr.
    assert!(stderr.ends_with("words\n"), "{stderr}");
    assert_eq!(ended, ExitStatus::Code(255));
    assert_eq!(status(&connection, "exit 7").await, ExitStatus::Code(7));
    let signalled = status(&connection, "kill -TERM $$").await;
    assert!(matches!(signalled, ExitStatus::Signal(_)), "{signalled}");
    assert!(connection.is_open());
    connection.close().await;
    assert!(!connection.is_open());
    assert!(matches!(
        connection.exec("true").await.err(),
        Some(ConnectionError::Lost { .. })
    ));
    drop(connection);
    client.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cleans_up_after_the_last_handle_is_dropped() {
    let server = Server::start();
    let client = Client::of(&server);
    let connection = client.connect().await;
    assert_eq!(client.masters(), 1);
    let running = connection.exec("sleep 1000").await.unwrap();

    drop(connection);
    assert_eq!(client.masters(), 1, "a process keeps its connection");
    drop(running);

    client.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blocked_write_fails_when_the_process_exits() {
    let server = Server::start();
    let client = Client::of(&server);
    expect_blocked_write_to_fail(&client.connect().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_output_does_not_block_other_processes() {
    let server = Server::start();
    let client = Client::of(&server);
    expect_unread_output_not_to_block(&client.connect().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_processes_share_one_connection() {
    let server = Server::with("MaxSessions 100");
    let client = Client::of(&server);
    let connection = client.connect().await;

    expect_many_processes(&connection).await;

    assert_eq!(client.masters(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_all_commands_with_low_max_sessions() {
    for settings in ["MaxSessions 10", "MaxSessions 1"] {
        let server = Server::with(settings);
        let client = Client::of(&server);
        let host = client.host();

        let count = if settings.ends_with("10") { 50 } else { 4 };
        let tasks: Vec<_> = (0..count)
            .map(|number| {
                let host = host.clone();
                tokio::spawn(async move { printed(&host, script(&format!("echo {number}"))).await })
            })
            .collect();

        for (number, task) in tasks.into_iter().enumerate() {
            assert_eq!(task.await.unwrap(), format!("{number}\n"), "{settings}");
        }
        host.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn opens_a_connection_per_command_if_multiplexing_is_disabled() {
    let server = Server::with("MaxSessions 1");
    let client = Client::of(&server);
    let mut endpoint = client.endpoint();
    endpoint.disable_multiplexing = true;
    let host = client.host_of(endpoint);

    let waiting = {
        let host = host.clone();
        let fifo = server.path("fifo");
        let text = format!("mkfifo {0}; cat {0}", fifo.display());
        tokio::spawn(async move { printed(&host, script(&text)).await })
    };
    // The second command finishes while the first is still running, which requires two sessions.
    let fifo = server.path("fifo");
    let text = format!(
        "until [ -p {0} ]; do sleep 0.05; done; echo hello >{0}; echo said",
        fifo.display()
    );
    assert_eq!(printed(&host, script(&text)).await, "said\n");
    assert_eq!(waiting.await.unwrap(), "hello\n");
    let error = host.run(script("exit 255")).await.unwrap_err();
    assert_eq!(error.exited().unwrap().1, &ExitStatus::Code(255));

    host.close().await;
    drop(host);
    client.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn handles_commands_files_and_secrets_like_the_built_in_client() {
    let server = Server::start();
    let client = Client::of(&server);
    let host = client.host();
    let words = ["a b", "it's", "$HOME", "`id`", "*", "", "x\ny", "€"];
    let target = server.path("up/load.bin");
    let target = target.to_str().unwrap();
    let content: Vec<u8> = (0..3_000_000_u32).map(|it| (it % 251) as u8).collect();

    let text = printed(&host, Command::read("printf").arg("%s|").args(words)).await;
    let secret = "for p in /proc/[0-9]*; do tr '\\0' ' ' <$p/cmdline; echo; done 2>/dev/null; cat";
    let secret = script(secret).secret_stdin(SecretString::from("tr0ub4dor-and-3"));
    let seen = printed(&host, secret).await;
    let uploaded = upload(&host, &content, target, "0640").await;
    let mut back = Vec::new();
    host.files()
        .download(target, &mut back, false)
        .await
        .unwrap();
    let mut lines = 0;
    let mut count = |_: &str| lines += 1;
    let streamed = host.stream(script("seq 100000"), &mut count).await;

    assert_eq!(text, words.map(|word| format!("{word}|")).concat());
    assert_eq!(
        seen.matches("tr0ub4dor-and-3").count(),
        1,
        "only its own input"
    );
    assert_eq!(uploaded.unwrap().written, Written::Changed);
    assert_eq!(back, content);
    assert!(streamed.unwrap().status.success());
    assert_eq!(lines, 100_000);
}

#[tokio::test]
async fn a_timeout_kills_the_command() {
    let server = Server::start();
    let client = Client::of(&server);

    expect_kill(client.host(), server.port, Stop::Timeout, None).await;
}

#[tokio::test]
async fn a_command_is_killed_if_its_process_id_arrives_late() {
    let (server, gate) = server_with_delayed_output();
    let client = Client::of(&server);

    expect_kill(client.host(), server.port, Stop::Timeout, Some(gate)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_connection_fails_the_command_and_the_next_command_reconnects() {
    let server = Server::start();
    let client = Client::of(&server);
    let host = client.host();
    let mark = format!("sleep 92{}", server.port);
    let running = {
        let (host, mark) = (host.clone(), mark.clone());
        tokio::spawn(async move { host.run(Command::script(mark, Effect::Change)).await })
    };
    started(&mark).await;

    server.kill_sessions("-KILL");
    end(&mark);

    let error = timeout(TEST_TIMEOUT, running)
        .await
        .unwrap()
        .unwrap()
        .unwrap_err();
    assert!(error.is_connection_lost(), "{error}");
    assert_eq!(printed(&host, script("echo again")).await, "again\n");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn disconnects_from_an_unresponsive_host() {
    let server = Server::start();
    let client = Client::of(&server);
    // `ssh` uses real time, so the limit must be generous enough not to trigger during setup.
    let endpoint =
        client.endpoint_with(&[("ServerAliveInterval", "1"), ("ServerAliveCountMax", "15")]);
    let connection = client.connect_to(endpoint).await.unwrap();
    let mut process = connection.exec("echo started; sleep 1000").await.unwrap();
    let mut first = [0; 8];
    process.stdout.read_exact(&mut first).await.unwrap();

    server.kill_sessions("-STOP");
    let ended = timeout(TEST_TIMEOUT, process.exit).await;
    server.kill_sessions("-KILL");

    let error = ended.unwrap().unwrap_err();
    assert!(error.is_lost(), "{error}");
    assert!(error.to_string().contains("not responding"), "{error}");
    assert!(!connection.is_open());
}

#[tokio::test(flavor = "multi_thread")]
async fn forwards_streams_and_reports_a_lost_connection_as_an_error() {
    let server = Server::start();
    let client = Client::of(&server);
    let connection = client.connect().await;
    let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0))
        .await
        .unwrap();
    let port = listener.local_addr().unwrap().port();
    let echo = tokio::spawn(async move {
        let (mut first, _) = listener.accept().await.unwrap();
        let (mut read, mut write) = first.split();
        tokio::io::copy(&mut read, &mut write).await.unwrap();
        drop(first);
        // The second connection sends one byte and stays open.
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"x").await.unwrap();
        let _ = stream.read(&mut [0]).await;
    });

    let mut stream = connection.dial("127.0.0.1", port).await.unwrap();
    let block = vec![7; 300_000];
    let (mut read, mut write) = tokio::io::split(&mut stream);
    let mut back = Vec::new();
    let send = async {
        write.write_all(&block).await.unwrap();
        write.shutdown().await.unwrap();
    };
    let both = async { tokio::join!(send, read.read_to_end(&mut back)).1 };
    timeout(TEST_TIMEOUT, both).await.unwrap().unwrap();
    assert_eq!(back, block);

    let mut cut = connection.dial("127.0.0.1", port).await.unwrap();
    assert_eq!(cut.read_u8().await.unwrap(), b'x');
    server.kill_sessions("-KILL");
    let ended = timeout(TEST_TIMEOUT, cut.read(&mut [0; 8])).await.unwrap();
    assert!(ended.is_err(), "{ended:?}");
    echo.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn forwarding_fails_if_unreachable_or_forbidden() {
    let closed = ReservedPort::new();
    let port = closed.number;
    for (settings, words) in [("", "refused"), ("AllowTcpForwarding no", "prohibited")] {
        let server = Server::with(settings);
        let client = Client::of(&server);
        let connection = client.connect().await;

        let error = connection.dial("127.0.0.1", port).await.err().unwrap();

        let is_forbidden = matches!(error, ConnectionError::DialForbidden { .. });
        assert_eq!(is_forbidden, !settings.is_empty(), "{error:?}");
        assert!(error.to_string().contains(words), "{error}");
        assert_eq!(status(&connection, "exit 3").await, ExitStatus::Code(3));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root"]
async fn terminals_forward_resizes_and_ctrl_c() {
    let server = Server::start();
    let client = Client::of(&server);
    let host = client.host();

    expect_terminal_resize(&host).await;
    expect_ctrl_c_to_interrupt(&host).await;
}
