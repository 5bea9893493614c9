//! A host with Windows Remote Management, and a connector for it.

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
    Account, Happening, Machine, Order, Running, Service, Settings, Signal, Standing,
};

use crate::certificate::Certificate;
use crate::program;

pub(crate) const USER: &str = "Administrator";
pub(crate) const PASSWORD: &str = "pass w\u{f6}rd&1";

/// Names an interpreter that has pyspnego, pywinrm and pypsrp.
const PYTHON: &str = "WINRM_PYTHON";

/// Returns the interpreter.
pub(crate) fn python() -> std::ffi::OsString {
    std::env::var_os(PYTHON).unwrap_or_else(|| panic!("{PYTHON} is not set: see `./dev clients`"))
}

/// What a host is like, where it is not like a fresh Windows.
#[derive(Default)]
pub(crate) struct Wants {
    pub(crate) https: Option<Certificate>,
    pub(crate) has_basic: bool,
    pub(crate) allows_unencrypted: bool,
    pub(crate) most_shells: Option<usize>,
    pub(crate) most_commands: Option<usize>,
    pub(crate) largest_message: Option<usize>,
}

/// What has happened at the host, a line each.
type Told = Arc<Mutex<Vec<String>>>;

/// A running host.
pub(crate) struct Peer {
    pub(crate) port: u16,
    told: Told,
    is_https: bool,
    /// Ends with it.
    _process: Option<Child>,
}

impl Peer {
    /// Starts a host as a fresh Windows is.
    pub(crate) async fn start() -> Self {
        Self::with(Wants::default()).await
    }

    pub(crate) async fn with(wants: Wants) -> Self {
        let Some(python) = std::env::var_os(PYTHON) else {
            return Self::own(wants).await;
        };
        let told = Told::default();
        let (port, process) = start_other(Path::new(&python), &wants, &told).await;
        Self {
            port,
            told,
            is_https: wants.https.is_some(),
            _process: Some(process),
        }
    }

    /// Starts `sim/winrm-host`, whatever the others are.
    pub(crate) async fn own(wants: Wants) -> Self {
        let told = Told::default();
        let is_https = wants.https.is_some();
        Self {
            port: start_own(wants, &told).await,
            told,
            is_https,
            _process: None,
        }
    }

    pub(crate) fn url(&self) -> String {
        let scheme = if self.is_https { "https" } else { "http" };
        format!("{scheme}://127.0.0.1:{}", self.port)
    }

    /// Returns how often something has happened.
    pub(crate) fn count(&self, what: &str) -> usize {
        let told = self.told.lock().unwrap();
        told.iter().filter(|line| *line == what).count()
    }

    /// Returns everything that begins with a text.
    pub(crate) fn happened(&self, what: &str) -> Vec<String> {
        let told = self.told.lock().unwrap();
        let found = told.iter().filter(|line| line.starts_with(what));
        found.cloned().collect()
    }

    /// Waits until something has happened.
    pub(crate) async fn expect(&self, what: &str) {
        let started = tokio::time::Instant::now();
        while self.count(what) == 0 {
            let told = self.told.lock().unwrap().join("\n");
            assert!(
                started.elapsed() < Duration::from_secs(60),
                "`{what}` did not happen, but\n{told}"
            );
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Returns where the host is, for a login with NTLM.
    pub(crate) fn endpoint(&self) -> WinRmEndpoint {
        WinRmEndpoint {
            address: "127.0.0.1".to_owned(),
            port: self.port,
            user: USER.to_owned(),
            password: Some(SecretString::from(PASSWORD)),
            use_ntlm: true,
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

/// A host whose programs are functions of these tests.
struct Own {
    settings: Settings,
    told: Told,
}

#[async_trait]
impl Machine for Own {
    fn settings(&self) -> Settings {
        self.settings.clone()
    }

    fn account(&self, user: &str) -> Option<Account> {
        let standing = match user {
            USER => Standing::Administrator,
            "guest" => Standing::User,
            "locked" => Standing::Locked,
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

    async fn start(&self, order: Order) -> Running {
        program::start(&order.line)
    }

    fn happened(&self, what: Happening) {
        let line = match what {
            Happening::Login { is_accepted, .. } => {
                format!("login {}", if is_accepted { "accepted" } else { "refused" })
            }
            Happening::Fault(text) => format!("fault {text}"),
            Happening::ShellMade => "shell made".to_owned(),
            Happening::ShellDeleted => "shell deleted".to_owned(),
            Happening::Stopped {
                line,
                signal,
                has_ended,
            } => match (signal, has_ended) {
                (_, true) => format!("freed {line}"),
                (Signal::Interrupt, _) => format!("interrupted {line}"),
                (Signal::Terminate, _) => format!("terminated {line}"),
            },
            Happening::Request { action } => format!("request {action}"),
        };
        self.told.lock().unwrap().push(line);
    }
}

async fn start_own(wants: Wants, told: &Told) -> u16 {
    let mut settings = Settings::stock("WIN-1");
    settings.has_basic = wants.has_basic;
    settings.allows_unencrypted = wants.allows_unencrypted;
    settings.binding = winrm_host::Binding::Strict;
    settings.most_shells = wants.most_shells.unwrap_or(settings.most_shells);
    settings.most_commands = wants.most_commands.unwrap_or(settings.most_commands);
    settings.largest_message = wants.largest_message.unwrap_or(settings.largest_message);
    let service = Service::new(Arc::new(Own {
        settings,
        told: Arc::clone(told),
    }));
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let tls = wants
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

/// Starts the host that is written in Python.
async fn start_other(python: &Path, wants: &Wants, told: &Told) -> (u16, Child) {
    let script = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../lab/src/client/winrm_host.py");
    let mut command = Command::new(python);
    command.arg(script);
    for (flag, is_wanted) in [
        ("--basic", wants.has_basic),
        ("--allow-unencrypted", wants.allows_unencrypted),
    ] {
        command.args(is_wanted.then_some(flag));
    }
    for (flag, value) in [
        ("--shells", wants.most_shells),
        ("--operations", wants.most_commands),
        ("--envelope", wants.largest_message),
    ] {
        command.args(value.map(|value| format!("{flag}={value}")));
    }
    // Read before it says its port.
    let files = wants.https.as_ref().map(Certificate::files);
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
    let told = Arc::clone(told);
    tokio::spawn(async move {
        while let Ok(Some(line)) = lines.next_line().await {
            told.lock().unwrap().push(line);
        }
    });
    (port, child)
}
