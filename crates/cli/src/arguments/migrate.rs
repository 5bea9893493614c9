//! Arguments of `migrate`.

use clap::Args;

use super::Common;

#[derive(Debug, Clone, Args)]
pub(crate) struct MigrateArguments {
    /// Configuration file; `-` reads standard input [default: launchpad.yaml]
    #[arg(long, short = 'c', value_name = "PATH")]
    pub(crate) config: Option<String>,
    /// Rewrite the file in place, keeping the original as `PATH.bak`
    #[arg(long, short = 'w')]
    pub(crate) write: bool,
    /// Print a diff instead of the converted configuration
    #[arg(long)]
    pub(crate) diff: bool,
    #[command(flatten)]
    pub(crate) common: Common,
}
