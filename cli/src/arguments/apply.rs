//! Arguments of `apply` and `plan`.

use std::path::PathBuf;

use clap::Args;
use config::Version;

use super::{
    BackupOptions, ClusterOptions, Common, NotifyOptions, PlanPrinting, ReleaseOptions, RunOptions,
};

#[derive(Debug, Clone, Args)]
pub(crate) struct ApplyArguments {
    /// Configuration file, as with `--config`
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Do not ask before restarts, upgrades and removals
    #[arg(long, short = 'y')]
    pub(crate) yes: bool,
    /// Show what would change, without changing anything; exits with 3 if there is something to change
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Carry out the plan in this file, written by `plan --out`; stop if the cluster has changed since
    #[arg(long, value_name = "FILE", conflicts_with = "dry_run")]
    pub(crate) plan: Option<PathBuf>,
    /// Install from this file, written by `bundle`, instead of the internet
    #[arg(long, value_name = "FILE")]
    pub(crate) bundle: Option<PathBuf>,
    /// Change only these hosts of an installed cluster; the others are checked all the same
    #[arg(long, value_name = "HOST", value_delimiter = ',')]
    pub(crate) only: Vec<String>,
    /// Upgrade every engine to the newest release of its channel
    #[arg(long, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force_upgrade: Option<bool>,
    /// If most replicas of MSR are lost for good, rebuild the registry from one that is left
    #[arg(long)]
    pub(crate) repair_msr: bool,
    /// Record `metadata.name` as the name of a cluster that has another
    #[arg(long, conflicts_with = "only")]
    pub(crate) rename: bool,
    /// Upgrade MKE without a backup
    #[arg(long)]
    pub(crate) no_backup: bool,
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
    /// Accepted for older scripts: what would be refused cannot be done yet either
    #[arg(long, short = 'f', hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force: Option<bool>,
    /// Leave what a failed phase has made
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) disable_cleanup: Option<bool>,
    /// Accepted for older scripts: there is no logo
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) disable_logo: Option<bool>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct PlanArguments {
    /// Configuration file, as with `--config`
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Write the plan to a file, for `apply --plan`
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Save the state of the hosts, without secrets, for `rehearse --from`
    #[arg(long, value_name = "FILE")]
    pub(crate) facts: Option<PathBuf>,
    /// Show the upgrades that lead from the installed release of MKE to this one, with the engines that they need
    #[arg(long = "path", value_name = "VERSION", value_parser = release)]
    pub(crate) upgrade_path: Option<Version>,
    /// Plan an installation from this file, written by `bundle`
    #[arg(long, value_name = "FILE")]
    pub(crate) bundle: Option<PathBuf>,
    /// Plan for only these hosts, as `apply --only` would change them
    #[arg(long, value_name = "HOST", value_delimiter = ',')]
    pub(crate) only: Vec<String>,
    /// Upgrade every engine to the newest release of its channel
    #[arg(long, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force_upgrade: Option<bool>,
    /// If most replicas of MSR are lost for good, rebuild the registry from one that is left
    #[arg(long)]
    pub(crate) repair_msr: bool,
    /// Record `metadata.name` as the name of a cluster that has another
    #[arg(long, conflicts_with = "only")]
    pub(crate) rename: bool,
    /// Plan an upgrade of MKE without a backup
    #[arg(long)]
    pub(crate) no_backup: bool,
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
        false => Err(format!("name one release, such as `{version}.1`")),
    }
}
