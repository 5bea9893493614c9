//! A simulated Windows host, with the vendor's servers, two registries and a swarm to join.

use std::sync::Arc;
use std::time::Duration;

use fleet::build::HostSpec;
use fleet::daemon::seam;
use fleet::files::{Content, Credentials};
use fleet::windows::{ENGINE_SERVICE, Feature, Service};
use fleet::{Fleet, HostId};
use rig::connection::SshEndpoint;
use rig::{Command, Endpoint, Host};
use tokio::runtime::Runtime;

use crate::powershell::worker::{self, Setup};

pub(crate) const ID: HostId = HostId(0);
pub(crate) const WORKER: &str = "10.77.1.11";
pub(crate) const MANAGER: &str = "10.77.1.1";
pub(crate) const REPOSITORY: &str = "https://repos.mirantis.com";
pub(crate) const REGISTRY: &str = "registry.lab:5000";
pub(crate) const PASSWORD: &str = "a'b\"c $HOME %PATH% `id` &|\u{e9}\u{4e16}";

/// The fleet, and the runtime that drives its virtual clock.
pub(crate) struct Simulated {
    pub(crate) fleet: Fleet,
    pub(crate) join_token: String,
    pub(crate) runtime: Runtime,
}

impl Simulated {
    pub(crate) fn new(setup: Setup) -> Self {
        let runtime = rehearsal::runtime().unwrap();
        let (fleet, join_token) = runtime.block_on(async {
            let fleet = fleet(setup);
            let manager = host(&fleet, MANAGER);
            let docker = |line: &str| manager.run(Command::change("docker").args(line.split(' ')));
            docker("swarm init").await.unwrap();
            let token = docker("swarm join-token -q worker").await.unwrap();
            (fleet, token.stdout_text().trim().to_owned())
        });
        Self {
            fleet,
            join_token,
            runtime,
        }
    }
}

fn fleet(setup: Setup) -> Fleet {
    let fleet = hosts::fleet(1, Duration::from_secs(1_795_000_000));
    for (name, address, has_engine) in [("w1", WORKER, setup.has_engine), ("m1", MANAGER, true)] {
        let mut spec = HostSpec::new(name, address.parse().unwrap());
        spec.login = "Administrator".to_owned();
        spec.profile = "windows-2022".to_owned();
        let id = fleet.add_host(&spec).unwrap();
        if has_engine {
            install_engine(&fleet, id, &engine_of("stable-25.0"));
            seam::start(&fleet, id, &[]).unwrap();
        }
    }
    fleet.host(ID, |host| {
        let windows = host.windows.as_mut().unwrap();
        (windows.shell, windows.is_administrator) = (setup.shell, setup.is_administrator);
    });
    for channel in ["stable-20.10", "stable-25.0"] {
        fleet.add_engine_repository(REPOSITORY, channel);
    }
    fleet.add_registry("docker.io");
    fleet.add_private_registry(REGISTRY, "robot$ci", PASSWORD);
    for domain in ["docker.io", REGISTRY] {
        fleet.add_bare_image(&[&format!("{domain}/team/app-win:1")], "app");
    }
    fleet
}

/// Returns the engine version that a channel provides.
pub(crate) fn engine_of(channel: &str) -> String {
    fleet::outside::versions_of(channel).0
}

/// Installs the engine's executables and service on a host. The caller must start the engine.
pub(crate) fn install_engine(fleet: &Fleet, id: HostId, version: &str) {
    for name in ["docker", "dockerd"] {
        let directory = "/C:/Program Files/Docker";
        let program = Content::Program(name.into());
        write(fleet, id, directory, &format!("{name}.exe"), program);
    }
    fleet.host(id, |host| {
        let windows = host.windows.as_mut().unwrap();
        let service = Service {
            display_name: "Docker Engine".to_owned(),
            is_running: true,
            is_automatic: true,
        };
        windows.services.insert(ENGINE_SERVICE.to_owned(), service);
        (windows.engine, windows.containers) = (Some(version.to_owned()), Feature::On);
    });
}

pub(crate) fn write(fleet: &Fleet, id: HostId, directory: &str, name: &str, content: Content) {
    let (now, root) = (fleet.time_of(id), Credentials::root());
    fleet.host(id, |host| {
        host.files.make_dirs(directory, 0o755, &root, now).unwrap();
        let path = format!("{directory}/{name}");
        host.files.write(&path, content, 0o755, &root, now).unwrap();
    });
}

pub(crate) fn host(fleet: &Fleet, address: &str) -> Host {
    worker::host(Arc::new(hosts::connector(fleet)), endpoint(address))
}

pub(crate) fn endpoint(address: &str) -> Endpoint {
    Endpoint::Ssh(SshEndpoint {
        address: address.to_owned(),
        port: None,
        user: Some("Administrator".to_owned()),
        key_path: None,
        host_key: None,
        bastion: None,
    })
}
