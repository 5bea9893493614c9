//! The facts of the container engine.

use phase::Known;
use serde::Serialize;

/// The container engine of a host.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Engine {
    /// Whether it is there, and answers.
    pub state: EngineState,
    /// Whether the query timed out, instead of being refused.
    #[serde(skip)]
    pub has_timed_out: bool,
    /// Version of the engine, where it answers.
    pub version: Option<Known<String>>,
    /// Directory of its data.
    pub root_dir: Option<String>,
    /// How it keeps images and containers (`overlay2`).
    #[serde(skip)]
    pub storage_driver: Option<String>,
    /// Whether it remaps users (`userns-remap`).
    #[serde(skip)]
    pub remaps_users: bool,
    /// Whether it uses the containerd image store.
    #[serde(skip)]
    pub has_containerd_store: bool,
    /// Whether daemon.json was edited by hand since it was started.
    #[serde(skip)]
    pub has_edited_settings: bool,
    /// The flags of its service, and its possible data directories. Only read if a restart may change where
    /// it finds its data.
    #[serde(skip)]
    pub layout: Option<configurer::storage::Layout>,
    /// Whether its files have changed since it was started.
    pub needs_restart: bool,
    /// When it was started; changes with every restart. Microseconds since boot, with OpenRC since
    /// 1970.
    pub started: Option<Known<u64>>,
    /// For how many seconds it has been running.
    #[serde(skip)]
    pub age_seconds: Option<f64>,
}

/// Whether the engine of a host is there, and answers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum EngineState {
    /// There is no engine.
    #[default]
    Absent,
    /// There is an engine, and it does not answer; what it said.
    Silent(String),
    /// It answers.
    Running,
}
