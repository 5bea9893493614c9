//! The arguments of `rehearse`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use crate::commands::roll::RollWork;
use crate::options::{ClusterOptions, Common, ReleaseOptions, RunOptions};

#[derive(Debug, Clone, Args)]
pub(crate) struct RehearseArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Initial state: `bare`, `installed`, another configuration file, or a `plan --facts` file
    /// [default: bare; installed for commands other than `apply`]
    #[arg(long, value_name = "STATE|PATH", value_parser = before)]
    pub(crate) from: Option<Before>,
    /// Command to rehearse
    #[arg(long, value_enum, default_value = "apply", value_name = "COMMAND")]
    pub(crate) command: RehearsedCommand,
    /// Managers to lose for `--command recover` [default: all but the first]
    #[arg(long, value_delimiter = ',', value_name = "NODES")]
    pub(crate) lost: Vec<String>,
    /// YAML file that describes the simulated hosts and their faults
    #[arg(long, value_name = "PATH")]
    pub(crate) scenario: Option<PathBuf>,
    /// Random seed; the same seed produces the same rehearsal
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Show the log of the run before the summary
    #[arg(long)]
    pub(crate) log: bool,
    /// Show the log, with every command sent to the hosts
    #[arg(long)]
    pub(crate) commands: bool,
    /// Fail if a hook uses an unsimulated operation, instead of treating it as a no-op
    #[arg(long)]
    pub(crate) strict: bool,
    /// Upgrade every engine to the latest release in its channel
    #[arg(long, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force_upgrade: Option<bool>,
    /// Check that this file, created by `bundle`, has what the hosts need
    #[arg(long, value_name = "FILE")]
    pub(crate) bundle: Option<PathBuf>,
    /// Change only these hosts, like `--only` of `apply`, `patch` and `roll`
    #[arg(
        long,
        short = 't',
        visible_alias = "target",
        value_name = "HOSTS",
        value_delimiter = ','
    )]
    pub(crate) only: Vec<String>,
    /// Upgrade through all intermediate releases of the engines, MKE and MSR
    #[arg(long, conflicts_with_all = ["only", "bundle", "repair_msr"])]
    pub(crate) multi_hop: bool,
    /// Rebuild MSR from a surviving replica after a permanent loss of quorum
    #[arg(long)]
    pub(crate) repair_msr: bool,
    /// Promote and demote nodes whose `role` has changed
    #[arg(long, conflicts_with_all = ["only", "multi_hop"])]
    pub(crate) change_roles: bool,
    #[command(flatten)]
    pub(crate) releases: ReleaseOptions,
    #[command(flatten, next_help_heading = "Options of `--command roll`")]
    pub(crate) roll: RollWork,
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
    /// Only the operating system is installed
    Bare,
    /// The configured cluster is already installed
    Installed,
}

/// A command that can be rehearsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum RehearsedCommand {
    /// `launchpad apply`
    Apply,
    /// `launchpad patch`, with an update that needs a reboot on every host
    Patch,
    /// `launchpad roll`
    Roll,
    /// `launchpad reset`
    Reset,
    /// `launchpad restore`, with a backup of the simulated cluster
    Restore,
    /// `launchpad recover`, after the managers in `--lost` were switched off
    Recover,
}
