//! Sets up connectors from the user's environment, and handles SSH prompts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use cli::world::{Ask, ConnectOptions, Connections, Opened};
use rig::connection::Unprepared;
use rig::protocol::Dispatch;
use rig::protocol::ssh::{AskPassphrase, ConfiguredLogin, FixedPassword, SshConnector, SshOptions};
use rig::protocol::winrm::{Network, WinRmConnector, WinRmOptions};
use rig::{ConnectError, Endpoint};
use secrecy::SecretString;

use super::system::OpenSsh;

/// SSH settings of the current user.
pub(super) struct SshSetup {
    pub(super) home: PathBuf,
    pub(super) agent: Option<PathBuf>,
    pub(super) known_hosts: Option<PathBuf>,
    pub(super) user: String,
    pub(super) uid: u32,
    pub(super) machine: String,
    /// The password for all hosts, if the user has set one.
    pub(super) password: Option<SecretString>,
    pub(super) environment: BTreeMap<String, String>,
    /// Whether a terminal is available for prompts.
    pub(super) has_terminal: bool,
    /// The connector of the first call of `open`. Later calls reuse the keys that it has unlocked.
    pub(super) connector: OnceLock<SshConnector>,
}

/// Prompts for a secret on a blocking thread, because terminal reads block.
pub(super) async fn secret(ask: &Arc<dyn Ask>, question: String) -> Option<SecretString> {
    let ask = Arc::clone(ask);
    let asked = tokio::task::spawn_blocking(move || ask.secret(&question)).await;
    asked.ok()?.ok()?
}

/// Environment variable that enables password authentication and holds the password.
pub(super) const SSH_PASSWORD: &str = "LAUNCHPAD_SSH_PASSWORD";

struct Passphrases(Arc<dyn Ask>);

#[async_trait]
impl AskPassphrase for Passphrases {
    async fn ask(&self, key: &Path, again: bool) -> Option<SecretString> {
        let wrong = if again { "Wrong passphrase. " } else { "" };
        let question = format!("{wrong}Passphrase of the key {}: ", key.display());
        secret(&self.0, question).await
    }
}

#[async_trait]
impl Connections for SshSetup {
    async fn open(&self, endpoints: &[Endpoint], options: ConnectOptions) -> Opened {
        let ConnectOptions {
            ask,
            allow_match_exec,
        } = options;
        let mut options = SshOptions::for_home(&self.home, Arc::new(std::time::SystemTime::now));
        options.match_exec = allow_match_exec;
        options.has_terminal = self.has_terminal;
        options.agent.clone_from(&self.agent);
        options.local_user.clone_from(&self.user);
        options.local_uid = self.uid;
        options.local_host.clone_from(&self.machine);
        options.environment.clone_from(&self.environment);
        if let Some(password) = &self.password {
            options.passwords = Some(Arc::new(FixedPassword(password.clone())));
        }
        options.passphrases = Arc::new(Passphrases(Arc::clone(&ask)));
        if let Some(path) = self
            .known_hosts
            .clone()
            .filter(|path| !path.as_os_str().is_empty())
        {
            options.user_known_hosts = vec![path];
        }
        let clock = Arc::clone(&options.clock);
        let ssh = self
            .connector
            .get_or_init(|| SshConnector::new(options))
            .clone();
        let open_ssh = OpenSsh::new(self.has_terminal.then_some(ask));
        let network = Arc::new(Network::new(ssh.clone(), &self.environment));
        let win_rm = WinRmConnector::new(WinRmOptions::new(network, clock));
        let (mut of_ssh, mut of_open_ssh, mut of_win_rm) = (Vec::new(), Vec::new(), Vec::new());
        for (index, endpoint) in endpoints.iter().enumerate() {
            match endpoint {
                Endpoint::Ssh(ssh) => of_ssh.push((index, ssh.clone())),
                Endpoint::OpenSsh(ssh) => of_open_ssh.push((index, ssh.clone())),
                Endpoint::WinRm(host) => {
                    // The key of a bastion host may have a passphrase, too.
                    of_ssh.extend(host.bastion.iter().map(|ssh| (index, (**ssh).clone())));
                    of_win_rm.push((index, host.clone()));
                }
                Endpoint::Local => {}
            }
        }
        let (places, hosts): (Vec<usize>, Vec<_>) = of_ssh.into_iter().unzip();
        let mut unprepared = at(&places, ssh.prepare(&hosts).await);
        if unprepared.is_empty() {
            let (places, hosts): (Vec<usize>, Vec<_>) = of_open_ssh.into_iter().unzip();
            unprepared = at(&places, open_ssh.prepare(&hosts).await);
        }
        if unprepared.is_empty() {
            let (places, hosts): (Vec<usize>, Vec<_>) = of_win_rm.into_iter().unzip();
            unprepared = at(&places, win_rm.prepare(&hosts));
        }
        let warnings = ssh.warnings().iter().map(ToString::to_string).collect();
        Opened {
            files: ssh.files(),
            connector: Arc::new(Dispatch::new(ssh, open_ssh.into_connector(), win_rm)),
            unprepared,
            warnings,
        }
    }

    fn check_supported(&self, endpoint: &Endpoint) -> Result<(), ConnectError> {
        Dispatch::check_supported(endpoint)
    }

    fn configured_login(&self, address: &str) -> ConfiguredLogin {
        // An unreadable ssh_config is reported by the connection to the address.
        let connector = self.connector.get();
        let login = connector.and_then(|ssh| ssh.configured_login(address).ok());
        login.unwrap_or_default()
    }
}

/// Maps indices in a per-protocol list back to indices in the list of all endpoints.
fn at(places: &[usize], unprepared: Vec<Unprepared>) -> Vec<Unprepared> {
    let placed = unprepared.into_iter().map(|one| Unprepared {
        index: places.get(one.index).copied().unwrap_or(one.index),
        ..one
    });
    placed.collect()
}
