//! Assembles a run: connections, inputs, sinks, the lock and signals.
//!
//! Every command with phases starts its run here.

use std::path::PathBuf;
use std::sync::Arc;

use config::{Config, Endpoint};
use phase::event::{Annotations, NextCommand};
use phase::failure::chain;
use phase::{
    Emitter, Ending, Environment, Event, Limits, Manager, Mode, Options, Roster, RunReport, Stop,
    StopReason,
};
use product::backup::store::{Backups, SavedBackup};
use product::commands::recover::lost_majority;
use product::commands::supported::Purpose;
use product::installer::generated_password;
use product::run::connect::Connecting;
use product::run::lock::HostLocks;
use product::run::{Clock, ClusterDomain, Run, RunInputs};
use report::{
    FinishReport, Output, PauseHandle, RunDirectory, Sinks, SinksOptions, Style, Verbosity,
};

use crate::VERSION;
use crate::error::CliError;
use crate::input::configuration::refuse_unsupported;
use crate::input::registries;
use crate::options::{ClusterOptions, Common, RunOptions, on};
use crate::run::connecting;
use crate::run::consent::{ConfirmPolicy, Question};
use crate::run::finished::Finished;
use crate::run::notify::notify;
use crate::run::outcome::Outcome;
use crate::run::reviewed::Reviewed;
use crate::signals::next_signal;
use crate::state::State;
use crate::world::World;

/// The parameters of a run.
pub(crate) struct Request<'a> {
    /// The command name, such as `apply`.
    pub(crate) command: &'static str,
    pub(crate) common: &'a Common,
    pub(crate) cluster: &'a ClusterOptions,
    /// `None` if the command has no run options.
    pub(crate) run: Option<&'a RunOptions>,
    pub(crate) mode: Mode,
    /// Whether a failed phase removes the resources it created.
    pub(crate) clean_up: bool,
    /// `None` for read-only commands.
    pub(crate) purpose: Option<Purpose>,
    /// When to prompt for confirmation, if at all.
    pub(crate) confirm_policy: Option<ConfirmPolicy>,
    /// A saved plan. If the new plan has unreviewed steps, the run stops without executing them.
    pub(crate) reviewed: Option<Reviewed>,
    /// Command-specific inputs. [`run`] adds the inputs that all commands share.
    pub(crate) inputs: RunInputs,
    /// The backup store. The run redacts the store's passphrase and reports any new backups.
    pub(crate) backups: Option<&'a Backups>,
    /// The `--notify` command, which receives the result of the run.
    pub(crate) notify: Option<&'a str>,
    /// Whether stderr says so if the plan has no changes.
    pub(crate) sums_up_plan: bool,
    /// Set by a command whose command line must not be repeated to complete a run.
    pub(crate) remaining: Option<Remaining>,
}

/// Returns the commands that complete an incomplete run.
pub(crate) type Remaining = Arc<dyn Fn(&Run) -> Vec<NextCommand> + Send + Sync>;

impl<'a> Request<'a> {
    /// Returns a request for a read-only command.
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
            confirm_policy: None,
            reviewed: None,
            inputs: RunInputs::default(),
            backups: None,
            notify: None,
            sums_up_plan: true,
            remaining: None,
        }
    }
}

/// Runs the phases returned by `build` and reports the result.
pub(crate) async fn run(
    world: &mut World,
    request: &Request<'_>,
    config: Config,
    build: impl FnOnce(Connecting) -> Manager<ClusterDomain>,
) -> Result<Finished, CliError> {
    run_with_prompts(world, request, config, |connecting, _| build(connecting)).await
}

/// Like [`run`]. `build` also gets the handle that pauses the display during a prompt.
pub(crate) async fn run_with_prompts(
    world: &mut World,
    request: &Request<'_>,
    mut config: Config,
    build: impl FnOnce(Connecting, PauseHandle) -> Manager<ClusterDomain>,
) -> Result<Finished, CliError> {
    (world.policy.adapt_config)(&mut config);
    request.run.map_or(Ok(()), RunOptions::validate)?;
    if let Some(purpose) = request.purpose {
        refuse_unsupported(&config, purpose)?;
    }
    // A backup may have to pull the installer.
    let logins = match request.purpose == Some(Purpose::Install) || request.backups.is_some() {
        true => registries::logins(&|name| world.var(name), &config)?,
        false => Vec::new(),
    };
    let connections: Vec<Endpoint> = config
        .hosts
        .iter()
        .map(|host| host.connection.clone())
        .collect();
    let prepared = connecting::prepare(world, request.cluster, &config, &logins, &connections);
    let (ready, _) = prepared.await?;
    if let Some(backups) = request.backups {
        ready.hide(&backups.store.passphrase());
    }

    let now = world.real_now.as_ref().unwrap_or(&world.now)();
    let run_id = (world.run_id)();
    let clock = Arc::clone(&world.now);
    let debug = is_debug(world, request.common) || is_trace(world, request.common);
    let inputs = RunInputs {
        max_unavailable: request.run.and_then(|flags| flags.limits.concurrency),
        drain_timeout: request.run.and_then(|flags| flags.drain_timeout),
        forces_drain: request.run.is_some_and(|flags| flags.force_drain),
        ignored_workloads: request
            .run
            .map_or_else(Vec::new, |flags| flags.ignore_workload.clone()),
        skipped_checks: request.run.map(|flags| {
            let reviewed = request.reviewed.iter().flat_map(Reviewed::skipped_checks);
            flags
                .limits
                .skip_check
                .iter()
                .chain(reviewed)
                .cloned()
                .collect()
        }),
        is_dry_run: request.mode == Mode::Plan,
        debug,
        stores_backups: request.backups.is_some(),
        stored_backups: request
            .backups
            .map(|it| Arc::clone(&it.stored))
            .unwrap_or_default(),
        searched: request.backups.and_then(|it| it.searched.clone()),
        logins,
        compatibility: config::World::compatibility(world).clone(),
        ..request.inputs.clone()
    };
    let clock = Clock(Arc::new(move || clock().as_duration().as_secs_f64()));
    let cluster = config.name.clone();
    let run = Arc::new(Run::new(config, run_id.clone(), inputs, clock));
    if let Some(reviewed) = &request.reviewed {
        reviewed.check(&run)?;
    }
    if let Some(line) = world
        .command_line
        .as_mut()
        .filter(|_| !world.stderr.is_terminal)
    {
        *line = ready.redactor().apply(line).into_owned();
    }
    let sinks = open_sinks(world, request, &run.config, &run_id, now);
    let mut receivers = sinks.sinks();
    receivers.extend(world.listeners.iter().cloned());
    receivers.extend(world.observer.iter().map(|observer| observer(&run)));
    let redaction = ready.redaction();
    let connector = Arc::clone(&ready.connector);
    let emitter = Emitter::new(receivers).redacting(redaction.clone());
    let emitter = emitter.annotating(annotations(world, request, &run, ready.redactor()));
    let mut manager = build(
        ready.connecting(emitter.clone(), request.mode),
        sinks.holder(),
    );
    if let Some(amend) = &world.amend_phases {
        amend(&mut manager);
    }
    let locks = HostLocks::new(Arc::clone(&run));
    let stop = Stop::new();
    let mut options = options(request, &run, run_id, cluster, now, world.owner.clone());
    options.warnings = std::mem::take(&mut world.invocation.warnings);
    options.consent = Some(Arc::new(Question {
        confirm_policy: request
            .confirm_policy
            .filter(|_| world.policy.is_interactive),
        reviewed: request.reviewed.clone(),
        cluster: run.config.name.clone(),

        ask: Arc::clone(&world.ask),
        display: sinks.holder(),
        stderr: (!world.is_quiet).then(|| world.stderr.clone()),
        style: world.style(&world.stderr),
        redaction,
    }));
    let environment = Environment {
        run: Arc::clone(&run),
        roster: Roster::new(run.names().iter().cloned()),
        emitter: emitter.clone(),
        store: (request.mode == Mode::Run).then_some(&locks as &dyn phase::lock::LockStore),
        stop: stop.clone(),
    };
    let report = {
        let mut running = std::pin::pin!(manager.run(environment, &options));
        loop {
            tokio::select! {
                biased;
                report = &mut running => break report,
                Some(number) = next_signal(&mut world.signals) => handle_signal(&stop, &emitter, number),
            }
        }
    };
    for host in run.connected_hosts().values() {
        host.close().await;
    }
    let finished = sinks.finish().await;
    print_log_error(world, &finished);
    print_lost_majority(world, &report);
    save_generated_password(world, &run);
    if let Some(backups) = request
        .backups
        .filter(|_| world.policy.stores_results || !world.is_quiet)
    {
        print_backups(world, backups);
    }
    let finished = Finished {
        report,
        allowed_unreachable: options.allow_unreachable,
        run,
        summary: finished,
        connector,
    };
    if let Some(command) = request.notify {
        let outcome = Outcome::of_run(world, &finished);
        notify(world, command, &outcome).await;
    }
    Ok(finished)
}

/// Returns the function that adds to the events what the phase manager does not know.
fn annotations(
    world: &World,
    request: &Request<'_>,
    run: &Arc<Run>,
    redactor: rig::redact::Redactor,
) -> impl Fn(&Event) -> Annotations + use<> {
    let (policy, remaining) = (world.policy, request.remaining.clone());
    let operator = world.owner.clone();
    let roles = Vec::from_iter(run.ids().map(|id| run.role(id).to_string()));
    let selected = run.inputs.only.iter().flatten();
    let only = Vec::from_iter(selected.map(|id| run.name(*id).to_owned()));
    let store = request.backups.map(|it| Arc::clone(&it.store));
    // The hosts of the run hold the emitter.
    let run = Arc::downgrade(run);
    move |event| match event {
        Event::RunStarted { .. } => Annotations {
            resumable: Some(remaining.is_none()),
            operator: Some(operator.clone()),
            roles: roles.clone(),
            only: only.clone(),
            ..policy.labels()
        },
        Event::RunFinished { ending, .. } => {
            let is_due =
                policy.suggests_commands && !matches!(ending, Ending::Done | Ending::Planned);
            let both = remaining.as_ref().filter(|_| is_due).zip(run.upgrade());
            let mut next = both.map_or_else(Vec::new, |(remaining, run)| remaining(&run));
            for one in &mut next {
                one.command = redactor.apply(&one.command).into_owned();
            }
            let kept = store.iter().flat_map(|store| store.kept());
            Annotations {
                next,
                backups: kept.map(|saved| saved.backup.file).collect(),
                ..Annotations::default()
            }
        }
        _ => Annotations::default(),
    }
}

/// Points to `recover` if unreachable managers have ended the run before its checks could.
fn print_lost_majority(world: &mut World, report: &RunReport<ClusterDomain>) {
    let is_unreachable = report.failures.iter().any(|failure| failure.unreachable);
    if is_unreachable && let Some((message, hint)) = lost_majority(&report.hosts) {
        world.say_with_hint(&format!("error: {message}"), &hint);
    }
}

/// Saves the administrator password that the installer generated to an owner-only file.
fn save_generated_password(world: &mut World, run: &Run) {
    let Some(password) = &generated_password(run) else {
        return;
    };
    let mke = run.config.mke.as_ref();
    let user = mke
        .and_then(|mke| mke.admin_username.as_deref())
        .unwrap_or("admin");
    if !world.policy.stores_results {
        world.say(&format!(
            "warning: MKE would generate a password for `{user}`: set `spec.mke.adminPassword`"
        ));
        return;
    }
    let written = cluster_directory(world, &run.config).and_then(|cluster| {
        report::directory::save_password(&cluster, password).map_err(|error| error.to_string())
    });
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

/// Prints the paths of the saved backups and their key files.
fn print_backups(world: &mut World, backups: &Backups) {
    for SavedBackup {
        backup,
        new_key_file,
    } in backups.store.kept()
    {
        let version = backup.origin.mke_version();
        let subject = version.map_or("the swarm".to_owned(), |version| format!("MKE {version}"));
        world.inform(&format!("The backup of {subject} is in `{}`", backup.file));
        if let Some(key_file) = new_key_file {
            world.say(&format!(
                "A key was generated for the backups of this cluster, and a restore needs it: keep a \
                 copy of `{key_file}` on another machine, apart from the backups"
            ));
        }
    }
}

fn handle_signal(stop: &Stop, emitter: &Emitter, number: i32) {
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
            id: None,
        });
    }
}

fn options(
    request: &Request<'_>,
    run: &Run,
    run_id: String,
    cluster: String,
    now: jiff::Timestamp,
    owner: String,
) -> Options {
    let flags = request.run;
    let parallel = flags
        .and_then(|flags| flags.limits.parallel_hosts)
        .map(usize::from);
    let workers = run.workers().len();
    Options {
        run_id,
        version: VERSION.to_owned(),
        command: request.command.to_owned(),
        cluster,
        started_at: start_time(now),
        owner,
        mode: request.mode,
        limits: Limits::new(parallel),
        allow_unreachable: match flags.map(|flags| flags.limits.allow_unreachable) {
            Some(Some(bound)) => bound.of(workers),
            Some(None) => run.config.update.max_failures as usize,
            None => 0,
        },
        clean_up: request.clean_up,
        timeout: flags
            .and_then(|flags| flags.limits.timeout)
            .filter(|limit| !limit.is_zero()),
        break_lock: flags.is_some_and(|flags| flags.limits.break_lock),
        warnings: Vec::new(),
        fail_on_warning: flags.is_some_and(|flags| flags.limits.fail_on_warning),
        consent: None,
    }
}

/// Formats a time for [`Event::RunStarted`].
pub(crate) fn start_time(now: jiff::Timestamp) -> String {
    now.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string()
}

/// Opens the event sinks. If the run directory cannot be created, warns and continues without it.
fn open_sinks(
    world: &mut World,
    request: &Request<'_>,
    config: &Config,
    run_id: &str,
    now: jiff::Timestamp,
) -> Sinks {
    let directory = if world.stores_runs {
        cluster_directory(world, config).and_then(|cluster| {
            let created = RunDirectory::create(cluster, &kind(world, request), run_id, now);
            created.map(Some).map_err(|error| chain(&error))
        })
    } else {
        Ok(None)
    };
    let directory = directory.unwrap_or_else(|why| {
        world.say(&format!("warning: this run has no log: {why}"));
        None
    });
    let is_repeatable = world.policy.suggests_commands && request.remaining.is_none();
    Sinks::open(SinksOptions {
        stderr: display(world, request),
        directory,
        verbosity: verbosity(world, request),
        // A dry run prints even an empty plan on stdout.
        sums_up_plan: request.sums_up_plan && request.mode != Mode::Plan,
        repeat_with: world.command_line.clone().filter(|_| is_repeatable),
    })
}

/// Returns the local directory of the cluster, or the reason why there is none.
pub(crate) fn cluster_directory(world: &World, config: &Config) -> Result<PathBuf, String> {
    let state = State::of(world, config).ok_or("there is no home directory")?;
    state.claim().map_err(|error| chain(&error))
}

/// Returns the stream for the progress of a run.
fn display(world: &World, request: &Request<'_>) -> Output {
    if world.policy.has_own_summary && world.is_quiet {
        return Output::new(Box::new(std::io::sink()), false, Style::Plain).in_memory();
    }
    let stderr = &world.stderr;
    // Live lines would overwrite the `--confirm` prompts.
    let is_live = stderr.is_terminal
        && world.var("TERM") != Some("dumb")
        && !on(request.cluster.confirm)
        && world.policy.is_interactive;
    let size = Arc::clone(&world.terminal_size);
    let mut output = Output::new(Box::new(stderr.clone()), is_live, world.style(stderr))
        .sized_by(move || size());
    output.wraps = stderr.is_terminal;
    output.shows_progress = !world.is_quiet;
    match stderr.is_in_memory {
        true => output.in_memory(),
        false => output,
    }
}

/// Returns the run kind used in file names. Plans have separate kinds, so that
/// `apply.log` always belongs to a real `apply`.
fn kind(world: &World, request: &Request<'_>) -> String {
    let kind = match (request.mode, request.command) {
        (Mode::Plan, "apply" | "plan") => "plan",
        (Mode::Plan, command) => &format!("{command}-plan"),
        (Mode::Observe | Mode::Run, command) => command,
    };
    world.policy.labelled(kind)
}

fn verbosity(world: &World, request: &Request<'_>) -> Verbosity {
    if world.is_quiet {
        Verbosity::Quiet
    } else if is_trace(world, request.common) {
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

fn print_log_error(world: &mut World, finished: &FinishReport) {
    if let Some(error) = &finished.log_error {
        let text = format!("warning: the run log is incomplete: {}", chain(error));
        world.say(&text);
    }
}
