//! Arguments of `check`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use super::options::{duration, operating_system};
use super::{ClusterOptions, Common, HostSelection, OutputFormat};

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum CheckCommand {
    /// Test connectivity, login and installation requirements on each host
    Ssh(CheckSshArguments),
    /// Test the ports that swarm and MKE need between hosts
    Ports(CheckPortsArguments),
    /// Test launchpad's assumptions on an existing cluster, and show which commands work there
    Cluster(CheckClusterArguments),
}

#[derive(Debug, Clone, Args)]
pub(crate) struct CheckClusterArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Save the cluster's responses, with secrets redacted
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct CheckPortsArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct CheckSshArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Select hosts by name or address (repeatable or comma-separated) [default: all hosts]
    #[arg(
        long = "target",
        visible_alias = "only",
        short = 't',
        value_name = "HOST",
        value_delimiter = ',',
        help_heading = "Hosts"
    )]
    pub(crate) targets: Vec<String>,
    /// Select hosts by role: `manager`, `worker` or `msr`
    #[arg(long, short = 'r', value_name = "ROLE", help_heading = "Hosts")]
    pub(crate) role: Option<String>,
    /// Select hosts by OS: `linux`, `windows`, or an os-release ID such as `ubuntu`
    #[arg(long, short = 'o', value_name = "OS", value_parser = operating_system, help_heading = "Hosts")]
    pub(crate) os: Option<String>,
    /// Timeout per host (`90s`, `2m`; 0 for no limit)
    #[arg(long, default_value = "90s", value_name = "TIME", value_parser = duration,
        help_heading = "Hosts")]
    pub(crate) timeout: Duration,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

impl CheckSshArguments {
    /// Converts the host filters to the [`HostSelection`] that other commands use.
    pub(crate) fn selection(&self) -> HostSelection {
        HostSelection {
            targets: self.targets.clone(),
            role: self.role.clone(),
            os: self.os.clone(),
            first: None,
            all: Some(true),
            parallel: None,
            timeout: None,
            sudo: false,
        }
    }

    /// Returns the per-host timeout, or `None` if it is disabled.
    pub(crate) fn limit(&self) -> Option<Duration> {
        Some(self.timeout).filter(|limit| !limit.is_zero())
    }
}
