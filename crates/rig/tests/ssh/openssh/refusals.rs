//! Tests that both clients show why a server refuses a login, and which setting to change.

use std::fs;

use rig::ConnectError;
use rig::connection::SshEndpoint;

use super::Client;
use crate::server::{Server, connect, failed, user};

const REASON: &str = "Closed for storage work until noon";

/// Returns the errors of the built-in client and of `ssh`.
async fn refusals(server: &Server) -> [ConnectError; 2] {
    let client = Client::of(server);
    [
        failed(connect(server.options(), server.endpoint()).await),
        client.failed(client.endpoint()).await,
    ]
}

/// Like [`refusals`], with the server as its own bastion.
async fn refusals_of_bastion(server: &Server) -> [ConnectError; 2] {
    let behind = SshEndpoint {
        bastion: Some(Box::new(server.endpoint())),
        ..server.endpoint()
    };
    let client = Client::of(server);
    client.configure(&format!(
        "Host gate\n HostName 127.0.0.1\n Port {}\n User {}\n StrictHostKeyChecking accept-new\n BatchMode yes",
        server.port,
        user()
    ));
    let jumping = client.endpoint_with(&[("ProxyJump", "gate")]);
    [
        failed(connect(server.options(), behind).await),
        client.failed(jumping).await,
    ]
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root"]
async fn an_account_that_pam_denies_gets_the_reason_of_the_server() {
    let mut server = Server::start();
    server.deny_accounts(REASON);

    let errors = [refusals(&server).await, refusals_of_bastion(&server).await];

    for error in errors.iter().flatten() {
        assert!(format!("{error:?}").contains(REASON), "{error:?}");
        assert!(error.hint().unwrap().contains("nologin"), "{error:?}");
        assert!(error.is_transient(), "a booting host denies logins, too");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_user_gets_the_banner_and_a_hint_about_the_user() {
    let mut server = Server::start();
    let banner = server.path("banner");
    fs::write(&banner, REASON).unwrap();
    server.restart_with(&format!("DenyUsers *\nBanner {}", banner.display()));

    for error in refusals(&server).await {
        assert!(error.to_string().contains(REASON), "{error}");
        assert!(
            error.hint().unwrap().contains("`user` of this host"),
            "{error}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_of_the_bastion_points_to_its_own_settings() {
    let server = Server::with("DenyUsers *");

    for error in refusals_of_bastion(&server).await {
        let hint = error.hint().unwrap();
        assert!(
            hint.contains("of the bastion") && !hint.contains("this host"),
            "{hint}"
        );
    }
}
