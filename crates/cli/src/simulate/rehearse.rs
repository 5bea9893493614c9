//! `launchpad rehearse`: runs a command on simulated hosts that match the configuration.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use config::{Code, Config, Diagnostic, Loaded, Reads, Secrets, Suggest};
use fleet::scenario::{Position, Scenario};
use product::discovery::snapshot::{SavedStep, Snapshot};
use rehearsal::{EventRecorder, Place, Problem, Summary, Unrehearsed, Watch, copied};
use report::errors;
use report::phrases::count;
use report::terminal::Size;
use tokio::sync::mpsc::unbounded_channel;

use crate::commands::roll::RollWork;
use crate::error::{self, CliError};
use crate::input::{configuration, reading};
use crate::options::{ClusterOptions, on};
use crate::simulate::drill::Drill;
use crate::simulate::rehearse_arguments::{
    Before, RehearseArguments, RehearsedCommand, StartingPoint,
};
use crate::simulate::{self, Setting};
use crate::world::{Capture, Stream, World};

/// Maximum size of a snapshot, in bytes. A snapshot of 1000 hosts is 1 MB.
const MAX_SNAPSHOT_SIZE: usize = 64 << 20;

/// The inputs that are moved to the rehearsal thread.
struct Job {
    config: Config,
    text: Option<String>,
    start: Start,
    scenario: Scenario,
    scenario_file: String,
    seed: u64,
    now: Arc<dyn Fn() -> jiff::Timestamp + Send + Sync>,
    /// Generates the ids of stored runs, which must differ between rehearsals with one seed.
    run_id: Box<dyn Fn() -> String + Send + Sync>,
    words: Vec<String>,
    drill: Option<Drill>,
    needs_updates: bool,
    bundle: Option<std::path::PathBuf>,
    is_strict: bool,
    shows_log: bool,
    color: clap::ColorChoice,
    terminal_size: Arc<dyn Fn() -> Size + Send + Sync>,
    environment: std::collections::BTreeMap<String, String>,
    home: Option<std::path::PathBuf>,
    current_dir: std::path::PathBuf,
    stdout: Stream,
    stderr: Stream,
    signals: tokio::sync::mpsc::UnboundedReceiver<i32>,
}

/// The initial state of the hosts.
enum Start {
    Bare,
    /// Installed from the current configuration.
    Installed,
    /// Installed from another configuration, with its path.
    Like(String, Box<Config>),
    /// Copied from a snapshot of real hosts, with its path.
    Copied(String, Box<Snapshot>),
}

pub(crate) async fn run(world: &mut World, arguments: &RehearseArguments) -> Result<u8, CliError> {
    refuse_other_flags(arguments)?;
    configuration::read_compatibility(world, &arguments.releases).await?;
    // The rehearsed command prints the warnings.
    let (
        Loaded {
            mut config,
            warnings,
            ..
        },
        text,
    ) = configuration(world, &arguments.cluster).await?;
    rehearsal::separate_hosts(&mut config);
    if arguments.bundle.is_some() {
        configuration::require(&config, config::Stack::Mke, "--bundle", "omit it")?;
    }
    let mut scenario = scenario(world, arguments.scenario.as_deref()).await?;
    let (start, planned) = start(world, arguments, &config).await?;
    if let Start::Copied(_, snapshot) = &start {
        copied::describe(snapshot, &mut scenario);
    }
    refuse_without_change(&config, &start, &scenario, arguments.command)?;
    let seed = arguments.seed.or(scenario.seed).unwrap_or(1);
    let style = world.style(&world.stdout);
    let is_fault_free = is_fault_free(&scenario);
    let former = match &start {
        Start::Like(path, _) | Start::Copied(path, _) if is_fault_free => Some(path.clone()),
        _ => None,
    };
    let mut assumed = unchecked(world, arguments, &config, &scenario, &start);
    let placeholders = warnings.iter().filter(|one| one.code == Code::Placeholder);
    let paths = placeholders.filter_map(|one| one.path.as_ref());
    assumed.extend(paths.map(|path| format!("`{path}`, which is missing or a placeholder")));
    let shows_log = !world.is_quiet && (arguments.log || detail_flag(arguments).is_some());
    if world.stderr.is_terminal && !shows_log {
        let hosts = count(config.hosts.len(), "simulated host");
        world.inform(&format!("Rehearsing on {hosts}"));
    }
    let (_sender, no_signals) = unbounded_channel();
    let job = Job {
        words: words(arguments, text.is_some()),
        drill: Drill::of(arguments, &config)?,
        needs_updates: arguments.command == RehearsedCommand::Patch,
        bundle: arguments.bundle.clone(),
        config,
        text,
        start,
        scenario,
        scenario_file: file_of(arguments.scenario.as_deref()),
        seed,
        now: Arc::clone(&world.now),
        run_id: std::mem::replace(&mut world.run_id, Box::new(String::new)),
        is_strict: arguments.strict,
        shows_log,
        color: world.color,
        terminal_size: Arc::clone(&world.terminal_size),
        environment: world.environment.clone(),
        home: world.home.clone(),
        current_dir: world.current_dir.clone(),
        stdout: world.stdout.clone(),
        stderr: world.stderr.clone().write_inline(),
        signals: std::mem::replace(&mut world.signals, no_signals),
    };
    let (status, mut summary) = run_on_dedicated_thread(job).await?;
    if summary.ending.is_none() {
        // The command refused to start and has already printed the reason.
        return Ok(status);
    }
    if status == error::DONE && arguments.command == RehearsedCommand::Apply {
        summary.unrehearsed = Unrehearsed::of(&planned, &summary.changes);
    }
    let is_idle = summary.steps == 0 && summary.unrehearsed.missing.is_empty();
    if let Some(path) = former.filter(|_| status == error::DONE && is_idle) {
        // A warning may explain why there is nothing to change.
        for group in errors::group(&summary.warnings)
            .iter()
            .filter(|_| !shows_log)
        {
            let lines = errors::block(group, &summary.titles);
            world.say(&format!("warning: {}", lines.join("\n")));
        }
        return Err(CliError::Usage(format!(
            "the cluster described by `{path}` already matches the configuration: there is nothing \
             to rehearse"
        ))
        .hint(
            "if that file has saved facts, save them again after each change of the configuration",
        ));
    }
    summary.assumed = assumed;
    world.print(&summary.text(style, world.stdout.is_terminal))?;
    let has_unknown = arguments.strict && !summary.not_simulated.is_empty();
    if has_unknown && status == error::DONE {
        world.say("error: the run used something that is not simulated (`--strict`)");
        return Ok(error::FAILED);
    }
    Ok(status)
}

/// Returns what the rehearsal does not check, one phrase each.
fn unchecked(
    world: &World,
    arguments: &RehearseArguments,
    config: &Config,
    scenario: &Scenario,
    start: &Start,
) -> Vec<String> {
    let mut all = match start {
        Start::Installed if arguments.command == RehearsedCommand::Apply => {
            vec!["any change: the simulated cluster already has this configuration".to_owned()]
        }
        Start::Copied(path, snapshot) => copied::assumed(path, snapshot),
        Start::Bare | Start::Installed | Start::Like(..) => Vec::new(),
    };
    let compatibility = config::World::compatibility(world);
    let before = match start {
        Start::Like(_, before) => Some(&**before),
        Start::Bare | Start::Installed | Start::Copied(..) => None,
    };
    all.extend(rehearsal::assumed(before, config, compatibility, scenario));
    if arguments.command == RehearsedCommand::Patch {
        all.push("the real updates of your hosts, which `patch --dry-run` lists".to_owned());
    }
    if arguments.bundle.is_some() {
        all.push(
            "whether the packages and images in the bundle work: the plan was checked with the \
             bundle, but the hosts installed simulated ones"
                .to_owned(),
        );
    }
    all
}

/// Rejects the flags that the rehearsed command does not have.
fn refuse_other_flags(arguments: &RehearseArguments) -> Result<(), CliError> {
    let is_apply = arguments.command == RehearsedCommand::Apply;
    let is_roll = arguments.command == RehearsedCommand::Roll;
    let is_patch = arguments.command == RehearsedCommand::Patch;
    let roll = &arguments.roll;
    let text = if !is_apply && arguments.multi_hop {
        "`--multi-hop` can only be rehearsed with `--command apply`"
    } else if !is_apply && arguments.change_roles {
        "`--change-roles` can only be rehearsed with `--command apply`"
    } else if !is_apply && arguments.bundle.is_some() {
        "`--bundle` can only be rehearsed with `--command apply`"
    } else if !is_apply && !is_patch && !is_roll && !arguments.only.is_empty() {
        "`--only` can only be rehearsed with `--command apply`, `patch` or `roll`"
    } else if !is_roll && *roll != RollWork::default() {
        "`--reboot`, `--sudo` and a command for the hosts need `--command roll`"
    } else if is_roll && !roll.reboot && roll.program.is_empty() {
        "`--command roll` needs `--reboot`, a command after `--`, or both"
    } else {
        return Ok(());
    };
    Err(CliError::Usage(text.to_owned()))
}

/// Returns the initial state, and the steps that were planned in it. The default is bare for `apply`,
/// and installed otherwise.
async fn start(
    world: &mut World,
    arguments: &RehearseArguments,
    config: &Config,
) -> Result<(Start, Vec<SavedStep>), CliError> {
    let path = match (&arguments.from, arguments.command) {
        (Some(Before::State(StartingPoint::Bare)), _) | (None, RehearsedCommand::Apply) => {
            return Ok((Start::Bare, Vec::new()));
        }
        (Some(Before::State(StartingPoint::Installed)), _) | (None, _) => {
            return Ok((Start::Installed, Vec::new()));
        }
        (Some(Before::Like(path)), _) => path.clone(),
    };
    if !world.current_dir.join(&path).exists() {
        return Err(CliError::Usage(format!(
            "`--from` takes `bare`, `installed`, a configuration or saved facts; the file `{path}` \
             does not exist"
        )));
    }
    let text = reading::text(world, "the file", Path::new(&path), MAX_SNAPSHOT_SIZE).await?;
    let is_wrapped = !text.trim_start().starts_with('{') && !text.contains("apiVersion");
    let read = match text.trim() {
        "" => Err("the file is empty".to_owned()),
        text if is_wrapped && text.contains("\"snapshot\"") => {
            Err("the file has other text before its JSON".to_owned())
        }
        _ => copied::read(&text, config),
    };
    match read {
        Ok(None) => {}
        Ok(Some(snapshot)) if copied::starts_bare(&snapshot, config) => {
            return Ok((Start::Bare, snapshot.steps));
        }
        Ok(Some(snapshot)) => {
            let planned = snapshot.steps.clone();
            return Ok((Start::Copied(path, Box::new(snapshot)), planned));
        }
        Err(error) => {
            let save = Suggest::SaveFacts { file: &path };
            let save = save.line(
                arguments.cluster.config.as_deref(),
                &config::World::kept_flags(world),
            );
            let error = CliError::Usage(format!("cannot use the facts in `{path}`: {error}"));
            return Err(error.hint(format!("save them again with `{save}`")));
        }
    }
    let cluster = ClusterOptions {
        config: Some(path.clone()),
        ..arguments.cluster.clone()
    };
    let mut loaded = configuration::load_quietly(world, &cluster, Reads::Everything).await?;
    rehearsal::separate_hosts(&mut loaded.config);
    Ok((Start::Like(path, Box::new(loaded.config)), Vec::new()))
}

/// Returns whether a scenario is free of faults.
fn is_fault_free(scenario: &Scenario) -> bool {
    let is_disturbed = |host: &fleet::scenario::HostTraits| {
        !host.troubles.is_empty() || host.clock.is_some() || host.ssh.is_some()
    };
    scenario.events.is_empty()
        && scenario.random_events == 0
        && !scenario.hosts.iter().any(is_disturbed)
}

/// Rejects an initial state that already matches the result of the command. Such a rehearsal would
/// change nothing, and prove nothing about the real hosts.
fn refuse_without_change(
    config: &Config,
    start: &Start,
    scenario: &Scenario,
    command: RehearsedCommand,
) -> Result<(), CliError> {
    let omit = |what| format!("omit `--from`: {what} starts with an installed cluster");
    let (message, hint) = match (start, command) {
        (Start::Installed, RehearsedCommand::Apply) if is_fault_free(scenario) => (
            "`--from installed` starts with hosts that already have this configuration, so there \
             is nothing to rehearse",
            format!(
                "start from the configuration that the cluster has now (`--from OLD.yaml`), or see \
                 what changes on the real hosts with `{}`",
                config.command_line(Suggest::Plan)
            ),
        ),
        (Start::Bare, RehearsedCommand::Reset) => (
            "there is nothing to remove from bare hosts",
            omit("a reset"),
        ),
        (Start::Bare, RehearsedCommand::Patch | RehearsedCommand::Roll) => (
            "bare hosts have no cluster to keep available",
            omit("a rollout"),
        ),
        (Start::Bare, RehearsedCommand::Restore | RehearsedCommand::Recover) => (
            "bare hosts have nothing to back up or to lose",
            omit("the recovery"),
        ),
        _ => return Ok(()),
    };
    Err(CliError::Usage(message.to_owned()).hint(hint))
}

/// Loads the configuration without printing warnings. Also returns the configuration text if it
/// comes from the built-in example or standard input rather than a file.
pub(super) async fn configuration(
    world: &mut World,
    cluster: &ClusterOptions,
) -> Result<(Loaded, Option<String>), CliError> {
    world.policy.needs_secrets = false;
    world.policy.accepts_masks = true;
    let is_there = ["launchpad.yaml", "launchpad.yml"]
        .iter()
        .any(|name| world.current_dir.join(name).exists());
    let source = match cluster.config.as_deref() {
        Some("-") => reading::read(world, Some("-")).await?.0,
        None if !is_there => {
            world.inform(
                "There is no launchpad.yaml here: this is the built-in example of 3 managers and 5 \
                 workers. Use `--config PATH` for your own cluster.",
            );
            config::Source {
                name: config::EXAMPLE.to_owned(),
                text: rehearsal::EXAMPLE.as_bytes().to_vec(),
            }
        }
        _ => {
            let loaded = configuration::load_quietly(world, cluster, Reads::Everything).await?;
            return Ok((loaded, None));
        }
    };
    let text = textfile::decode_lossy(&source.text);
    let loaded = config::load(source, world).map_err(CliError::Config)?;
    Ok((loaded, Some(text)))
}

/// Reads the scenario file, or returns the default scenario if there is no path.
pub(super) async fn scenario(world: &mut World, path: Option<&Path>) -> Result<Scenario, CliError> {
    let Some(path) = path else {
        return Ok(Scenario::default());
    };
    let text = reading::text(world, "the scenario", path, config::MAX_DOCUMENT_SIZE).await;
    let text = text.map_err(|error| match error {
        CliError::Local { what, source } => CliError::Usage(format!("{what}: {source}")),
        error => error,
    })?;
    let invalid = |position, message| {
        CliError::Config(vec![in_scenario(&file_of(Some(path)), position, message)].into())
    };
    let failed_line = |text: &str| {
        let error = Scenario::parse(text).err()?;
        Some(
            Scenario::default()
                .position_of(&error)
                .map_or(0, |at| at.line),
        )
    };
    let scenario = Scenario::parse(&text).map_err(|error| {
        match config::yaml::paste_error(&text, failed_line) {
            Some((config::Position { line, column }, message)) => {
                invalid(Some(Position { line, column }), message)
            }
            None => invalid(Scenario::default().position_of(&error), error.to_string()),
        }
    })?;
    excess(&scenario).map_or(Ok(scenario), |message| Err(invalid(None, message)))
}

/// Describes the first count in a scenario that exceeds its limit.
fn excess(scenario: &Scenario) -> Option<String> {
    let processors = scenario
        .hosts
        .iter()
        .filter_map(|host| host.processors)
        .max();
    let pods = scenario
        .workloads
        .iter()
        .map(|one| one.replicas.unwrap_or(1));
    let counts = [
        ("`random-events`", scenario.random_events as usize, 1000),
        (
            "`processors`",
            processors.unwrap_or(0) as usize,
            copied::MAX_PROCESSORS as usize,
        ),
        (
            "the sum of `replicas`",
            pods.fold(0, usize::saturating_add),
            10_000,
        ),
    ];
    let (name, count, limit) = counts.into_iter().find(|(_, count, limit)| count > limit)?;
    Some(format!("{name} is {count}, but the limit is {limit}"))
}

/// Returns the display name of a scenario file.
pub(super) fn file_of(path: Option<&Path>) -> String {
    path.map_or_else(String::new, |path| path.display().to_string())
}

fn in_scenario(file: &str, position: Option<Position>, message: String) -> Diagnostic {
    Diagnostic {
        position: position.map(|at| config::Position {
            line: at.line,
            column: at.column,
        }),
        ..Diagnostic::of_file(Code::NotSimulated, file.to_owned(), message)
    }
}

/// Builds the command line to rehearse.
fn words(arguments: &RehearseArguments, has_text: bool) -> Vec<String> {
    let command = match arguments.command {
        RehearsedCommand::Apply => "apply",
        RehearsedCommand::Patch => "patch",
        RehearsedCommand::Roll => "roll",
        RehearsedCommand::Reset => "reset",
        RehearsedCommand::Restore => "restore",
        RehearsedCommand::Recover => "recover",
    };
    let mut words = vec!["launchpad".to_owned(), command.to_owned()];
    let mut add = |flag: &str, value: String| words.extend([flag.to_owned(), value]);
    if has_text {
        add("--config", "-".to_owned());
    } else if let Some(path) = &arguments.cluster.config {
        add("--config", path.clone());
    }
    if let (Some(path), RehearsedCommand::Apply) =
        (&arguments.releases.compatibility, arguments.command)
    {
        add("--compatibility", path.display().to_string());
    }
    if !arguments.only.is_empty() {
        add("--only", arguments.only.join(","));
    }
    words.extend(arguments.run.words());
    if on(arguments.force_upgrade) && arguments.command == RehearsedCommand::Apply {
        words.push("--force-upgrade".to_owned());
    }
    if arguments.repair_msr && arguments.command == RehearsedCommand::Apply {
        words.push("--repair-msr".to_owned());
    }
    words.extend(arguments.change_roles.then(|| "--change-roles".to_owned()));
    if arguments.multi_hop {
        words.push("--multi-hop".to_owned());
    }
    if arguments.command == RehearsedCommand::Reset {
        words.push("--force".to_owned());
    }
    words.extend(detail_flag(arguments).map(str::to_owned));
    if let RehearsedCommand::Patch | RehearsedCommand::Roll = arguments.command {
        words.push("--yes".to_owned());
        words.extend(arguments.roll.words());
    }
    words
}

/// Returns the flag that adds the requested details to the log, if any.
fn detail_flag(arguments: &RehearseArguments) -> Option<&'static str> {
    match on(arguments.common.trace) {
        true => Some("--trace"),
        false => (arguments.commands || on(arguments.common.debug)).then_some("--debug"),
    }
}

/// Runs a rehearsal on a dedicated thread and runtime, and waits for the result.
async fn run_on_dedicated_thread(job: Job) -> Result<(u8, Summary), CliError> {
    let local = |what: &str| {
        let what = what.to_owned();
        move |source| CliError::Local { what, source }
    };
    let (sender, receiver) = tokio::sync::oneshot::channel();
    std::thread::Builder::new()
        .name("rehearsal".to_owned())
        .stack_size(64 << 20)
        .spawn(move || {
            let result = rehearsal::runtime()
                .map_err(local("cannot start the rehearsal"))
                .and_then(|runtime| runtime.block_on(rehearse(job)));
            // The receiver is dropped if the program is exiting.
            let _ = sender.send(result);
        })
        .map_err(local("cannot start the rehearsal"))?;
    match receiver.await {
        Ok(result) => result,
        Err(_) => Err(CliError::Local {
            what: "the rehearsal did not finish".to_owned(),
            source: std::io::Error::other("its thread panicked"),
        }),
    }
}

async fn rehearse(job: Job) -> Result<(u8, Summary), CliError> {
    let started = Instant::now();
    let stages = match &job.start {
        Start::Copied(_, snapshot) => copied::stages(snapshot, &job.config),
        Start::Bare | Start::Installed | Start::Like(..) => Vec::new(),
    };
    let before = match &job.start {
        Start::Like(_, config) => Some(&**config),
        Start::Copied(..) => stages.first(),
        Start::Bare | Start::Installed => None,
    };
    let epoch = Duration::try_from((job.now)().as_duration()).unwrap_or_default();
    let built = rehearsal::fleet_of(before, &job.config, &job.scenario, job.seed, epoch);
    let fleet = built.map_err(|problems| refused(&job.config, &job.scenario_file, problems))?;
    for config in before.into_iter().chain([&job.config]) {
        rehearsal::add_file_prerequisites(&fleet, config).await;
    }
    fleet.set_assumes(!job.is_strict);
    let setting = |stdout: Stream, stderr: Stream| Setting {
        environment: job.environment.clone(),
        home: job.home.clone(),
        current_dir: job.current_dir.clone(),
        config: job.text.clone(),
        stdout,
        stderr,
        seed: job.seed,
        signals: None,
    };
    let flags = job.words.iter().take_while(|word| *word != "--");
    let of_file = |path: &str| ["--config".to_owned(), path.to_owned()];
    let config = match &job.start {
        Start::Bare | Start::Copied(..) => None,
        Start::Like(path, _) => Some(of_file(path).to_vec()),
        Start::Installed => {
            let given = flags.clone().skip_while(|word| *word != "--config");
            Some(given.take(2).cloned().collect())
        }
    };
    // Hide the output of the initial installation.
    let silent = || Stream::in_memory(std::io::sink());
    let of_releases = flags.skip_while(|word| *word != "--compatibility").take(2);
    if let Some(config) = &config {
        let given = config.iter().chain(of_releases.clone()).map(String::as_str);
        let words: Vec<&str> = ["launchpad", "apply"].into_iter().chain(given).collect();
        let installed = simulate::install(&fleet, setting(silent(), silent()), &words).await;
        installed.map_err(|why| {
            let options = &Vec::from_iter(words[2..].iter().map(ToString::to_string));
            let message = format!("cannot install the rehearsal's initial cluster: {why}");
            CliError::Usage(message)
                .hint(format!("see more with `{}`", Suggest::Rehearse { options }))
        })?;
    }
    if let Start::Copied(_, snapshot) = &job.start {
        copied::install_engines(&fleet, snapshot, &job.config).await;
    }
    for stage in &stages {
        if let Some(channel) = stage.mcr.channel() {
            fleet.add_engine_repository(&channel.repo_url, &channel.name);
        }
        let setting = Setting {
            config: Some(stage.to_yaml(Secrets::Shown)),
            ..setting(silent(), silent())
        };
        let mut words = vec!["launchpad", "apply", "--config", "-"];
        words.extend(of_releases.clone().map(String::as_str));
        let built = simulate::install(&fleet, setting, &words).await;
        built.map_err(|why| {
            CliError::Usage(format!(
                "cannot build the cluster from the saved facts: {why}"
            ))
            .hint("start from the cluster's current configuration (`--from OLD.yaml`)")
        })?;
    }
    if let Start::Copied(_, snapshot) = &job.start {
        copied::restore_node_settings(&fleet, snapshot).await;
    }
    if let Some(bundle) = &job.bundle {
        check_bundle(&fleet, setting(silent(), silent()), &job.words, bundle).await?;
    }
    if job.needs_updates {
        offer_updates(&fleet)?;
    }
    let mut words = job.words.clone();
    if let Some(drill) = &job.drill {
        let setting = setting(silent(), silent());
        words.extend(drill.prepare(&fleet, setting, &job.words).await?);
    }
    let given = job.scenario.events.len();
    let scenario = rehearsal::with_random_events(job.scenario, &job.config, &fleet, job.seed);
    let start = fleet.elapsed();
    if let Err(error) = scenario.apply(&fleet) {
        return Err(CliError::Usage(format!("invalid scenario: {error}")));
    }
    let recorder = EventRecorder::default();
    let mke = job.config.mke.as_ref();
    let watch = Watch::start(&fleet, mke.map_or(443, config::Mke::controller_port));
    let mut world = simulate::world(
        &fleet,
        Setting {
            signals: Some(job.signals),
            ..setting(job.stdout.clone(), job.stderr.clone())
        },
    );
    world.is_quiet = !job.shows_log;
    // Hints must not name the temporary backup directory of a drill.
    world.kept_flags = Some(config::KeptFlags::new());
    world.real_now = Some(job.now);
    world.run_id = job.run_id;
    world.color = job.color;
    world.terminal_size = job.terminal_size;
    world.listeners.push(Arc::new(recorder.clone()));
    let words: Vec<std::ffi::OsString> = words.iter().map(Into::into).collect();
    let judge = simulate::judge(&fleet, &mut world);
    let status = crate::run(world, words).await;
    let mut summary = rehearsal::summarise(&fleet, &recorder, &watch, started.elapsed());
    let occurred = scenario.events.iter();
    let occurred = occurred.filter(|event| event.has_come(&fleet, start));
    summary.has_api = mke.is_some();
    summary.add_killed(&fleet, &watch, occurred);
    summary.drawn = scenario.events[given..].to_vec();
    summary.missed = scenario
        .missed(&fleet, start)
        .into_iter()
        .cloned()
        .collect();
    summary.violations = judge.verdict().await;
    match summary.violations.is_empty() {
        true => Ok((status, summary)),
        false => Ok((error::FAILED, summary)),
    }
}

/// Publishes an update that needs a reboot, which is the most that `patch` does to a cluster.
fn offer_updates(fleet: &fleet::Fleet) -> Result<(), CliError> {
    let has_rpm = |host: &fleet::host::Host| host.files.exists("/usr/bin/rpm");
    if fleet.world(|world| world.hosts.iter().any(has_rpm)) {
        let message = "simulated hosts get updates only with apt, not with dnf or zypper";
        let hint = "to rehearse the same drains and reboots, use `--command roll --reboot`";
        return Err(CliError::Usage(message.to_owned()).hint(hint));
    }
    fleet.offer_update("libc6", "");
    Ok(())
}

/// Plans the rehearsed command with a bundle. Simulated hosts cannot install its real packages and
/// images, so the rehearsal itself runs without it.
async fn check_bundle(
    fleet: &fleet::Fleet,
    setting: Setting,
    words: &[String],
    bundle: &Path,
) -> Result<(), CliError> {
    let printed = Capture::default();
    let stderr = Stream::in_memory(printed.clone());
    let mut world = simulate::world(fleet, Setting { stderr, ..setting });
    world.stores_runs = false;
    let more = ["--dry-run".into(), "--bundle".into(), bundle.into()];
    let words = words.iter().map(Into::into).chain(more).collect();
    match fleet.uncounted(crate::run(world, words)).await {
        error::DONE | error::PENDING => Ok(()),
        _ => Err(CliError::Prepare(format!(
            "the plan with the bundle `{}` fails: {}",
            bundle.display(),
            simulate::first_error(&printed.text())
        ))),
    }
}

/// Converts simulation problems to diagnostics that point into the configuration or the scenario.
pub(super) fn refused(config: &Config, scenario_file: &str, problems: Vec<Problem>) -> CliError {
    let diagnostics: Vec<Diagnostic> = problems
        .into_iter()
        .map(|one| match one.place {
            Place::Config(path) => config.problem_at(Code::NotSimulated, &path, one.message),
            Place::Scenario(position) => in_scenario(scenario_file, position, one.message),
        })
        .collect();
    CliError::Config(diagnostics.into())
}
