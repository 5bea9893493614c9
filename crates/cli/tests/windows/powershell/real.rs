//! Connects to a real Windows host: the first worker of a configuration.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use config::{Role, Source};
use rig::protocol::ssh::{SshConnector, SshOptions};
use rig::protocol::winrm::{Network, WinRmConnector, WinRmOptions};
use rig::{Connector, Endpoint};

struct ThisMachine<'a> {
    directory: &'a Path,
}

impl config::World for ThisMachine<'_> {
    fn var(&self, name: &str) -> Option<String> {
        std::env::var(name).ok()
    }

    fn home(&self) -> Option<PathBuf> {
        std::env::home_dir()
    }

    fn current_dir(&self) -> PathBuf {
        self.directory.to_owned()
    }

    fn read(&self, path: &Path) -> std::io::Result<Vec<u8>> {
        std::fs::read(path)
    }
}

pub(crate) async fn connector(config: &Path) -> (Arc<dyn Connector>, Endpoint) {
    let source = Source {
        name: config.display().to_string(),
        text: std::fs::read(config).unwrap(),
    };
    let directory = config.parent().unwrap();
    let loaded = config::load(source, &ThisMachine { directory });
    let hosts = loaded
        .unwrap_or_else(|problems| panic!("{problems}"))
        .config
        .hosts;
    let worker = hosts.into_iter().find(|host| host.role == Role::Worker);
    let endpoint = worker.expect("the configuration has no worker").connection;

    let mut options =
        SshOptions::for_home(&std::env::home_dir().unwrap(), Arc::new(SystemTime::now));
    options.agent = std::env::var_os("SSH_AUTH_SOCK").map(PathBuf::from);
    let clock = Arc::clone(&options.clock);
    let ssh = SshConnector::new(options);
    let (unprepared, connector): (_, Arc<dyn Connector>) = match &endpoint {
        Endpoint::Ssh(host) => (ssh.prepare(std::slice::from_ref(host)).await, Arc::new(ssh)),
        Endpoint::WinRm(host) => {
            let network = Arc::new(Network::new(ssh, &std::env::vars().collect()));
            let win_rm = WinRmConnector::new(WinRmOptions::new(network, clock));
            (win_rm.prepare(std::slice::from_ref(host)), Arc::new(win_rm))
        }
        Endpoint::OpenSsh(_) | Endpoint::Local => panic!("the worker needs `ssh` or `winRM`"),
    };
    assert!(unprepared.is_empty(), "{unprepared:?}");
    (connector, endpoint)
}
