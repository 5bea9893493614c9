//! Arguments of `backup`, and the backup options that other commands share.

use std::path::PathBuf;

use clap::Args;

use super::{ClusterOptions, Common, NotifyOptions};

#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Backup options")]
pub(crate) struct BackupOptions {
    /// Directory for MKE backups [default: ~/.mirantis-launchpad/cluster/NAME/backups]
    #[arg(long, value_name = "DIR")]
    pub(crate) backup_dir: Option<PathBuf>,
    /// Backup passphrase file [default: `$MKE_BACKUP_PASSPHRASE`, or a generated key]
    #[arg(long, value_name = "FILE")]
    pub(crate) passphrase_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct BackupArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}
