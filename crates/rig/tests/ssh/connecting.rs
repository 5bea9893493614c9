//! Tests login and host key verification.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use rig::connection::SshEndpoint;
use rig::protocol::ssh::{AskPassphrase, SshConnector};
use rig::{ConnectError, Connector as _, Endpoint};
use secrecy::SecretString;

use crate::port::ReservedPort;
use crate::server::{Server, connect, failed, keygen};

#[tokio::test(flavor = "multi_thread")]
async fn logs_in_with_every_key_type() {
    let server = Server::start();
    let kinds: [(&str, &[&str]); 6] = [
        ("ed25519", &[]),
        ("rsa", &["-b", "2048"]),
        ("rsa", &["-b", "2048", "-m", "PEM"]),
        ("ecdsa", &["-b", "256"]),
        ("ecdsa", &["-b", "384"]),
        ("ecdsa", &["-b", "521", "-m", "PKCS8"]),
    ];
    for (index, (kind, arguments)) in kinds.into_iter().enumerate() {
        let key = server.path(&format!("key-{index}"));
        keygen(&key, kind, arguments);
        server.authorize(&key);
        let mut endpoint = server.endpoint();
        endpoint.key_path = Some(key);

        let connected = connect(server.options(), endpoint).await;

        assert!(
            connected.is_ok(),
            "{kind} {arguments:?}: {:?}",
            connected.err()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn auth_error_lists_the_rejected_key() {
    let server = Server::start();
    let key = server.path("stranger");
    keygen(&key, "ed25519", &[]);
    let mut endpoint = server.endpoint();
    endpoint.key_path = Some(key);

    let error = failed(connect(server.options(), endpoint).await);

    let text = error.to_string();
    assert!(matches!(error, ConnectError::Auth { .. }), "{text}");
    assert!(!error.is_transient());
    assert!(text.contains("stranger"), "{text}");
    assert!(text.contains("SHA256:"), "{text}");
    assert!(text.contains("publickey"), "{text}");
    assert!(error.hint().is_some());
}

/// Always returns the same passphrase, and counts the prompts.
struct FixedPassphrase {
    passphrase: &'static str,
    asked: AtomicUsize,
}

#[async_trait]
impl AskPassphrase for FixedPassphrase {
    async fn ask(&self, _key: &Path, again: bool) -> Option<SecretString> {
        let before = self.asked.fetch_add(1, Ordering::SeqCst);
        assert_eq!(
            again,
            before > 0,
            "the question does not say whether it is the first"
        );
        Some(SecretString::from(self.passphrase))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn prompts_for_a_passphrase_once_before_the_run() {
    let server = Server::start();
    let key = server.path("locked");
    keygen(&key, "ed25519", &["-N", "open sesame"]);
    server.authorize(&key);
    let mut endpoint = server.endpoint();
    endpoint.key_path = Some(key);
    let knows = Arc::new(FixedPassphrase {
        passphrase: "open sesame",
        asked: AtomicUsize::new(0),
    });
    let mut options = server.options();
    options.passphrases = Arc::clone(&knows) as Arc<dyn AskPassphrase>;
    let connector = SshConnector::new(options);

    let unprepared = connector
        .prepare(&[endpoint.clone(), endpoint.clone()])
        .await;

    assert!(unprepared.is_empty(), "{unprepared:?}");
    for _ in 0..2 {
        let connected = connector.connect(&Endpoint::Ssh(endpoint.clone())).await;
        assert!(connected.is_ok(), "{:?}", connected.err());
    }
    assert_eq!(knows.asked.load(Ordering::SeqCst), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_an_encrypted_key_if_prompts_are_unavailable() {
    let server = Server::start();
    let key = server.path("locked");
    keygen(&key, "ed25519", &["-N", "open sesame"]);
    let mut endpoint = server.endpoint();
    endpoint.key_path = Some(key);

    let connector = SshConnector::new(server.options());
    let unprepared = connector.prepare(&[endpoint]).await;

    assert_eq!(unprepared.len(), 1);
    let text = unprepared[0].error.to_string();
    assert!(
        text.contains("locked") && text.contains("passphrase"),
        "{text}"
    );
    let hint = unprepared[0].error.hint().unwrap();
    assert!(hint.contains("ssh-add"), "{hint}");
}

#[tokio::test(flavor = "multi_thread")]
async fn connecting_after_wrong_passphrases_reports_them() {
    let server = Server::start();
    let key = server.path("locked");
    keygen(&key, "ed25519", &["-a", "1", "-N", "open sesame"]);
    let mut endpoint = server.endpoint();
    endpoint.key_path = Some(key);
    let mut options = server.options();
    options.passphrases = Arc::new(FixedPassphrase {
        passphrase: "open barley",
        asked: AtomicUsize::new(0),
    });
    let connector = SshConnector::new(options);
    connector.prepare(std::slice::from_ref(&endpoint)).await;

    let error = failed(connector.connect(&Endpoint::Ssh(endpoint)).await);

    let text = error.to_string();
    assert!(text.contains("the passphrase was wrong 3 times"), "{text}");
}

/// An encrypted PEM file does not reveal its public key, so the key cannot be found in the agent.
#[tokio::test(flavor = "multi_thread")]
async fn hint_for_an_encrypted_pem_key_asks_for_its_public_key() {
    let server = Server::start();
    let (key, public) = (server.path("locked"), server.path("locked.pub"));
    keygen(&key, "ecdsa", &["-m", "PEM", "-N", "open sesame"]);
    let mut endpoint = server.endpoint();
    endpoint.key_path = Some(key);

    let with = failed(connect(server.options(), endpoint.clone()).await);
    fs::remove_file(&public).unwrap();
    let without = failed(connect(server.options(), endpoint).await);

    let (with, without) = (with.hint().unwrap(), without.hint().unwrap());
    assert!(!with.contains("locked.pub"), "{with}");
    assert!(without.contains("locked.pub"), "{without}");
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_key_file_is_an_error() {
    let server = Server::start();
    let mut endpoint = server.endpoint();
    endpoint.key_path = Some(server.path("missing"));

    let error = failed(connect(server.options(), endpoint).await);

    assert!(matches!(error, ConnectError::KeyFile { .. }), "{error}");
    assert!(error.to_string().contains("missing"), "{error}");
}

/// An `ssh-agent` process that is killed on drop.
pub(crate) struct SshAgent(std::process::Child);

impl SshAgent {
    pub(crate) fn start(socket: &Path) -> Self {
        let child = Command::new("ssh-agent")
            .args(["-D", "-a"])
            .arg(socket)
            // Make all confirmation prompts fail.
            .env_remove("DISPLAY")
            .env("SSH_ASKPASS", "/bin/false")
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let started = Instant::now();
        while std::os::unix::net::UnixStream::connect(socket).is_err() {
            assert!(
                started.elapsed() < Duration::from_secs(60),
                "the agent does not start"
            );
            std::thread::sleep(Duration::from_millis(5));
        }
        Self(child)
    }

    pub(crate) fn add(socket: &Path, key: &Path) {
        Self::add_with(socket, key, &[]);
    }

    /// Adds a key that requires confirmation. Confirmation always fails in these tests.
    pub(crate) fn confirm(socket: &Path, key: &Path) {
        Self::add_with(socket, key, &["-c"]);
    }

    fn add_with(socket: &Path, key: &Path, arguments: &[&str]) {
        let added = Command::new("ssh-add")
            .arg("-q")
            .args(arguments)
            .arg(key)
            .env("SSH_AUTH_SOCK", socket)
            .output()
            .unwrap();
        assert!(added.status.success(), "{added:?}");
    }
}

impl Drop for SshAgent {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_in_with_a_key_held_only_by_the_agent() {
    let server = Server::start();
    let socket = server.path("agent");
    let _agent = SshAgent::start(&socket);
    for (name, kind) in [("of-agent", "ed25519"), ("of-agent-rsa", "rsa")] {
        let key = server.path(name);
        keygen(&key, kind, &[]);
        server.authorize(&key);
        SshAgent::add(&socket, &key);
        // From here on, only the agent has the private key.
        fs::remove_file(&key).unwrap();
        let mut options = server.options();
        options.default_identities = Vec::new();
        options.agent = Some(socket.clone());

        let connected = connect(options, server.endpoint()).await;

        assert!(connected.is_ok(), "{kind}: {:?}", connected.err());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn identities_only_ignores_other_agent_keys() {
    let server = Server::start();
    let socket = server.path("agent");
    let _agent = SshAgent::start(&socket);
    let (good, named) = (server.path("good"), server.path("named"));
    for key in [&good, &named] {
        keygen(key, "ed25519", &[]);
    }
    server.authorize(&good);
    SshAgent::add(&socket, &good);
    let text = format!("IdentityFile {}\nIdentitiesOnly yes\n", named.display());
    fs::write(server.path(".ssh/config"), text).unwrap();
    let mut options = server.options();
    options.agent = Some(socket);

    let error = failed(connect(options, server.endpoint()).await);

    assert!(error.to_string().contains("named"), "{error}");
    assert!(!error.to_string().contains("agent's"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn uses_host_port_user_and_key_from_ssh_config() {
    let server = Server::start();
    let text = format!(
        "Host alias\n  HostName 127.0.0.1\n  Port {}\n  User {}\n  IdentityFile ~/.ssh/id_ed25519\n",
        server.port,
        crate::server::user()
    );
    fs::write(server.path(".ssh/config"), text).unwrap();
    let endpoint = SshEndpoint {
        address: "alias".to_owned(),
        port: None,
        user: None,
        ..server.endpoint()
    };

    let connected = connect(server.options(), endpoint).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
}

#[tokio::test(flavor = "multi_thread")]
async fn records_a_new_host_key_once_with_host_and_port() {
    let server = Server::start();

    for _ in 0..2 {
        connect(server.options(), server.endpoint()).await.unwrap();
    }

    let known = fs::read_to_string(server.path(".ssh/known_hosts")).unwrap();
    assert_eq!(known.lines().count(), 1, "{known}");
    assert!(
        known.starts_with(&format!("[127.0.0.1]:{} ", server.port)),
        "{known}"
    );
}

/// Go's SSH library asks for ECDSA, then RSA, then Ed25519, and rejects a host whose entries are
/// all of other types.
#[tokio::test(flavor = "multi_thread")]
async fn records_the_key_type_that_the_go_launchpad_negotiates() {
    let mut server = Server::start();
    let (ecdsa, known) = (server.path("host_ecdsa"), server.path(".ssh/known_hosts"));
    keygen(&ecdsa, "ecdsa", &[]);
    let with_ecdsa = format!("HostKey {}", ecdsa.display());
    for (settings, kind) in [("", "ssh-rsa"), (&with_ecdsa, "ecdsa-sha2-nistp256")] {
        server.restart_with(settings);

        server.connect().await;

        let entry = fs::read_to_string(&known).unwrap();
        assert_eq!(entry.split(' ').nth(1), Some(kind));
        fs::remove_file(&known).unwrap();
    }
}

/// Writes the file that `ssh-keygen -t ed25519-sk` would create with a token.
fn write_security_key(path: &Path, passphrase: &str) {
    use russh::keys::ssh_key::{LineEnding, PrivateKey, private, public};
    let point = private::Ed25519Keypair::from_seed(&[1; 32]).public;
    let key = private::SkEd25519::new(public::SkEd25519::new(point, "ssh:"), 1, [7; 32]);
    let key = PrivateKey::new(private::KeypairData::SkEd25519(key.unwrap()), "token").unwrap();
    fs::write(path, key.to_openssh(LineEnding::LF).unwrap()).unwrap();
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
    let rewritten = Command::new("ssh-keygen")
        .args(["-p", "-a", "1", "-N", passphrase, "-f"])
        .arg(path)
        .output();
    assert!(rewritten.unwrap().status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn names_a_security_key_and_both_ways_to_use_it() {
    let server = Server::start();
    let key = server.path(".ssh/id_ed25519_sk");
    fs::write(server.path("authorized"), "").unwrap();
    for passphrase in ["", "open sesame"] {
        write_security_key(&key, passphrase);
        for key_path in [Some(key.clone()), None] {
            let endpoint = SshEndpoint {
                key_path,
                ..server.endpoint()
            };

            let error = failed(connect(server.options(), endpoint).await);

            let text = format!("{error} {}", error.hint().unwrap());
            for part in ["id_ed25519_sk", "security key", "ssh-add", "openSSH"] {
                assert!(text.contains(part), "{text}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_host_key_is_fatal_and_has_a_hint() {
    let mut server = Server::start();
    connect(server.options(), server.endpoint()).await.unwrap();
    server.renew_host_keys();

    let error = failed(connect(server.options(), server.endpoint()).await);

    assert!(
        matches!(error, ConnectError::HostKeyChanged { .. }),
        "{error}"
    );
    assert!(!error.is_transient());
    assert!(error.hint().unwrap().contains("ssh-keygen -R"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn hint_removes_a_changed_host_key_from_a_configured_file() {
    let mut server = Server::start();
    let known = server.path("my hosts");
    let config = format!("UserKnownHostsFile \"{}\"\n", known.display());
    fs::write(server.path(".ssh/config"), config).unwrap();
    server.connect().await;
    server.renew_host_keys();
    let error = failed(connect(server.options(), server.endpoint()).await);
    let hint = error.hint().unwrap();
    let command = hint.split('`').nth(1).unwrap();
    // Otherwise, the command would edit the file of the user who runs the tests.
    assert!(command.contains("my hosts"), "{hint}");

    let pasted = Command::new("sh").args(["-c", command]).output().unwrap();

    assert!(pasted.status.success(), "{pasted:?}");
    server.connect().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn records_keys_by_host_name_and_honours_hash_known_hosts() {
    for (setting, begins) in [("no", "[localhost]:"), ("yes", "|1|")] {
        let mut server = Server::start();
        let setting = format!("HashKnownHosts {setting}\n");
        fs::write(server.path(".ssh/config"), setting).unwrap();
        let named = || SshEndpoint {
            address: "localhost".to_owned(),
            ..server.endpoint()
        };
        for _ in 0..2 {
            connect(server.options(), named()).await.unwrap();
        }
        let known = fs::read_to_string(server.path(".ssh/known_hosts")).unwrap();
        assert_eq!(known.lines().count(), 1, "{known}");
        assert!(known.starts_with(begins), "{known}");

        let endpoint = named();
        server.renew_host_keys();
        let error = failed(connect(server.options(), endpoint).await);

        let is_changed = matches!(error, ConnectError::HostKeyChanged { .. });
        assert!(is_changed, "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn negotiates_the_recorded_host_key_type() {
    let server = Server::start();
    let public = fs::read_to_string(server.path("host_rsa.pub")).unwrap();
    let line = format!("[127.0.0.1]:{} {public}", server.port);
    fs::write(server.path(".ssh/known_hosts"), line).unwrap();

    let connected = connect(server.options(), server.endpoint()).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
    let known = fs::read_to_string(server.path(".ssh/known_hosts")).unwrap();
    assert_eq!(known.lines().count(), 1, "{known}");
}

#[tokio::test(flavor = "multi_thread")]
async fn matches_hashed_names() {
    let server = Server::start();
    connect(server.options(), server.endpoint()).await.unwrap();
    let known = server.path(".ssh/known_hosts");
    let hashed = Command::new("ssh-keygen")
        .arg("-H")
        .arg("-f")
        .arg(&known)
        .output();
    assert!(hashed.unwrap().status.success());

    connect(server.options(), server.endpoint()).await.unwrap();

    let text = fs::read_to_string(known).unwrap();
    assert_eq!(text.lines().count(), 1, "{text}");
    assert!(text.starts_with("|1|"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn strict_checking_rejects_unknown_hosts() {
    let server = Server::start();
    fs::write(server.path(".ssh/config"), "StrictHostKeyChecking yes\n").unwrap();

    let error = failed(connect(server.options(), server.endpoint()).await);

    assert!(
        matches!(error, ConnectError::HostKeyUnknown { .. }),
        "{error}"
    );
    assert!(!server.path(".ssh/known_hosts").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn accepts_only_the_pinned_host_key() {
    let server = Server::start();
    let right = fs::read_to_string(server.path("host_ed25519.pub")).unwrap();
    let wrong = fs::read_to_string(server.path(".ssh/id_ed25519.pub")).unwrap();
    let pinned = |key: &str| SshEndpoint {
        host_key: Some(key.to_owned()),
        ..server.endpoint()
    };

    connect(server.options(), pinned(&right)).await.unwrap();
    let error = failed(connect(server.options(), pinned(&wrong)).await);

    assert!(
        matches!(error, ConnectError::HostKeyNotPinned { .. }),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_connections_stay_within_default_max_startups() {
    // The OpenSSH default.
    let server = Server::with("MaxStartups 10:30:100");
    let connector = SshConnector::new(server.options());

    let tasks: Vec<_> = (0..60)
        .map(|_| {
            let (connector, endpoint) = (connector.clone(), server.endpoint());
            tokio::spawn(async move { connector.connect(&Endpoint::Ssh(endpoint)).await })
        })
        .collect();

    for task in tasks {
        // Each connection is attempted only once, because a retry would hide a reset.
        let connected = task.await.unwrap();
        assert!(connected.is_ok(), "{:?}", connected.err());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn times_out_if_the_server_sends_no_banner() {
    let silent = tokio::net::TcpListener::bind(("127.0.0.1", 0))
        .await
        .unwrap();
    let server = Server::start();
    let endpoint = SshEndpoint {
        port: Some(silent.local_addr().unwrap().port()),
        ..server.endpoint()
    };
    let mut options = server.options();
    options.timeouts.handshake = Duration::from_millis(300);

    let error = failed(connect(options, endpoint).await);

    assert!(matches!(error, ConnectError::NoBanner { .. }), "{error}");
    assert!(error.is_transient());
    assert!(error.hint().unwrap().contains("frozen"));
}

#[tokio::test(flavor = "multi_thread")]
async fn disconnect_before_login_is_transient() {
    let rude = tokio::net::TcpListener::bind(("127.0.0.1", 0))
        .await
        .unwrap();
    let server = Server::start();
    let endpoint = SshEndpoint {
        port: Some(rude.local_addr().unwrap().port()),
        ..server.endpoint()
    };
    let hang_up = tokio::spawn(async move { while rude.accept().await.is_ok() {} });

    let error = failed(connect(server.options(), endpoint).await);
    hang_up.abort();

    assert!(
        matches!(error, ConnectError::ResetBeforeAuth { .. }),
        "{error}"
    );
    assert!(error.is_transient());
}

#[tokio::test(flavor = "multi_thread")]
async fn connecting_to_a_closed_port_is_a_transient_error() {
    let server = Server::start();
    let closed = ReservedPort::new();
    let endpoint = SshEndpoint {
        port: Some(closed.number),
        ..server.endpoint()
    };

    let error = failed(connect(server.options(), endpoint).await);

    assert!(matches!(error, ConnectError::Refused { .. }), "{error}");
    assert!(error.is_transient());
}

#[tokio::test(flavor = "multi_thread")]
async fn retries_until_the_server_starts() {
    let mut server = Server::start();
    server.stop();
    fs::write(server.path(".ssh/config"), "ConnectionAttempts 14\n").unwrap();
    let (options, endpoint) = (server.options(), server.endpoint());
    let connecting = tokio::spawn(async move { connect(options, endpoint).await });

    server.restart_with("");

    let connected = connecting.await.unwrap();
    assert!(connected.is_ok(), "{:?}", connected.err());
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn uses_bind_interface_from_ssh_config() {
    let server = Server::start();
    for (name, is_there) in [("lo", true), ("nosuch0", false)] {
        fs::write(
            server.path(".ssh/config"),
            format!("BindInterface {name}\n"),
        )
        .unwrap();

        let connected = connect(server.options(), server.endpoint()).await;

        match connected {
            Ok(_) => assert!(is_there, "{name}"),
            Err(ConnectError::Unreachable { source, .. }) => {
                assert!(!is_there, "{name}: {source}");
                assert!(source.to_string().contains("BindInterface"), "{source}");
            }
            Err(error) => panic!("{name}: {error}"),
        }
    }
}
