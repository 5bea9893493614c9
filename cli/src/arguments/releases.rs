//! What may be typed about releases: which can follow each other, and which fit each other.

use std::path::PathBuf;

use clap::Args;

/// Flags of commands that judge releases.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ReleaseOptions {
    /// YAML file with releases that this launchpad does not know, and the upgrades between them
    #[arg(long, value_name = "FILE")]
    pub(crate) compatibility: Option<PathBuf>,
}
