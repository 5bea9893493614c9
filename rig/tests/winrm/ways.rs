//! Hosts behind bastion hosts and proxies, and hosts that restart.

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
async fn hosts_are_reached_through_a_bastion_host() {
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

/// Starts a proxy that leads everybody to one port; returns its own.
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
            // The name is the proxy's to resolve.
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
async fn proxies_of_the_environment_are_used() {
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

/// Leads connections to a port for as long as the host is up, and breaks all others; returns its own port.
async fn way_to_restarting(to: u16, is_up: watch::Receiver<bool>) -> u16 {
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
async fn a_host_that_restarts_has_to_be_connected_to_again() {
    let peer = Peer::start().await;
    let (power, is_up) = watch::channel(true);
    let endpoint = WinRmEndpoint {
        port: way_to_restarting(peer.port, is_up).await,
        ..peer.endpoint()
    };
    let connection = connector().connect(&Endpoint::WinRm(endpoint)).await;
    let connection = connection.unwrap_or_else(|error| panic!("{error}"));

    power.send_replace(false);
    // Each open connection of the relay has a receiver, and so has its listener.
    while power.receiver_count() > 1 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let started = connection.exec("hostname").await;

    // Otherwise the next command would use it as well, and fail without any patience.
    assert!(started.is_err());
    assert!(!connection.is_open());
}
