//! The built-in SSH client. This is the only module that uses russh.
//!
//! It behaves like the user's `ssh`: ssh_config, known_hosts, keys and the agent are handled as in
//! OpenSSH. The user is not prompted during a run; [`SshConnector::prepare`] collects all
//! passphrases beforehand.
//!
//! | module | contents |
//! |---|---|
//! | `config`, `configured_login`, `pattern`, `algorithms`, `strictness` | ssh_config |
//! | `known_hosts`, `host_key`, `host_certificate`, `revoked` | host key verification |
//! | `keys`, `legacy_pem`, `passwords` | key files, passphrases, passwords |
//! | `offers`, `agent`, `signing`, `auth` | key selection and user authentication |
//! | `route`, `hop`, `dial`, `bastion`, `proxy_command` | the route to a host |
//! | `handshake`, `wire`, `quick_ack` | the handshake and its underlying stream |
//! | `connection`, `channel` | many processes and streams over one session |
//! | `one_time_key` | keys for connections between hosts |

mod agent;
mod algorithms;
mod auth;
mod authorized_keys;
mod bastion;
mod channel;
mod config;
mod configured_login;
mod connection;
mod dial;
mod handshake;
mod hop;
mod host_certificate;
mod host_key;
mod keys;
mod known_hosts;
mod legacy_pem;
mod offers;
mod one_time_key;
mod passwords;
mod pattern;
mod proxy_command;
mod quick_ack;
mod revoked;
mod route;
mod signing;
mod strictness;
mod wire;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::future::ready;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use async_trait::async_trait;
use russh::keys::PublicKey;

pub use self::authorized_keys::lists_key;
pub use self::config::ConfigWarning;
pub use self::configured_login::ConfiguredLogin;
pub use self::keys::{AskPassphrase, NoPassphrase};
pub use self::one_time_key::{KeyGenerationError, OneTimeKey};
pub use self::passwords::{AskPassword, FixedPassword, PasswordQuestion};
pub use self::pattern::matches as matches_pattern;

use self::agent::{Agent, SigningQueue};
use self::algorithms::Algorithms;
use self::auth::{Login, PasswordSource};
use self::bastion::Bastions;
use self::config::{AgentChoice, Document, HostConfig, HostQuery, LocalMachine, Reader};
use self::connection::SshConnection;
use self::handshake::HandshakeOptions;
use self::hop::{Hop, NamedIn};
use self::host_key::{CheckOptions, HostKeyCheck};
use self::keys::KeyFiles;
use self::known_hosts::KnownHosts;
use self::offers::{NamedBy, Offer, Sources};
use self::passwords::Passwords;
use self::route::Route;
use super::handshakes::Handshakes;
use super::pacing::Pacing;
use super::target;
use crate::connection::{
    ByteStream, ConnectError, Connection, ConnectionDetails, Connector, Endpoint, Intermediary,
    LoginNotices, SshEndpoint, Unprepared,
};
use crate::sys;

/// The key files in `~/.ssh` that are offered if none is configured.
const DEFAULT_KEYS: [&str; 5] = [
    "id_ed25519",
    "id_ecdsa",
    "id_rsa",
    "id_ed25519_sk",
    "id_ecdsa_sk",
];

/// Timeouts for SSH connections.
#[derive(Debug, Clone, Copy)]
pub struct SshTimeouts {
    /// Timeout for name resolution and the TCP connection.
    pub connect: Duration,
    /// Timeout for the handshake, from the first byte until the host key is verified.
    pub handshake: Duration,
    /// Total timeout for trying all keys. The agent may prompt the user for confirmation.
    pub authentication: Duration,
    /// The keep-alive interval. The connection is considered lost after three unanswered
    /// keep-alives.
    pub keep_alive: Duration,
    /// Maximum time that unread output may block other processes on the same host.
    pub unread_output: Duration,
}

impl Default for SshTimeouts {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(15),
            handshake: Duration::from_secs(30),
            authentication: Duration::from_secs(60),
            keep_alive: Duration::from_secs(15),
            unread_output: Duration::from_secs(60),
        }
    }
}

/// Options for SSH connections.
#[derive(Clone)]
pub struct SshOptions {
    /// The ssh_config files. The first value found for a keyword wins.
    pub config_files: Vec<PathBuf>,
    /// The user's known_hosts files. New keys are added to the first file.
    pub user_known_hosts: Vec<PathBuf>,
    /// The system-wide known_hosts files.
    pub global_known_hosts: Vec<PathBuf>,
    /// Socket of the agent.
    pub agent: Option<PathBuf>,
    /// Home directory of the user.
    pub home: PathBuf,
    /// The local user name (`%u`).
    pub local_user: String,
    /// The local user ID (`%i`).
    pub local_uid: u32,
    /// The local hostname (`%l`).
    pub local_host: String,
    /// The environment, for `${…}` in ssh_config.
    pub environment: BTreeMap<String, String>,
    /// Whether to run `Match exec` commands.
    pub match_exec: bool,
    /// The default identity files, offered if no key is configured.
    pub default_identities: Vec<PathBuf>,
    /// Whether a ProxyCommand may use the terminal in [`SshConnector::prepare`].
    pub has_terminal: bool,
    /// Prompts for passphrases.
    pub passphrases: Arc<dyn AskPassphrase>,
    /// Provides passwords. If `None`, only keys are used.
    pub passwords: Option<Arc<dyn AskPassword>>,
    /// Maximum number of concurrent handshakes.
    pub handshakes: usize,
    /// Maximum number of concurrent unauthenticated connections to one server. A stock sshd starts
    /// refusing connections at 10, and still counts a connection briefly after its login.
    pub handshakes_per_server: usize,
    pub timeouts: SshTimeouts,
    /// The clock for checking certificate validity.
    pub clock: WallClock,
}

/// A source of the current time.
pub type WallClock = Arc<dyn Fn() -> SystemTime + Send + Sync>;

impl SshOptions {
    /// Returns options with the default paths for a home directory, and no agent, environment or
    /// prompts. The local user ID is taken from the directory's owner.
    pub fn for_home(home: &Path, clock: WallClock) -> Self {
        let own = home.join(".ssh");
        let system = |name: &str| sys::SSH_DIRECTORY.map(|all| Path::new(all).join(name));
        Self {
            config_files: [own.join("config")]
                .into_iter()
                .chain(system("ssh_config"))
                .collect(),
            user_known_hosts: vec![own.join("known_hosts"), own.join("known_hosts2")],
            global_known_hosts: ["ssh_known_hosts", "ssh_known_hosts2"]
                .into_iter()
                .filter_map(system)
                .collect(),
            agent: None,
            home: home.to_owned(),
            local_user: String::new(),
            local_uid: std::fs::metadata(home).map_or(0, |home| sys::owner(&home)),
            local_host: "localhost".to_owned(),
            environment: BTreeMap::new(),
            match_exec: false,
            default_identities: DEFAULT_KEYS.map(|name| own.join(name)).to_vec(),
            has_terminal: false,
            passphrases: Arc::new(NoPassphrase),
            passwords: None,
            handshakes: 64,
            handshakes_per_server: 5,
            timeouts: SshTimeouts::default(),
            clock,
        }
    }
}

/// Connects to hosts over SSH. Cheap to clone.
#[derive(Clone)]
pub struct SshConnector {
    inner: Arc<Inner>,
}

struct Inner {
    options: SshOptions,
    config: OnceLock<Vec<Arc<Document>>>,
    world: LocalMachine,
    warnings: Mutex<BTreeSet<ConfigWarning>>,
    files: Mutex<BTreeSet<PathBuf>>,
    known_hosts: Arc<KnownHosts>,
    keys: KeyFiles,
    passwords: Passwords,
    signing_queue: SigningQueue,
    handshakes: Handshakes,
    pacing: Pacing,
    bastions: Bastions,
    prepared: Mutex<Prepared>,
}

/// The results of the logins before a run that have not been used yet.
type Prepared = HashMap<Hop, Result<SshConnection, ConnectError>>;

/// The resolved settings for a host.
struct Resolved {
    config: HostConfig,
    algorithms: Algorithms,
    sources: Sources,
    agent_socket: Option<PathBuf>,
    pinned: Option<PublicKey>,
}

impl Resolved {
    fn target(&self) -> String {
        target(&self.config.host_name, self.config.port)
    }
}

/// The keys held by each agent, keyed by socket path.
type Agents = HashMap<PathBuf, Vec<russh::keys::agent::AgentIdentity>>;

impl SshConnector {
    /// Creates a connector without reading any files.
    pub fn new(options: SshOptions) -> Self {
        Self {
            inner: Arc::new(Inner {
                config: OnceLock::new(),
                world: LocalMachine::new(options.environment.clone(), options.match_exec),
                warnings: Mutex::default(),
                files: Mutex::default(),
                known_hosts: Arc::default(),
                keys: KeyFiles::default(),
                passwords: Passwords::default(),
                handshakes: Handshakes::new(options.handshakes, options.handshakes_per_server),
                signing_queue: SigningQueue::default(),
                pacing: Pacing::default(),
                bastions: Bastions::default(),
                prepared: Mutex::default(),
                options,
            }),
        }
    }

    /// Reads the configuration and keys for all hosts. Prompts once for the passphrase of each
    /// required key, unless an agent holds that key. Then lets ProxyCommands ask their questions.
    ///
    /// Returns the problems found, reporting each key file only once. Hosts that do not appear in
    /// the result have passed all local checks.
    pub async fn prepare(&self, endpoints: &[SshEndpoint]) -> Vec<Unprepared> {
        let mut agents = Agents::new();
        let mut done: HashSet<PathBuf> = HashSet::new();
        let (mut proxied, mut unprepared) = (Vec::new(), Vec::new());
        for (index, endpoint) in endpoints.iter().enumerate() {
            let prepared = match self.inner.route_to(endpoint) {
                Ok(route) if route.first().has_proxy_command() => {
                    // The command may create the keys. If it does not, connecting reports that.
                    let _ = self.prepare_route(&route, &mut agents, &mut done).await;
                    proxied.push(route);
                    Ok(())
                }
                Ok(route) => self.prepare_route(&route, &mut agents, &mut done).await,
                Err(error) => Err(error),
            };
            if let Err(error) = prepared {
                unprepared.push(Unprepared { index, error });
            }
        }
        if self.inner.options.has_terminal {
            self.inner.prepare_proxies(&proxied).await;
        }
        unprepared
    }

    /// Returns the ssh_config warnings for the hosts resolved so far.
    pub fn warnings(&self) -> Vec<ConfigWarning> {
        let warnings = self.inner.warnings.lock();
        let warnings = warnings.unwrap_or_else(PoisonError::into_inner);
        warnings.iter().cloned().collect()
    }

    /// Returns the files with the keys and host keys of the hosts prepared so far.
    pub fn files(&self) -> Vec<PathBuf> {
        let files = self.inner.files.lock();
        let files = files.unwrap_or_else(PoisonError::into_inner);
        files.iter().cloned().collect()
    }

    /// Opens a stream from `bastion` to an address.
    ///
    /// # Errors
    ///
    /// Fails if the bastion is unreachable or cannot reach the address.
    pub async fn dial_through(
        &self,
        bastion: &SshEndpoint,
        host: &str,
        port: u16,
    ) -> Result<Box<dyn ByteStream>, ConnectError> {
        let route = self.inner.route_to(bastion)?;
        let limit = self.inner.options.timeouts.connect;
        // The caller limits the handshakes of its own protocol.
        let opening = self
            .inner
            .through(&route, (host, port), limit, || ready(()));
        Ok(opening.await?.0)
    }

    /// Prepares the hosts of a route, in connection order.
    async fn prepare_route(
        &self,
        route: &Route,
        agents: &mut Agents,
        done: &mut HashSet<PathBuf>,
    ) -> Result<(), ConnectError> {
        if let Some(before) = &route.before {
            let prepared = Box::pin(self.prepare_route(before, agents, done)).await;
            prepared.map_err(|error| before.failed(Arc::new(error)))?;
        }
        self.prepare_one(&route.resolved, agents, done).await
    }

    async fn prepare_one(
        &self,
        resolved: &Resolved,
        agents: &mut Agents,
        done: &mut HashSet<PathBuf>,
    ) -> Result<(), ConnectError> {
        let inner = &self.inner;
        inner.record_files(resolved);
        let mut identities: &[_] = &[];
        if let Some(socket) = &resolved.agent_socket {
            if !agents.contains_key(socket) {
                let (agent, _) = inner.agent(resolved).await;
                agents.insert(
                    socket.clone(),
                    agent.map_or_else(Vec::new, |agent| agent.identities),
                );
            }
            identities = agents.get(socket).map_or(&[], Vec::as_slice);
        }
        let offer = offers::collect(
            &resolved.sources,
            &inner.keys,
            identities,
            &resolved.algorithms,
        )?;
        let is_named = resolved.sources.named_by != NamedBy::Default;
        // Do not prompt for a default key if other keys are available.
        if !is_named && !offer.credentials.is_empty() {
            return Ok(());
        }
        if offer.credentials.is_empty() && offer.locked.is_empty() {
            inner.ask_password(resolved).await;
        }
        let is_needed = offers::is_locked_needed(&resolved.sources, &offer);
        for (path, text) in offer.locked {
            if !done.insert(path.clone()) {
                continue;
            }
            let unlocked = inner
                .keys
                .unlock(&path, text, &*inner.options.passphrases)
                .await;
            match unlocked {
                Err(fault) if is_needed => return Err(fault.into_error(&path)),
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }
}

impl Inner {
    fn prepared(&self) -> MutexGuard<'_, Prepared> {
        self.prepared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record_files(&self, resolved: &Resolved) {
        let (config, options) = (&resolved.config, &self.options);
        let lists = [
            config
                .user_known_hosts
                .as_ref()
                .unwrap_or(&options.user_known_hosts),
            config
                .global_known_hosts
                .as_ref()
                .unwrap_or(&options.global_known_hosts),
            &config.revoked_host_keys,
            &resolved.sources.files,
            &resolved.sources.certificates,
        ];
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        files.extend(lists.into_iter().flatten().cloned());
    }

    /// Evaluates ssh_config for an endpoint.
    fn host_config(
        &self,
        endpoint: &SshEndpoint,
        default_user: &str,
    ) -> Result<HostConfig, ConnectError> {
        let options = &self.options;
        let query = HostQuery {
            alias: &endpoint.address,
            user: endpoint.user.as_deref(),
            port: endpoint.port,
            default_user,
            home: &options.home,
            local_user: &options.local_user,
            local_uid: options.local_uid,
            local_host: &options.local_host,
            world: &self.world,
        };
        config::resolve(self.config()?, &query)
    }

    /// Resolves a host's connection settings from its endpoint and ssh_config.
    fn resolve(&self, hop: &Hop) -> Result<Resolved, ConnectError> {
        let (options, endpoint) = (&self.options, &hop.endpoint);
        let default_user = match hop.named_in {
            NamedIn::Configuration => "root",
            NamedIn::SshConfig => &options.local_user,
        };
        let config = self.host_config(endpoint, default_user)?;
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        for warning in &config.warnings {
            if warnings.insert(warning.clone()) {
                tracing::warn!(%warning, "ssh_config");
            }
        }
        drop(warnings);
        let sources = self.sources(endpoint, &config);
        let agent_socket = match &config.identity_agent {
            AgentChoice::FromEnvironment => options.agent.clone(),
            AgentChoice::Disabled => None,
            AgentChoice::Socket(socket) => Some(socket.clone()),
        };
        let algorithms = Algorithms::choose(&config.algorithms).map_err(|reason| {
            let target = endpoint.address.clone();
            ConnectError::Protocol { target, reason }
        })?;
        let pinned = match &endpoint.host_key {
            None => None,
            Some(text) => Some(PublicKey::from_openssh(text.trim()).map_err(|error| {
                ConnectError::HostKeyNotPinned {
                    target: endpoint.address.clone(),
                    reason: format!("`hostKey` cannot be read: {error}"),
                }
            })?),
        };
        Ok(Resolved {
            config,
            algorithms,
            sources,
            agent_socket,
            pinned,
        })
    }

    /// Returns the key sources for a host.
    fn sources(&self, endpoint: &SshEndpoint, config: &HostConfig) -> Sources {
        match &endpoint.key_path {
            Some(path) => Sources {
                files: vec![path.clone()],
                certificates: config.certificate_files.clone(),
                named_by: NamedBy::Host,
                only_files: true,
            },
            None => Sources {
                named_by: match config.identity_files {
                    Some(_) => NamedBy::SshConfig,
                    None => NamedBy::Default,
                },
                files: config
                    .identity_files
                    .clone()
                    .unwrap_or_else(|| self.options.default_identities.clone()),
                certificates: config.certificate_files.clone(),
                only_files: config.identities_only,
            },
        }
    }

    fn config(&self) -> Result<&[Arc<Document>], ConnectError> {
        if let Some(documents) = self.config.get() {
            return Ok(documents);
        }
        let reader = Reader {
            home: &self.options.home,
            world: &self.world,
        };
        let mut documents = Vec::new();
        for path in &self.options.config_files {
            documents.push(Arc::new(reader.read(path)?));
        }
        Ok(self.config.get_or_init(|| documents))
    }

    /// Connects to the agent for a host. Returns an error message if the agent does not respond.
    async fn agent(&self, resolved: &Resolved) -> (Option<Agent>, Option<String>) {
        let Some(socket) = &resolved.agent_socket else {
            return (None, None);
        };
        let limit = self.options.timeouts.authentication;
        match tokio::time::timeout(limit, Agent::connect(socket)).await {
            Ok(Ok(agent)) => (Some(agent), None),
            Ok(Err(reason)) => (None, Some(reason)),
            Err(_elapsed) => {
                let socket = socket.display();
                (None, Some(format!("the agent at {socket} does not answer")))
            }
        }
    }

    async fn offer(&self, resolved: &Resolved) -> Result<(Option<Agent>, Offer), ConnectError> {
        let (agent, fault) = self.agent(resolved).await;
        let identities = agent.as_ref().map_or(&[][..], |agent| &agent.identities);
        let mut offer = offers::collect(
            &resolved.sources,
            &self.keys,
            identities,
            &resolved.algorithms,
        )?;
        offer.agent_fault = fault;
        if let Some(error) = offers::locked_error(&resolved.sources, &self.keys, &offer) {
            return Err(error);
        }
        if offer.credentials.is_empty() && !self.may_use_password(resolved) {
            // This is not an error yet, because the server may need no key.
            let reason = self.no_credentials_reason(resolved, &offer, agent.is_some());
            offer.lack_of_credentials = Some(reason);
        }
        Ok((agent, offer))
    }

    /// Returns whether a password may be used.
    fn may_use_password(&self, resolved: &Resolved) -> bool {
        let methods = &resolved.config.methods;
        self.options.passwords.is_some() && (methods.password || methods.keyboard_interactive)
    }

    /// Prompts for the password of a host that has no key. Called before the run.
    async fn ask_password(&self, resolved: &Resolved) {
        let ask = self.options.passwords.as_ref();
        if let Some(ask) = ask.filter(|_| self.may_use_password(resolved)) {
            let question = PasswordQuestion {
                user: &resolved.config.user,
                target: &resolved.target(),
                prompt: None,
                again: false,
            };
            // The answer is cached. If there is none, connecting reports the error later.
            let _ = self.passwords.find(&**ask, question).await;
        }
    }

    fn no_credentials_reason(&self, resolved: &Resolved, offer: &Offer, has_agent: bool) -> String {
        let mut reasons = offer.skipped.clone();
        if reasons.is_empty() {
            let files: Vec<String> = resolved
                .sources
                .files
                .iter()
                .map(|path| path.display().to_string())
                .collect();
            reasons.push(format!("none of {} exists", files.join(", ")));
        }
        match (&resolved.agent_socket, has_agent) {
            (None, _) => reasons.push("there is no agent".to_owned()),
            (Some(_), true) => reasons.push("the agent holds no usable key".to_owned()),
            (Some(_), false) => {}
        }
        reasons.join("; ")
    }

    /// Performs the handshake and logs in over a stream to the server. Without `keys`, reads them
    /// after the handshake.
    async fn set_up(
        &self,
        stream: Box<dyn ByteStream>,
        route: &Route,
        keys: Option<(Option<Agent>, Offer)>,
        address: Option<IpAddr>,
        limit: Duration,
    ) -> Result<SshConnection, ConnectError> {
        let (resolved, timeouts) = (&route.resolved, &self.options.timeouts);
        let (config, target) = (&resolved.config, resolved.target());
        let is_proxied = address.is_none();
        let check = self.check(resolved, address)?;
        let alive = config.server_alive;
        let interval = alive.interval.unwrap_or(timeouts.keep_alive);
        let missed = alive.count_max.unwrap_or(3);
        let handshake_options = HandshakeOptions {
            target: &target,
            algorithms: &resolved.algorithms,
            limit,
            keep_alive: Some(interval).filter(|interval| !interval.is_zero()),
            missed,
            // Detect a peer that has stopped reading, even if keep-alives are disabled.
            write_timeout: timeouts.keep_alive.max(interval) * (missed.min(100) + 1),
            is_proxied,
        };
        let mut session = handshake::greet(stream, check, &handshake_options).await?;
        let (agent, offer) = match keys {
            Some(keys) => keys,
            None => self.offer(resolved).await?,
        };
        let passwords = self.options.passwords.as_deref();
        let login = Login {
            user: &config.user,
            target: &target,
            shared: &session.shared,
            methods: &config.methods,
            algorithms: &resolved.algorithms,
            offer: &offer,
            queue: &self.signing_queue,
            notices: &route.notices,
            limit: timeouts.authentication,
            now: (self.options.clock)(),
            passwords: passwords.map(|ask| PasswordSource {
                ask,
                kept: &self.passwords,
            }),
        };
        let agent = agent.map(|agent| agent.client);
        let opened_by = auth::log_in(&login, &mut session.handle, agent).await?;
        let host_key = session.host_key.take();
        let details = ConnectionDetails {
            server: session.server.take(),
            target: Some(target.clone()),
            peer: address,
            user: Some(config.user.clone()),
            through: Vec::new(),
            credential: Some(opened_by.description),
            login_key: opened_by.key,
            known_by: host_key.as_ref().map(|accepted| accepted.by.clone()),
            host_key: host_key.map(|accepted| accepted.key),
        };
        Ok(SshConnection::new(
            session.handle,
            session.shared,
            session.cut,
            timeouts.unread_output,
            details,
        ))
    }

    fn check(
        &self,
        resolved: &Resolved,
        address: Option<IpAddr>,
    ) -> Result<HostKeyCheck, ConnectError> {
        let config = &resolved.config;
        let files = |named: &Option<Vec<PathBuf>>, usual: &[PathBuf]| {
            named.clone().unwrap_or_else(|| usual.to_vec())
        };
        let options = CheckOptions {
            host: config.host_name.clone(),
            port: config.port,
            alias: config.host_key_alias.clone(),
            revoked: config.revoked_host_keys.clone(),
            strictness: config.strictness.unwrap_or_default(),
            hashed: config.hash_known_hosts,
            user_files: files(&config.user_known_hosts, &self.options.user_known_hosts),
            global_files: files(&config.global_known_hosts, &self.options.global_known_hosts),
            pinned: resolved.pinned.clone(),
            // Skip the check for a HostKeyAlias, which may cover several addresses.
            address: address.filter(|_| config.check_host_ip && config.host_key_alias.is_none()),
            now: (self.options.clock)(),
        };
        HostKeyCheck::new(options, Arc::clone(&self.known_hosts))
    }
}

#[async_trait]
impl Connector for SshConnector {
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError> {
        let notices = LoginNotices::default();
        self.connect_with_notices(endpoint, notices).await
    }

    async fn connect_with_notices(
        &self,
        endpoint: &Endpoint,
        notices: LoginNotices,
    ) -> Result<Arc<dyn Connection>, ConnectError> {
        match endpoint {
            Endpoint::Ssh(endpoint) => {
                let inner = Arc::clone(&self.inner);
                let route = inner.route_with_notices(endpoint, &notices)?;
                let connection = inner.connect(route).await?;
                Ok(Arc::new(connection))
            }
            Endpoint::Local | Endpoint::OpenSsh { .. } | Endpoint::WinRm { .. } => {
                Err(ConnectError::Unsupported {
                    what: "anything but SSH",
                })
            }
        }
    }

    async fn stays_silent(&self, endpoint: &Endpoint, limit: Duration) -> bool {
        let Endpoint::Ssh(ssh) = endpoint else {
            return false;
        };
        let Ok(route) = self.inner.route_to(ssh) else {
            return false;
        };
        let config = &route.resolved.config;
        // ConnectTimeout says that the host can be slower. A proxy may be slow by itself.
        config.connect_timeout.is_none()
            && route.through().is_empty()
            && dial::dial(config, limit)
                .await
                .is_err_and(|it| it.is_silence())
    }

    async fn intermediaries(&self, endpoint: &Endpoint) -> Vec<Intermediary> {
        let Endpoint::Ssh(ssh) = endpoint else {
            return Intermediary::configured(endpoint);
        };
        let route = self.inner.route_to(ssh);
        route.map(|route| route.through()).unwrap_or_default()
    }
}
