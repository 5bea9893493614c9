//! Arguments of `backup`, and the backup options that other commands share.

use std::path::PathBuf;
use std::sync::OnceLock;

use clap::{Args, Subcommand};
use config::Version;
use secrecy::SecretString;

use super::{ClusterOptions, Common, NotifyOptions, OutputFormat, PlanPrinting};

#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Backup options")]
pub(crate) struct BackupOptions {
    /// Directory for MKE backups [default: ~/.mirantis-launchpad/cluster/NAME/backups]
    #[arg(long, value_name = "DIR")]
    pub(crate) backup_dir: Option<PathBuf>,
    /// Backup passphrase file [default: `$MKE_BACKUP_PASSPHRASE`, or a generated key]
    #[arg(long, value_name = "FILE")]
    pub(crate) passphrase_file: Option<PathBuf>,
    /// The content of that file, or else the variable. The file may be a pipe, which can be read only once.
    #[arg(skip)]
    pub(crate) passphrase: OnceLock<Option<SecretString>>,
}

/// What the operator states about the backup to restore.
#[derive(Debug, Clone, Args)]
pub(crate) struct SourceOptions {
    /// MKE version of a backup created by the vendor's tool
    #[arg(long, value_name = "VERSION", value_parser = Version::parse)]
    pub(crate) mke_version: Option<Version>,
    /// Restore the backup even if it belongs to another cluster
    #[arg(long)]
    pub(crate) allow_foreign: bool,
    /// Restore the backup even if launchpad cannot read it as an archive
    #[arg(long)]
    pub(crate) allow_unproved: bool,
}

#[derive(Debug, Clone, Args)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
pub(crate) struct BackupArguments {
    #[command(subcommand)]
    pub(crate) command: Option<BackupCommand>,
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Include the state of the swarm; this stops the engine of one manager for a moment
    #[arg(long)]
    pub(crate) swarm: bool,
    /// Skip the confirmation of `--swarm`; required without a terminal
    #[arg(long, short = 'y')]
    pub(crate) yes: bool,
    /// Show the plan without making a backup, and exit with 3
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    /// After a successful backup, remove all but the newest N backups of this cluster
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) keep: Option<u16>,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum BackupCommand {
    /// List the backups of the cluster, newest first
    #[command(after_help = "Example: launchpad backup list -c prod.yaml")]
    List(StoredOptions),
    /// Check that a backup is intact, and read it as an archive
    #[command(after_help = "Example: launchpad backup verify --passphrase-file backup.key")]
    Verify {
        /// Path or name of a backup or its manifest [default: the newest backup of the cluster]
        #[arg(value_name = "BACKUP")]
        file: Option<PathBuf>,
        #[command(flatten)]
        options: StoredOptions,
    },
}

/// Options of the commands that read stored backups.
#[derive(Debug, Clone, Args)]
pub(crate) struct StoredOptions {
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}
