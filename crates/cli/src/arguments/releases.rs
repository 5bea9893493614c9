//! Options for upgrade paths and compatibility between releases.

use std::path::PathBuf;

use clap::Args;

/// Options for commands that check release compatibility.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ReleaseOptions {
    /// YAML file that defines additional releases and their upgrade paths
    #[arg(long, value_name = "FILE")]
    pub(crate) compatibility: Option<PathBuf>,
}
