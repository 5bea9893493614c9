//! Arguments of `bundle`.

use std::path::PathBuf;

use clap::Args;

use super::{ClusterOptions, Common};

#[derive(Debug, Clone, Args)]
pub(crate) struct BundleArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Online host to download packages on (`[USER@]HOST[:PORT]`); repeat for each OS. Images are
    /// pulled on the first Linux host with an engine and on the first host of each Windows release
    #[arg(long = "from", value_name = "HOST", required = true)]
    pub(crate) from: Vec<String>,
    /// Output file [default: NAME-bundle.tar]
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}
