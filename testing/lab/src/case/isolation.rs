//! Hosts and their containers cannot reach anything outside the lab's network, and find that out at once.
//!
//! The only destinations are a second network of this machine's engine, and a server in it.

use std::net::Ipv4Addr;

use anyhow::{Context, Result};

use super::TestContext;
use crate::command::Cmd;
use crate::lab::PREFIX;
use crate::lab::services::{REPOSITORIES, wait_repository};

/// The second network.
pub(super) const OUTSIDE: &str = "10.78.0.0/29";
/// The address of this machine in the second network. Packets for it are delivered locally.
const MACHINE: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 1);
/// The address of the server. Packets for it are forwarded.
const SERVER: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 2);

/// Runs busybox with the network of the host, and with that of an ordinary container.
const SENDERS: [(&str, &str); 2] = [("m1", "host"), ("a container of m1", "bridge")];

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    start_server(test).await?;
    let listener = tokio::net::TcpListener::bind((MACHINE, 0)).await;
    let listener = listener.context("cannot listen in the second network")?;
    let targets = [listener.local_addr()?, (SERVER, 443).into()];
    let host = test.lab.host("m1")?.clone();
    host.sh("docker pull mirantis/busybox:1").await?;
    test.moment("before-sending").await?;

    for (sender, network) in SENDERS {
        let send = async |command: String| {
            let script = format!(
                "docker run --rm --network {network} mirantis/busybox:1 sh -c '{command}' 2>&1 || :"
            );
            anyhow::Ok(host.sh(&script).await?.stdout)
        };
        for target in targets {
            // A dropped packet would give a timeout instead.
            let said = send(format!(
                "nc -w 10 {} {} -e true",
                target.ip(),
                target.port()
            ))
            .await?;
            test.check(said.contains("Connection refused"), || {
                format!("the connection from {sender} to {target} was not refused: {said}")
            });
        }
        // The server has no DNS, so only the lab's name server can answer.
        let said = send(format!("nslookup -type=a nosuch.invalid {SERVER}")).await?;
        test.check_contains(&said, "NXDOMAIN");
        let said = send(format!(
            "nc -w 10 {REPOSITORIES} 80 -e echo; echo status $?"
        ))
        .await?;
        test.check_contains(&said, "status 0");
    }
    let routes = host.sh("ip -6 route show default").await?;
    test.check_equal("the default routes of m1 for IPv6", routes.text(), "");
    remove_server().await
}

/// Starts a web server outside the lab's network, and waits until this machine can reach it.
async fn start_server(test: &TestContext) -> Result<()> {
    let name = server_name();
    Cmd::new("docker")
        .args([
            "network", "create", "--label", PREFIX, "--subnet", OUTSIDE, &name,
        ])
        .run()
        .await?;
    let images = &test.lab.images;
    Cmd::new("docker")
        .args(["run", "--detach", "--label", PREFIX, "--name", &name])
        .args(["--network", &name, "--ip", &SERVER.to_string()])
        .args(["-v", &format!("{}:/tls:ro", images.keys.tls().display())])
        .args([images.services.as_str(), "nginx"])
        .run()
        .await?;
    wait_repository(SERVER).await
}

async fn remove_server() -> Result<()> {
    for words in [["rm", "--force"], ["network", "rm"]] {
        Cmd::new("docker")
            .args(words)
            .arg(server_name())
            .run()
            .await?;
    }
    Ok(())
}

fn server_name() -> String {
    format!("{PREFIX}-outside")
}
