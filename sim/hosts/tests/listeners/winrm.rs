//! Tests the WinRM service of simulated hosts with `rig`, over real sockets.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::SystemTime;

use fleet::HostId;
use fleet::listener::Pace;
use rig::connection::Process;
use rig::protocol::ssh::{SshConnector, SshOptions};
use rig::protocol::winrm::{Network, WinRmConnector, WinRmEndpoint, WinRmOptions, WinRmTls};
use rig::{Connection, Connector as _, Endpoint, ExitStatus};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::setup::{Plan, SOON, Setup};

const PASSWORD: &str = "open sesame";

fn open(pace: Pace) -> Setup {
    Setup::with(Plan {
        os: "windows-2022",
        pace,
        prepare: Box::new(|fleet| fleet.set_password(HostId(0), PASSWORD).unwrap()),
        ..Plan::default()
    })
}

async fn connect(setup: &Setup) -> Arc<dyn Connection> {
    let address = setup.listeners.opened()[0].win_rm.unwrap();
    let clock = Arc::new(SystemTime::now);
    let ssh = SshConnector::new(SshOptions::for_home(&setup.path(""), clock.clone()));
    let network = Arc::new(Network::new(ssh, &BTreeMap::new()));
    let endpoint = WinRmEndpoint {
        address: address.ip().to_string(),
        port: address.port(),
        user: setup.fleet.host(HostId(0), |host| host.login.clone()),
        password: Some(PASSWORD.into()),
        use_ntlm: Some(true),
        use_https: false,
        tls: WinRmTls::default(),
        bastion: None,
    };
    let connector = WinRmConnector::new(WinRmOptions::new(network, clock));
    let connected = connector.connect(&Endpoint::WinRm(endpoint)).await;
    connected.unwrap()
}

async fn run(connection: &dyn Connection, line: &str) -> (String, ExitStatus) {
    let process = connection.exec(line).await.unwrap();
    let Process {
        mut stdin,
        mut stdout,
        exit,
        ..
    } = process;
    stdin.shutdown().await.unwrap();
    let mut said = String::new();
    stdout.read_to_string(&mut said).await.unwrap();
    (said, exit.await.unwrap())
}

#[test]
fn commands_run_at_every_pace() {
    for pace in [Pace::Real, Pace::Scaled(10), Pace::Instant] {
        let setup = open(pace);

        let ended = setup.runtime.block_on(async {
            let connection = connect(&setup).await;
            let ended = tokio::time::timeout(SOON, run(&*connection, "hostname")).await;
            connection.close().await;
            ended
        });

        let (said, status) = ended.unwrap();
        assert_eq!(
            (said.trim(), status),
            ("m1", ExitStatus::Code(0)),
            "{pace:?}"
        );
    }
}
