//! Arguments of `rehearse`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::{ClusterOptions, Common, ReleaseOptions, RunOptions};

#[derive(Debug, Clone, Args)]
pub(crate) struct RehearseArguments {
    /// Configuration file, as with `--config`
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// What the hosts are before the command: `bare`, `installed` (as the configuration says), the path of
    /// another configuration, or of a file of `plan --facts` [default: bare; installed for a reset]
    #[arg(long, value_name = "STATE|PATH", value_parser = before)]
    pub(crate) from: Option<Before>,
    /// The command to rehearse
    #[arg(long, value_enum, default_value = "apply", value_name = "COMMAND")]
    pub(crate) command: RehearsedCommand,
    /// What the hosts are like, and what goes wrong on them, as YAML
    #[arg(long, value_name = "PATH")]
    pub(crate) scenario: Option<PathBuf>,
    /// Seed of everything random: equal seeds give equal rehearsals
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Show every command that is sent to hosts
    #[arg(long)]
    pub(crate) commands: bool,
    /// Fail if a hook needs something that is not simulated; by default, it succeeds without effect
    #[arg(long)]
    pub(crate) strict: bool,
    /// Upgrade every engine to the newest release of its channel
    #[arg(long, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force_upgrade: Option<bool>,
    /// If most replicas of MSR are lost for good, rebuild the registry from one that is left
    #[arg(long)]
    pub(crate) repair_msr: bool,
    #[command(flatten)]
    pub(crate) releases: ReleaseOptions,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// The value of `--from`: the initial state of the simulated hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Before {
    /// A predefined state: bare or installed.
    State(StartingPoint),
    /// The path of another configuration or of saved facts.
    Like(String),
}

fn before(text: &str) -> Result<Before, String> {
    match StartingPoint::from_str(text, false) {
        Ok(state) => Ok(Before::State(state)),
        Err(_) if text.is_empty() || text == "-" => {
            Err("use `bare`, `installed` or the path of a configuration".to_owned())
        }
        Err(_) => Ok(Before::Like(text.to_owned())),
    }
}

/// A predefined initial state for simulated hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum StartingPoint {
    /// An operating system and nothing else
    #[value(alias = "fresh")]
    Bare,
    /// A cluster as the configuration says
    Installed,
}

/// A command that can be rehearsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum RehearsedCommand {
    /// `launchpad apply`
    Apply,
    /// `launchpad reset`
    Reset,
}
