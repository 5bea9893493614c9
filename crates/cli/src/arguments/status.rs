//! Arguments of `status`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::options::nonzero_duration;
use super::{ClusterOptions, Common, OutputFormat};

#[derive(Debug, Clone, Args)]
pub(crate) struct StatusArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Show all problems, even if they do not fit on one screen
    #[arg(long)]
    pub(crate) all: bool,
    /// Directory of the backups [default: ~/.mirantis-launchpad/cluster/NAME/backups]
    #[arg(long, value_name = "DIR")]
    pub(crate) backup_dir: Option<PathBuf>,
    /// Time limit for the whole command
    #[arg(long, value_name = "TIME", default_value = "15s", value_parser = nonzero_duration)]
    pub(crate) timeout: Duration,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}
