//! Makes the handles of hosts, and hands what happens on them to the event stream.

use std::collections::BTreeMap;
use std::sync::Arc;

use configurer::proxy;
use phase::{Emitter, Event, Failure, HostId};
use rig::limits::SharedLimits;
use rig::observer::{Observation, Observer, OutputStream};
use rig::redact::Redactor;
use rig::retry::Backoff;
use rig::{Confirm, Connector, Endpoint, Host, HostOptions};

/// What every host handle of a run is made of.
pub struct Connecting {
    /// Makes connections.
    pub connector: Arc<dyn Connector>,
    /// Where what happens on hosts is told.
    pub emitter: Emitter,
    /// Knows the secrets of the run.
    pub redactor: Redactor,
    /// Bounds that all hosts share.
    pub limits: SharedLimits,
    /// How connecting is tried again.
    pub backoff: Backoff,
    /// Refuse every command that changes something.
    pub dry_run: bool,
    /// Asked before each command (`--confirm`).
    pub confirm: Option<Arc<dyn Confirm>>,
}

/// How a host is reached and treated.
#[derive(Debug, Clone, Copy)]
pub struct HostAccess<'a> {
    /// Its connection.
    pub connection: &'a Endpoint,
    /// Whether sudo is used without asking whether it is needed.
    pub sudo_override: bool,
    /// Whether docker commands of the user are run through sudo.
    pub sudo_docker: bool,
    /// The wanted environment, whose proxies every command gets; `None` leaves commands what the
    /// login gives them.
    pub environment: Option<&'a BTreeMap<String, String>>,
}

impl Connecting {
    /// Returns what is usual: no secret is known, and every command is carried out without a question.
    pub fn new(connector: Arc<dyn Connector>, emitter: Emitter) -> Self {
        Self {
            connector,
            emitter,
            redactor: Redactor::new(),
            limits: SharedLimits::default(),
            backoff: Backoff::default(),
            dry_run: false,
            confirm: None,
        }
    }

    /// Makes the handle of a host and connects.
    ///
    /// # Errors
    ///
    /// Fails where the host cannot be connected to, once that will not pass or the deadline is
    /// over.
    pub async fn open(
        &self,
        id: HostId,
        name: &str,
        config: &config::Host,
    ) -> Result<Host, Failure> {
        let access = HostAccess {
            connection: &config.connection,
            sudo_override: config.sudooverride,
            sudo_docker: config.sudodocker,
            environment: Some(&config.environment),
        };
        self.open_with(id, name, &access).await
    }

    /// Makes the handle of a host that need not be one of the configuration, and connects.
    ///
    /// # Errors
    ///
    /// As [`Connecting::open`].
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

    /// Makes the handle of a host; it is connected to when it is first needed.
    pub fn handle(&self, id: HostId, name: &str, access: &HostAccess<'_>) -> Host {
        let observer = EventObserver {
            emitter: self.emitter.clone(),
            host: name.to_owned(),
            first_id: (id.0 as u64 + 1) << 32,
        };
        let options = HostOptions {
            name: name.to_owned(),
            sudo_override: access.sudo_override,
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

/// Explains why a host cannot be connected to.
pub fn unreachable(error: &rig::ConnectError) -> Failure {
    let failure = Failure::new("cannot connect")
        .caused_by(error)
        .unreachable();
    error.hint().into_iter().fold(failure, Failure::hint)
}

/// Hands the observations of one host to the event stream.
struct EventObserver {
    emitter: Emitter,
    host: String,
    /// Commands are numbered for each host; events number them for the run.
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
            Observation::Connected { duration } => Event::FactGathered {
                host: Some(host),
                fact: "connected_ms".to_owned(),
                value: millis(duration).into(),
            },
        };
        self.emitter.emit(event);
    }
}
