//! Tests authentication with certificates, agents, legacy keys and passwords.

use std::borrow::Cow;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use rig::connection::SshEndpoint;
use rig::protocol::ssh::{
    AskPassphrase, AskPassword, FixedPassword, PasswordQuestion, SshConnector, SshOptions,
};
use rig::{ConnectError, Connector as _, Endpoint};
use russh::server::{self, Auth, Response};
use russh::{MethodKind, MethodSet};
use secrecy::SecretString;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, UnixListener, UnixStream};

use crate::connecting::SshAgent;
use crate::server::{Server, connect, failed, keygen};

/// Signs a user's public key and writes the certificate to `<key>-cert.pub`.
fn sign(authority: &Path, key: &Path) {
    let mut public = key.as_os_str().to_owned();
    public.push(".pub");
    let output = Command::new("ssh-keygen")
        .args(["-q", "-I", "someone", "-n", &crate::server::user(), "-s"])
        .arg(authority)
        .arg(public)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}

/// Starts a server that only accepts certificates from one CA. Also returns the CA key's path.
fn server_with_authority() -> (Server, PathBuf) {
    let keys = tempfile::tempdir().unwrap();
    let authority = keys.path().join("authority");
    keygen(&authority, "ed25519", &[]);
    let public = with_suffix(&authority, ".pub");
    let server = Server::with(&format!("TrustedUserCAKeys {}", public.display()));
    fs::write(server.path("authorized"), "").unwrap();
    let kept = keys.keep();
    (server, kept.join("authority"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_connection_uses_a_replaced_key_and_keeps_a_removed_one() {
    let server = Server::start();
    let connector = SshConnector::new(server.options());
    let endpoint = Endpoint::Ssh(server.endpoint());
    connector.connect(&endpoint).await.unwrap();
    let (key, new) = (server.path(".ssh/id_ed25519"), server.path("new"));
    keygen(&new, "ed25519", &[]);
    fs::write(server.path("authorized"), "").unwrap();
    server.authorize(&new);

    fs::rename(&new, &key).unwrap();
    let replaced = connector.connect(&endpoint).await;
    fs::remove_file(&key).unwrap();
    let removed = connector.connect(&endpoint).await;

    assert!(replaced.is_ok(), "{:?}", replaced.err());
    assert!(removed.is_ok(), "{:?}", removed.err());
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_in_with_a_certificate_next_to_its_key() {
    let (server, authority) = server_with_authority();
    for (index, (kind, arguments)) in [
        ("ed25519", &[][..]),
        ("rsa", &["-b", "2048"][..]),
        ("ecdsa", &["-b", "256"][..]),
    ]
    .into_iter()
    .enumerate()
    {
        let key = server.path(&format!("signed-{index}"));
        keygen(&key, kind, arguments);
        let mut endpoint = server.endpoint();
        endpoint.key_path = Some(key.clone());
        failed(connect(server.options(), endpoint.clone()).await);
        sign(&authority, &key);

        let connected = connect(server.options(), endpoint).await;

        assert!(connected.is_ok(), "{kind}: {:?}", connected.err());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_in_with_a_certificate_file_and_an_agent_key() {
    let (server, authority) = server_with_authority();
    let socket = server.path("agent");
    let _agent = SshAgent::start(&socket);
    let key = server.path("signed");
    keygen(&key, "rsa", &["-b", "2048"]);
    SshAgent::add(&socket, &key);
    sign(&authority, &key);
    fs::remove_file(&key).unwrap();
    fs::rename(with_suffix(&key, "-cert.pub"), server.path("c.pub")).unwrap();
    let text = format!("CertificateFile {}\n", server.path("c.pub").display());
    fs::write(server.path(".ssh/config"), text).unwrap();
    let mut options = server.options();
    options.agent = Some(socket);

    let connected = connect(options, server.endpoint()).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_in_with_a_certificate_from_the_agent() {
    let (server, authority) = server_with_authority();
    let socket = server.path("agent");
    let _agent = SshAgent::start(&socket);
    let key = server.path("signed");
    keygen(&key, "ed25519", &[]);
    sign(&authority, &key);
    // `ssh-add` also loads the certificate next to the key.
    SshAgent::add(&socket, &key);
    for suffix in ["", ".pub", "-cert.pub"] {
        fs::remove_file(with_suffix(&key, suffix)).unwrap();
    }
    let mut options = server.options();
    options.default_identities = Vec::new();
    options.agent = Some(socket);

    let connected = connect(options, server.endpoint()).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
}

#[tokio::test(flavor = "multi_thread")]
async fn closes_the_agent_connection_after_login() {
    let server = Server::start();
    let (socket, counted) = (server.path("agent"), server.path("counted"));
    let _agent = SshAgent::start(&socket);
    SshAgent::add(&socket, &server.path(".ssh/id_ed25519"));
    let (all, open) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    let listener = UnixListener::bind(&counted).unwrap();
    let counts = (Arc::clone(&all), Arc::clone(&open));
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            counts.0.fetch_add(1, Ordering::SeqCst);
            counts.1.fetch_add(1, Ordering::SeqCst);
            let (open, socket) = (Arc::clone(&counts.1), socket.clone());
            tokio::spawn(async move {
                let mut far = UnixStream::connect(socket).await.unwrap();
                let _ = copy_bidirectional(&mut near, &mut far).await;
                open.fetch_sub(1, Ordering::SeqCst);
            });
        }
    });
    let mut options = server.options();
    options.default_identities = Vec::new();
    options.agent = Some(counted);

    let connected = connect(options, server.endpoint()).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
    let all_ended = tokio::time::timeout(Duration::from_secs(60), async {
        while open.load(Ordering::SeqCst) > 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    });
    assert!(all_ended.await.is_ok(), "{open:?} are open");
    assert!(all.load(Ordering::SeqCst) > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn offers_the_configured_key_before_other_agent_keys() {
    let server = Server::with("MaxAuthTries 3");
    let socket = server.path("agent");
    let _agent = SshAgent::start(&socket);
    for index in 0..12 {
        let key = server.path(&format!("other-{index}"));
        keygen(&key, "ed25519", &[]);
        SshAgent::add(&socket, &key);
    }
    let right = server.path("right");
    keygen(&right, "ed25519", &[]);
    server.authorize(&right);
    SshAgent::add(&socket, &right);
    fs::remove_file(&right).unwrap();
    let mut options = server.options();
    options.agent = Some(socket);
    options.default_identities = Vec::new();

    let error = failed(connect(options.clone(), server.endpoint()).await);
    let text = format!("IdentityFile {}\n", right.display());
    fs::write(server.path(".ssh/config"), text).unwrap();
    let connected = connect(options, server.endpoint()).await;

    let ConnectError::TooManyAttempts { attempts, left, .. } = &error else {
        panic!("{error}");
    };
    assert_eq!((*attempts, *left), (3, 10), "{error}");
    assert!(
        error
            .to_string()
            .contains("Too many authentication failures")
    );
    assert!(error.hint().unwrap().contains("IdentitiesOnly"));
    assert!(!error.is_transient());
    assert!(connected.is_ok(), "{:?}", connected.err());
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_a_missing_agent() {
    let server = Server::start();
    let gone = server.path("agent");
    drop(SshAgent::start(&gone));
    for (socket, wanted) in [
        (gone.clone(), "only its socket is left"),
        (server.path("never"), "there is no agent at"),
    ] {
        let mut options = server.options();
        options.default_identities = Vec::new();
        options.agent = Some(socket);

        let error = failed(connect(options, server.endpoint()).await);

        let text = error.to_string();
        assert!(matches!(error, ConnectError::Agent { .. }), "{text}");
        assert!(text.contains(wanted), "{text}");
        assert!(error.hint().unwrap().contains("SSH_AUTH_SOCK"));
    }
    // Other keys are offered, but none is accepted.
    let mut options = server.options();
    options.agent = Some(gone.clone());
    let unknown_user = SshEndpoint {
        user: Some("nobody-of-this-machine".to_owned()),
        ..server.endpoint()
    };
    let error = failed(connect(options, unknown_user).await);
    assert!(matches!(error, ConnectError::Agent { .. }), "{error}");
    // If another key works, the missing agent is not an error.
    let mut options = server.options();
    options.agent = Some(gone);
    assert!(connect(options, server.endpoint()).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_an_agent_that_refuses_to_sign() {
    let server = Server::start();
    let socket = server.path("agent");
    let _agent = SshAgent::start(&socket);
    let key = server.path(".ssh/id_ed25519");
    SshAgent::confirm(&socket, &key);
    fs::remove_file(&key).unwrap();
    let mut options = server.options();
    options.agent = Some(socket);

    let error = failed(connect(options, server.endpoint()).await);

    assert!(error.to_string().contains("refuses to sign"), "{error}");
}

/// Always returns the same passphrase.
struct FixedPassphrase(&'static str);

#[async_trait]
impl AskPassphrase for FixedPassphrase {
    async fn ask(&self, _key: &Path, _again: bool) -> Option<SecretString> {
        Some(SecretString::from(self.0))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_in_with_an_encrypted_legacy_key() {
    let server = Server::start();
    let key = server.path("old");
    keygen(&key, "rsa", &["-b", "2048", "-m", "PEM"]);
    server.authorize(&key);
    let output = Command::new("openssl")
        .args([
            "rsa",
            "-traditional",
            "-aes256",
            "-passout",
            "pass:open sesame",
            "-in",
        ])
        .arg(&key)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    fs::write(&key, output.stdout).unwrap();
    let mut endpoint = server.endpoint();
    endpoint.key_path = Some(key);
    let mut options = server.options();
    options.passphrases = Arc::new(FixedPassphrase("open sesame"));
    let connector = SshConnector::new(options);

    let unprepared = connector.prepare(std::slice::from_ref(&endpoint)).await;
    let connected = connector.connect(&Endpoint::Ssh(endpoint)).await;

    assert!(unprepared.is_empty(), "{unprepared:?}");
    assert!(connected.is_ok(), "{:?}", connected.err());
}

/// Writes the P-256 key with a given private scalar in the OpenSSH format, and its public key.
fn write_p256_key(key: &Path, scalar: [u8; 32], passphrase: &str) {
    // An `ECPrivateKey` of RFC 5915. OpenSSL derives the public key.
    let header = b"\x30\x31\x02\x01\x01\x04\x20";
    let curve = b"\xa0\x0a\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07";
    let der = with_suffix(key, ".der");
    fs::write(&der, [&header[..], &scalar, curve].concat()).unwrap();
    let run = |command: &mut Command| {
        let output = command.arg(key).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        output.stdout
    };
    run(Command::new("openssl")
        .args(["ec", "-inform", "DER", "-in"])
        .arg(&der)
        .arg("-out"));
    let public = run(Command::new("ssh-keygen").args(["-y", "-f"]));
    fs::write(with_suffix(key, ".pub"), public).unwrap();
    run(Command::new("ssh-keygen").args(["-p", "-a", "1", "-N", passphrase, "-f"]));
}

/// OpenSSH omits the leading zero of the scalar, which shortens one in 512 of these keys.
#[tokio::test(flavor = "multi_thread")]
async fn logs_in_with_an_ecdsa_key_whose_scalar_is_short() {
    let server = Server::start();
    let mut scalar = [0x55; 32];
    scalar[0] = 0;
    for (name, passphrase) in [("plain", ""), ("encrypted", "open sesame")] {
        let key = server.path(name);
        write_p256_key(&key, scalar, passphrase);
        server.authorize(&key);
        let mut endpoint = server.endpoint();
        endpoint.key_path = Some(key);
        let mut options = server.options();
        options.passphrases = Arc::new(FixedPassphrase(passphrase));
        let connector = SshConnector::new(options);

        let unprepared = connector.prepare(std::slice::from_ref(&endpoint)).await;
        let connected = connector.connect(&Endpoint::Ssh(endpoint)).await;

        assert!(unprepared.is_empty(), "{name}: {unprepared:?}");
        assert!(connected.is_ok(), "{name}: {:?}", connected.err());
    }
}

/// A server with configurable authentication methods. A real sshd would use the system's PAM.
#[derive(Clone)]
struct AuthServer {
    /// The remaining required methods, in order.
    wants: Arc<Mutex<Vec<MethodKind>>>,
    seen: Arc<AtomicUsize>,
}

impl AuthServer {
    fn step(&self, method: MethodKind, is_right: bool) -> Auth {
        let mut wants = self.wants.lock().unwrap();
        let is_wanted = wants.first() == Some(&method);
        if is_wanted && is_right {
            wants.remove(0);
            if wants.is_empty() {
                return Auth::Accept;
            }
        }
        Auth::Reject {
            proceed_with_methods: wants.first().map(|next| MethodSet::from(&[*next][..])),
            partial_success: is_wanted && is_right,
        }
    }
}

impl server::Handler for AuthServer {
    type Error = russh::Error;

    async fn auth_publickey(
        &mut self,
        _user: &str,
        _key: server::VerifiedPublicKey<'_>,
    ) -> Result<Auth, Self::Error> {
        Ok(self.step(MethodKind::PublicKey, true))
    }

    async fn auth_password(&mut self, _user: &str, password: &str) -> Result<Auth, Self::Error> {
        self.seen.fetch_add(1, Ordering::SeqCst);
        Ok(self.step(MethodKind::Password, password == "right"))
    }

    async fn auth_keyboard_interactive<'a>(
        &'a mut self,
        _user: &str,
        _submethods: &str,
        response: Option<Response<'a>>,
    ) -> Result<Auth, Self::Error> {
        let Some(response) = response else {
            return Ok(Auth::Partial {
                name: Cow::Borrowed(""),
                instructions: Cow::Borrowed(""),
                prompts: Cow::Borrowed(&[
                    (Cow::Borrowed("Password: "), false),
                    (Cow::Borrowed("Code\u{7}: "), true),
                ]),
            });
        };
        let answers: Vec<_> = response.collect();
        let is_right = answers == ["right", "42"].map(bytes_of);
        Ok(self.step(MethodKind::KeyboardInteractive, is_right))
    }
}

fn bytes_of(text: &'static str) -> bytes::Bytes {
    bytes::Bytes::from_static(text.as_bytes())
}

/// Starts a server that requires the given methods. Returns its port and a password attempt count.
async fn auth_server(wants: &[MethodKind]) -> (u16, Arc<AtomicUsize>) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("host");
    keygen(&path, "ed25519", &[]);
    let key = russh::keys::load_secret_key(&path, None).unwrap();
    let mut config = server::Config::default();
    config.keys = vec![key];
    config.methods = MethodSet::from(&[wants[0]][..]);
    config.auth_rejection_time = Duration::ZERO;
    let config = Arc::new(config);
    let seen = Arc::new(AtomicUsize::new(0));
    let (wants, counted) = (wants.to_vec(), Arc::clone(&seen));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let auth_server = AuthServer {
                wants: Arc::new(Mutex::new(wants.clone())),
                seen: Arc::clone(&counted),
            };
            let config = Arc::clone(&config);
            tokio::spawn(async move {
                if let Ok(session) = server::run_stream(config, stream, auth_server).await {
                    let _ = session.await;
                }
            });
        }
    });
    (port, seen)
}

/// Answers prompts and records them.
struct Answers {
    passwords: Mutex<Vec<&'static str>>,
    questions: Mutex<Vec<String>>,
}

impl Answers {
    fn new(passwords: &[&'static str]) -> Arc<Self> {
        Arc::new(Self {
            passwords: Mutex::new(passwords.to_vec()),
            questions: Mutex::default(),
        })
    }
}

#[async_trait]
impl AskPassword for Answers {
    async fn ask(&self, question: &PasswordQuestion<'_>) -> Option<SecretString> {
        let text = question.prompt.unwrap_or("password").to_owned();
        self.questions.lock().unwrap().push(text);
        if question.prompt.is_some() {
            return Some(SecretString::from("42"));
        }
        let mut passwords = self.passwords.lock().unwrap();
        let next = (!passwords.is_empty()).then(|| passwords.remove(0))?;
        Some(SecretString::from(next))
    }
}

/// Returns the home directory, options and endpoint for a client without keys.
fn keyless_client(port: u16) -> (tempfile::TempDir, SshOptions, SshEndpoint) {
    let home = tempfile::tempdir().unwrap();
    let mut options = SshOptions::for_home(home.path(), Arc::new(std::time::SystemTime::now));
    options.config_files = vec![home.path().join("config")];
    options.global_known_hosts = Vec::new();
    let endpoint = SshEndpoint {
        address: "127.0.0.1".to_owned(),
        port: Some(port),
        user: Some("me".to_owned()),
        key_path: None,
        host_key: None,
        bastion: None,
    };
    (home, options, endpoint)
}

#[tokio::test(flavor = "multi_thread")]
async fn uses_a_password_only_if_enabled() {
    let (port, seen) = auth_server(&[MethodKind::Password]).await;
    let (home, mut options, endpoint) = keyless_client(port);

    let without = failed(connect(options.clone(), endpoint.clone()).await);
    options.passwords = Some(Arc::new(FixedPassword(SecretString::from("right"))));
    let with = connect(options.clone(), endpoint.clone()).await;
    let text = "PasswordAuthentication no\nKbdInteractiveAuthentication no\n";
    fs::write(home.path().join("config"), text).unwrap();
    let forbidden = failed(connect(options, endpoint).await);

    assert!(
        matches!(without, ConnectError::NoCredentials { .. }),
        "{without}"
    );
    assert!(with.is_ok(), "{:?}", with.err());
    assert!(
        matches!(forbidden, ConnectError::NoCredentials { .. }),
        "{forbidden}"
    );
    assert_eq!(seen.load(Ordering::SeqCst), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_password_is_neither_retried_nor_displayed() {
    let (port, seen) = auth_server(&[MethodKind::Password]).await;
    let (_home, mut options, endpoint) = keyless_client(port);
    options.passwords = Some(Arc::new(FixedPassword(SecretString::from("wrong-one"))));

    let error = failed(connect(options, endpoint).await);

    let text = format!("{error} {error:?}");
    assert!(matches!(error, ConnectError::Auth { .. }), "{text}");
    assert!(
        text.contains("a password") && !text.contains("wrong-one"),
        "{text}"
    );
    assert_eq!(seen.load(Ordering::SeqCst), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn prompts_for_a_password_before_the_run_and_caches_it() {
    let (port, _) = auth_server(&[MethodKind::Password]).await;
    let (_home, mut options, endpoint) = keyless_client(port);
    let answers = Answers::new(&["right"]);
    options.passwords = Some(Arc::clone(&answers) as Arc<dyn AskPassword>);
    let connector = SshConnector::new(options);

    let unprepared = connector.prepare(std::slice::from_ref(&endpoint)).await;
    let asked_before = answers.questions.lock().unwrap().len();
    for _ in 0..2 {
        let connected = connector.connect(&Endpoint::Ssh(endpoint.clone())).await;
        assert!(connected.is_ok(), "{:?}", connected.err());
    }

    assert!(unprepared.is_empty(), "{unprepared:?}");
    assert_eq!(asked_before, 1);
    assert_eq!(answers.questions.lock().unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn prompts_again_after_a_wrong_password() {
    let (port, seen) = auth_server(&[MethodKind::Password]).await;
    let (_home, mut options, endpoint) = keyless_client(port);
    options.passwords = Some(Answers::new(&["wrong", "right"]));

    let connected = connect(options, endpoint).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
    assert_eq!(seen.load(Ordering::SeqCst), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn forwards_server_prompts_after_partial_key_authentication() {
    let wants = [MethodKind::PublicKey, MethodKind::KeyboardInteractive];
    let (port, _) = auth_server(&wants).await;
    let (home, mut options, endpoint) = keyless_client(port);
    let key = home.path().join("key");
    keygen(&key, "ed25519", &[]);
    options.default_identities = vec![key];
    let only_key = failed(connect(options.clone(), endpoint.clone()).await);
    let answers = Answers::new(&["right"]);
    options.passwords = Some(Arc::clone(&answers) as Arc<dyn AskPassword>);

    let connected = connect(options, endpoint).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
    assert_eq!(*answers.questions.lock().unwrap(), ["password", "Code:"]);
    let text = only_key.to_string();
    assert!(text.contains("not enough"), "{text}");
    assert!(text.contains("keyboard-interactive"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_an_unanswered_prompt() {
    let (port, _) = auth_server(&[MethodKind::KeyboardInteractive]).await;
    let (_home, mut options, endpoint) = keyless_client(port);
    options.passwords = Some(Arc::new(FixedPassword(SecretString::from("right"))));

    let error = failed(connect(options, endpoint).await);

    assert!(
        error.to_string().contains("no answer to `Code:`"),
        "{error}"
    );
}
