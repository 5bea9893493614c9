//! This process and its user on Windows.

mod console;

use std::io;
use std::process::ExitCode;
use std::sync::Arc;

use cli::world::Ask;
use product::run::lock::LocalProcess;
use rig::Connector;
use rig::connection::{OpenSshEndpoint, Unprepared};
use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use winapi_util::sysinfo::{ComputerNameKind, get_computer_name};

pub(super) use self::console::terminal_size;
pub(crate) use self::console::{Terminal, enable_escape_sequences as prepare_process};
use super::Account;

/// The agent to use without `SSH_AUTH_SOCK`: the `ssh-agent` service of Windows.
pub(super) const DEFAULT_AGENT: Option<&str> = Some(r"\\.\pipe\openssh-ssh-agent");

const SIGHUP: i32 = 1;
const SIGINT: i32 = 2;
const SIGTERM: i32 = 15;

pub(super) fn account() -> Account {
    Account {
        name: std::env::var("USERNAME").unwrap_or_default(),
        uid: 0,
        home: std::env::home_dir(),
    }
}

pub(super) fn machine() -> String {
    let name = get_computer_name(ComputerNameKind::PhysicalDnsHostname);
    name.unwrap_or_default().to_string_lossy().into_owned()
}

pub(super) fn boot_id() -> Option<String> {
    None
}

/// The lock of a killed run is not taken over here; it expires.
pub(super) fn identify(_machine: &str) -> Option<Arc<dyn LocalProcess>> {
    None
}

/// Windows has no limit on open files that a run could reach.
pub(super) fn raise_open_files() -> u64 {
    u64::MAX
}

/// Reports the events of the console as the signals that correspond to them.
pub(super) fn signals() -> io::Result<UnboundedReceiver<i32>> {
    let (sender, receiver) = unbounded_channel();
    let (mut interrupts, mut breaks, mut closes) = (ctrl_c()?, ctrl_break()?, ctrl_close()?);
    tokio::spawn(async move {
        loop {
            let signal = tokio::select! {
                Some(()) = interrupts.recv() => SIGINT,
                Some(()) = breaks.recv() => SIGTERM,
                Some(()) = closes.recv() => SIGHUP,
                else => return,
            };
            if sender.send(signal).is_err() {
                return;
            }
        }
    });
    Ok(receiver)
}

pub(crate) fn run_as_askpass() -> Option<ExitCode> {
    None
}

/// The `ssh` of Windows cannot be a control master, so its hosts are refused before this is used.
pub(super) struct OpenSsh;

impl OpenSsh {
    pub(super) fn new(_: Option<Arc<dyn Ask>>) -> Self {
        Self
    }

    pub(super) async fn prepare(&self, _: &[OpenSshEndpoint]) -> Vec<Unprepared> {
        Vec::new()
    }

    pub(super) fn into_connector(self) -> Option<Arc<dyn Connector>> {
        None
    }
}
