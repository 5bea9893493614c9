//! This process and its user on Linux and macOS.

mod open_ssh;
mod process;
mod signal_handlers;
mod terminal;

use std::path::PathBuf;

use nix::unistd::{Uid, User};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

pub(super) use self::open_ssh::OpenSsh;
pub(crate) use self::open_ssh::run_as_askpass;
pub(super) use self::process::identify;
pub(super) use self::signal_handlers::signals;
pub(crate) use self::terminal::Terminal;
pub(super) use self::terminal::terminal_size;
use super::Account;

/// The agent to use without `SSH_AUTH_SOCK`.
pub(super) const DEFAULT_AGENT: Option<&str> = None;
/// Target for the open file limit. Each connection uses one file descriptor.
const OPEN_FILES: u64 = 65_536;

pub(super) fn account() -> Account {
    let entry = User::from_uid(Uid::current()).ok().flatten();
    let home = std::env::var_os("HOME").map(PathBuf::from);
    Account {
        home: home.or_else(|| entry.as_ref().map(|entry| entry.dir.clone())),
        uid: Uid::current().as_raw(),
        name: user_name(entry),
    }
}

pub(super) fn machine() -> String {
    let system = rustix::system::uname();
    system.nodename().to_string_lossy().into_owned()
}

pub(super) fn boot_id() -> Option<String> {
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(id.trim().to_owned())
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
pub(super) fn raise_open_files() -> u64 {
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
pub(crate) fn prepare_process() {
    // If the kernel does not support huge pages, there is nothing to disable.
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn prepare_process() {}
