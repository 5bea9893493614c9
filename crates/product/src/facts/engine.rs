//! Facts about the container engine.

use std::collections::BTreeMap;

use phase::Known;
use serde::Serialize;

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Engine {
    pub state: EngineState,
    /// Whether the query timed out, as opposed to being refused.
    #[serde(skip)]
    pub has_timed_out: bool,
    /// Whether systemd is waiting for the engine to complete its start.
    #[serde(skip)]
    pub is_starting: bool,
    /// Only set if the engine responds.
    pub version: Option<Known<String>>,
    /// The data directory.
    pub root_dir: Option<String>,
    #[serde(skip)]
    pub storage_driver: Option<String>,
    /// Whether `userns-remap` is enabled.
    #[serde(skip)]
    pub remaps_users: bool,
    #[serde(skip)]
    pub has_containerd_store: bool,
    /// Whether daemon.json was edited by hand after the engine started.
    #[serde(skip)]
    pub has_edited_settings: bool,
    #[serde(skip)]
    pub unit: UnitState,
    /// Whether launchpad changed the configuration files after the engine started.
    pub needs_restart: bool,
    /// The start time in microseconds since boot, or since the Unix epoch with OpenRC. Changes with
    /// every restart.
    pub started: Option<Known<u64>>,
    /// The start time in Unix seconds, by the clock of the host.
    #[serde(skip)]
    pub started_at: Option<f64>,
    /// The uptime of the engine.
    #[serde(skip)]
    pub age_seconds: Option<f64>,
    /// Whether the engine runs with `live-restore`, from whichever source.
    #[serde(skip)]
    pub has_live_restore: bool,
    /// The proxy variables that the engine reports, without logins. One that it lacks is empty.
    /// There are none if they are not known.
    #[serde(skip)]
    pub proxies: BTreeMap<&'static str, String>,
    /// Whether the program `docker` is missing.
    #[serde(skip)]
    pub lacks_client: bool,
    /// The version that runs after the next restart. Only read by `status`, for `kind: swarm`.
    #[serde(skip)]
    pub installed_version: Option<String>,
    /// The socket of a user's rootless engine. Only read for `kind: swarm`.
    #[serde(skip)]
    pub rootless_socket: Option<String>,
    /// Set if launchpad cannot manage the engine of the host. With a channel, it manages only MCR.
    #[serde(skip)]
    pub foreign: Option<ForeignEngine>,
}

/// How an engine that launchpad cannot manage was installed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ForeignEngine {
    Package(&'static str),
    Snap,
    /// The socket of a rootless engine.
    Rootless(String),
    /// The path of a `dockerd` from an archive, or from an unknown package.
    Program(String),
    /// Only its socket was found.
    Unknown,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum EngineState {
    #[default]
    Absent,
    /// The engine is installed but does not respond. Contains the error message.
    Silent(String),
    Running,
}

/// Whether systemd starts the engine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum UnitState {
    /// Enabled, or not reported by the service manager.
    #[default]
    Other,
    /// The engine does not start at boot.
    Disabled,
    /// The engine cannot be started.
    Masked,
}
