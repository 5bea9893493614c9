//! The options that `apply` and `plan` share.

use std::path::PathBuf;

use clap::Args;

use crate::error::CliError;
use crate::options::RunOptions;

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
