//! Tests for bastion hosts, proxies and host restarts.

use std::collections::BTreeMap;
use std::time::Duration;

use rig::protocol::ssh::SshConnector;
use rig::protocol::winrm::{Network, WinRmEndpoint};
use rig::{Connector as _, Endpoint};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::peer::{Peer, connector, connector_over, failure};
use crate::server::Server;

#[tokio::test]
#[ignore = "slow"]
async fn connects_through_a_bastion_host() {
    let bastion = Server::start();
    let peer = Peer::start().await;
    let ssh = SshConnector::new(bastion.options());
    let connector = connector_over(Network::new(ssh, &BTreeMap::new()));
    let endpoint = WinRmEndpoint {
        bastion: Some(Box::new(bastion.endpoint())),
        ..peer.endpoint()
    };

    let connection = connector.connect(&Endpoint::WinRm(endpoint)).await;

    let details = connection.map(|connection| connection.details()).unwrap();
    assert_eq!(details.through, ["127.0.0.1"]);
}

/// Starts a proxy that forwards all connections to port `to`, and returns the proxy's port.
async fn proxy(to: u16, answer: &'static str) -> u16 {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut asked = Vec::new();
            while !asked.ends_with(b"\r\n\r\n") {
                asked.push(stream.read_u8().await.unwrap());
            }
            let asked = String::from_utf8(asked).unwrap();
            // The client must leave name resolution to the proxy.
            assert!(asked.starts_with("CONNECT win-1.example:5985 "), "{asked}");
            assert!(asked.contains("Basic YW5uYTpzZWNyZXQ="), "{asked}");
            stream.write_all(answer.as_bytes()).await.unwrap();
            if answer.contains(" 200 ") {
                let mut host = TcpStream::connect(("127.0.0.1", to)).await.unwrap();
                tokio::spawn(async move { copy_bidirectional(&mut stream, &mut host).await });
            }
        }
    });
    port
}

fn through(port: u16) -> Network {
    let home = std::env::temp_dir();
    let clock = std::sync::Arc::new(std::time::SystemTime::now);
    let ssh = SshConnector::new(rig::protocol::ssh::SshOptions::for_home(&home, clock));
    let proxy = format!("http://anna:secret@127.0.0.1:{port}");
    Network::new(ssh, &BTreeMap::from([("HTTP_PROXY".to_owned(), proxy)]))
}

#[tokio::test]
async fn uses_the_proxy_from_the_environment() {
    let peer = Peer::start().await;
    let endpoint = WinRmEndpoint {
        address: "win-1.example".to_owned(),
        port: 5985,
        ..peer.endpoint()
    };
    let open = proxy(peer.port, "HTTP/1.1 200 OK\r\n\r\n").await;
    let closed = proxy(
        peer.port,
        "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n",
    )
    .await;

    let connector = connector_over(through(open));
    let connected = connector.connect(&Endpoint::WinRm(endpoint.clone())).await;
    let refused = failure(&connector_over(through(closed)), endpoint).await;

    assert!(connected.is_ok(), "{:?}", connected.err());
    assert_eq!(refused.class(), "proxy");
    assert!(!refused.to_string().contains("secret"), "{refused}");
}

/// Starts a relay to port `to` that drops all connections while `is_up` is false. Returns the
/// relay's port.
async fn interruptible_relay(to: u16, is_up: watch::Receiver<bool>) -> u16 {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut is_up = is_up.clone();
            tokio::spawn(async move {
                let mut host = TcpStream::connect(("127.0.0.1", to)).await.unwrap();
                tokio::select! {
                    _ = is_up.wait_for(|is_up| !is_up) => {}
                    _ = copy_bidirectional(&mut stream, &mut host) => {}
                }
            });
        }
    });
    port
}

#[tokio::test]
async fn a_host_restart_marks_the_connection_as_closed() {
    let peer = Peer::start().await;
    let (power, is_up) = watch::channel(true);
    let endpoint = WinRmEndpoint {
        port: interruptible_relay(peer.port, is_up).await,
        ..peer.endpoint()
    };
    let connection = connector().connect(&Endpoint::WinRm(endpoint)).await;
    let connection = connection.unwrap_or_else(|error| panic!("{error}"));

    power.send_replace(false);
    // Each open relay connection holds a receiver, and the listener holds one more.
    while power.receiver_count() > 1 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let started = connection.exec("hostname").await;

    // The connection must be marked as closed, or the next command would reuse it and fail.
    assert!(started.is_err());
    assert!(!connection.is_open());
}
