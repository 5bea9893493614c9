//! Arguments of `apply` and `plan`.

use std::path::PathBuf;

use clap::Args;
use config::Version;

use super::{
    BackupOptions, ClusterOptions, Common, NotifyOptions, PlanPrinting, ReleaseOptions, RunOptions,
};
use crate::error::CliError;

#[derive(Debug, Clone, Args)]
pub(crate) struct ApplyArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Skip confirmation for restarts, upgrades and removals
    #[arg(long, short = 'y')]
    pub(crate) yes: bool,
    /// Show the plan without applying it; exit with 3 if changes are pending
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Apply a plan saved by `plan --out`; fail if the cluster has changed since
    #[arg(long, value_name = "FILE", conflicts_with = "dry_run")]
    pub(crate) plan: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) releases: ReleaseOptions,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
    /// Accepted for older scripts; has no effect
    #[arg(long, short = 'f', hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force: Option<bool>,
    /// Keep the resources created by a failed phase
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) disable_cleanup: Option<bool>,
    /// Accepted for older scripts; there is no logo
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) disable_logo: Option<bool>,
}

/// The options that select the changes of `apply` and `plan`.
#[derive(Debug, Clone, Args)]
pub(crate) struct ChangeOptions {
    /// Install offline from a file created by `bundle`
    #[arg(long, value_name = "FILE")]
    pub(crate) bundle: Option<PathBuf>,
    /// Change only these hosts of an installed cluster; all hosts are still checked
    #[arg(
        long,
        short = 't',
        visible_alias = "target",
        value_name = "HOSTS",
        value_delimiter = ','
    )]
    pub(crate) only: Vec<String>,
    /// Upgrade every engine to the latest release in its channel
    #[arg(long, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force_upgrade: Option<bool>,
    /// Upgrade through all intermediate releases of the engines, MKE and MSR
    #[arg(long, conflicts_with_all = ["only", "bundle", "repair_msr"])]
    pub(crate) multi_hop: bool,
    /// Rebuild MSR from a surviving replica after a permanent loss of quorum
    #[arg(long)]
    pub(crate) repair_msr: bool,
    /// Promote and demote nodes whose `role` has changed
    #[arg(long, conflicts_with_all = ["only", "multi_hop"])]
    pub(crate) change_roles: bool,
    /// Rename the cluster to `metadata.name`
    #[arg(long, conflicts_with = "only")]
    pub(crate) rename: bool,
    /// Skip the backup before an MKE upgrade
    #[arg(long)]
    pub(crate) no_backup: bool,
}

impl ChangeOptions {
    /// Returns these options with `--multi-hop`, for a saved plan that has hops.
    pub(crate) fn with_multi_hop(&self) -> Result<Self, CliError> {
        let conflicts = [
            ("--only", !self.only.is_empty()),
            ("--bundle", self.bundle.is_some()),
            ("--repair-msr", self.repair_msr),
            ("--change-roles", self.change_roles),
        ];
        if let Some((flag, _)) = conflicts.iter().find(|(_, is_set)| *is_set) {
            let message =
                format!("the plan was created with `--multi-hop`, which excludes `{flag}`");
            return Err(CliError::Usage(message).hint(format!("omit `{flag}`")));
        }
        Ok(Self {
            multi_hop: true,
            ..self.clone()
        })
    }

    /// Returns the flags with which `plan` makes the same plan, except those that all hints keep.
    pub(crate) fn plan_words(&self, run: &RunOptions) -> Vec<String> {
        let only = (!self.only.is_empty()).then(|| config::option("only", &self.only.join(",")));
        let flags = [
            ("--change-roles", self.change_roles),
            ("--force-upgrade", self.force_upgrade == Some(true)),
            ("--multi-hop", self.multi_hop),
            ("--no-backup", self.no_backup),
            ("--rename", self.rename),
            ("--repair-msr", self.repair_msr),
        ];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set);
        let flags = flags.map(|(flag, _)| flag.to_owned());
        only.into_iter()
            .flatten()
            .chain(flags)
            .chain(run.words())
            .collect()
    }
}

#[derive(Debug, Clone, Args)]
pub(crate) struct PlanArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Save the plan to a file for `apply --plan`
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Print a plan saved by `--out`, without connecting to any host
    #[arg(long, value_name = "FILE", conflicts_with_all = ["out", "facts", "upgrade_path", "ChangeOptions", "RunOptions"])]
    pub(crate) show: Option<PathBuf>,
    /// Save host facts, without secrets, for `rehearse --from`
    #[arg(long, value_name = "FILE")]
    pub(crate) facts: Option<PathBuf>,
    /// Show the upgrade path to this MKE version, with the required engine versions
    #[arg(long = "path", value_name = "VERSION", value_parser = release, conflicts_with = "multi_hop")]
    pub(crate) upgrade_path: Option<Version>,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) releases: ReleaseOptions,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// Parses a version that must identify a single release.
fn release(text: &str) -> Result<Version, String> {
    let version = Version::parse(text).map_err(|error| error.to_string())?;
    match version.is_release() {
        true => Ok(version),
        false => Err(format!("specify a full version, such as `{version}.1`")),
    }
}
