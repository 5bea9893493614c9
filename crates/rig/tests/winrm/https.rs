//! Tests for server certificate verification.

use rig::protocol::winrm::{WinRmEndpoint, WinRmTls};
use rig::{Connector as _, Endpoint};

use crate::certificate::Certificate;
use crate::peer::{Peer, PeerSettings, connector, failure};

async fn start(certificate: Certificate) -> Peer {
    Peer::with(PeerSettings {
        https: Some(certificate),
        has_basic: true,
        ..PeerSettings::default()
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
async fn trusts_a_private_ca_with_basic_and_ntlm_authentication() {
    for certificate in [
        Certificate::signed(&["127.0.0.1"]),
        Certificate::self_signed(&["127.0.0.1"]),
    ] {
        let (_directory, path) = certificate.authority();
        let peer = start(certificate).await;
        for use_ntlm in [None, Some(true), Some(false)] {
            let tls = WinRmTls {
                ca_path: Some(path.clone()),
                ..WinRmTls::default()
            };
            let endpoint = WinRmEndpoint {
                use_ntlm,
                ..with_tls(&peer, tls)
            };

            // The host requires TLS channel binding.
            let connected = connector().connect(&Endpoint::WinRm(endpoint)).await;

            assert!(connected.is_ok(), "{:?}", connected.err());
        }
    }
}

#[tokio::test]
async fn tls_server_name_overrides_the_address_for_verification() {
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
async fn accepts_an_untrusted_certificate_only_in_insecure_mode() {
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
    // No password was sent to the untrusted server.
    assert_eq!(peer.count("login accepted"), 1);
}
