//! Connects to hosts outside a run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use config::Config;
use futures_util::StreamExt as _;
use phase::{Emitter, Envelope, Event, Failure, HostId, Mode, Sink};
use product::run::connect::{Connecting, HostAccess};
use rig::command::{Command, Effect};
use rig::os::OsRelease;
use rig::{ConnectError, Dialect, Host};

use super::selection::{self, Cardinality, SelectedHost};
use super::writer::Writer;
use crate::error::CliError;
use crate::options::{ClusterOptions, Common, HostSelection};
use crate::run::{connecting, session};
use crate::world::World;

/// Maximum number of concurrent operating system queries.
const OS_QUERY_CONCURRENCY: usize = 64;
/// Timeout for an operating system query.
const OS_QUERY_TIMEOUT: Duration = Duration::from_secs(30);

/// Prints the os-release file.
const OS: &str = "cat /etc/os-release 2>/dev/null || cat /usr/lib/os-release";

impl SelectedHost {
    fn access(&self) -> HostAccess<'_> {
        HostAccess {
            connection: &self.connection,
            sudo_override: self.sudo_override,
            sudo_password: self.sudo_password.as_ref(),
            sudo_docker: self.sudo_docker,
            environment: None,
        }
    }
}

/// Opens connections to hosts.
pub(crate) struct Hosts {
    connecting: Connecting,
    /// Replaces the emitter of `connecting` in [`Hosts::silent`].
    warnings: Emitter,
}

impl Hosts {
    /// Prepares connections and prompts for passphrases, without connecting yet.
    pub(crate) async fn prepare(
        world: &mut World,
        common: &Common,
        cluster: &ClusterOptions,
        config: &Config,
        chosen: &[SelectedHost],
        writer: &Writer,
    ) -> Result<Self, CliError> {
        let prepared = Self::prepare_with_errors(world, common, cluster, config, chosen, writer);
        let (hosts, _) = prepared.await?;
        Ok(hosts)
    }

    /// Like [`Hosts::prepare`], but also returns the preparation errors, keyed by host name.
    pub(crate) async fn prepare_with_errors(
        world: &mut World,
        common: &Common,
        cluster: &ClusterOptions,
        config: &Config,
        chosen: &[SelectedHost],
        writer: &Writer,
    ) -> Result<(Self, BTreeMap<String, Arc<ConnectError>>), CliError> {
        let connections: Vec<config::Endpoint> =
            chosen.iter().map(|one| one.connection.clone()).collect();
        let prepared = connecting::prepare(world, cluster, config, &[], &connections);
        let (ready, unprepared) = prepared.await?;
        let unprepared = unprepared.into_iter().filter_map(|one| {
            let name = chosen.get(one.index)?.name.clone();
            Some((name, Arc::new(one.error)))
        });
        Ok((
            Self::new(world, common, ready, writer),
            unprepared.collect(),
        ))
    }

    /// Like [`Hosts::prepare`], for all hosts of the configuration.
    pub(crate) async fn prepare_all(
        world: &mut World,
        common: &Common,
        cluster: &ClusterOptions,
        config: &Config,
        writer: &Writer,
    ) -> Result<Self, CliError> {
        let hosts = config.hosts.iter();
        let connections: Vec<_> = hosts.map(|host| host.connection.clone()).collect();
        let (ready, _) = connecting::prepare(world, cluster, config, &[], &connections).await?;
        Ok(Self::new(world, common, ready, writer))
    }

    fn new(world: &World, common: &Common, ready: connecting::Ready, writer: &Writer) -> Self {
        let emitter = progress(world, common, writer);
        let connecting = Connecting {
            // User commands have unknown effects, so dry-run mode would block them as changes.
            dry_run: false,
            ..ready.connecting(emitter, Mode::Observe)
        };
        let sink = ProgressSink {
            writer: writer.clone(),
            shows_retries: false,
            shows_commands: false,
        };
        let warnings = sink.into_emitter(world);
        Self {
            connecting,
            warnings,
        }
    }

    /// Suppresses progress messages, such as connection retries. A login that waits for the user is
    /// still shown.
    pub(crate) fn silent(mut self) -> Self {
        self.connecting.emitter = self.warnings.clone();
        self
    }

    /// Returns the settings for connections that may not change a host.
    pub(crate) fn read_only(self) -> Connecting {
        Connecting {
            dry_run: true,
            ..self.connecting
        }
    }

    /// Creates a host handle without connecting. `number` must be unique per host.
    pub(crate) fn handle(&self, number: usize, chosen: &SelectedHost) -> Host {
        self.connecting
            .handle(HostId(number), &chosen.name, &chosen.access())
    }

    /// Connects to a host. `number` must be unique per host.
    pub(crate) async fn open(&self, number: usize, chosen: &SelectedHost) -> Result<Host, Failure> {
        let access = chosen.access();
        let opened = self
            .connecting
            .open_with(HostId(number), &chosen.name, &access)
            .await;
        opened.map_err(|failure| failure.on_host(&chosen.name))
    }

    /// Detects the operating system of each host. Hosts that do not respond are omitted.
    pub(crate) async fn systems(&self, chosen: &[SelectedHost]) -> BTreeMap<String, String> {
        let asked = chosen.iter().enumerate().map(|(number, one)| async move {
            let system = self.system(number, one).await?;
            Some((one.name.clone(), system))
        });
        let asked = asked.collect::<Vec<_>>();
        let answers = futures_util::stream::iter(asked).buffer_unordered(OS_QUERY_CONCURRENCY);
        answers.filter_map(std::future::ready).collect().await
    }

    async fn system(&self, number: usize, chosen: &SelectedHost) -> Option<String> {
        let host = self.open(number, chosen).await.ok()?;
        let command = Command::script(OS, Effect::Read)
            .on_windows(&rig::windows::DETECT_PRIVILEGE)
            .timeout(OS_QUERY_TIMEOUT);
        let answer = host.run(command).await;
        // The dialect is already known from the previous command.
        let dialect = host.dialect().await;
        host.close().await;
        Some(match dialect.ok()? {
            Dialect::PowerShell => "windows".to_owned(),
            Dialect::Posix => OsRelease::parse(&answer.ok()?.stdout_text()).id,
        })
    }
}

/// Selects hosts and prepares their connections.
pub(crate) async fn chosen(
    world: &mut World,
    config: &Config,
    (common, cluster): (&Common, &ClusterOptions),
    hosts: &HostSelection,
    cardinality: Cardinality,
    writer: &Writer,
) -> Result<(Hosts, Vec<SelectedHost>), CliError> {
    let mut chosen = selection::candidates(config, hosts)?;
    if hosts.os.is_none() {
        chosen = selection::check_count(chosen, hosts, cardinality)?;
    }
    let reached = Hosts::prepare(world, common, cluster, config, &chosen, writer).await?;
    if let Some(os) = &hosts.os {
        let systems = tokio::select! {
            systems = reached.systems(&chosen) => systems,
            Some(signal) = world.signals.recv() => return Err(CliError::Interrupted(signal)),
        };
        let kept = selection::keep_os(chosen, os, &systems);
        chosen = selection::check_count(kept, hosts, cardinality)?;
    }
    Ok((reached, chosen))
}

/// Returns the emitter for the progress messages of connections outside a run.
pub(crate) fn progress(world: &World, common: &Common, writer: &Writer) -> Emitter {
    let sink = ProgressSink {
        writer: writer.clone(),
        shows_retries: true,
        shows_commands: session::is_debug(world, common),
    };
    sink.into_emitter(world)
}

/// Prints warnings and retries to stderr and, in debug mode, remote commands.
struct ProgressSink {
    writer: Writer,
    shows_retries: bool,
    shows_commands: bool,
}

impl ProgressSink {
    fn into_emitter(self, world: &World) -> Emitter {
        if world.is_quiet {
            return Emitter::new(Vec::new());
        }
        Emitter::new(vec![Arc::new(self)])
    }
}

impl Sink for ProgressSink {
    fn receive(&self, envelope: &Envelope) {
        let line = match &envelope.event {
            Event::Retrying {
                host,
                what,
                delay_ms,
                error,
                ..
            } if self.shows_retries => {
                let seconds = delay_ms.div_ceil(1000).max(1);
                format!("{host}: {error}; retry ({what}) in {seconds} s")
            }
            Event::Warning {
                host: Some(host),
                message,
                ..
            } => format!("{host}: {message}"),
            Event::CommandStarted { host, command, .. } if self.shows_commands => {
                format!("{host}: $ {command}")
            }
            Event::CommandFinished { host, status, .. } if self.shows_commands => {
                format!("{host}: {status}")
            }
            _ => return,
        };
        self.writer.say(&line);
    }
}
