//! The arguments of `fleet`.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::options::{ClusterOptions, Common, OutputFormat};
use crate::simulate::rehearse_arguments::StartingPoint;

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum FleetCommand {
    /// Start SSH servers for simulated hosts that match the configuration
    Up(FleetUpArguments),
    /// Run a command as root on a host, without SSH
    Exec(FleetExecArguments),
    /// Inject a fault into a host
    Inject(FleetInjectArguments),
    /// Show host traffic, processes and unsimulated commands
    Inspect(FleetInspectArguments),
    /// Stop the SSH servers
    Down(FleetDownArguments),
}

#[derive(Debug, Clone, Args)]
pub(crate) struct FleetDirectory {
    /// Directory of the simulated cluster [default: ~/.mirantis-launchpad/fleet]
    #[arg(long, value_name = "PATH")]
    pub(crate) directory: Option<PathBuf>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct FleetUpArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    #[command(flatten)]
    pub(crate) directory: FleetDirectory,
    /// YAML file that describes the simulated hosts and their faults
    #[arg(long, value_name = "PATH")]
    pub(crate) scenario: Option<PathBuf>,
    /// Random seed; the same seed produces the same hosts and keys
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Clock speed of the hosts: `real`, `scaled=N` or `instant`
    #[arg(long, default_value = "real", value_name = "PACE", value_parser = pace)]
    pub(crate) time: fleet::listener::Pace,
    /// Initial state of the hosts
    #[arg(long, value_enum, default_value = "bare", value_name = "STATE")]
    pub(crate) from: StartingPoint,
    /// Serve all hosts on this address, one port each, instead of one address per host
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) bind: Option<IpAddr>,
    /// First port to try when each host has its own address
    #[arg(long, default_value_t = 2222, value_name = "PORT")]
    pub(crate) port: u16,
    /// Maximum number of connections
    #[arg(long, default_value_t = 4096, value_name = "N")]
    pub(crate) connections: usize,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct FleetExecArguments {
    #[command(flatten)]
    pub(crate) directory: FleetDirectory,
    /// Host name or address
    #[arg(value_name = "HOST")]
    pub(crate) host: String,
    /// Command and arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(crate) command: Vec<String>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct FleetInjectArguments {
    #[command(flatten)]
    pub(crate) directory: FleetDirectory,
    /// Host name or address
    #[arg(value_name = "HOST")]
    pub(crate) host: String,
    /// Fault to inject (the `do` key of a scenario event): `reboot`, `cut`, `access`, …
    /// `undo` ends the faults of the host
    #[arg(value_name = "FAULT")]
    pub(crate) fault: String,
    /// Additional event keys, such as `for=30s` or `trouble=filtered`
    #[arg(value_name = "KEY=VALUE")]
    pub(crate) keys: Vec<String>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct FleetInspectArguments {
    #[command(flatten)]
    pub(crate) directory: FleetDirectory,
    /// Host name or address [default: all]
    #[arg(value_name = "HOST")]
    pub(crate) host: Option<String>,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct FleetDownArguments {
    #[command(flatten)]
    pub(crate) directory: FleetDirectory,
}

fn pace(text: &str) -> Result<fleet::listener::Pace, String> {
    use fleet::listener::Pace;
    match text.split_once('=') {
        None if text == "real" => Ok(Pace::Real),
        None if text == "instant" => Ok(Pace::Instant),
        Some(("scaled", factor)) => match factor.parse() {
            Ok(factor) if factor > 0 => Ok(Pace::Scaled(factor)),
            _ => Err("`scaled` needs a number of at least 1".to_owned()),
        },
        _ => Err("use `real`, `scaled=N` or `instant`".to_owned()),
    }
}
