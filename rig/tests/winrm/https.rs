//! HTTPS: certificates that are trusted, and others.

use rig::protocol::winrm::{WinRmEndpoint, WinRmTls};
use rig::{Connector as _, Endpoint};

use crate::certificate::Certificate;
use crate::peer::{Peer, Wants, connector, failure};

async fn start(certificate: Certificate) -> Peer {
    Peer::with(Wants {
        https: Some(certificate),
        has_basic: true,
        ..Wants::default()
    })
    .await
}

fn with_tls(peer: &Peer, tls: WinRmTls) -> WinRmEndpoint {
    WinRmEndpoint {
        tls,
        ..peer.endpoint()
    }
}

#[tokio::test]
async fn private_authorities_are_trusted_for_both_kinds_of_logins() {
    for certificate in [
        Certificate::signed(&["127.0.0.1"]),
        Certificate::self_signed(&["127.0.0.1"]),
    ] {
        let (_directory, path) = certificate.authority();
        let peer = start(certificate).await;
        for use_ntlm in [true, false] {
            let tls = WinRmTls {
                ca_path: Some(path.clone()),
                ..WinRmTls::default()
            };
            let endpoint = WinRmEndpoint {
                use_ntlm,
                ..with_tls(&peer, tls)
            };

            // The host wants logins to be bound to their TLS connection.
            let connected = connector().connect(&Endpoint::WinRm(endpoint)).await;

            assert!(connected.is_ok(), "{:?}", connected.err());
        }
    }
}

#[tokio::test]
async fn a_certificate_can_be_for_another_name() {
    let certificate = Certificate::signed(&["win-1.example"]);
    let (_directory, path) = certificate.authority();
    let peer = start(certificate).await;
    let tls = |server_name: Option<&str>| WinRmTls {
        ca_path: Some(path.clone()),
        server_name: server_name.map(str::to_owned),
        ..WinRmTls::default()
    };

    let wrong = failure(&connector(), with_tls(&peer, tls(None))).await;
    let right = with_tls(&peer, tls(Some("win-1.example")));
    let connected = connector().connect(&Endpoint::WinRm(right)).await;

    let hint = wrong.hint().unwrap_or_default();
    assert!(hint.contains("tlsServerName"), "{wrong}; {hint}");
    assert!(connected.is_ok());
}

#[tokio::test]
async fn strangers_are_trusted_only_where_the_configuration_says_so() {
    let peer = start(Certificate::signed(&["127.0.0.1"])).await;
    let (_directory, other) = Certificate::signed(&["127.0.0.1"]).authority();
    let tls = WinRmTls {
        ca_path: Some(other),
        ..WinRmTls::default()
    };

    let error = failure(&connector(), with_tls(&peer, tls)).await;
    let insecure = WinRmTls {
        insecure: true,
        ..WinRmTls::default()
    };
    let insecure = Endpoint::WinRm(with_tls(&peer, insecure));
    let connected = connector().connect(&insecure).await;

    assert_eq!(error.class(), "certificate", "{error}");
    let hint = error.hint().unwrap_or_default();
    assert!(hint.contains("caCertPath"), "{hint}");
    assert!(connected.is_ok());
    // No password was sent to the stranger.
    assert_eq!(peer.count("login accepted"), 1);
}
