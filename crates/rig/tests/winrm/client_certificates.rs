//! Tests for client certificate authentication.

use std::io;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rig::protocol::winrm::{WinRmEndpoint, WinRmTls};
use rig::{Connector as _, Endpoint};
use rustls::SupportedProtocolVersion;
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::version::{TLS12, TLS13};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::server::TlsStream;

use crate::certificate::Certificate;
use crate::peer::{PASSWORD, Peer, PeerSettings, USER, connector, failure};

const MUTUAL: &str = "http://schemas.dmtf.org/wbem/wsman/1/wsman/secprofile/https/mutual";

/// A TLS listener in front of a host. Like Windows, it maps client certificates to an account and
/// its password.
struct Listener {
    peer: Peer,
    port: u16,
    directory: TempDir,
}

impl Listener {
    async fn start(
        version: &'static SupportedProtocolVersion,
        clients: Arc<dyn ClientCertVerifier>,
        mapped_password: &'static str,
    ) -> Self {
        let peer = Peer::with(PeerSettings {
            has_basic: true,
            allows_unencrypted: true,
            ..PeerSettings::default()
        })
        .await;
        let own = Certificate::signed(&["127.0.0.1"]);
        let (directory, _) = own.authority();
        let acceptor = own.acceptor_with(&[version], clients);
        let socket = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let (port, behind) = (socket.local_addr().unwrap().port(), peer.port);
        tokio::spawn(async move {
            while let Ok((stream, _)) = socket.accept().await {
                let accepting = acceptor.accept(stream).into_fallible();
                tokio::spawn(async move {
                    match accepting.await {
                        Ok(stream) => forward(stream, behind, mapped_password).await,
                        // Closing with unread input would reset the connection before the client
                        // has read the alert.
                        Err((_, mut stream)) => stream.read_to_end(&mut Vec::new()).await.map(drop),
                    }
                });
            }
        });
        Self {
            peer,
            port,
            directory,
        }
    }

    /// Returns an endpoint with the given certificate and key, and no password.
    fn endpoint(&self, (certificate, key): (String, String)) -> WinRmEndpoint {
        let path = |name: &str| self.directory.path().join(name);
        std::fs::write(path("client.pem"), certificate).unwrap();
        std::fs::write(path("client.key"), key).unwrap();
        WinRmEndpoint {
            port: self.port,
            password: None,
            use_ntlm: Some(false),
            use_https: true,
            tls: WinRmTls {
                ca_path: Some(path("ca.pem")),
                client_certificate: Some(path("client.pem")),
                client_key: Some(path("client.key")),
                ..WinRmTls::default()
            },
            ..self.peer.endpoint()
        }
    }
}

/// Forwards requests, and adds the account's credentials to requests that select certificate
/// authentication.
async fn forward(client: TlsStream<TcpStream>, port: u16, password: &str) -> io::Result<()> {
    let login = STANDARD.encode(format!("{USER}:{password}"));
    let (requests, mut to_client) = tokio::io::split(client);
    let host = TcpStream::connect(("127.0.0.1", port)).await?;
    let (mut answers, mut to_host) = host.into_split();
    tokio::spawn(async move { tokio::io::copy(&mut answers, &mut to_client).await });
    let mut requests = BufReader::new(requests);
    let (mut line, mut head, mut length) = (String::new(), String::new(), 0);
    while requests.read_line(&mut line).await? > 0 {
        match line.trim_end().split_once(": ") {
            Some(("authorization", MUTUAL)) => line = format!("authorization: Basic {login}\r\n"),
            Some(("authorization", _)) => line.clear(),
            Some(("content-length", value)) => length = value.parse().unwrap(),
            _ => {}
        }
        head.push_str(&line);
        if line == "\r\n" {
            let mut request = std::mem::take(&mut head).into_bytes();
            (&mut requests)
                .take(length)
                .read_to_end(&mut request)
                .await?;
            to_host.write_all(&request).await?;
        }
        line.clear();
    }
    Ok(())
}

fn client() -> Certificate {
    Certificate::signed(&["launchpad.example"])
}

#[tokio::test]
async fn authenticates_every_connection_with_the_client_certificate() {
    for version in [&TLS12, &TLS13] {
        let client = client();
        let listener = Listener::start(version, client.verifier(), PASSWORD).await;
        let endpoint = Endpoint::WinRm(listener.endpoint(client.pem()));
        let connector = connector();

        // Connect twice, because the second connection might resume the first TLS session.
        for _ in 0..2 {
            let connection = connector.connect(&endpoint).await.unwrap();
            let mut process = connection.exec("say hello").await.unwrap();
            let mut said = String::new();
            process.stdout.read_to_string(&mut said).await.unwrap();

            assert_eq!(said, "hello", "{version:?}");
            let credential = connection.details().credential;
            assert_eq!(credential.as_deref(), Some("client certificate"));
        }
    }
}

#[tokio::test]
async fn a_new_connection_uses_a_replaced_certificate() {
    let (old, new) = (client(), client());
    let listener = Listener::start(&TLS13, new.verifier(), PASSWORD).await;
    let connector = connector();
    failure(&connector, listener.endpoint(old.pem())).await;

    let replaced = Endpoint::WinRm(listener.endpoint(new.pem()));
    let connected = connector.connect(&replaced).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
}

#[tokio::test]
async fn the_certificate_overrides_password_and_ntlm_even_in_insecure_mode() {
    let client = client();
    let listener = Listener::start(&TLS13, client.verifier(), PASSWORD).await;
    let mut endpoint = listener.endpoint(client.pem());
    (endpoint.password, endpoint.use_ntlm) = (Some("wrong".into()), Some(true));
    (endpoint.tls.ca_path, endpoint.tls.insecure) = (None, true);

    let connected = connector().connect(&Endpoint::WinRm(endpoint)).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
}

#[tokio::test]
async fn suggests_netsh_if_the_handshake_requests_no_certificate() {
    for version in [&TLS12, &TLS13] {
        let clients = WebPkiClientVerifier::no_client_auth();
        let listener = Listener::start(version, clients, PASSWORD).await;

        let error = failure(&connector(), listener.endpoint(client().pem())).await;

        assert_eq!(error.class(), "login-kind", "{error}");
        assert!(!error.is_transient());
        let hint = error.hint().unwrap_or_default();
        let command = format!("netsh http update sslcert ipport=0.0.0.0:{}", listener.port);
        assert!(hint.contains(&command), "{hint}");
        assert!(hint.contains("clientcertnegotiation=enable"), "{hint}");
        assert_eq!(listener.peer.happened("login"), [""; 0]);
    }
}

#[tokio::test]
async fn a_rejected_certificate_is_not_retried() {
    let (known, unknown) = (client(), client());
    for (version, client, mapped_password, reason) in [
        (&TLS12, &unknown, PASSWORD, "TLS alert"),
        (&TLS13, &unknown, PASSWORD, "TLS alert"),
        (&TLS13, &known, "outdated", "HTTP status 401"),
    ] {
        let listener = Listener::start(version, known.verifier(), mapped_password).await;

        let error = failure(&connector(), listener.endpoint(client.pem())).await;

        let expected = format!("rejected the client certificate: {reason}");
        assert!(
            error.to_string().contains(&expected),
            "{version:?}: {error}"
        );
        assert!(!error.is_transient());
    }
}

#[tokio::test]
async fn reports_unusable_files_before_connecting() {
    let listener = Listener::start(&TLS13, client().verifier(), PASSWORD).await;
    let ((certificate, key), (_, other_key)) = (client().pem(), client().pem());
    let encrypted = key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
    let damaged = key.replace("KEY-----\n", "KEY\n");
    for (certificate, key, file, reason) in [
        (&key, &key, "client.pem", "it contains no certificate"),
        (
            &certificate,
            &encrypted,
            "client.key",
            "it contains no unencrypted private key",
        ),
        (
            &certificate,
            &damaged,
            "client.key",
            "it is encrypted, or its PEM format is damaged",
        ),
        (
            &certificate,
            &other_key,
            "client.key",
            "it is not the key of",
        ),
    ] {
        let endpoint = listener.endpoint((certificate.clone(), key.clone()));

        let found = connector().prepare(&[endpoint]);

        let message = found[0].error.to_string();
        let expected = format!("{file}` for the login with a client certificate: {reason}");
        assert!(message.contains(&expected), "{message}");
    }
}
