//! Tests processes and streams that share one connection.

use std::sync::Arc;
use std::time::Duration;

use rig::{Connection, ConnectionError, ExitStatus};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use crate::port::ReservedPort;
use crate::server::Server;

/// Long enough for any operation here, but short enough to detect a hang quickly.
const TEST_TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn blocked_write_fails_when_the_process_exits() {
    let server = Server::start();
    expect_blocked_write_to_fail(&server.connect().await).await;
}

/// Asserts that a blocked write fails when the remote process exits.
pub(crate) async fn expect_blocked_write_to_fail(connection: &Arc<dyn Connection>) {
    let mut process = connection
        .exec("head -c 100 >/dev/null; exit 7")
        .await
        .unwrap();

    let ended = timeout(TEST_TIMEOUT, async {
        let write = async {
            let block = vec![b'x'; 1 << 20];
            // Write far more than any window or buffer can hold.
            while process.stdin.write_all(&block).await.is_ok() {}
        };
        tokio::join!(write, process.exit).1
    });

    assert_eq!(ended.await.unwrap().unwrap(), ExitStatus::Code(7));
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_output_does_not_block_other_processes() {
    let server = Server::start();
    let mut options = server.options();
    options.timeouts.unread_output = Duration::from_millis(500);
    expect_unread_output_not_to_block(&server.connect_with(options).await).await;
}

/// Asserts that unread output does not block other processes.
pub(crate) async fn expect_unread_output_not_to_block(connection: &Arc<dyn Connection>) {
    let _unread = connection.exec("yes | head -c 200000000").await.unwrap();

    let mut other = connection.exec("echo well").await.unwrap();
    let mut text = String::new();
    let read = timeout(TEST_TIMEOUT, other.stdout.read_to_string(&mut text)).await;

    read.unwrap().unwrap();
    assert_eq!(text, "well\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_connection_is_an_error_not_an_exit_status() {
    let server = Server::start();
    let connection = server.connect().await;
    let mut process = connection.exec("echo started; sleep 1000").await.unwrap();
    let mut first = [0; 8];
    process.stdout.read_exact(&mut first).await.unwrap();

    server.kill_sessions("-KILL");

    let ended = timeout(TEST_TIMEOUT, process.exit).await.unwrap();
    let error = ended.unwrap_err();
    assert!(error.is_lost(), "{error}");
    assert!(!connection.is_open());
}

#[tokio::test]
async fn disconnects_from_an_unresponsive_host() {
    let server = Server::start();
    let connection = server.connect().await;
    let mut process = connection.exec("echo started; sleep 1000").await.unwrap();
    let mut first = [0; 8];
    process.stdout.read_exact(&mut first).await.unwrap();

    server.kill_sessions("-STOP");
    tokio::time::pause();
    let ended = timeout(server.options().timeouts.keep_alive * 10, process.exit).await;
    server.kill_sessions("-KILL");

    assert!(ended.unwrap().unwrap_err().is_lost());
}

#[tokio::test(flavor = "multi_thread")]
async fn distinguishes_a_signal_from_an_exit_code() {
    let server = Server::start();
    let connection = server.connect().await;

    let process = connection.exec("kill -TERM $$").await.unwrap();

    let ended = timeout(TEST_TIMEOUT, process.exit).await.unwrap().unwrap();
    assert_eq!(ended, ExitStatus::Signal("TERM".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn forwards_streams_through_the_host() {
    let server = Server::start();
    let connection = server.connect().await;
    let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0))
        .await
        .unwrap();
    let port = listener.local_addr().unwrap().port();
    let echo = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (mut read, mut write) = stream.split();
        tokio::io::copy(&mut read, &mut write).await.unwrap();
    });

    let mut stream = connection.dial("127.0.0.1", port).await.unwrap();
    let block = vec![7; 300_000];
    stream.write_all(&block).await.unwrap();
    stream.shutdown().await.unwrap();
    let mut back = Vec::new();
    timeout(TEST_TIMEOUT, stream.read_to_end(&mut back))
        .await
        .unwrap()
        .unwrap();

    assert_eq!(back, block);
    echo.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn forwarding_to_a_closed_port_is_refused() {
    let server = Server::start();
    let connection = server.connect().await;
    let closed = ReservedPort::new();
    let port = closed.number;

    let refused = connection.dial("127.0.0.1", port).await;

    assert!(matches!(
        refused.err(),
        Some(ConnectionError::DialRefused { .. })
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn many_processes_share_one_connection() {
    let server = Server::with("MaxSessions 100");
    expect_many_processes(&server.connect().await).await;
}

/// Asserts that concurrent processes each have their own input, output and exit status.
pub(crate) async fn expect_many_processes(connection: &Arc<dyn Connection>) {
    let running: Vec<_> = (0..50)
        .map(|number| {
            let connection = Arc::clone(connection);
            tokio::spawn(async move {
                let line = format!("cat >/dev/null; echo {number}; exit {number}");
                let mut process = connection.exec(&line).await.unwrap();
                process.stdin.shutdown().await.unwrap();
                let mut text = String::new();
                process.stdout.read_to_string(&mut text).await.unwrap();
                (text, process.exit.await.unwrap())
            })
        })
        .collect();

    for (number, task) in running.into_iter().enumerate() {
        let (text, status) = timeout(TEST_TIMEOUT, task).await.unwrap().unwrap();
        assert_eq!(text, format!("{number}\n"));
        assert_eq!(status.code(), u32::try_from(number).ok());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stream_survives_rekeying() {
    let server = Server::with("RekeyLimit 1M");
    let connection = server.connect().await;
    let mut process = connection.exec("head -c 20000000 /dev/zero").await.unwrap();

    let mut bytes = Vec::new();
    timeout(TEST_TIMEOUT, process.stdout.read_to_end(&mut bytes))
        .await
        .unwrap()
        .unwrap();

    assert_eq!(bytes.len(), 20_000_000);
    assert!(process.exit.await.unwrap().success());
}
