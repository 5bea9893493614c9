//! Assembles a run: connections, inputs, sinks, the lock and signals. Every command with phases starts its run here.

use std::sync::Arc;

use config::{Config, Endpoint};
use phase::failure::chain;
use phase::{
    Emitter, Ending, Event, Limits, Manager, Mode, Options, Roster, RunReport, Stage, Stop,
    StopReason,
};
use product::backup::store::Kept;
use product::commands::supported::Purpose;
use product::run::connect::Connecting;
use product::run::lock::HostLocks;
use product::run::{Clock, Conduct, MkeDomain, RunInputs, Shared};
use report::fold::Titles;
use report::{FinishReport, Output, RunDirectory, Sinks, SinksOptions, Style, Verbosity};

use crate::VERSION;
use crate::arguments::{ClusterOptions, Common, RunOptions, on};
use crate::configuration::refuse_unsupported;
use crate::connecting;
use crate::consent::{Asking, Question};
use crate::error::{self, CliError};
use crate::notify::notify;
use crate::reviewed::Reviewed;
use crate::signals::next_signal;
use crate::world::World;

/// What a command asks of its run.
pub(crate) struct Request<'a> {
    /// The command (`apply`).
    pub(crate) command: &'static str,
    /// Common flags.
    pub(crate) common: &'a Common,
    /// Flags of the cluster.
    pub(crate) cluster: &'a ClusterOptions,
    /// Flags of the run, where it has any.
    pub(crate) run: Option<&'a RunOptions>,
    /// How far it goes.
    pub(crate) mode: Mode,
    /// Whether a failed phase removes what it made.
    pub(crate) clean_up: bool,
    /// What the hosts are worked on for; nothing for a command that only looks.
    pub(crate) purpose: Option<Purpose>,
    /// When the user is asked for confirmation, if at all.
    pub(crate) asking: Option<Asking>,
    /// The reviewed plan: the run carries it out, or changes nothing.
    pub(crate) reviewed: Option<Reviewed>,
    /// The inputs that only this command has. [`run`] adds those that all commands share.
    pub(crate) inputs: RunInputs,
    /// The command of `--notify`, which gets the result of the run.
    pub(crate) notify: Option<&'a str>,
}

impl<'a> Request<'a> {
    /// Returns the request of a command that only looks at the hosts.
    pub(crate) fn observing(
        command: &'static str,
        common: &'a Common,
        cluster: &'a ClusterOptions,
    ) -> Self {
        Self {
            command,
            common,
            cluster,
            run: None,
            mode: Mode::Observe,
            clean_up: false,
            purpose: None,
            asking: None,
            reviewed: None,
            inputs: RunInputs::default(),
            notify: None,
        }
    }
}

/// How a run went.
pub(crate) struct Finished {
    /// What the manager says.
    pub(crate) report: RunReport<MkeDomain>,
    /// What every phase shared.
    pub(crate) shared: Arc<Shared>,
    /// The titles of the phases.
    pub(crate) titles: Titles,
    /// What to colour data with.
    pub(crate) style: Style,
}

/// Runs the phases that `build` makes, and tells how it went.
pub(crate) async fn run(
    world: &mut World,
    request: &Request<'_>,
    mut config: Config,
    build: impl FnOnce(Connecting) -> Manager<MkeDomain>,
) -> Result<Finished, CliError> {
    if world.is_rehearsal {
        // Simulated hosts have a registry, and would keep all archives in memory.
        config
            .hosts
            .iter_mut()
            .for_each(|host| host.image_dir = None);
        // They know one installer for Windows.
        config.mcr.use_vendors_installer();
    }
    if let Some(purpose) = request.purpose {
        refuse_unsupported(&config, purpose)?;
    }
    let logins = match request.purpose {
        Some(Purpose::Install) => crate::registries::logins(&|name| world.var(name), &config)?,
        Some(Purpose::Removal) | None => Vec::new(),
    };
    let connections: Vec<Endpoint> = config
        .hosts
        .iter()
        .map(|host| host.connection.clone())
        .collect();
    let prepared = connecting::prepare(world, request.cluster, &config, &logins, &connections);
    let (ready, _) = prepared.await?;
    if let Some(backups) = &request.inputs.backups {
        ready.hide(&backups.shelf.passphrase());
    }

    let now = (world.now)();
    let run_id = (world.run_id)();
    let clock = Arc::clone(&world.now);
    let debug = is_debug(world, request.common) || is_trace(world, request.common);
    let inputs = RunInputs {
        max_unavailable: request.run.and_then(|run| run.concurrency),
        drain_timeout: request.run.and_then(|run| run.drain_timeout),
        forces_drain: request.run.is_some_and(|run| run.force_drain),
        names_newer_engines: request.mode == Mode::Plan,
        debug,
        logins,
        compatibility: config::World::compatibility(world).clone(),
        ..request.inputs.clone()
    };
    let clock = Clock(Arc::new(move || clock().as_duration().as_secs_f64()));
    let cluster = config.name.clone();
    let shared = Arc::new(Shared::new(config, run_id.clone(), inputs, clock));
    if let Some(reviewed) = &request.reviewed {
        reviewed.check(&Conduct::of(&shared))?;
    }
    let sinks = open_sinks(world, request, &cluster, &run_id, now);
    let mut told = sinks.sinks();
    told.extend(world.listeners.iter().cloned());
    let emitter = Emitter::new(told);
    let manager = build(ready.connecting(emitter.clone(), request.mode));
    let locks = HostLocks::new(Arc::clone(&shared));
    let stop = Stop::new();
    let mut options = options(request, &shared, run_id, cluster, now, world.owner.clone());
    if let Some(reviewed) = &request.reviewed {
        options.consent = Some(Arc::new(reviewed.clone()));
    } else if let Some(asking) = request.asking.filter(|_| !world.is_rehearsal) {
        options.consent = Some(Arc::new(Question {
            asking,
            cluster: shared.config.name.clone(),
            titles: Titles::new(&manager.phases()),
            ask: Arc::clone(&world.ask),
            display: sinks.holder(),
        }));
    }
    let stage = Stage {
        shared: Arc::clone(&shared),
        roster: Roster::new(shared.names().iter().cloned()),
        emitter: emitter.clone(),
        store: (request.mode == Mode::Run).then_some(&locks as &dyn phase::lock::LockStore),
        stop: stop.clone(),
    };
    let report = {
        let mut running = std::pin::pin!(manager.run(stage, &options));
        loop {
            tokio::select! {
                biased;
                report = &mut running => break report,
                Some(number) = next_signal(&mut world.signals) => take_signal(&stop, &emitter, number),
            }
        }
    };
    for host in shared.connected_hosts().values() {
        host.close().await;
    }
    let finished = sinks.finish().await;
    tell_log_error(world, &finished);
    hand_over_password(world, &shared);
    tell_backups(world, &shared);
    if let Some(command) = request.notify {
        notify(world, command, &finished, status(&report)).await;
    }
    let style = Style::wanted(
        world.stdout.is_terminal,
        world.var("NO_COLOR"),
        world.var("TERM"),
    );
    Ok(Finished {
        report,
        shared,
        titles: finished.fold.titles.clone(),
        style,
    })
}

/// Puts a password that the installer has made up where only the user can read it.
fn hand_over_password(world: &mut World, shared: &Shared) {
    let Some(password) = shared.generated_password() else {
        return;
    };
    let user = shared.config.mke.admin_username.as_deref();
    let user = user.unwrap_or("admin");
    if world.is_rehearsal {
        world.say(&format!(
            "MKE would generate a password for `{user}`: set `spec.mke.adminPassword`"
        ));
        return;
    }
    let written = match world.home.as_deref() {
        None => Err("there is no home directory".to_owned()),
        Some(home) => report::directory::keep_password(home, &shared.config.name, password)
            .map_err(|error| error.to_string()),
    };
    match written {
        Ok(path) => world.say(&format!(
            "MKE generated a password for `{user}`; it is in `{}`. Set it as \
             `spec.mke.adminPassword`, and remove the file",
            path.display()
        )),
        Err(why) => world.say(&format!(
            "warning: the password that MKE generated could not be saved ({why}): set a new one \
             with MKE's own tools"
        )),
    }
}

/// Returns the backups that a run has kept.
pub(crate) fn kept_backups(shared: &Shared) -> Vec<Kept> {
    let backups = shared.inputs.backups.as_ref();
    backups.map_or_else(Vec::new, |backups| backups.shelf.kept())
}

/// Says where backups are, and how they can be read.
fn tell_backups(world: &mut World, shared: &Shared) {
    for Kept {
        version,
        file,
        key_file,
    } in kept_backups(shared)
    {
        world.say(&format!("The backup of MKE {version} is in `{file}`"));
        if let Some(key_file) = key_file {
            world.say(&format!(
                "Its passphrase was generated and is in `{key_file}`: store it separately from the \
                 backup"
            ));
        }
    }
}

fn take_signal(stop: &Stop, emitter: &Emitter, number: i32) {
    let is_first = !matches!(stop.reason(), Some(StopReason::Signal(_)));
    stop.signal(number);
    if is_first {
        emitter.emit(Event::Warning {
            host: None,
            message: "stopping after the steps that are running".to_owned(),
            hint: Some(
                "press Ctrl-C again to quit now; commands already running on hosts may continue"
                    .to_owned(),
            ),
        });
    }
}

fn options(
    request: &Request<'_>,
    shared: &Shared,
    run_id: String,
    cluster: String,
    now: jiff::Timestamp,
    owner: String,
) -> Options {
    let run = request.run;
    let parallel = run.and_then(|run| run.parallel_hosts).map(usize::from);
    let workers = shared.workers().len();
    Options {
        run_id,
        version: VERSION.to_owned(),
        command: request.command.to_owned(),
        cluster,
        started_at: now.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string(),
        owner,
        mode: request.mode,
        limits: Limits::new(parallel),
        allow_unreachable: match run.map(|run| run.allow_unreachable) {
            Some(Some(bound)) => bound.of(workers),
            Some(None) => shared.config.update.max_failures as usize,
            None => 0,
        },
        clean_up: request.clean_up,
        timeout: run
            .and_then(|run| run.timeout)
            .filter(|limit| !limit.is_zero()),
        break_lock: run.is_some_and(|run| run.break_lock),
        consent: None,
    }
}

/// Opens the sinks of a run; without a run directory it goes on with a warning.
fn open_sinks(
    world: &mut World,
    request: &Request<'_>,
    cluster: &str,
    run_id: &str,
    now: jiff::Timestamp,
) -> Sinks {
    let directory = match world.home.as_deref() {
        None => Err("there is no home directory".to_owned()),
        Some(home) => RunDirectory::create(home, cluster, &kind(world, request), run_id, now)
            .map_err(|error| chain(&error)),
    };
    let directory = match directory {
        Ok(directory) => Some(directory),
        Err(why) => {
            world.say(&format!("warning: this run has no log: {why}"));
            None
        }
    };
    let stderr = world.stderr.clone();
    let size = Arc::clone(&world.terminal_size);
    let is_in_memory = stderr.is_in_memory;
    // Live lines would write over the questions.
    let is_terminal = stderr.is_terminal && !on(request.cluster.confirm);
    let output = Output::new(
        Box::new(stderr),
        is_terminal,
        world.var("NO_COLOR"),
        world.var("TERM"),
    )
    .sized_by(move || size());
    let output = if is_in_memory {
        output.in_memory()
    } else {
        output
    };
    Sinks::open(SinksOptions {
        stderr: output,
        directory,
        verbosity: verbosity(world, request),
        // After a rehearsal that would start the real thing.
        repeat_with: world.command_line.clone().filter(|_| !world.is_rehearsal),
    })
}

/// Returns what the directory of a run is called after: `apply.log` is that of a real one.
fn kind(world: &World, request: &Request<'_>) -> String {
    let kind = match (request.mode, request.command) {
        (Mode::Plan, "reset") => "reset-plan",
        (Mode::Plan, _) => "plan",
        (Mode::Observe | Mode::Run, command) => command,
    };
    if world.is_rehearsal {
        format!("rehearse-{kind}")
    } else {
        kind.to_owned()
    }
}

fn verbosity(world: &World, request: &Request<'_>) -> Verbosity {
    if is_trace(world, request.common) {
        Verbosity::Trace
    } else if is_debug(world, request.common) {
        Verbosity::Debug
    } else if request.mode == Mode::Observe {
        Verbosity::Quiet
    } else {
        Verbosity::Normal
    }
}

pub(crate) fn is_debug(world: &World, common: &Common) -> bool {
    common.debug.unwrap_or_else(|| world.flag("DEBUG"))
}

fn is_trace(world: &World, common: &Common) -> bool {
    common.trace.unwrap_or_else(|| world.flag("TRACE"))
}

fn tell_log_error(world: &mut World, finished: &FinishReport) {
    if let Some(error) = &finished.log_error {
        let text = format!("warning: the run log is incomplete: {}", chain(error));
        world.say(&text);
    }
}

/// Returns the exit status of a run.
pub(crate) fn status(report: &RunReport<MkeDomain>) -> u8 {
    match report.ending {
        Ending::Done => error::DONE,
        Ending::Planned if !report.excluded.is_empty() => error::FAILED,
        Ending::Planned if report.plan.has_changes() => error::PENDING,
        Ending::Planned => error::DONE,
        Ending::Interrupted => match report.stopped {
            Some(StopReason::Signal(signal)) => error::signalled(signal),
            _ => error::FAILED,
        },
        Ending::Partial | Ending::Failed | Ending::Panicked => error::FAILED,
    }
}
