//! A WinRM test server, and a connector for it.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use async_trait::async_trait;
use rig::protocol::ssh::{SshConnector, SshOptions};
use rig::protocol::winrm::{
    Network, WinRmConnector, WinRmEndpoint, WinRmOptions, WinRmTimeouts, WinRmTls,
};
use rig::{ConnectError, Connection, Connector as _, Endpoint};
use secrecy::SecretString;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::process::{Child, Command};
use winrm_host::{
    AccessLevel, Account, CommandRequest, Machine, Running, Service, ServiceEvent, Settings, Signal,
};

use crate::certificate::Certificate;
use crate::program;

pub(crate) const USER: &str = "Administrator";
pub(crate) const PASSWORD: &str = "pass w\u{f6}rd&1";

/// The environment variable that names a Python interpreter with pyspnego, pywinrm and pypsrp.
const PYTHON: &str = "WINRM_PYTHON";

pub(crate) fn python() -> std::ffi::OsString {
    std::env::var_os(PYTHON).unwrap_or_else(|| panic!("{PYTHON} is not set: see `./dev clients`"))
}

/// Server settings that differ from the Windows defaults.
#[derive(Default)]
pub(crate) struct PeerSettings {
    pub(crate) https: Option<Certificate>,
    pub(crate) has_basic: bool,
    pub(crate) allows_unencrypted: bool,
    pub(crate) most_shells: Option<usize>,
    pub(crate) most_commands: Option<usize>,
    pub(crate) largest_message: Option<usize>,
}

/// The server's event log, one line per event.
type EventLog = Arc<Mutex<Vec<String>>>;

/// A running test server.
pub(crate) struct Peer {
    pub(crate) port: u16,
    events: EventLog,
    is_https: bool,
    /// The Python server, which is killed on drop.
    _process: Option<Child>,
}

impl Peer {
    /// Starts a server with the Windows default settings.
    pub(crate) async fn start() -> Self {
        Self::with(PeerSettings::default()).await
    }

    pub(crate) async fn with(config: PeerSettings) -> Self {
        let Some(python) = std::env::var_os(PYTHON) else {
            return Self::simulated(config).await;
        };
        let events = EventLog::default();
        let (port, process) = start_python(Path::new(&python), &config, &events).await;
        Self {
            port,
            events,
            is_https: config.https.is_some(),
            _process: Some(process),
        }
    }

    /// Starts `sim/winrm-host`, even if `WINRM_PYTHON` is set.
    pub(crate) async fn simulated(config: PeerSettings) -> Self {
        let events = EventLog::default();
        let is_https = config.https.is_some();
        Self {
            port: start_simulated(config, &events).await,
            events,
            is_https,
            _process: None,
        }
    }

    pub(crate) fn url(&self) -> String {
        let scheme = if self.is_https { "https" } else { "http" };
        format!("{scheme}://127.0.0.1:{}", self.port)
    }

    /// Returns the number of times an event occurred.
    pub(crate) fn count(&self, what: &str) -> usize {
        let events = self.events.lock().unwrap();
        events.iter().filter(|line| *line == what).count()
    }

    /// Returns the events that start with `what`.
    pub(crate) fn happened(&self, what: &str) -> Vec<String> {
        let events = self.events.lock().unwrap();
        let found = events.iter().filter(|line| line.starts_with(what));
        found.cloned().collect()
    }

    /// Waits until an event occurs.
    pub(crate) async fn expect(&self, what: &str) {
        let started = tokio::time::Instant::now();
        while self.count(what) == 0 {
            let events = self.events.lock().unwrap().join("\n");
            assert!(
                started.elapsed() < Duration::from_secs(60),
                "`{what}` did not happen, but\n{events}"
            );
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Returns the server's endpoint, configured for NTLM.
    pub(crate) fn endpoint(&self) -> WinRmEndpoint {
        WinRmEndpoint {
            address: "127.0.0.1".to_owned(),
            port: self.port,
            user: USER.to_owned(),
            password: Some(SecretString::from(PASSWORD)),
            use_ntlm: Some(true),
            use_https: self.is_https,
            tls: WinRmTls::default(),
            bastion: None,
        }
    }

    /// Connects with NTLM.
    pub(crate) async fn connect(&self) -> Arc<dyn Connection> {
        self.connect_with(WinRmTimeouts::default()).await
    }

    /// Connects with NTLM and the given timeouts.
    pub(crate) async fn connect_with(&self, timeouts: WinRmTimeouts) -> Arc<dyn Connection> {
        let mut options = options(direct_network());
        options.timeouts = timeouts;
        let connector = WinRmConnector::new(options);
        let connecting = connector.connect(&Endpoint::WinRm(self.endpoint())).await;
        match connecting {
            Ok(connection) => connection,
            Err(error) => panic!("{error}; {error:?}"),
        }
    }
}

/// Returns a connector with the default timeouts.
pub(crate) fn connector() -> WinRmConnector {
    connector_over(direct_network())
}

pub(crate) fn connector_over(network: Network) -> WinRmConnector {
    WinRmConnector::new(options(network))
}

fn direct_network() -> Network {
    let home = std::env::temp_dir();
    let ssh = SshConnector::new(SshOptions::for_home(&home, Arc::new(SystemTime::now)));
    Network::new(ssh, &std::collections::BTreeMap::new())
}

fn options(network: Network) -> WinRmOptions {
    WinRmOptions::new(Arc::new(network), Arc::new(SystemTime::now))
}

/// Returns the error of a connection attempt that must fail.
pub(crate) async fn failure(connector: &WinRmConnector, endpoint: WinRmEndpoint) -> ConnectError {
    match connector.connect(&Endpoint::WinRm(endpoint)).await {
        Ok(_) => panic!("it connected"),
        Err(error) => error,
    }
}

/// A host whose programs are implemented in [`program`].
struct TestMachine {
    settings: Settings,
    events: EventLog,
}

#[async_trait]
impl Machine for TestMachine {
    fn settings(&self) -> Settings {
        self.settings.clone()
    }

    fn account(&self, user: &str) -> Option<Account> {
        let standing = match user {
            USER => AccessLevel::Administrator,
            "guest" => AccessLevel::User,
            "locked" => AccessLevel::Locked,
            _ => return None,
        };
        Some(Account {
            password: PASSWORD.to_owned(),
            standing,
        })
    }

    fn time(&self) -> Duration {
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap()
    }

    fn random(&self) -> u128 {
        rand::random()
    }

    async fn start(&self, order: CommandRequest) -> Running {
        program::start(&order.line)
    }

    fn happened(&self, what: ServiceEvent) {
        let line = match what {
            ServiceEvent::Login { is_accepted, .. } => {
                format!("login {}", if is_accepted { "accepted" } else { "refused" })
            }
            ServiceEvent::Fault(text) => format!("fault {text}"),
            ServiceEvent::ShellCreated => "shell made".to_owned(),
            ServiceEvent::ShellDeleted => "shell deleted".to_owned(),
            ServiceEvent::Stopped {
                line,
                signal,
                has_ended,
            } => match (signal, has_ended) {
                (_, true) => format!("freed {line}"),
                (Signal::Interrupt, _) => format!("interrupted {line}"),
                (Signal::Terminate, _) => format!("terminated {line}"),
            },
            ServiceEvent::Request { action } => format!("request {action}"),
        };
        self.events.lock().unwrap().push(line);
    }
}

async fn start_simulated(config: PeerSettings, events: &EventLog) -> u16 {
    let mut settings = Settings::stock("WIN-1");
    settings.has_basic = config.has_basic;
    settings.allows_unencrypted = config.allows_unencrypted;
    settings.binding = winrm_host::Binding::Strict;
    settings.most_shells = config.most_shells.unwrap_or(settings.most_shells);
    settings.most_commands = config.most_commands.unwrap_or(settings.most_commands);
    settings.largest_message = config.largest_message.unwrap_or(settings.largest_message);
    let service = Service::new(Arc::new(TestMachine {
        settings,
        events: Arc::clone(events),
    }));
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let tls = config
        .https
        .map(|certificate| (certificate.acceptor(), certificate.hash()));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            stream.set_nodelay(true).unwrap();
            let (service, tls) = (service.clone(), tls.clone());
            tokio::spawn(async move {
                let Some((acceptor, hash)) = tls else {
                    return service.serve(stream, None).await;
                };
                if let Ok(stream) = acceptor.accept(stream).await {
                    service.serve(stream, Some(hash)).await;
                }
            });
        }
    });
    port
}

/// Starts the Python server.
async fn start_python(python: &Path, config: &PeerSettings, events: &EventLog) -> (u16, Child) {
    let script = PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join("../../testing/lab/src/client/winrm_host.py");
    let mut command = Command::new(python);
    command.arg(script);
    for (flag, is_wanted) in [
        ("--basic", config.has_basic),
        ("--allow-unencrypted", config.allows_unencrypted),
    ] {
        command.args(is_wanted.then_some(flag));
    }
    for (flag, value) in [
        ("--shells", config.most_shells),
        ("--operations", config.most_commands),
        ("--envelope", config.largest_message),
    ] {
        command.args(value.map(|value| format!("{flag}={value}")));
    }
    // The server reads these files before it prints its port.
    let files = config.https.as_ref().map(Certificate::files);
    if let Some((_, certificate, key)) = &files {
        command.arg("--https").args([certificate, key]);
    }
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let first = lines.next_line().await.unwrap().unwrap();
    let port = first.strip_prefix("port ").unwrap().parse().unwrap();
    let events = Arc::clone(events);
    tokio::spawn(async move {
        while let Ok(Some(line)) = lines.next_line().await {
            events.lock().unwrap().push(line);
        }
    });
    (port, child)
}
