//! Arguments of `restore`.

use std::path::PathBuf;

use clap::Args;

use super::RecoveryOptions;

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
    #[command(flatten)]
    pub(crate) options: RecoveryOptions,
}
