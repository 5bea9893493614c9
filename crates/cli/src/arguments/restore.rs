//! Arguments of `restore`.

use std::path::PathBuf;

use clap::Args;

use super::{RecoveryOptions, SourceOptions};

#[derive(Debug, Clone, Args)]
pub(crate) struct RestoreArguments {
    /// Path of a backup, or a name that `backup list` shows
    #[arg(value_name = "BACKUP")]
    pub(crate) file: PathBuf,
    /// Also restore the swarm, on new hosts; the backup must have been made with `--swarm`
    #[arg(long)]
    pub(crate) swarm: bool,
    /// Also restore the metadata of MSR, after MKE; volumes with images are kept
    #[arg(long)]
    pub(crate) msr: bool,
    /// Restore only the metadata of MSR, and leave MKE as it is
    #[arg(long, conflicts_with_all = ["swarm", "msr"])]
    pub(crate) only_msr: bool,
    /// Do not back up the current MKE and MSR before the restore
    #[arg(long)]
    pub(crate) no_backup: bool,
    #[command(flatten)]
    pub(crate) source: SourceOptions,
    #[command(flatten)]
    pub(crate) options: RecoveryOptions,
}
