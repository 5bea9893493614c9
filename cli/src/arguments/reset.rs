//! Arguments of `reset`.

use clap::Args;

use super::{ClusterOptions, Common, NotifyOptions, PlanPrinting, RunOptions};

#[derive(Debug, Clone, Args)]
pub(crate) struct ResetArguments {
    /// Configuration file, as with `--config`
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Do not ask for confirmation
    #[arg(long, short = 'f', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force: Option<bool>,
    /// Show what would be removed, without removing anything; exits with 3 if there is something to remove
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}
