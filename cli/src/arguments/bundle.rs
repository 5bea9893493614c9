//! Arguments of `bundle`.

use std::path::PathBuf;

use clap::Args;

use super::{ClusterOptions, Common};

#[derive(Debug, Clone, Args)]
pub(crate) struct BundleArguments {
    /// Configuration file, as with `--config`
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Host with internet access (`[USER@]HOST[:PORT]`) that downloads the packages for its operating system; repeat
    /// it for each system of the cluster. The first Linux host with an engine also pulls the images, and the first one of
    /// each Windows release those for Windows
    #[arg(long = "from", value_name = "HOST", required = true)]
    pub(crate) from: Vec<String>,
    /// File to write [default: NAME-bundle.tar]
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}
