//! Tests ssh_config handling, login and connection errors with the system's `ssh`.

use std::fs;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use rig::connection::OpenSshEndpoint;
use rig::protocol::openssh::{AskPrompt, OpenSshConnector, PromptHandler};
use rig::{ConnectError, Connector as _, Endpoint, ExitStatus};
use secrecy::SecretString;

use super::{Client, status};
use crate::port::ReservedPort;
use crate::server::{Server, keygen, user};

/// Panics if prompted. The test's askpass program provides the answer itself.
struct PanicOnPrompt;

#[async_trait]
impl AskPrompt for PanicOnPrompt {
    async fn ask(&self, question: &str) -> Option<SecretString> {
        panic!("{question}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cleans_up_after_a_cancelled_connect() {
    let silent = tokio::net::TcpListener::bind(("127.0.0.1", 0))
        .await
        .unwrap();
    let server = Server::start();
    let client = Client::of(&server);
    let mut endpoint = client.endpoint();
    endpoint.port = Some(silent.local_addr().unwrap().port());

    let connector = OpenSshConnector::new(client.options());
    let endpoint = Endpoint::OpenSsh(endpoint);
    let _accepted = tokio::select! {
        _ = connector.connect(&endpoint) => panic!("the attempt ended by itself"),
        accepted = silent.accept() => accepted.unwrap(),
    };

    drop(connector);
    client.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn honours_aliases_and_match_blocks_in_ssh_config() {
    let server = Server::start();
    let client = Client::of(&server);
    client.configure(&format!(
        "Match originalhost web exec \"true\"\n  HostName 127.0.0.1\n  Port {}\n  User {}\n  \
         RemoteCommand tmux attach\n  RequestTTY force\n  ControlMaster auto\n  ControlPersist yes\n  \
         ControlPath {}/own\n  LogLevel QUIET\n",
        server.port,
        user(),
        client.server.dir.path().display(),
    ));
    let endpoint = OpenSshEndpoint {
        address: "web".to_owned(),
        port: None,
        user: None,
        ..client.endpoint()
    };

    let connection = client.connect_to(endpoint).await.unwrap();

    assert_eq!(status(&connection, "exit 5").await, ExitStatus::Code(5));
    assert!(!server.path("own").exists(), "the user's socket is theirs");
    drop(connection);
    client.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reuses_an_existing_master_if_control_path_is_set() {
    let server = Server::start();
    let client = Client::of(&server);
    let own = client.connect().await;
    let place = fs::read_dir(client.places.path()).unwrap().next();
    let mut files = fs::read_dir(place.unwrap().unwrap().path()).unwrap();
    let socket = files.find_map(|file| {
        let file = file.unwrap();
        file.file_type().unwrap().is_socket().then(|| file.path())
    });
    let socket = socket.unwrap();
    let socket = socket.to_str().unwrap();
    let endpoint = client.endpoint_with(&[("controlpath", socket)]);

    let connection = client.connect_to(endpoint).await.unwrap();

    assert_eq!(status(&connection, "exit 5").await, ExitStatus::Code(5));
    assert_eq!(client.masters(), 1);
    connection.close().await;
    assert!(own.is_open(), "what is not ours stays");
    assert_eq!(status(&own, "exit 6").await, ExitStatus::Code(6));
}

#[tokio::test(flavor = "multi_thread")]
async fn connects_to_an_ipv6_address() {
    let server = Server::with("ListenAddress ::1");
    if !Path::new("/proc/net/if_inet6").exists() {
        return;
    }
    let client = Client::of(&server);
    let endpoint = OpenSshEndpoint {
        address: "::1".to_owned(),
        ..client.endpoint()
    };

    let connection = client.connect_to(endpoint).await.unwrap();

    assert_eq!(status(&connection, "exit 5").await, ExitStatus::Code(5));
}

#[tokio::test(flavor = "multi_thread")]
async fn connects_through_a_proxy_jump() {
    let server = Server::start();
    let gate = Server::start();
    let client = Client::of(&server);
    let key = gate.path(".ssh/id_ed25519");
    client.configure(&format!(
        "Host gate\n  HostName 127.0.0.1\n  Port {}\n  User {}\n  IdentityFile {}\n  \
         StrictHostKeyChecking accept-new\n\
         Host 127.0.0.1\n  ProxyJump gate\n",
        gate.port,
        user(),
        key.display()
    ));
    // Match on the original name, or the jump host would be routed through itself.
    client.configure(
        &fs::read_to_string(client.config())
            .unwrap()
            .replace("Host 127.0.0.1\n", "Match originalhost 127.0.0.1\n"),
    );

    let connection = client.connect().await;
    assert_eq!(status(&connection, "exit 5").await, ExitStatus::Code(5));
    drop(connection);
    client.assert_nothing_is_left().await;

    fs::write(gate.path("authorized"), "").unwrap();
    let error = client.failed(client.endpoint()).await;
    assert!(matches!(error, ConnectError::Bastion { .. }), "{error}");
    let cause = std::error::Error::source(&error).unwrap().to_string();
    assert!(cause.contains("accepts none of the keys"), "{cause}");
}

#[tokio::test(flavor = "multi_thread")]
async fn classifies_login_failures() {
    let server = Server::start();
    let client = Client::of(&server);
    let stranger = server.path("stranger");
    keygen(&stranger, "ed25519", &[]);
    let denied = OpenSshEndpoint {
        key_path: Some(stranger),
        ..client.endpoint()
    };
    client.configure_without_key();
    let missing = OpenSshEndpoint {
        key_path: Some(server.path("missing")),
        ..client.endpoint()
    };

    let denied = client.failed(denied).await;
    let missing = client.failed(missing).await;

    let text = denied.to_string();
    assert!(matches!(denied, ConnectError::Auth { .. }), "{text}");
    assert!(text.contains("stranger ED25519 SHA256:"), "{text}");
    assert!(text.contains("the server accepts publickey"), "{text}");
    assert!(!denied.is_transient() && denied.hint().is_some());
    assert!(matches!(missing, ConnectError::KeyFile { .. }), "{missing}");
    client.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn accepts_new_host_keys_by_default_and_rejects_changed_keys() {
    let mut server = Server::start();
    for (option, line) in [("yes", ""), ("ask", ""), ("", "yes"), ("", "ask")] {
        let client = Client::of(&server);
        let mut endpoint = client.endpoint();
        if !option.is_empty() {
            endpoint = client.endpoint_with(&[("stricthostkeychecking", option)]);
        }
        if !line.is_empty() {
            client.configure(&format!("Host 127.*\n  StrictHostKeyChecking {line}\n"));
        }
        let strict = client.failed(endpoint).await;
        let text = strict.to_string();
        assert!(
            matches!(strict, ConnectError::HostKeyUnknown { .. }),
            "{text}"
        );
        assert!(text.contains("SHA256:"), "{text}");
    }
    for _ in 0..2 {
        let client = Client::of(&server);
        client.connect().await.close().await;
        let known = fs::read_to_string(server.path(".ssh/known_hosts")).unwrap();
        assert!(known.lines().count() <= 2, "{known}");
        assert!(known.contains(&format!("[127.0.0.1]:{} ", server.port)));
    }

    server.renew_host_keys();
    let client = Client::of(&server);
    let changed = client.failed(client.endpoint()).await;

    let text = changed.to_string();
    assert!(
        matches!(changed, ConnectError::HostKeyChanged { .. }),
        "{text}"
    );
    assert!(
        text.contains("SHA256:") && text.contains("known_hosts:"),
        "{text}"
    );
    assert!(!changed.is_transient());
}

#[tokio::test(flavor = "multi_thread")]
async fn classifies_network_and_configuration_failures() {
    let server = Server::start();
    let client = Client::of(&server);
    let closed = ReservedPort::new();
    let port = closed.number;
    let refused = OpenSshEndpoint {
        port: Some(port),
        ..client.endpoint()
    };
    let unknown = OpenSshEndpoint {
        address: "no-such-host.invalid".to_owned(),
        ..client.endpoint()
    };
    let no_config = OpenSshEndpoint {
        config_path: Some(server.path("nowhere")),
        ..client.endpoint()
    };

    let refused = client.failed(refused).await;
    let unknown = client.failed(unknown).await;
    let no_config = client.failed(no_config).await;
    let option = client.endpoint_with(&[("Nonsense", "1")]);
    let option = client.failed(option).await;
    let common = client.endpoint_with(&[("KexAlgorithms", "diffie-hellman-group1-sha1")]);
    let common = client.failed(common).await;
    client.configure("Host *\n  Nonsense yes\n");
    let line = client.failed(client.endpoint()).await;

    assert!(matches!(refused, ConnectError::Refused { .. }), "{refused}");
    assert!(matches!(unknown, ConnectError::Dns { .. }), "{unknown}");
    assert!(
        matches!(no_config, ConnectError::File { .. }),
        "{no_config}"
    );
    assert!(
        matches!(option, ConnectError::OpenSshOptions { .. }),
        "{option}"
    );
    assert!(
        matches!(
            common,
            ConnectError::NoCommonAlgorithm {
                what: "key exchange",
                ..
            }
        ),
        "{common}"
    );
    assert!(
        matches!(line, ConnectError::SshConfig { line: 2, .. }),
        "{line}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn early_disconnect_and_missing_banner_are_transient() {
    let server = Server::start();
    let client = Client::of(&server);
    let listen = || std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let (rude, silent) = (listen(), listen());
    let at = |listener: &std::net::TcpListener, options: &[(&str, &str)]| OpenSshEndpoint {
        port: Some(listener.local_addr().unwrap().port()),
        ..client.endpoint_with(options)
    };
    let (first, second) = (at(&rude, &[]), at(&silent, &[("ConnectTimeout", "1")]));
    let hang_up = std::thread::spawn(move || drop(rude.accept()));

    let hung_up = client.failed(first).await;
    let never = client.failed(second).await;

    hang_up.join().unwrap();
    assert!(
        matches!(hung_up, ConnectError::ResetBeforeAuth { .. }),
        "{hung_up}"
    );
    assert!(matches!(never, ConnectError::NoBanner { .. }), "{never}");
    assert!(hung_up.is_transient() && never.is_transient());
    client.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_ssh_binary_has_an_install_hint() {
    let server = Server::start();
    let client = Client::of(&server);
    let mut options = client.options();
    options.search_path = server.path("empty").into();

    let connector = OpenSshConnector::new(options);
    let endpoint = Endpoint::OpenSsh(client.endpoint());
    let error = connector.connect(&endpoint).await.err().unwrap();

    assert!(matches!(error, ConnectError::Program { .. }), "{error}");
    assert!(error.hint().unwrap().contains("openssh-client"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn concurrent_connections_stay_within_default_max_startups() {
    let server = Server::with("MaxStartups 10:30:100");
    let client = Client::of(&server);
    let connector = OpenSshConnector::new(client.options());

    let tasks: Vec<_> = (0..40)
        .map(|_| {
            let (connector, endpoint) = (connector.clone(), client.endpoint());
            tokio::spawn(async move { connector.connect(&Endpoint::OpenSsh(endpoint)).await })
        })
        .collect();
    let mut connections = Vec::new();
    for task in tasks {
        connections.push(task.await.unwrap().unwrap());
    }

    assert_eq!(client.masters(), 40);
    drop((connections, connector));
    client.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn prompts_for_a_passphrase_only_before_the_run() {
    let server = Server::start();
    let client = Client::of(&server);
    client.configure_without_key();
    let key = server.path("locked");
    keygen(&key, "ed25519", &["-N", "open sesame"]);
    server.authorize(&key);
    let endpoint = OpenSshEndpoint {
        key_path: Some(key),
        ..client.endpoint()
    };
    let program = server.path("askpass");
    let text = format!(
        "#!/bin/sh\necho \"$1\" >>{}\n[ -S \"$LAUNCHPAD_ASKPASS\" ] && echo 'open sesame'\n",
        server.path("asked").display()
    );
    fs::write(&program, text).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
    let mut options = client.options();
    let without_prompts = OpenSshConnector::new(options.clone());
    options.asking = Some(PromptHandler {
        program,
        ask: Arc::new(PanicOnPrompt),
    });
    let connector = OpenSshConnector::new(options);

    let unasked = without_prompts
        .connect(&Endpoint::OpenSsh(endpoint.clone()))
        .await;
    assert!(!server.path("asked").exists(), "a run asks nobody");
    let unprepared = connector.prepare(std::slice::from_ref(&endpoint)).await;

    let unasked = unasked.err().unwrap();
    assert!(unasked.to_string().contains("passphrase"), "{unasked}");
    assert!(unprepared.is_empty(), "{unprepared:?}");
    let connection = connector
        .connect(&Endpoint::OpenSsh(endpoint))
        .await
        .unwrap();
    assert_eq!(status(&connection, "exit 5").await, ExitStatus::Code(5));
    let asked = fs::read_to_string(server.path("asked")).unwrap();
    assert_eq!(asked.lines().count(), 1, "{asked}");
    assert!(asked.contains("passphrase"), "{asked}");
    drop((connection, connector, without_prompts));
    client.assert_nothing_is_left().await;
}
