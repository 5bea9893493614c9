//! The production [`World`]: environment, streams, signals, terminal and connections.

mod process;
mod signal_handlers;
mod ssh;
mod terminal;

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use cli::World;
use cli::world::{Stream, Sudo};
use jiff::Timestamp;
use nix::unistd::{Uid, User};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use secrecy::SecretString;

use self::signal_handlers::signals;
pub(crate) use self::ssh::run_as_askpass;
use self::ssh::{SSH_PASSWORD, SshSetup};
pub(crate) use self::terminal::Terminal;
use self::terminal::terminal_size;

/// Target for the open file limit. Each connection uses one file descriptor.
const OPEN_FILES: u64 = 65_536;

/// Prints a startup error to stderr.
pub(crate) fn startup_error(what: &str, error: &io::Error) -> ExitCode {
    // A write error on stderr cannot be reported.
    let _ = writeln!(io::stderr(), "error: {what}: {error}");
    ExitCode::FAILURE
}

/// Builds a [`World`] from the process environment.
pub(crate) fn world(terminal: &Terminal) -> io::Result<World> {
    let open_files = raise_open_files();
    let environment: BTreeMap<String, String> = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let account = User::from_uid(Uid::current()).ok().flatten();
    let home = std::env::var_os("HOME")
        .map(PathBuf::from)
        .or_else(|| account.as_ref().map(|account| account.dir.clone()))
        .filter(|home| home.is_absolute());
    let user = user_name(account);
    let machine = rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned();
    let ssh = SshSetup {
        connector: std::sync::OnceLock::new(),
        home: home.clone().unwrap_or_else(|| PathBuf::from("/")),
        agent: std::env::var_os("SSH_AUTH_SOCK")
            .map(PathBuf::from)
            .filter(|path| !path.as_os_str().is_empty()),
        known_hosts: std::env::var_os("SSH_KNOWN_HOSTS").map(PathBuf::from),
        user: user.clone(),
        machine: machine.clone(),
        password: environment
            .get(SSH_PASSWORD)
            .filter(|password| !password.is_empty())
            .map(|password| SecretString::from(password.as_str())),
        environment: environment
            .iter()
            .filter(|(name, _)| name.as_str() != SSH_PASSWORD)
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect(),
        open_ssh_environment: std::env::vars_os()
            .filter(|(name, _)| name != SSH_PASSWORD)
            .collect(),
        has_terminal: Terminal::open().is_some(),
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
        terminal_size: Arc::new(terminal_size),
        ask: Arc::new(terminal.clone()),
        terminal: Arc::new(terminal.clone()),
        signals: signals()?,
        now: Arc::new(Timestamp::now),
        run_id: Box::new(|| format!("{:08x}", rand::random::<u32>())),
        open_files,
        boot_id: std::fs::read_to_string("/proc/sys/kernel/random/boot_id")
            .ok()
            .map(|id| id.trim().to_owned()),
        owner: format!("{user}@{machine}"),
        process: process::identify(&machine),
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
    })
}

/// Returns the current user name. Like `ssh`, prefers the account database, because `USER` is often
/// unset in services and containers.
fn user_name(account: Option<User>) -> String {
    let names = ["USER", "LOGNAME"];
    let in_environment = || names.into_iter().find_map(|name| std::env::var(name).ok());
    account
        .map(|account| account.name)
        .or_else(in_environment)
        .unwrap_or_else(|| format!("uid {}", Uid::current()))
}

/// Raises the soft limit on open files, up to `OPEN_FILES`, and returns the resulting limit.
fn raise_open_files() -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit
        .maximum
        .map_or(OPEN_FILES, |maximum| maximum.min(OPEN_FILES));
    if limit.current.is_some_and(|current| current < wanted) {
        // On failure, the current limit remains in effect.
        let _ = setrlimit(
            Resource::Nofile,
            Rlimit {
                current: Some(wanted),
                maximum: limit.maximum,
            },
        );
    }
    // `None` means unlimited.
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Disables transparent huge pages, which stay mostly unused but count as resident memory. With 500
/// hosts, memory use drops from 142 MB to 97 MB with no slowdown (Linux 6.12, 2 MiB pages).
#[cfg(target_os = "linux")]
pub(crate) fn save_memory() {
    // If the kernel does not support huge pages, there is nothing to disable.
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn save_memory() {}
