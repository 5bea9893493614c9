//! Arguments of `client-config`.

use std::path::PathBuf;

use clap::Args;

use super::{ClusterOptions, Common, OutputFormat};

#[derive(Debug, Clone, Args)]
pub(crate) struct ClientConfigArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "CONFIG", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Merge credentials into a kubeconfig
    /// [default: first file in `$KUBECONFIG`, or ~/.kube/config]
    #[arg(long, value_name = "PATH", num_args = 0..=1, require_equals = true)]
    pub(crate) merge: Option<Option<PathBuf>>,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
    /// Accepted for older scripts; the user name is read from the configuration
    #[arg(long, hide = true, value_name = "NAME", value_parser = ignored)]
    pub(crate) username: Option<Ignored>,
    /// Accepted for older scripts; the password is read from the configuration
    #[arg(long, alias = "Password", hide = true, value_name = "PASSWORD", value_parser = ignored)]
    pub(crate) password: Option<Ignored>,
}

/// Placeholder for an argument whose value is discarded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ignored;

#[expect(
    clippy::unnecessary_wraps,
    reason = "what a parser of values looks like"
)]
fn ignored(_: &str) -> Result<Ignored, std::convert::Infallible> {
    Ok(Ignored)
}
