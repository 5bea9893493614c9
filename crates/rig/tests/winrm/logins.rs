//! Tests for basic and NTLM authentication, and for the prevention of account lockout.

use rig::protocol::winrm::WinRmError;
use rig::{ConnectError, Connector as _, Endpoint};
use secrecy::SecretString;

use crate::peer::{Peer, PeerSettings, connector, failure};

#[tokio::test]
async fn logs_in_with_ntlm_on_a_host_with_default_settings() {
    let peer = Peer::start().await;

    let connection = peer.connect().await;

    assert_eq!(peer.count("shell made"), 1);
    let details = connection.details();
    assert_eq!(details.credential.as_deref(), Some("password (NTLM)"));
    connection.close().await;
    peer.expect("shell deleted").await;
}

#[tokio::test]
async fn basic_authentication_fails_unless_the_host_allows_it() {
    let open = PeerSettings {
        has_basic: true,
        allows_unencrypted: true,
        ..PeerSettings::default()
    };
    let strict = PeerSettings {
        has_basic: true,
        ..PeerSettings::default()
    };
    let basic = |peer: &Peer| {
        let mut endpoint = peer.endpoint();
        endpoint.use_ntlm = Some(false);
        endpoint
    };
    let peer = Peer::with(open).await;
    let connected = connector().connect(&Endpoint::WinRm(basic(&peer))).await;
    assert!(connected.is_ok());

    let peer = Peer::with(strict).await;
    let unencrypted = failure(&connector(), basic(&peer)).await;
    let peer = Peer::start().await;
    let no_basic = failure(&connector(), basic(&peer)).await;
    assert_eq!(peer.count("login refused"), 0);

    assert_eq!(unencrypted.class(), "encryption", "{unencrypted}");
    assert_eq!(no_basic.class(), "login-kind", "{no_basic}");
    let hint = no_basic.hint().unwrap_or_default();
    assert!(hint.contains("useNTLM: true"), "{hint}");
}

#[tokio::test]
async fn the_default_is_ntlm() {
    let peer = Peer::start().await;
    let mut endpoint = peer.endpoint();
    endpoint.use_ntlm = None;

    let connected = connector().connect(&Endpoint::WinRm(endpoint)).await;

    assert!(connected.is_ok());
}

#[tokio::test]
async fn wrong_password_is_sent_to_only_one_host() {
    let peers = [
        Peer::start().await,
        Peer::start().await,
        Peer::start().await,
    ];
    let connector = connector();
    let tries = peers.iter().map(|peer| {
        let mut endpoint = peer.endpoint();
        endpoint.password = Some(SecretString::from("wrong"));
        failure(&connector, endpoint)
    });

    let errors = futures_util::future::join_all(tries).await;

    let refused: usize = peers.iter().map(|peer| peer.count("login refused")).sum();
    assert_eq!(refused, 1);
    assert!(errors.iter().all(|error| !error.is_transient()));
    let is_first =
        |error: &&ConnectError| matches!(error, ConnectError::WinRm(WinRmError::Login { .. }));
    assert_eq!(errors.iter().filter(is_first).count(), 1);
}

#[tokio::test]
async fn suggests_quickconfig_if_the_host_has_no_listener() {
    let peer = Peer::start().await;
    let mut endpoint = peer.endpoint();
    let closed = crate::port::ReservedPort::new();
    endpoint.port = closed.number;

    let error = failure(&connector(), endpoint).await;

    assert!(error.is_transient());
    let hint = error.hint().unwrap_or_default();
    assert!(hint.contains("winrm quickconfig"), "{hint}");
}

#[tokio::test]
async fn suggests_fixes_for_locked_accounts_and_missing_rights() {
    let peer = Peer::simulated(PeerSettings::default()).await;

    for (user, class, command) in [
        ("locked", "login", "`net user locked /active:yes`"),
        (
            "guest",
            "access-denied",
            "`net localgroup Administrators guest /add`",
        ),
    ] {
        let mut endpoint = peer.endpoint();
        endpoint.user = format!("WIN-1\\{user}");
        let error = failure(&connector(), endpoint).await;

        assert_eq!(error.class(), class, "{error}");
        let hint = error.hint().unwrap_or_default();
        assert!(hint.contains(command), "{hint}");
    }
}
