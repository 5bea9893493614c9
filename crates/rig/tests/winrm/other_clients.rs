//! Tests third-party WinRM clients against `sim/winrm-host`.

use std::path::Path;

use tokio::process::Command;

use crate::certificate::Certificate;
use crate::peer::{PASSWORD, Peer, PeerSettings, python};

/// The combinations of client and authentication method to test.
const CLIENTS: &[(&str, &str)] = &[
    ("pywinrm", "basic"),
    ("pywinrm", "ntlm"),
    ("pypsrp", "basic"),
    ("pypsrp", "ntlm"),
    ("pypsrp", "negotiate"),
];

/// Runs a client, and returns its exit status and standard error.
async fn run(client: &str, login: &str, peer: &Peer, password: &str) -> (Option<i32>, String) {
    let script =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testing/lab/src/client/winrm_clients.py");
    let output = Command::new(python())
        .arg(script)
        .args([client, login, &peer.url(), password])
        .output()
        .await
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    (output.status.code(), said)
}

async fn succeed(peer: &Peer, clients: &[(&str, &str)]) {
    for (client, login) in clients {
        let (status, said) = run(client, login, peer, PASSWORD).await;

        assert_eq!(status, Some(0), "{client} with {login}: {said}");
    }
    assert_eq!(peer.count("shell made"), clients.len());
    assert_eq!(peer.count("shell deleted"), clients.len());
}

#[tokio::test]
#[ignore = "needs Python with pywinrm and pypsrp: `./dev clients winrm`"]
async fn other_clients_run_commands_with_default_server_settings() {
    let peer = Peer::simulated(PeerSettings::default()).await;

    let with_ntlm = CLIENTS.iter().filter(|(_, login)| *login != "basic");
    succeed(&peer, &with_ntlm.copied().collect::<Vec<_>>()).await;
}

#[tokio::test]
#[ignore = "needs Python with pywinrm and pypsrp: `./dev clients winrm`"]
async fn other_clients_run_commands_over_https() {
    // Over HTTPS, the server requires channel binding for NTLM.
    let peer = Peer::simulated(PeerSettings {
        https: Some(Certificate::signed(&["127.0.0.1"])),
        has_basic: true,
        ..PeerSettings::default()
    })
    .await;

    succeed(&peer, CLIENTS).await;
}

#[tokio::test]
#[ignore = "needs Python with pywinrm and pypsrp: `./dev clients winrm`"]
async fn other_clients_report_a_wrong_password() {
    let peer = Peer::simulated(PeerSettings {
        has_basic: true,
        allows_unencrypted: true,
        ..PeerSettings::default()
    })
    .await;

    for (client, login) in CLIENTS {
        let (status, said) = run(client, login, &peer, "wrong").await;

        assert_eq!(status, Some(3), "{client} with {login}: {said}");
    }
}
