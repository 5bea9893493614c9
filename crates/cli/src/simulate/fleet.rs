//! `launchpad fleet`: serves simulated hosts to other programs over SSH.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use config::{Config, Endpoint, Secrets, Suggest};
use fleet::listener::{Bind, KeyKind, ListenOptions, Listeners, Pace, Simulation};
use fleet::scenario::Scenario;
use fleet::{Fleet, HostId};
use futures_util::future::BoxFuture;
use report::Table;
use secrecy::ExposeSecret as _;
use serde_json::Value;
use tokio::sync::mpsc::unbounded_channel;

use super::rehearse;
use crate::commands::exec::input::Input;
use crate::error::{self, CliError};
use crate::input::configuration;
use crate::options::OutputFormat;
use crate::output;
use crate::signals::next_signal;
use crate::simulate::fleet_arguments::{
    FleetCommand, FleetDirectory, FleetExecArguments, FleetInjectArguments, FleetInspectArguments,
    FleetUpArguments,
};
use crate::simulate::listeners::control::{Call, Frame, Request};
use crate::simulate::listeners::{ControlServer, Files, Identity, write};
use crate::simulate::rehearse_arguments::StartingPoint;
use crate::simulate::{self, Setting};
use crate::sys::socket::{self, TOO_MANY_FILES, UnixListener, UnixStream};
use crate::world::{Stream, World};

/// Default password for WinRM hosts.
const PASSWORD: &str = "simulated";

pub(crate) async fn run(world: &mut World, command: &FleetCommand) -> Result<u8, CliError> {
    match command {
        FleetCommand::Up(arguments) => Box::pin(up(world, arguments)).await,
        FleetCommand::Exec(arguments) => exec(world, arguments).await,
        FleetCommand::Inject(arguments) => inject(world, arguments).await,
        FleetCommand::Inspect(arguments) => inspect(world, arguments).await,
        FleetCommand::Down(arguments) => {
            let files = files(world, &arguments.directory)?;
            let frames = call(world, &files, &Request::Down).await?;
            Ok(frames.status)
        }
    }
}

fn local(what: impl Into<String>) -> impl FnOnce(io::Error) -> CliError {
    let what = what.into();
    move |source| CliError::Local { what, source }
}

fn files(world: &World, given: &FleetDirectory) -> Result<Files, CliError> {
    let directory = match (&given.directory, &world.home) {
        (Some(path), _) => world.current_dir.join(path),
        (None, Some(home)) => home.join(".mirantis-launchpad/fleet"),
        (None, None) => {
            let text = "no home directory: pass a directory with `--directory PATH`";
            return Err(CliError::Usage(text.to_owned()));
        }
    };
    // Remove `.` components, because the paths are displayed.
    let directory = directory.components().collect();
    Ok(Files { directory })
}

/// Returns a shell-quoted command line.
fn command_line<const N: usize>(words: [&dyn std::fmt::Display; N]) -> String {
    let words = words.map(|word| word.to_string());
    rig::shell::show(words.iter().map(String::as_str))
}

/// Returns a command line that stops the fleet from any working directory.
fn down(files: &Files) -> String {
    let directory = &files.directory.to_string_lossy();
    Suggest::FleetDown { directory }.to_string()
}

async fn up(world: &mut World, arguments: &FleetUpArguments) -> Result<u8, CliError> {
    let files = files(world, &arguments.directory)?;
    let (loaded, _) = rehearse::configuration(world, &arguments.cluster).await?;
    configuration::report_warnings(world, &loaded);
    let mut config = loaded.config;
    rehearsal::separate_hosts(&mut config);
    config
        .hosts
        .iter_mut()
        .for_each(|host| host.kept_files.clear());
    config.resolve_sources(&world.current_dir);
    let bind = arguments.bind.map_or(Bind::PerHost, Bind::All);
    name_listeners(&mut config, bind);
    let scenario = rehearse::scenario(world, arguments.scenario.as_deref()).await?;
    let listener = take_directory(&files).await?;
    let simulation = Simulation::start(arguments.time)
        .await
        .map_err(local("cannot start the simulated hosts"))?;
    let plan = Plan {
        seed: arguments.seed.or(scenario.seed).unwrap_or(1),
        epoch: Duration::try_from((world.now)().as_duration()).unwrap_or_default(),
        scenario,
        scenario_file: rehearse::file_of(arguments.scenario.as_deref()),
        is_installed: arguments.from == StartingPoint::Installed,
        environment: world.environment.clone(),
        home: world.home.clone(),
        current_dir: world.current_dir.clone(),
    };
    let built = build(&simulation, config.clone(), plan).await?;
    let identity = Identity::generate().map_err(local("cannot generate a key"))?;
    for host in hosts(&built) {
        let authorized = built.authorize(host, &identity.public);
        authorized.map_err(|error| CliError::Prepare(error.to_string()))?;
    }
    for host in &mut config.hosts {
        if let Endpoint::WinRm(win_rm) = &mut host.connection {
            let password = win_rm.password.get_or_insert_with(|| PASSWORD.into());
            let place = built.world(|world| world.host_at(&win_rm.address));
            let set = place.map(|place| built.set_password(place, password.expose_secret()));
            set.transpose()
                .map_err(|error| CliError::Prepare(error.to_string()))?;
        }
    }
    let (notes, mut received) = unbounded_channel();
    let opening = ListenOptions {
        bind,
        port: arguments.port,
        most: arguments.connections,
        max_per_host: arguments.connections,
        has_certificates: false,
        kinds: vec![KeyKind::Ed25519, KeyKind::Ecdsa],
        apis: apis(&config, &built),
        notes,
    };
    let listeners = Listeners::open(&built, &simulation, opening)
        .await
        .map_err(refused)?;
    write(&files, &config, &built, &listeners, &identity)?;
    let greeting = greeting(&files, &listeners, arguments.time);
    world.print(&greeting)?;
    let server = Arc::new(ControlServer {
        fleet: built,
        has_mke: config.mke.is_some(),
        simulation,
        listeners,
    });
    let serving = tokio::spawn(server.serve(listener));
    tokio::pin!(serving);
    let status = loop {
        tokio::select! {
            _ = &mut serving => break error::DONE,
            Some(signal) = next_signal(&mut world.signals) => {
                serving.abort();
                break error::signalled(signal);
            }
            Some(note) = received.recv() => world.inform(&format!("{}: {}", note.host, note.what)),
        }
    };
    // The next fleet creates a new socket.
    let _ = std::fs::remove_file(files.socket());
    Ok(status)
}

/// Prepends the managers' listener addresses to the MKE SANs, so that the certificates are valid
/// for the listeners. Clients connect to the first SAN, so it must be reachable.
fn name_listeners(config: &mut Config, bind: Bind) {
    let managers = config.hosts.iter().enumerate();
    let managers = managers.filter(|(_, host)| host.role == config::Role::Manager);
    let (inside, mut names): (Vec<String>, Vec<String>) = managers
        .map(|(index, host)| {
            // Hosts are created in configuration order.
            let listener = bind.address_of(HostId(index)).to_string();
            (host.address().to_owned(), listener)
        })
        .unzip();
    names.dedup();
    let Some(mke) = &mut config.mke else { return };
    let flags = &mut mke.install_flags;
    if !flags.has("--san") {
        // Passing any `--san` disables the default SANs, so add them explicitly.
        names.extend(inside);
    }
    flags.add_first("--san", &names);
}

fn hosts(fleet: &Fleet) -> impl Iterator<Item = HostId> {
    let count = fleet.world(|world| world.hosts.len());
    (0..count).map(HostId)
}

/// Converts a listener error, adding a hint if the open file limit was reached.
fn refused(error: fleet::listener::ListenError) -> CliError {
    let mut text = error.to_string();
    let mut source = std::error::Error::source(&error);
    let mut is_full = false;
    while let Some(cause) = source {
        text.push_str(&format!("\n  because {cause}"));
        let errno = cause
            .downcast_ref::<io::Error>()
            .and_then(io::Error::raw_os_error);
        is_full |= errno == Some(TOO_MANY_FILES);
        source = cause.source();
    }
    let error = CliError::Prepare(text);
    match is_full {
        true => error.hint("raise the limit of open files (`ulimit -n`): each host needs two"),
        false => error,
    }
}

/// Creates the owner-only fleet directory and binds the control socket. Fails if another fleet is
/// running there.
async fn take_directory(files: &Files) -> Result<UnixListener, CliError> {
    let directory = &files.directory;
    let shown = directory.display();
    localfile::private::create_private_dirs(directory)?;
    localfile::make_private(directory).map_err(local(format!(
        "cannot restrict the permissions of `{shown}`"
    )))?;
    let socket = files.socket();
    if UnixStream::connect(&socket).await.is_ok() {
        return Err(CliError::Usage(format!(
            "a simulated cluster is already running in `{shown}`: stop it, or use another directory"
        ))
        .hint(down(files)));
    }
    match std::fs::remove_file(&socket) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            return Err(local(format!("cannot remove `{}`", socket.display()))(
                error,
            ));
        }
        _ => {}
    }
    let listener = UnixListener::bind(&socket)
        .map_err(local(format!("cannot listen at `{}`", socket.display())))?;
    socket::make_private(&socket).map_err(local(format!(
        "cannot restrict the permissions of `{}`",
        socket.display()
    )))?;
    Ok(listener)
}

/// Inputs for building a fleet, in addition to the configuration.
struct Plan {
    seed: u64,
    epoch: Duration,
    scenario: Scenario,
    scenario_file: String,
    is_installed: bool,
    environment: BTreeMap<String, String>,
    home: Option<std::path::PathBuf>,
    current_dir: std::path::PathBuf,
}

/// Builds the hosts on the simulation thread.
async fn build(simulation: &Simulation, config: Config, plan: Plan) -> Result<Fleet, CliError> {
    let built = simulation.run_at_once(async move {
        let fleet = rehearsal::fleet_of(None, &config, &plan.scenario, plan.seed, plan.epoch);
        let fleet =
            fleet.map_err(|problems| rehearse::refused(&config, &plan.scenario_file, problems))?;
        if plan.is_installed {
            install(&fleet, &config, &plan).await?;
        }
        let scenario = rehearsal::with_random_events(plan.scenario, &config, &fleet, plan.seed);
        scenario
            .apply(&fleet)
            .map_err(|error| CliError::Usage(format!("invalid scenario: {error}")))?;
        Ok(fleet)
    });
    built
        .await
        .map_err(local("the simulated hosts did not stop"))?
}

/// Installs the configured cluster by running a nested `apply`. The future is boxed because the
/// recursion needs an explicit type.
fn install<'a>(
    fleet: &'a Fleet,
    config: &'a Config,
    plan: &'a Plan,
) -> BoxFuture<'a, Result<(), CliError>> {
    Box::pin(async move {
        let silent = || Stream::in_memory(io::sink());
        let setting = Setting {
            environment: plan.environment.clone(),
            home: plan.home.clone(),
            current_dir: plan.current_dir.clone(),
            config: Some(config.to_yaml(Secrets::Shown)),
            stdout: silent(),
            stderr: silent(),
            seed: plan.seed,
            signals: None,
        };
        let words = ["launchpad", "apply", "--config", "-"];
        simulate::install(fleet, setting, &words)
            .await
            .map_err(|why| {
                let rehearse = config.command_line(Suggest::Rehearse { options: &[] });
                let message = format!("cannot install the configured cluster: {why}");
                CliError::Usage(message).hint(format!("see more with `{rehearse}`"))
            })
    })
}

/// Returns the hosts that serve the MKE API, with its port.
fn apis(config: &Config, fleet: &Fleet) -> BTreeMap<HostId, u16> {
    let managers = config.managers();
    let found = managers.filter_map(|host| {
        let address = host.connection.address();
        let host = fleet.world(|world| world.host_at(address))?;
        Some((host, config.mke.as_ref()?.controller_port()))
    });
    found.collect()
}

fn greeting(files: &Files, listeners: &Listeners, pace: Pace) -> String {
    // `kind: swarm` has neither an API nor Windows hosts.
    let has_api = listeners.opened().iter().any(|one| one.api.is_some());
    let columns = if has_api { 4 } else { 2 };
    let mut table = Table::new(
        ["HOST", "SSH", "WINRM", "MKE API"]
            .into_iter()
            .take(columns),
    );
    for listener in listeners.opened() {
        let cells = [
            Some(listener.name.clone()),
            Some(listener.address.to_string()),
            listener.win_rm.map(|address| address.to_string()),
            listener.api.map(|address| address.to_string()),
        ];
        table.row(cells.into_iter().take(columns));
    }
    let time = match pace {
        Pace::Real => "real time".to_owned(),
        Pace::Scaled(factor) => format!("{factor} times real time"),
        Pace::Instant => "instant".to_owned(),
    };
    let mut registries = Table::new(["REGISTRY", "HTTPS"]);
    for registry in listeners.registries() {
        let address = registry.address.to_string();
        registries.row([Some(registry.domain.clone()), Some(address)]);
    }
    let first: &dyn std::fmt::Display = match listeners.opened().first() {
        Some(listener) => &listener.name,
        None => &"HOST",
    };
    let (config, inventory) = (files.ssh_config(), files.inventory());
    let launchpad = files.launchpad();
    let commands = [
        command_line([&"ssh", &"-F", &config.display(), first]),
        command_line([
            &"ansible",
            &"-i",
            &inventory.display(),
            &"all",
            &"-m",
            &"raw",
            &"-a",
            &"uptime",
        ]),
        Suggest::Apply.line(
            Some(&launchpad.to_string_lossy()),
            &config::KeptFlags::new(),
        ),
    ];
    format!(
        "{}\n{}\nSimulated time: {time}. The files are in {}:\n\n  {}\n\nTo stop, press Ctrl-C, or \
         run:\n\n  {}\n",
        table.to_text(),
        registries.to_text(),
        files.directory.display(),
        commands.join("\n  "),
        down(files),
    )
}

/// The response to a control request.
struct Response {
    status: u8,
    received: Vec<u8>,
}

/// Sends a request to a running fleet.
async fn call(world: &mut World, files: &Files, request: &Request) -> Result<Response, CliError> {
    call_with(world, files, request, &Input::none()).await
}

/// Sends a request to a running fleet, forwards `input` to the command and prints its output.
async fn call_with(
    world: &mut World,
    files: &Files,
    request: &Request,
    input: &Input,
) -> Result<Response, CliError> {
    let socket = files.socket();
    let shown = files.directory.display();
    let (mut call, mut sending) = match Call::make(&socket, request).await {
        Ok(call) => call,
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused
            ) =>
        {
            let up = Suggest::FleetUp {
                directory: &shown.to_string(),
            };
            let hint =
                format!("start one with `{up}`, or pass its directory with `--directory PATH`");
            return Err(
                CliError::Usage(format!("no simulated cluster is running in `{shown}`")).hint(hint),
            );
        }
        Err(error) => {
            return Err(local(format!(
                "cannot reach the simulated cluster in `{shown}`"
            ))(error));
        }
    };
    // This future never completes, so it cannot make `select!` drop a partially read frame.
    let feed = async {
        input.feed(&mut sending).await;
        pending::<Infallible>().await
    };
    tokio::pin!(feed);
    let mut received = Vec::new();
    loop {
        let frame = tokio::select! {
            frame = call.next() => frame,
            never = &mut feed => match never {},
            Some(signal) = next_signal(&mut world.signals) => {
                return Err(CliError::Interrupted(signal));
            }
        };
        match frame.map_err(local(format!(
            "the simulated cluster in `{shown}` has stopped"
        )))? {
            Frame::Out(bytes) => put(&mut world.stdout, &bytes),
            Frame::Err(bytes) => put(&mut world.stderr, &bytes),
            Frame::Report(bytes) => received = bytes,
            Frame::Refused(text) => return Err(CliError::Usage(text)),
            Frame::Done(status) => return Ok(Response { status, received }),
        }
    }
}

/// Writes command output. Errors are ignored, because the reader may have closed the pipe.
fn put(stream: &mut Stream, bytes: &[u8]) {
    use std::io::Write as _;
    let _ = stream.write_all(bytes).and_then(|()| stream.flush());
}

async fn exec(world: &mut World, arguments: &FleetExecArguments) -> Result<u8, CliError> {
    let files = files(world, &arguments.directory)?;
    let request = Request::Exec {
        host: arguments.host.clone(),
        words: arguments.command.clone(),
    };
    let input = Input::open(world, 1).await?;
    Ok(call_with(world, &files, &request, &input).await?.status)
}

async fn inject(world: &mut World, arguments: &FleetInjectArguments) -> Result<u8, CliError> {
    let files = files(world, &arguments.directory)?;
    let event = event_of(arguments)?;
    Ok(call(world, &files, &Request::Inject { event })
        .await?
        .status)
}

fn event_of(arguments: &FleetInjectArguments) -> Result<Value, CliError> {
    if let Err(error) =
        serde_json::from_value::<fleet::scenario::EventKind>(arguments.fault.as_str().into())
    {
        return Err(CliError::Usage(format!("unknown fault: {error}")));
    }
    let mut event = serde_json::Map::new();
    event.insert("do".to_owned(), arguments.fault.clone().into());
    event.insert("host".to_owned(), arguments.host.clone().into());
    for word in &arguments.keys {
        let Some((key, value)) = word.split_once('=') else {
            let text =
                format!("invalid event key `{word}`: use `KEY=VALUE`, for example `for=30s`");
            return Err(CliError::Usage(text));
        };
        // Values that parse as JSON numbers become numbers; all others are strings.
        let number = serde_json::from_str(value).ok().filter(Value::is_number);
        event.insert(key.to_owned(), number.unwrap_or_else(|| value.into()));
    }
    Ok(event.into())
}

async fn inspect(world: &mut World, arguments: &FleetInspectArguments) -> Result<u8, CliError> {
    let files = files(world, &arguments.directory)?;
    let host = arguments.host.clone();
    let response = call(world, &files, &Request::Inspect { host }).await?;
    let received: Value = serde_json::from_slice(&response.received)
        .map_err(|error| local("cannot read the simulated cluster's response")(error.into()))?;
    let text = match arguments.output {
        OutputFormat::Json => output::pretty(&received),
        OutputFormat::Table => tables(world, &received, arguments.host.is_some()),
    };
    world.print(&text)?;
    Ok(response.status)
}

fn tables(world: &World, received: &Value, has_processes: bool) -> String {
    let rows = |key: &str| received[key].as_array().cloned().unwrap_or_default();
    let cell = |value: &Value| match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    };
    let table = |columns: &[(&str, &str)], rows: &[Value]| {
        let mut table = Table::new(columns.iter().map(|(title, _)| *title));
        for row in rows {
            table.row(columns.iter().map(|(_, key)| cell(&row[*key])));
        }
        world.table(&table)
    };
    let hosts = rows("hosts");
    let mut columns = vec![
        ("HOST", "name"),
        ("SSH", "address"),
        ("MKE API", "api"),
        ("USER", "user"),
        ("POWER", "power"),
        ("CONNECTIONS", "connections"),
        ("COMMANDS", "commands"),
        ("ROUND TRIPS", "roundTrips"),
        ("SENT", "sent"),
        ("RECEIVED", "received"),
        ("DIALS", "dials"),
    ];
    if hosts.iter().all(|host| host["api"].is_null()) {
        columns.retain(|(_, key)| *key != "api");
    }
    let mut text = table(&columns, &hosts);
    for host in hosts.iter().filter(|_| has_processes) {
        let processes = host["processes"].as_array().cloned().unwrap_or_default();
        text.push('\n');
        text.push_str(&table(
            &[("PID", "pid"), ("USER", "user"), ("COMMAND", "command")],
            &processes,
        ));
    }
    let missing = rows("notSimulated");
    if !missing.is_empty() {
        text.push_str("\nRequested, but not simulated:\n");
        text.push_str(&table(
            &[("HOST", "host"), ("PROGRAM", "program"), ("WHAT", "what")],
            &missing,
        ));
    }
    text
}
