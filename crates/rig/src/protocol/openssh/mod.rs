//! SSH transport that uses the system's `ssh` client.
//!
//! The user's entire SSH setup is honoured: ssh_config, smart cards, hardware keys and proxies.
//! Each host has one `ssh` control master with a socket in a private directory. Commands and
//! streams are opened over that socket, without spawning further processes. The user is never
//! prompted during a run; [`OpenSshConnector::prepare`] prompts beforehand.
//!
//! | module | contents |
//! |---|---|
//! | `arguments` | `ssh` arguments and `ssh -G` output |
//! | `master` | the control master process |
//! | `mux` | the control socket protocol |
//! | `connection` | processes and streams |
//! | `classify` | conversion of `ssh` diagnostics to errors |
//! | `directory` | the socket directory and cleanup after a crash |
//! | `askpass` | forwarding of prompts to the user |

mod arguments;
mod askpass;
mod classify;
mod connection;
mod directory;
mod master;
mod mux;

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt as _;

pub use self::askpass::{AskPrompt, VARIABLE as ASKPASS_VARIABLE, answer};

use self::arguments::{Prompts, Settings};
use self::askpass::PromptListener;
use self::classify::SshOutput;
use self::connection::OpenSshConnection;
use self::directory::Directory;
use self::master::{Master, Start, StartError};
use super::beside;
use super::console::{self, Console, PROMPT_TIMEOUT};
use super::handshakes::Handshakes;
use super::pacing::Pacing;
use crate::connection::{
    ConnectError, Connection, Connector, Endpoint, Intermediary, LoginNotices, OpenSshEndpoint,
    Unprepared,
};
use crate::sys::OwnGroup as _;

/// Timeout for `ssh -G`, which may run user commands through `Match exec`.
const QUERY_TIMEOUT: Duration = Duration::from_secs(30);
/// Default timeout for the handshake and login, excluding the TCP connection.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of hosts to connect to in parallel before a run.
const PREPARE_CONCURRENCY: usize = 64;

/// Options for connections that use the system's `ssh`.
#[derive(Clone)]
pub struct OpenSshOptions {
    /// The directories to search for `ssh` (`PATH`).
    pub search_path: OsString,
    /// The environment for `ssh`, including the agent socket, home directory and display.
    pub environment: Vec<(OsString, OsString)>,
    /// Candidate parent directories for the socket directory, in order of preference.
    pub places: Vec<PathBuf>,
    /// Maximum number of concurrent handshakes.
    pub handshakes: usize,
    /// Maximum number of concurrent unauthenticated connections to one server.
    pub handshakes_per_server: usize,
    /// Timeout for the handshake and login, excluding the TCP connection.
    pub login: Duration,
    /// The prompt handler, or `None` to disable prompts.
    pub asking: Option<PromptHandler>,
}

/// Handles prompts from `ssh` before a run.
#[derive(Clone)]
pub struct PromptHandler {
    /// The askpass program that `ssh` runs for each prompt. It must call [`answer`].
    pub program: PathBuf,
    /// Provides the answers.
    pub ask: Arc<dyn AskPrompt>,
}

impl OpenSshOptions {
    /// Derives options from environment variables. Prompts are disabled.
    pub fn from_environment(environment: Vec<(OsString, OsString)>) -> Self {
        let value = |name: &str| {
            let found = environment.iter().find(|(key, _)| key == name);
            let found = found.map(|(_, value)| value.clone());
            found.filter(|value| !value.is_empty())
        };
        let mut places: Vec<PathBuf> = ["XDG_RUNTIME_DIR", "TMPDIR"]
            .into_iter()
            .filter_map(|name| value(name).map(PathBuf::from))
            .filter(|path| path.is_absolute())
            .collect();
        places.push(PathBuf::from("/tmp"));
        Self {
            search_path: value("PATH").unwrap_or_else(|| OsString::from("/usr/bin:/bin")),
            environment,
            places,
            handshakes: 64,
            handshakes_per_server: 5,
            login: LOGIN_TIMEOUT,
            asking: None,
        }
    }
}

/// Connects to hosts using the system's `ssh`. Cheap to clone.
#[derive(Clone)]
pub struct OpenSshConnector {
    inner: Arc<Inner>,
}

/// State shared by all connections of a run.
struct Inner {
    options: OpenSshOptions,
    directory: Mutex<Option<Arc<Directory>>>,
    resolved_hosts: Mutex<HashMap<OpenSshKey, Arc<ResolvedHost>>>,
    /// Masters that were opened before the run and are not yet in use.
    prepared: Mutex<HashMap<OpenSshKey, Vec<Arc<Master>>>>,
    /// The errors of the logins before the run, for the first connection to each host.
    failed: Mutex<HashMap<OpenSshKey, ConnectError>>,
    handshakes: Handshakes,
    pacing: Pacing,
    /// Shared by parallel logins, and held exclusively by one that needs the agent to itself.
    agent: tokio::sync::RwLock<()>,
}

/// Identifies a host by its complete `ssh` arguments.
type OpenSshKey = Vec<OsString>;

/// The `ssh` binary and the effective settings for a host.
#[derive(Debug)]
struct ResolvedHost {
    program: PathBuf,
    settings: Settings,
}

impl OpenSshConnector {
    /// Creates a connector without starting any processes.
    pub fn new(options: OpenSshOptions) -> Self {
        Self {
            inner: Arc::new(Inner {
                directory: Mutex::default(),
                resolved_hosts: Mutex::default(),
                prepared: Mutex::default(),
                failed: Mutex::default(),
                handshakes: Handshakes::new(options.handshakes, options.handshakes_per_server),
                pacing: Pacing::default(),
                agent: tokio::sync::RwLock::default(),
                options,
            }),
        }
    }

    /// Connects to all hosts in advance if prompts are enabled. Lets ProxyCommands ask first, tries
    /// the other hosts in parallel without prompts, then sequentially retries the hosts whose login requires input.
    ///
    /// Returns the errors of the retried hosts only. Other errors may be transient and are reported
    /// when the run connects to the host.
    pub async fn prepare(&self, endpoints: &[OpenSshEndpoint]) -> Vec<Unprepared> {
        let Some(answering) = &self.inner.options.asking else {
            return Vec::new();
        };
        self.inner.prepare_proxies(endpoints, answering).await;
        let remaining = endpoints.iter().enumerate();
        let remaining = Vec::from_iter(remaining.filter(|(_, it)| !self.inner.has_failed(it)));
        let notices = console::notices();
        let opening = remaining
            .iter()
            .map(|(_, it)| self.inner.open(it, &notices));
        let opening: Vec<_> = opening.collect();
        let opened = futures_util::stream::iter(opening).buffered(PREPARE_CONCURRENCY);
        let opened: Vec<_> = opened.collect().await;
        let mut unprepared = Vec::new();
        for ((index, endpoint), opened) in remaining.into_iter().zip(opened) {
            match opened {
                Ok((_, master)) => self.inner.keep(endpoint, master),
                Err(error) if needs_prompt(&error) => {
                    let console = Console::default();
                    let login = self.inner.open_with_prompts(endpoint, answering, &console);
                    match console.login(login).await {
                        Ok(master) => self.inner.keep(endpoint, master),
                        Err(error) => unprepared.push(Unprepared { index, error }),
                    }
                }
                Err(_) => {}
            }
        }
        unprepared
    }
}

/// Returns whether prompting the user might make the login succeed.
fn needs_prompt(error: &ConnectError) -> bool {
    match error {
        ConnectError::Auth { .. }
        | ConnectError::Agent { .. }
        | ConnectError::KeyFile { .. }
        | ConnectError::ProxyAsks { .. } => true,
        ConnectError::Bastion { source, .. } => needs_prompt(source),
        _ => false,
    }
}

fn is_refused_by_agent(error: &ConnectError) -> bool {
    matches!(error, ConnectError::KeyFile { reason, .. } if reason == classify::AGENT_REFUSES)
}

fn timeout_error(output: &SshOutput, settings: &Settings, limit: Duration) -> ConnectError {
    let target = settings.target();
    match classify::pending_message(output) {
        Some(message) => ConnectError::LoginPending {
            target,
            message,
            limit,
        },
        None if output.log.contains(classify::LOGIN_STARTED) => {
            classify::timed_out(target, "authentication", limit)
        }
        None => classify::timed_out(target, "the SSH handshake", limit),
    }
}

impl Inner {
    /// Connects to the hosts behind a proxy, one at a time and with the user's terminal, until one
    /// does not need the user. A jump host may have a ProxyCommand, too.
    async fn prepare_proxies(&self, endpoints: &[OpenSshEndpoint], answering: &PromptHandler) {
        let resolving = Vec::from_iter(endpoints.iter().map(|it| self.reach(it)));
        let resolved = futures_util::stream::iter(resolving).buffered(PREPARE_CONCURRENCY);
        let resolved: Vec<_> = resolved.collect().await;
        let proxied = endpoints
            .iter()
            .zip(resolved)
            .filter_map(|(endpoint, reach)| {
                let settings = &reach.ok()?.settings;
                (settings.has_proxy && own_socket(endpoint, settings).is_none()).then_some(endpoint)
            });
        for endpoint in Vec::from_iter(proxied) {
            let console = Console::default();
            let login = self.open_with_prompts(endpoint, answering, &console);
            match console.try_login(login).await {
                Some(Ok(master)) => self.keep(endpoint, master),
                Some(Err(error)) if console.has_needed_user() => {
                    lock(&self.failed).insert(arguments::query(endpoint), error);
                }
                Some(Err(_)) | None => {}
            }
            if !console.has_needed_user() {
                break;
            }
        }
    }

    fn has_failed(&self, endpoint: &OpenSshEndpoint) -> bool {
        lock(&self.failed).contains_key(&arguments::query(endpoint))
    }

    /// Opens a master without prompting.
    async fn open(
        &self,
        endpoint: &OpenSshEndpoint,
        notices: &LoginNotices,
    ) -> Result<(Arc<ResolvedHost>, Arc<Master>), ConnectError> {
        let reach = self.reach(endpoint).await?;
        let failed = lock(&self.failed).remove(&arguments::query(endpoint));
        if let Some(error) = failed {
            return Err(error);
        }
        if let Some(master) = self.take_prepared(endpoint).await {
            return Ok((reach, master));
        }
        if let Some(path) = own_socket(endpoint, &reach.settings)
            && let Some(master) = Master::attach_existing(path).await
        {
            return Ok((reach, master));
        }
        // A prompt would block the run, so make every prompt fail.
        let environment = [("SSH_ASKPASS", "false"), ("SSH_ASKPASS_REQUIRE", "force")];
        let environment = environment.map(|(name, value)| (name.into(), value.into()));
        let limit = reach.settings.connect_limit() + self.options.login;
        let start = || Box::pin(self.start(endpoint, &reach, None, notices, &environment, limit));
        let attempt = async {
            let shared = self.agent.read().await;
            let started = start().await;
            drop(shared);
            if !started.as_ref().is_err_and(is_refused_by_agent) {
                return started;
            }
            // While a hardware token waits for a touch, its agent may refuse other logins.
            let _alone = self.agent.write().await;
            start().await
        };
        let target = reach.settings.target();
        let master = self.pacing.attempt(&target, attempt).await?;
        Ok((reach, master))
    }

    /// Opens a master and forwards its prompts to the user.
    async fn open_with_prompts(
        &self,
        endpoint: &OpenSshEndpoint,
        answering: &PromptHandler,
        console: &Console,
    ) -> Result<Arc<Master>, ConnectError> {
        let reach = self.reach(endpoint).await?;
        let directory = self.directory()?;
        let (socket, _) = directory.next_paths();
        let questions =
            PromptListener::listen(&socket, Arc::clone(&answering.ask), console.clone())
                .map_err(no_directory)?;
        let environment = [
            (
                OsString::from("SSH_ASKPASS"),
                answering.program.clone().into(),
            ),
            ("SSH_ASKPASS_REQUIRE".into(), "force".into()),
            (askpass::VARIABLE.into(), socket.into()),
        ];
        let limit = reach.settings.connect_limit() + PROMPT_TIMEOUT;
        let notices = console::notices();
        let started = self
            .start(
                endpoint,
                &reach,
                Some(console),
                &notices,
                &environment,
                limit,
            )
            .await;
        drop(questions);
        started
    }

    async fn start(
        &self,
        endpoint: &OpenSshEndpoint,
        reach: &ResolvedHost,
        console: Option<&Console>,
        notices: &LoginNotices,
        environment: &[(OsString, OsString)],
        limit: Duration,
    ) -> Result<Arc<Master>, ConnectError> {
        let settings = &reach.settings;
        if let Some(path) = &endpoint.key_path {
            check_key(path)?;
        }
        let _permit = self.handshakes.with(&settings.first_server()).await;
        let directory = self.directory()?;
        let (socket, log) = directory.next_paths();
        let asking = console.map_or(Prompts::Disabled, |_| Prompts::Enabled);
        let arguments = arguments::master(endpoint, settings, &socket, &log, asking);
        let start = Start {
            program: reach.program.clone(),
            arguments,
            environment: self.environment(environment),
            socket,
            log,
            limit,
            console: console.filter(|_| settings.has_proxy).cloned(),
            target: settings.target(),
            notices: notices.clone(),
        };
        let error = match Master::start(start, directory).await {
            Ok(master) => return Ok(master),
            Err(error) => error,
        };
        Err(match error {
            StartError::Program(source) => no_program(source),
            StartError::NeedsTerminal => ConnectError::ProxyAsks {
                target: settings.target(),
            },
            StartError::Ended(ssh_output) => classify::failure(&ssh_output, settings),
            StartError::TimedOut(ssh_output) => timeout_error(&ssh_output, settings, limit),
        })
    }

    /// Returns the environment for `ssh`, with the overrides in `changed`.
    fn environment(&self, changed: &[(OsString, OsString)]) -> Vec<(OsString, OsString)> {
        let own = self.options.environment.iter();
        own.filter(|(name, _)| changed.iter().all(|(other, _)| other != name))
            .chain(changed)
            .cloned()
            .collect()
    }

    /// Resolves a host's settings. The result is cached per host.
    async fn reach(&self, endpoint: &OpenSshEndpoint) -> Result<Arc<ResolvedHost>, ConnectError> {
        let query = arguments::query(endpoint);
        let known = lock(&self.resolved_hosts).get(&query).cloned();
        if let Some(reach) = known {
            return Ok(reach);
        }
        let program = find("ssh", &self.options.search_path).ok_or_else(|| {
            let path = self.options.search_path.to_string_lossy();
            no_program(io::Error::other(format!("not found in {path}")))
        })?;
        let mut settings = self.ask(&program, endpoint, &query).await?;
        if settings.asks_about_keys {
            settings.asks_about_keys = self.is_host_key_policy_unset(&program, endpoint).await?;
        }
        let reach = Arc::new(ResolvedHost { program, settings });
        lock(&self.resolved_hosts).insert(query, Arc::clone(&reach));
        Ok(reach)
    }

    /// Returns whether the user has left StrictHostKeyChecking unset.
    async fn is_host_key_policy_unset(
        &self,
        program: &Path,
        endpoint: &OpenSshEndpoint,
    ) -> Result<bool, ConnectError> {
        let mut options = endpoint.options.keys();
        if options.any(|name| name.eq_ignore_ascii_case("StrictHostKeyChecking")) {
            return Ok(false);
        }
        let (path, _) = self.directory()?.next_paths();
        let text = arguments::with_default_for_keys(endpoint);
        std::fs::write(&path, text).map_err(no_directory)?;
        let query = arguments::query_with_config(endpoint, &path);
        let settings = self.ask(program, endpoint, &query).await;
        // Ignore errors: the file is removed later along with the directory.
        let _ = std::fs::remove_file(&path);
        Ok(!settings?.asks_about_keys)
    }

    /// Runs `ssh -G`.
    async fn ask(
        &self,
        program: &Path,
        endpoint: &OpenSshEndpoint,
        query: &[OsString],
    ) -> Result<Settings, ConnectError> {
        // Limit concurrency, or a thousand hosts would spawn a thousand processes at once.
        let _permit = self.handshakes.anywhere().await;
        let asked = tokio::process::Command::new(program)
            .args(query)
            .env_clear()
            .envs(self.environment(&[]))
            .stdin(Stdio::null())
            .in_own_group()
            .kill_on_drop(true)
            .output();
        let output = tokio::time::timeout(QUERY_TIMEOUT, asked)
            .await
            .map_err(|_elapsed| {
                let target = endpoint.address.clone();
                classify::timed_out(target, "reading ssh_config (`ssh -G`)", QUERY_TIMEOUT)
            })?
            .map_err(no_program)?;
        if output.status.success() {
            return Ok(Settings::parse(&String::from_utf8_lossy(&output.stdout)));
        }
        let ssh_output = SshOutput {
            log: String::from_utf8_lossy(&output.stderr).into_owned(),
            stderr: String::new(),
        };
        let port = endpoint.port.unwrap_or(22);
        let settings = Settings::of(&endpoint.address, port, "");
        Err(classify::failure(&ssh_output, &settings))
    }

    /// Returns the socket directory, creating it on first use.
    fn directory(&self) -> Result<Arc<Directory>, ConnectError> {
        let mut directory = lock(&self.directory);
        if let Some(directory) = directory.as_ref() {
            return Ok(Arc::clone(directory));
        }
        let made = Directory::create(&self.options.places).map_err(no_directory)?;
        tracing::debug!(path = %made.path().display(), "made a directory for sockets");
        Ok(Arc::clone(directory.insert(Arc::new(made))))
    }

    fn keep(&self, endpoint: &OpenSshEndpoint, master: Arc<Master>) {
        let mut prepared = lock(&self.prepared);
        let of_host = prepared.entry(arguments::query(endpoint));
        of_host.or_default().push(master);
    }

    /// Takes a prepared master that is still alive.
    async fn take_prepared(&self, endpoint: &OpenSshEndpoint) -> Option<Arc<Master>> {
        let key = arguments::query(endpoint);
        loop {
            let master = lock(&self.prepared).get_mut(&key)?.pop()?;
            if master.is_alive().await {
                return Some(master);
            }
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the user's control socket if the host's options set ControlPath or ControlMaster.
fn own_socket<'a>(endpoint: &OpenSshEndpoint, settings: &'a Settings) -> Option<&'a Path> {
    let is_configured = endpoint.options.keys().any(|name| {
        name.eq_ignore_ascii_case("ControlPath") || name.eq_ignore_ascii_case("ControlMaster")
    });
    let path = settings.control_path.as_deref().filter(|_| is_configured)?;
    Some(Path::new(path))
}

/// Checks that a key file exists. `ssh` only warns about a missing file, and then reports that no
/// key was accepted.
fn check_key(path: &Path) -> Result<(), ConnectError> {
    // The public key is sufficient if the agent holds the private key.
    if path.exists() || beside(path, ".pub").exists() {
        return Ok(());
    }
    Err(ConnectError::KeyFile {
        path: path.to_owned(),
        reason: "it does not exist".to_owned(),
        hint: "check `keyPath` of this host".to_owned(),
    })
}

fn no_program(source: io::Error) -> ConnectError {
    ConnectError::Program {
        program: "ssh",
        source,
    }
}

fn no_directory(source: io::Error) -> ConnectError {
    ConnectError::SocketDirectory { source }
}

/// Searches `search_path` for a program.
fn find(program: &str, search_path: &OsStr) -> Option<PathBuf> {
    std::env::split_paths(search_path)
        .filter(|directory| directory.is_absolute())
        .map(|directory| directory.join(program))
        .find(|path| path.is_file())
}

#[async_trait]
impl Connector for OpenSshConnector {
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError> {
        let notices = LoginNotices::default();
        self.connect_with_notices(endpoint, notices).await
    }

    async fn connect_with_notices(
        &self,
        endpoint: &Endpoint,
        notices: LoginNotices,
    ) -> Result<Arc<dyn Connection>, ConnectError> {
        let Endpoint::OpenSsh(endpoint) = endpoint else {
            return Err(ConnectError::Unsupported {
                what: "anything but the system's OpenSSH",
            });
        };
        let (reach, master) = self.inner.open(endpoint, &notices).await?;
        let connection = OpenSshConnection::new(&self.inner, endpoint, &reach, master);
        Ok(Arc::new(connection))
    }

    async fn intermediaries(&self, endpoint: &Endpoint) -> Vec<Intermediary> {
        let Endpoint::OpenSsh(endpoint) = endpoint else {
            return Vec::new();
        };
        let reach = self.inner.reach(endpoint).await.ok();
        let proxied = reach.filter(|reach| reach.settings.has_proxy);
        let jump = proxied.map(|reach| reach.settings.first_jump.clone());
        Vec::from_iter(
            jump.map(|jump| jump.map_or(Intermediary::ProxyCommand, Intermediary::Bastion)),
        )
    }
}
