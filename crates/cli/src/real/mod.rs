//! The production [`World`]: environment, streams, signals, terminal and connections.

mod ssh;
#[cfg_attr(unix, path = "unix/mod.rs")]
#[cfg_attr(windows, path = "windows/mod.rs")]
mod system;

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use cli::World;
use cli::world::{Stream, Sudo};
use jiff::Timestamp;
use secrecy::SecretString;

use self::ssh::{SSH_PASSWORD, SshSetup};
pub(crate) use self::system::{Terminal, prepare_process, run_as_askpass};

/// The user who runs launchpad.
struct Account {
    name: String,
    /// 0 on Windows.
    uid: u32,
    home: Option<PathBuf>,
}

/// Restores the terminal settings on drop.
struct RestoreGuard(Terminal);

impl Drop for RestoreGuard {
    fn drop(&mut self) {
        self.0.restore();
    }
}

/// Prints a startup error to stderr.
pub(crate) fn startup_error(what: &str, error: &io::Error) -> ExitCode {
    // A write error on stderr cannot be reported.
    let _ = writeln!(io::stderr(), "error: {what}: {error}");
    ExitCode::FAILURE
}

/// Builds a [`World`] from the process environment.
pub(crate) fn world(terminal: &Terminal) -> io::Result<World> {
    let open_files = system::raise_open_files();
    let environment: BTreeMap<String, String> = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let account = system::account();
    let (user, machine) = (account.name, system::machine());
    let home = account.home.filter(|home| home.is_absolute());
    let ssh = SshSetup {
        connector: std::sync::OnceLock::new(),
        home: home.clone().unwrap_or_else(|| PathBuf::from("/")),
        agent: std::env::var_os("SSH_AUTH_SOCK")
            .map(PathBuf::from)
            .filter(|path| !path.as_os_str().is_empty())
            .or_else(|| system::DEFAULT_AGENT.map(PathBuf::from)),
        known_hosts: std::env::var_os("SSH_KNOWN_HOSTS").map(PathBuf::from),
        user: user.clone(),
        uid: account.uid,
        machine: machine.clone(),
        password: environment
            .get(SSH_PASSWORD)
            .map(|password| config::without_line_end(password))
            .filter(|password| !password.is_empty())
            .map(SecretString::from),
        environment: environment
            .iter()
            .filter(|(name, _)| name.as_str() != SSH_PASSWORD)
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect(),
        has_terminal: Terminal::exists(),
    };
    Ok(World {
        environment,
        home,
        current_dir: std::env::current_dir().unwrap_or_else(|_| PathBuf::from("/")),
        stdin: Box::new(io::stdin()),
        stdout: Stream::standard(io::stdout()),
        stderr: Stream::standard(io::stderr()),
        is_quiet: false,
        real_now: None,
        stores_runs: true,
        color: clap::ColorChoice::Auto,
        terminal_size: Arc::new(system::terminal_size),
        ask: Arc::new(terminal.clone()),
        terminal: Arc::new(terminal.clone()),
        signals: system::signals()?,
        now: Arc::new(Timestamp::now),
        run_id: Box::new(|| format!("{:08x}", rand::random::<u32>())),
        open_files,
        boot_id: system::boot_id(),
        owner: format!("{user}@{machine}"),
        process: system::identify(&machine),
        connections: Arc::new(ssh),
        command_line: None,
        kept_flags: None,
        policy: cli::world::RunPolicy::REAL,
        compatibility: None,
        files: cli::world::UsedFiles::default(),
        listeners: Vec::new(),
        observer: None,
        amend_phases: None,
        sudo: Sudo::default(),
        invocation: cli::world::Invocation::default(),
    })
}
