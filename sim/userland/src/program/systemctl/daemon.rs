//! The main processes of services, and the messages that dockerd writes to the journal.

use fleet::files::{Content, Credentials, Follow, Kind};
use fleet::handle::Launch;
use fleet::launch::DEFAULT_PATH;
use fleet::process::{Child, ProcessExit};
use fleet::systemd::{Active, Behaviour, Unit, split_words};

use super::control::Manager;

/// dockerd's startup messages (20.10, recorded in the lab).
pub(super) const STARTING: &[&str] = &[
    "Starting up",
    "[core] [Channel #1] Channel created",
    "[core] [Channel #1] Channel switches to new LB policy \\\"pick_first\\\"",
    "[core] [Channel #1] Channel Connectivity change to READY",
    "[core] [Channel #4] Channel created",
    "[core] [Channel #4] Channel Connectivity change to READY",
    "[graphdriver] using prior storage driver: overlay2",
    "Loading containers: start.",
    "Default bridge (docker0) is assigned with an IP address 172.17.0.0/16. Daemon option --bip can \
     be used to set a preferred IP address",
    "Loading containers: done.",
    "Docker daemon",
    "Daemon has completed initialization",
];

/// dockerd's shutdown messages.
pub(super) const STOPPING: &[&str] = &[
    "Processing signal 'terminated'",
    "[core] Channel Connectivity change to SHUTDOWN",
    "[core] Subchannel Connectivity change to SHUTDOWN",
    "stopping event stream following graceful shutdown",
    "Daemon shutdown complete",
];

/// dockerd's error if kernel modules for iptables are missing, as on EL 10.
pub(super) const WITHOUT_IPTABLES: &str = "failed to start daemon: Error initializing network controller: error obtaining controller \
     instance: failed to register \"bridge\" driver: failed to add jump rules to ipv4 NAT table: \
     (iptables failed: iptables --wait -t nat -A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER: \
     Warning: Extension addrtype revision 0 not supported, missing kernel module?)";

/// An unexpected or unsuccessful exit of a service's process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Exit {
    pub(super) status: u8,
    /// The error message, if any.
    pub(super) said: Option<String>,
}

impl Exit {
    /// Creates an exit with status 1 and an error message.
    pub(super) fn saying(said: String) -> Self {
        Self {
            status: 1,
            said: Some(said),
        }
    }
}

/// Formats an exit status as systemd does.
pub(super) fn ended(status: u8) -> String {
    let name = match status {
        1 => "FAILURE",
        203 => "EXEC",
        _ => "n/a",
    };
    format!("code=exited, status={status}/{name}")
}

/// Spawns the `ExecStart` of a `simple` or `exec` service if it is a simulated program, a script, or missing.
/// Returns `None` for other programs, which are assumed to keep running.
pub(super) fn start(manager: &Manager, unit: &Unit, behaviour: &Behaviour) -> Option<Child> {
    let kind = unit.value("Service", "Type").unwrap_or("simple");
    if !matches!(behaviour, Behaviour::Daemon(_)) || !["simple", "exec"].contains(&kind) {
        return None;
    }
    let command = unit.value("Service", "ExecStart")?;
    let words = split_words(command.trim_start_matches(['-', '@', ':', '+', '!']));
    let path = words.first()?.clone();
    let root = Credentials::root();
    let is_simulated = manager.fleet.host(manager.host, |host| {
        match host.files.node(&path, Follow::Yes, &root) {
            Ok(node) => match &node.kind {
                Kind::File(Content::Program(name)) => crate::program::is_known(name),
                Kind::File(Content::Bytes(bytes)) => bytes.starts_with(b"#!"),
                _ => false,
            },
            Err(_) => true,
        }
    });
    is_simulated.then(|| {
        let launch = Launch {
            environment: unit
                .environment()
                .into_iter()
                .chain([("PATH".to_owned(), DEFAULT_PATH.to_owned())])
                .collect(),
            ..Launch::of_root(&manager.fleet, manager.host, path, words)
        };
        launch.start()
    })
}

/// Spawns a task that updates the unit's state when its main process exits.
pub(super) fn watch(manager: &Manager, unit: &Unit, child: Child) {
    let (manager, name) = (manager.clone(), unit.name.clone());
    let command = unit.value("Service", "ExecStart").unwrap_or_default();
    let path = split_words(command).first().cloned().unwrap_or_default();
    let path = path.trim_start_matches(['-', '@', ':', '+', '!']);
    let is_missing = manager
        .fleet
        .host(manager.host, |host| !host.files.exists(path));
    tokio::spawn(async move {
        let (how, _) = child.wait().await;
        if manager.state(&name).main_pid != child.pid.0 {
            return;
        }
        let status = match how {
            // systemd reports a missing executable as `203/EXEC`.
            ProcessExit::Code(_) if is_missing => 203,
            ProcessExit::Code(status) => status,
            ProcessExit::Signal(signal) => signal.0,
            ProcessExit::Long(_) => how.status(),
        };
        if status != 0 {
            let said = format!("{name}: Main process exited, {}", ended(status));
            manager.say(&name, "systemd", 1, said);
        }
        manager.set(&name, |state| {
            let (active, sub, result) = match status {
                0 => (Active::Inactive, "dead", "success"),
                _ => (Active::Failed, "failed", "exit-code"),
            };
            (state.active, state.sub, state.result) = (active, sub, result);
            state.main_pid = 0;
            state.exit_status = status;
        });
    });
}
