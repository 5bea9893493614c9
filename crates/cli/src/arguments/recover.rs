//! Arguments of `recover`.

use std::path::PathBuf;

use clap::Args;

use super::{
    BackupOptions, ClusterOptions, Common, NotifyOptions, PlanPrinting, RunOptions, SourceOptions,
};

#[derive(Debug, Clone, Args)]
pub(crate) struct RecoverArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Managers that are lost for good: node names or addresses, separated by commas
    #[arg(long, required = true, value_delimiter = ',', value_name = "NODES",
        value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) lost: Vec<String>,
    /// Backup to restore if MKE stays unhealthy
    /// [default: a new backup of the survivor, or the newest]
    #[arg(long = "backup", value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) source: SourceOptions,
    #[command(flatten)]
    pub(crate) options: RecoveryOptions,
}

/// The options of the commands that repair a cluster at the price of a loss.
#[derive(Debug, Clone, Args)]
pub(crate) struct RecoveryOptions {
    /// Skip confirmation; required without a terminal
    #[arg(long, short = 'y')]
    pub(crate) yes: bool,
    /// Show the plan without changing anything; exit with 3 if changes are pending
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Take packages and images from this offline bundle
    #[arg(long, value_name = "FILE")]
    pub(crate) bundle: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}
