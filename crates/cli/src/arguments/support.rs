//! Arguments of `support-bundle`.

use std::path::PathBuf;

use clap::Args;

use super::{ClusterOptions, Common};

#[derive(Debug, Clone, Args)]
pub(crate) struct SupportBundleArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Output file [default: `launchpad-support-NAME-TIME.tar.gz` in the current directory]
    #[arg(long, visible_alias = "out", value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Number of lines to collect from each log
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(crate) lines: u32,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}
