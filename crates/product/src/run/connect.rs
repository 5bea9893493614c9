//! Creates host handles, and forwards their activity to the event stream.

use std::collections::BTreeMap;
use std::sync::Arc;

use configurer::proxy;
use phase::{Emitter, Event, Failure, HostId};
use rig::limits::SharedLimits;
use rig::observer::{Observation, Observer, OutputStream};
use rig::redact::Redactor;
use rig::retry::Backoff;
use rig::sudo::SudoPasswords;
use rig::{Confirm, Connector, Endpoint, Host, HostOptions};
use secrecy::SecretString;

use crate::check_id::CheckId;
use crate::run::Run;
use crate::run::lock::LocalProcess;
use crate::run::standing::Unread;

/// The settings that all host handles of a run share.
#[derive(Clone)]
pub struct Connecting {
    pub connector: Arc<dyn Connector>,
    pub emitter: Emitter,
    pub redactor: Redactor,
    pub limits: SharedLimits,
    /// The retry policy for connection attempts.
    pub backoff: Backoff,
    /// Whether commands that change a host are rejected.
    pub dry_run: bool,
    /// Prompts before each command (`--confirm`).
    pub confirm: Option<Arc<dyn Confirm>>,
    /// The process that connects, if this machine can identify it.
    pub process: Option<Arc<dyn LocalProcess>>,
    /// The sudo password for hosts that have none of their own (`--ask-sudo-password`).
    pub sudo_password: Option<SecretString>,
    pub sudo_passwords: SudoPasswords,
}

/// The connection settings of one host.
#[derive(Debug, Clone, Copy)]
pub struct HostAccess<'a> {
    pub connection: &'a Endpoint,
    /// Whether sudo is used without checking whether it is needed.
    pub sudo_override: bool,
    pub sudo_password: Option<&'a SecretString>,
    /// Whether the user's docker commands run through sudo.
    pub sudo_docker: bool,
    /// The configured environment, whose proxy variables are passed to every command. With `None`,
    /// commands keep the login environment.
    pub environment: Option<&'a BTreeMap<String, String>>,
}

impl<'a> HostAccess<'a> {
    fn of(config: &'a config::Host) -> Self {
        Self {
            connection: &config.connection,
            sudo_override: config.sudooverride,
            sudo_password: config.sudo_password.as_ref(),
            sudo_docker: config.sudodocker,
            environment: Some(&config.environment),
        }
    }
}

impl Connecting {
    /// Creates default settings: no secrets to redact, no dry run and no prompts.
    pub fn new(connector: Arc<dyn Connector>, emitter: Emitter) -> Self {
        Self {
            connector,
            emitter,
            redactor: Redactor::new(),
            limits: SharedLimits::default(),
            backoff: Backoff::default(),
            dry_run: false,
            confirm: None,
            process: None,
            sudo_password: None,
            sudo_passwords: SudoPasswords::default(),
        }
    }

    /// Connects to a configured host, retrying transient errors until the deadline expires.
    pub async fn open(
        &self,
        id: HostId,
        name: &str,
        config: &config::Host,
    ) -> Result<Host, Failure> {
        self.open_with(id, name, &HostAccess::of(config)).await
    }

    /// Connects a host of a run, which keeps the connection, or the cause of the failure.
    pub(crate) async fn open_in(&self, run: &Run, id: HostId) -> Result<(), Failure> {
        let (name, config) = (run.name(id), run.host_config(id));
        let host = self.handle(id, name, &HostAccess::of(config));
        let Err(error) = host.connect().await else {
            run.connected(id, host);
            return Ok(());
        };
        let failure = unreachable(&error).reached_at(name, config.address());
        // The operator has said that an optional host may be lost. Silence does not show its cause.
        if !run.inputs.optional.contains(&id) && !error.is_silence() {
            run.set_unread(id, error.origin().into(), failure.clone());
        }
        Err(failure)
    }

    /// Like [`Connecting::open`], for a host that does not have to be in the configuration.
    pub async fn open_with(
        &self,
        id: HostId,
        name: &str,
        access: &HostAccess<'_>,
    ) -> Result<Host, Failure> {
        let host = self.handle(id, name, access);
        let address = access.connection.address();
        host.connect()
            .await
            .map_err(|error| unreachable(&error).reached_at(name, address))?;
        Ok(host)
    }

    /// Creates a host handle that connects on first use.
    pub fn handle(&self, id: HostId, name: &str, access: &HostAccess<'_>) -> Host {
        let observer = EventObserver {
            emitter: self.emitter.clone(),
            host: name.to_owned(),
            first_id: (id.0 as u64 + 1) << 32,
        };
        let password = access.sudo_password.or(self.sudo_password.as_ref());
        let options = HostOptions {
            name: name.to_owned(),
            sudo_override: access.sudo_override,
            sudo_password: password.map(|password| self.sudo_passwords.for_host(name, password)),
            sudo_docker: access.sudo_docker,
            environment: access
                .environment
                .map(proxy::for_commands)
                .unwrap_or_default(),
            dry_run: self.dry_run,
            confirm: self.confirm.clone(),
            observer: Arc::new(observer),
            redactor: self.redactor.clone(),
            limits: self.limits.clone(),
            backoff: self.backoff,
        };
        Host::new(
            Arc::clone(&self.connector),
            access.connection.clone(),
            options,
        )
    }
}

pub fn unreachable(error: &rig::ConnectError) -> Failure {
    let mut failure = Failure::new("cannot connect")
        .caused_by(error)
        .unreachable();
    if Unread::from(error.origin()) != Unread::Host {
        failure = CheckId::HostNotRead.failure(failure);
    }
    error.hint().into_iter().fold(failure, Failure::hint)
}

/// Forwards the observations of one host to the event stream.
struct EventObserver {
    emitter: Emitter,
    host: String,
    /// The offset that makes this host's command ids unique within the run.
    first_id: u64,
}

impl Observer for EventObserver {
    fn observe(&self, observation: Observation) {
        let host = self.host.clone();
        let millis =
            |duration: std::time::Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let event = match observation {
            Observation::CommandStarted {
                id,
                command,
                reads_only,
            } => Event::CommandStarted {
                host,
                id: self.first_id + id,
                command,
                reads_only,
            },
            Observation::OutputLine { id, output, line } => Event::OutputLine {
                host,
                id: self.first_id + id,
                stream: match output {
                    OutputStream::Stdout => phase::event::Stream::Stdout,
                    OutputStream::Stderr => phase::event::Stream::Stderr,
                },
                line,
            },
            Observation::CommandFinished {
                id,
                status,
                duration,
            } => Event::CommandFinished {
                host,
                id: self.first_id + id,
                status,
                duration_ms: millis(duration),
            },
            Observation::Retrying {
                what,
                attempt,
                delay,
                error,
            } => Event::Retrying {
                host,
                what: what.to_owned(),
                attempt,
                delay_ms: millis(delay),
                error,
            },
            Observation::LoginWaiting { message } => Event::Warning {
                host: Some(host),
                message,
                hint: None,
                id: None,
            },
            Observation::Connected { duration } => Event::FactGathered {
                host: Some(host),
                fact: "connected_ms".to_owned(),
                value: millis(duration).into(),
            },
        };
        self.emitter.emit(event);
    }
}
