//! Arguments of `roll`.

use std::time::Duration;

use clap::{ArgGroup, Args};

use super::options::nonzero_duration;
use super::{ClusterOptions, Common, NotifyOptions, PlanPrinting, RunOptions};

#[derive(Debug, Clone, Args)]
#[command(group(ArgGroup::new("work").args(["reboot", "program"]).required(true).multiple(true)))]
pub(crate) struct RollArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Select hosts by name, address, role, pattern or label (`w1`, `worker`, `w*`, `zone=a`); `!`
    /// excludes [default: all]
    #[arg(
        long,
        short = 't',
        visible_alias = "target",
        value_name = "HOSTS",
        value_delimiter = ','
    )]
    pub(crate) only: Vec<String>,
    #[command(flatten)]
    pub(crate) work: RollWork,
    /// Skip confirmation; required without a terminal
    #[arg(long, short = 'y')]
    pub(crate) yes: bool,
    /// Show the plan without changing anything; exit with 3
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

/// What `roll` does on each host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub(crate) struct RollWork {
    /// Reboot each host, after the command if there is one
    #[arg(long)]
    pub(crate) reboot: bool,
    /// Run the command as root
    #[arg(long, short = 's')]
    pub(crate) sudo: bool,
    /// Timeout for the command on one host [default: 1h]
    #[arg(long, value_name = "TIME", value_parser = nonzero_duration)]
    pub(crate) command_timeout: Option<Duration>,
    /// Command to run on each host; use `sh -c '…'` for pipes and remote variables
    #[arg(last = true, value_name = "COMMAND")]
    pub(crate) program: Vec<String>,
}

impl RollWork {
    /// Returns the end of a command line that has these options.
    pub(crate) fn words(&self) -> Vec<String> {
        let mut words = Vec::new();
        words.extend(self.reboot.then(|| "--reboot".to_owned()));
        if !self.program.is_empty() {
            words.extend(self.sudo.then(|| "--sudo".to_owned()));
            if let Some(limit) = self.command_timeout {
                words.extend([
                    "--command-timeout".to_owned(),
                    format!("{}s", limit.as_secs()),
                ]);
            }
            words.push("--".to_owned());
            words.extend(self.program.iter().cloned());
        }
        words
    }
}
