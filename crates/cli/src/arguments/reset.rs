//! Arguments of `reset`.

use clap::Args;

use super::{ClusterOptions, Common, NotifyOptions, PlanPrinting, RunOptions};

#[derive(Debug, Clone, Args)]
pub(crate) struct ResetArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Skip confirmation
    #[arg(long, short = 'f', visible_alias = "yes", visible_short_alias = 'y', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force: Option<bool>,
    /// Show the plan without removing anything; exit with 3 if removals are pending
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
