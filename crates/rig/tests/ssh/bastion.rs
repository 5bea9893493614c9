//! Tests connections through configured bastions, ProxyJump and ProxyCommand.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use rig::connection::SshEndpoint;
use rig::protocol::ssh::{SshConnector, SshOptions};
use rig::{ConnectError, Connection, Connector as _, Endpoint, ExitStatus};
use tokio::io::{AsyncReadExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use crate::port::ReservedPort;
use crate::server::{Server, failed, user};

/// A stream count that exceeds the capacity of one bastion connection.
const MANY: usize = 70;

/// A host and its bastion. The client uses the home directory of the bastion.
struct Pair {
    bastion: Server,
    host: Server,
}

impl Pair {
    fn start() -> Self {
        Self::with("")
    }

    /// Starts both servers, with extra sshd settings for the bastion.
    fn with(settings: &str) -> Self {
        let bastion = Server::with(settings);
        let host = Server::start();
        host.authorize(&bastion.path(".ssh/id_ed25519"));
        Self { bastion, host }
    }

    /// Returns the host's endpoint, with the bastion configured.
    fn endpoint(&self) -> SshEndpoint {
        self.endpoint_over(self.bastion.endpoint())
    }

    fn endpoint_over(&self, bastion: SshEndpoint) -> SshEndpoint {
        SshEndpoint {
            bastion: Some(Box::new(bastion)),
            ..self.host.endpoint()
        }
    }

    /// Writes ssh_config and returns the client options.
    fn options(&self, ssh_config: &str) -> SshOptions {
        fs::write(self.bastion.path(".ssh/config"), ssh_config).unwrap();
        self.bastion.options()
    }
}

async fn connect(
    connector: &SshConnector,
    endpoint: SshEndpoint,
) -> Result<Arc<dyn Connection>, ConnectError> {
    connector.connect(&Endpoint::Ssh(endpoint)).await
}

async fn failure(options: SshOptions, endpoint: SshEndpoint) -> ConnectError {
    failed(connect(&SshConnector::new(options), endpoint).await)
}

/// Runs a command and returns its stdout.
async fn run(connection: &Arc<dyn Connection>, line: &str) -> String {
    let mut process = connection.exec(line).await.unwrap();
    let mut text = String::new();
    process.stdout.read_to_string(&mut text).await.unwrap();
    assert_eq!(process.exit.await.unwrap(), ExitStatus::Code(0));
    text
}

/// Returns the server port of the session, which identifies the server that was reached.
async fn port_of(connection: &Arc<dyn Connection>) -> u16 {
    let seen = run(connection, "echo ${SSH_CONNECTION##* }").await;
    seen.trim().parse().unwrap()
}

/// Starts a TCP proxy to a server. Returns its port and the counts of total and open connections.
async fn count_connections(port: u16) -> (u16, Arc<AtomicUsize>, Arc<AtomicUsize>) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let own = listener.local_addr().unwrap().port();
    let counts = [0, 0].map(|count| Arc::new(AtomicUsize::new(count)));
    let [count, open] = counts.clone();
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            count.fetch_add(1, Ordering::SeqCst);
            open.fetch_add(1, Ordering::SeqCst);
            let open = Arc::clone(&open);
            tokio::spawn(async move {
                if let Ok(mut far) = TcpStream::connect(("127.0.0.1", port)).await {
                    // Either side may close the connection.
                    let _ = copy_bidirectional(&mut near, &mut far).await;
                }
                open.fetch_sub(1, Ordering::SeqCst);
            });
        }
    });
    let [count, open] = counts;
    (own, count, open)
}

#[tokio::test(flavor = "multi_thread")]
async fn connects_through_a_bastion_and_records_both_host_keys() {
    let pair = Pair::start();
    let connector = SshConnector::new(pair.options(""));

    let connection = connect(&connector, pair.endpoint()).await.unwrap();

    assert_eq!(port_of(&connection).await, pair.host.port);
    let known = fs::read_to_string(pair.bastion.path(".ssh/known_hosts")).unwrap();
    for server in [&pair.bastion, &pair.host] {
        let name = format!("[127.0.0.1]:{} ssh-rsa ", server.port);
        let public = fs::read_to_string(server.path("host_rsa.pub")).unwrap();
        let key = public.split(' ').nth(1).unwrap();
        let line = known.lines().find(|line| line.starts_with(&name));
        assert!(line.is_some_and(|line| line.contains(key)), "{known}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn detects_a_changed_host_key_behind_a_bastion() {
    let mut pair = Pair::start();
    let options = pair.options("");
    let connector = SshConnector::new(options.clone());
    connect(&connector, pair.endpoint()).await.unwrap();
    pair.host.renew_host_keys();

    let error = failure(options, pair.endpoint()).await;

    assert!(
        matches!(error, ConnectError::HostKeyChanged { .. }),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn hosts_share_bastion_connections() {
    let pair = Pair::start();
    let (port, count, _) = count_connections(pair.bastion.port).await;
    let bastion = SshEndpoint {
        port: Some(port),
        ..pair.bastion.endpoint()
    };
    let connector = SshConnector::new(pair.options(""));
    let connecting = (0..MANY).map(|_| {
        let (connector, endpoint) = (connector.clone(), pair.endpoint_over(bastion.clone()));
        tokio::spawn(async move { connect(&connector, endpoint).await })
    });

    let connected = futures_util::future::join_all(connecting).await;

    for connection in &connected {
        // No connection may be refused, even though both servers use the stock sshd limits.
        let connection = connection.as_ref().unwrap().as_ref().unwrap();
        assert!(connection.is_open());
    }
    assert_eq!(count.load(Ordering::SeqCst), 2);
    assert_eq!(
        run(
            connected[MANY - 1].as_ref().unwrap().as_ref().unwrap(),
            "echo a"
        )
        .await,
        "a\n"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn hosts_that_wait_for_a_bastion_connection_hold_no_handshake_permit() {
    let pair = Pair::start();
    let connector = SshConnector::new(SshOptions {
        handshakes: 1,
        ..pair.options("")
    });
    let connecting = (0..MANY).map(|_| connect(&connector, pair.endpoint()));

    let connected = futures_util::future::try_join_all(connecting).await;

    assert_eq!(connected.unwrap().len(), MANY);
}

#[tokio::test(flavor = "multi_thread")]
async fn host_and_bastion_connections_close_on_drop() {
    let pair = Pair::start();
    let (port, count, open) = count_connections(pair.bastion.port).await;
    let bastion = SshEndpoint {
        port: Some(port),
        ..pair.bastion.endpoint()
    };
    for _ in 0..3 {
        let connector = SshConnector::new(pair.options(""));
        let connecting = (0..20).map(|_| connect(&connector, pair.endpoint_over(bastion.clone())));
        let connected = futures_util::future::join_all(connecting).await;
        assert!(connected.iter().all(Result::is_ok));
        assert!(open.load(Ordering::SeqCst) > 0);
    }

    let all_ended = tokio::time::timeout(Duration::from_secs(60), async {
        while open.load(Ordering::SeqCst) > 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    });

    assert!(all_ended.await.is_ok(), "{open:?} are open");
    assert_eq!(count.load(Ordering::SeqCst), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_an_unreachable_bastion() {
    let mut pair = Pair::start();
    let options = pair.options("");
    pair.bastion.stop();

    let error = failure(options, pair.endpoint()).await;

    let ConnectError::Bastion { bastion, source } = &error else {
        panic!("{error:?}");
    };
    assert_eq!(bastion, "127.0.0.1");
    assert!(
        matches!(**source, ConnectError::Refused { .. }),
        "{source:?}"
    );
    assert!(error.is_transient());
}

#[tokio::test(flavor = "multi_thread")]
async fn connects_through_multiple_proxy_jumps() {
    let pair = Pair::start();
    let second = Server::start();
    second.authorize(&pair.bastion.path(".ssh/id_ed25519"));
    let port = |server: &Server| server.port;
    let config = format!(
        "Host *\n  HostName 127.0.0.1\nHost first\n  Port {}\nHost second\n  Port {}\n\
         Host far\n  Port {}\n  ProxyJump first,second\nHost farther\n  Port {}\n  ProxyJump far\n",
        port(&pair.bastion),
        port(&second),
        port(&pair.host),
        port(&pair.bastion),
    );
    let connector = SshConnector::new(pair.options(&config));
    let named = |address: &str| SshEndpoint {
        address: address.to_owned(),
        port: None,
        ..pair.host.endpoint()
    };

    let far = connect(&connector, named("far")).await.unwrap();
    let farther = connect(&connector, named("farther")).await.unwrap();

    // Jump hosts use the local user name by default.
    assert_eq!(run(&far, "id -un").await.trim(), user());
    assert_eq!(port_of(&far).await, pair.host.port);
    assert_eq!(port_of(&farther).await, pair.bastion.port);
}

#[tokio::test(flavor = "multi_thread")]
async fn proxy_jump_cycle_is_an_error() {
    let pair = Pair::start();
    let options = pair.options("Host a\n ProxyJump b\nHost b\n ProxyJump a\n");
    let endpoint = SshEndpoint {
        address: "a".to_owned(),
        ..pair.host.endpoint()
    };

    let error = failure(options, endpoint).await;

    assert!(
        matches!(error, ConnectError::TooManyJumps { .. }),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_a_bastion_that_forbids_forwarding() {
    let pair = Pair::with("AllowTcpForwarding no");

    let error = failure(pair.options(""), pair.endpoint()).await;

    assert!(
        matches!(error, ConnectError::ForwardingRefused { .. }),
        "{error}"
    );
    assert!(error.hint().unwrap().contains("AllowTcpForwarding"));
    assert!(!error.is_transient());
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_target_error_names_bastion_and_target() {
    let pair = Pair::start();
    let closed = ReservedPort::new();
    let port = closed.number;
    let endpoint = SshEndpoint {
        port: Some(port),
        ..pair.endpoint()
    };

    let error = failure(pair.options(""), endpoint).await;

    let ConnectError::UnreachableFromBastion {
        bastion, target, ..
    } = &error
    else {
        panic!("{error:?}");
    };
    assert_eq!(
        (bastion.as_str(), target),
        ("127.0.0.1", &format!("127.0.0.1:{port}"))
    );
    assert!(
        error
            .hint()
            .unwrap()
            .contains(&format!("nc -vz 127.0.0.1 {port}"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn reconnects_to_a_restarted_bastion() {
    let pair = Pair::start();
    let connector = SshConnector::new(pair.options(""));
    let first = connect(&connector, pair.endpoint()).await.unwrap();
    pair.bastion.kill_sessions("-KILL");
    let lost = first.exec("true").await;
    assert!(lost.is_err() || lost.unwrap().exit.await.is_err());

    let second = connect(&connector, pair.endpoint()).await.unwrap();

    assert_eq!(port_of(&second).await, pair.host.port);
}

#[tokio::test(flavor = "multi_thread")]
async fn connects_through_a_proxy_command() {
    let pair = Pair::start();
    let home = pair.bastion.dir.path().display();
    let config = format!(
        "Host far\n  HostName 127.0.0.1\n  Port {}\n  ProxyCommand ssh -F /dev/null -o \
         UserKnownHostsFile={home}/.ssh/other -o StrictHostKeyChecking=accept-new -i \
         {home}/.ssh/id_ed25519 -p {} -l {} -W %h:%p 127.0.0.1\n",
        pair.host.port,
        pair.bastion.port,
        user()
    );
    let endpoint = SshEndpoint {
        address: "far".to_owned(),
        port: None,
        ..pair.host.endpoint()
    };
    let connector = SshConnector::new(pair.options(&config));

    let connection = connect(&connector, endpoint).await.unwrap();

    assert_eq!(port_of(&connection).await, pair.host.port);
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_the_stderr_of_a_failed_proxy_command() {
    let pair = Pair::start();
    let config = "Host far\n  ProxyCommand sh -c 'echo no way to %h >&2; exit 1'\n";
    let endpoint = SshEndpoint {
        address: "far".to_owned(),
        ..pair.host.endpoint()
    };

    let error = failure(pair.options(config), endpoint).await;

    let ConnectError::ProxyCommand { reason, .. } = &error else {
        panic!("{error:?}");
    };
    assert_eq!(reason, "no way to far");
    assert!(error.is_transient());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_misspelt_proxy_command_is_not_retried() {
    let pair = Pair::start();
    let options = pair.options("ProxyCommand no-such-program %h %p\n");

    let error = failure(options, pair.host.endpoint()).await;

    assert!(error.to_string().contains("no-such-program"), "{error}");
    assert!(!error.is_transient(), "{error:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn connect_timeout_covers_the_wait_for_a_proxy_command() {
    let pair = Pair::start();
    let config =
        "Host far\n  ConnectTimeout 120\n  ProxyCommand sh -c 'sleep 0.2; echo HTTP/1.1 400'\n";
    let mut options = pair.options(config);
    options.timeouts.handshake = std::time::Duration::ZERO;
    let endpoint = SshEndpoint {
        address: "far".to_owned(),
        ..pair.host.endpoint()
    };

    let error = failure(options, endpoint).await;

    assert!(matches!(error, ConnectError::NotSsh { .. }), "{error:?}");
}
