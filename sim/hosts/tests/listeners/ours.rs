//! Many concurrent channels on one connection, opened by `rig` because it is the fastest client.

use std::sync::Arc;
use std::time::SystemTime;

use futures_util::StreamExt as _;
use rig::connection::{Process, SshEndpoint};
use rig::protocol::ssh::{SshConnector, SshOptions};
use rig::{Connection, Connector as _, Endpoint, ExitStatus};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::setup::{Plan, SOON, Setup};

const COMMANDS: usize = 4000;
/// The default `MaxSessions` of sshd.
const AT_ONCE: usize = 10;

#[test]
#[ignore = "slow"]
fn a_channel_that_ends_while_the_next_one_opens_is_closed() {
    let setup = Setup::open();

    let statuses = setup.runtime.block_on(async {
        let connection = connect(&setup).await;
        let all = futures_util::stream::iter(0..COMMANDS)
            .map(|_| tokio::time::timeout(SOON, tell(&*connection, "echo one; exit 3")))
            .buffer_unordered(AT_ONCE);
        all.collect::<Vec<_>>().await
    });

    let unended = statuses.iter().filter(|status| status.is_err()).count();
    assert_eq!(unended, 0, "so many of {COMMANDS} commands never ended");
    for status in statuses.into_iter().flatten() {
        assert_eq!(status, ExitStatus::Code(3));
    }
}

#[test]
#[ignore = "slow"]
fn forwarded_streams_keep_their_first_bytes() {
    const STREAMS: usize = 4000;
    let setup = Setup::with(Plan {
        hosts: 2,
        ..Plan::default()
    });

    setup.runtime.block_on(async {
        let bastion = connect(&setup).await;
        let greet = async |number| {
            let mut stream = bastion.dial("10.0.0.2", 22).await.unwrap();
            // The server answers this, so a lost version string fails the test at once.
            stream.write_all(b"SSH-2.0-test\r\n").await.unwrap();
            let mut start = [0; 8];
            let read = tokio::time::timeout(SOON, stream.read_exact(&mut start));
            read.await.unwrap().unwrap();

            assert_eq!(&start, b"SSH-2.0-", "stream {number}");
        };
        let streams = futures_util::stream::iter(0..STREAMS);
        streams.for_each_concurrent(AT_ONCE, greet).await;
    });
}

/// Logs in to the first host.
async fn connect(setup: &Setup) -> Arc<dyn Connection> {
    let home = setup.path("");
    let mut options = SshOptions::for_home(&home, Arc::new(SystemTime::now));
    options.config_files = vec![setup.path("config")];
    options.user_known_hosts = vec![setup.path("known_hosts")];
    options.global_known_hosts.clear();
    let endpoint = Endpoint::Ssh(SshEndpoint {
        address: "m1".to_owned(),
        port: None,
        user: None,
        key_path: None,
        host_key: None,
        bastion: None,
    });
    SshConnector::new(options).connect(&endpoint).await.unwrap()
}

/// Runs a shell script from stdin, and returns its exit status.
async fn tell(connection: &dyn Connection, program: &str) -> ExitStatus {
    let process = connection.exec("exec /bin/sh -s").await.unwrap();
    let Process {
        mut stdin,
        mut stdout,
        exit,
        ..
    } = process;
    let mut out = String::new();
    let send = async {
        stdin.write_all(program.as_bytes()).await.unwrap();
        stdin.shutdown().await.unwrap();
    };
    let (_, read, status) = tokio::join!(send, stdout.read_to_string(&mut out), exit);
    read.unwrap();
    assert_eq!(out, "one\n");
    status.unwrap()
}
