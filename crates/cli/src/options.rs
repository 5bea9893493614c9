//! Options shared by several commands.

mod backup;
mod change;
mod hosts;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use phase::Bound;
use product::check_id::CheckId;

pub(crate) use self::backup::{BackupOptions, SourceOptions};
pub(crate) use self::change::ChangeOptions;
pub(crate) use self::hosts::HostSelection;
use crate::error::CliError;

/// Options shared by all commands. Omitted options fall back to environment variables.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Common options")]
pub(crate) struct Common {
    /// Show remote commands and run vendor installers with `--debug` [env: DEBUG]
    #[arg(long, short = 'd', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) debug: Option<bool>,
    /// Show remote commands, their output and all gathered facts [env: TRACE]
    #[arg(long, alias = "dd", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) trace: Option<bool>,
    /// Accepted for older scripts; there is no telemetry
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) disable_telemetry: Option<bool>,
    /// Accepted for older scripts; there is no license to accept
    #[arg(long, short = 'a', hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) accept_license: Option<bool>,
    /// Accepted for older scripts; launchpad never checks for newer versions
    #[arg(long, short = 'u', hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) disable_upgrade_check: Option<bool>,
}

/// Options for commands that operate on a cluster.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Cluster options")]
pub(crate) struct ClusterOptions {
    /// Configuration file; `-` reads standard input [default: launchpad.yaml]
    #[arg(long, short = 'c', value_name = "PATH")]
    pub(crate) config: Option<String>,
    /// Prompt before each remote command
    #[arg(long, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) confirm: Option<bool>,
    /// Show secrets in logs and messages
    #[arg(long, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) disable_redact: Option<bool>,
    /// Evaluate `Match exec` blocks in ssh_config; by default, they never match
    #[arg(long, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) allow_match_exec: Option<bool>,
    /// Prompt for the sudo password of hosts without `sudoPassword`
    #[arg(long, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) ask_sudo_password: Option<bool>,
}

/// The drains and the limits of a run.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Run options")]
pub(crate) struct RunOptions {
    /// Timeout for draining a node, and for its workloads to return
    /// [default: `spec.update.drainTimeout`, or 10m]
    #[arg(long, value_name = "TIME", value_parser = nonzero_duration)]
    pub(crate) drain_timeout: Option<Duration>,
    /// Change a node even if it cannot be drained, stopping the remaining workloads
    #[arg(long)]
    pub(crate) force_drain: bool,
    /// Do not wait for this service, container or `NAMESPACE/NAME`, in addition to `spec.update.ignoreWorkloads`
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) ignore_workload: Vec<String>,
    #[command(flatten)]
    pub(crate) limits: RunLimits,
}

/// Concurrency, timeouts and failure handling of a run.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Run options")]
pub(crate) struct RunLimits {
    /// Maximum unavailable workers (`5` or `10%`), including any that are already down
    /// [default: `spec.update.maxUnavailable`, or 10%, at least 1 and at most 5]
    #[arg(long, value_name = "N|%", value_parser = concurrency)]
    pub(crate) concurrency: Option<Bound>,
    /// Maximum number of hosts to process in parallel [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) parallel_hosts: Option<u16>,
    /// Skip up to this many failed or unreachable workers (`3` or `10%`); exit with 1 if any are
    /// skipped [default: `spec.update.maxFailures`, or 0]
    #[arg(long, value_name = "N|%")]
    pub(crate) allow_unreachable: Option<Bound>,
    /// Timeout for the whole run (`90s`, `30m`, `1h30m`; 0 for no limit)
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) timeout: Option<Duration>,
    /// Take over the lock left by a dead run
    #[arg(long)]
    pub(crate) break_lock: bool,
    /// Turn the errors of this check into warnings, and exempt it from `--fail-on-warning`
    /// (repeatable or comma-separated)
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = check_id)]
    pub(crate) skip_check: Vec<String>,
    /// Stop before any change if the plan has a warning
    #[arg(long)]
    pub(crate) fail_on_warning: bool,
}

impl From<RunLimits> for RunOptions {
    fn from(limits: RunLimits) -> Self {
        Self {
            limits,
            ..Self::default()
        }
    }
}

impl RunOptions {
    /// Returns whether `--skip-check` has an effect on a check.
    pub(crate) fn can_skip(&self, id: &str) -> bool {
        self.limits.fail_on_warning || CheckId::is_skippable_id(id)
    }

    /// Fails if `--skip-check` names a check on which it has no effect.
    pub(crate) fn validate(&self) -> Result<(), CliError> {
        validate_skips(&self.limits.skip_check, self.limits.fail_on_warning)
    }

    /// Returns the arguments that select these options.
    pub(crate) fn words(&self) -> Vec<String> {
        let seconds = |limit: Duration| format!("{}s", limit.as_secs());
        let values = [
            (
                "concurrency",
                self.limits.concurrency.map(|it| it.to_string()),
            ),
            ("drain-timeout", self.drain_timeout.map(seconds)),
            (
                "allow-unreachable",
                self.limits.allow_unreachable.map(|it| it.to_string()),
            ),
            (
                "parallel-hosts",
                self.limits.parallel_hosts.map(|it| it.to_string()),
            ),
            ("timeout", self.limits.timeout.map(seconds)),
            (
                "ignore-workload",
                Some(self.ignore_workload.join(",")).filter(|names| !names.is_empty()),
            ),
        ];
        let values = values.into_iter();
        let values = values.filter_map(|(name, value)| Some([format!("--{name}"), value?]));
        let flags = [
            ("--force-drain", self.force_drain),
            ("--break-lock", self.limits.break_lock),
            ("--fail-on-warning", self.limits.fail_on_warning),
        ];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set);
        let skipped = self.limits.skip_check.iter();
        values
            .chain(skipped.map(|id| ["--skip-check".to_owned(), id.clone()]))
            .flatten()
            .chain(flags.map(|(flag, _)| flag.to_owned()))
            .collect()
    }
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct NotifyOptions {
    /// Shell command to run on success, failure or Ctrl-C; the outcome is in `$LAUNCHPAD_MESSAGE`
    #[arg(long, value_name = "COMMAND")]
    pub(crate) notify: Option<String>,
}

/// Options for commands that check release compatibility.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ReleaseOptions {
    /// YAML file that defines additional releases and their upgrade paths
    #[arg(long, value_name = "FILE")]
    pub(crate) compatibility: Option<PathBuf>,
}

/// Format of the data on stdout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputFormat {
    /// Human-readable text
    Table,
    /// Machine-readable JSON
    Json,
}

/// Output options for plans.
#[derive(Debug, Clone, Args)]
pub(crate) struct PlanPrinting {
    /// Format of the plan, or of the result of the run
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Show every host, step and fact in the plan
    #[arg(long, short = 'v')]
    pub(crate) verbose: bool,
}

/// Returns whether a flag is enabled, that is, present and not `--flag=false`.
pub(crate) fn on(flag: Option<bool>) -> bool {
    flag == Some(true)
}

/// Parses the limit on unavailable workers. Zero is rejected because it would block all changes.
fn concurrency(text: &str) -> Result<Bound, String> {
    match text.parse() {
        Ok(Bound::Hosts(0) | Bound::Percent(0)) => Err("must be at least 1".to_owned()),
        Ok(bound) => Ok(bound),
        Err(error) => Err(error.to_string()),
    }
}

/// Parses the id of a check, or the code of a problem in the configuration.
pub(crate) fn check_id(text: &str) -> Result<String, String> {
    let id = CheckId::parse(text.trim()).map(|id| id.to_string());
    id.or_else(|| Some(config::Code::parse(text).ok()?.to_string()))
        .ok_or_else(|| format!("no check has this id; {}", skippable_checks()))
}

/// Fails if `--skip-check` names a check on which it has no effect.
pub(crate) fn validate_skips(ids: &[String], fail_on_warning: bool) -> Result<(), CliError> {
    let has_no_effect = |id: &&String| !fail_on_warning && !CheckId::is_skippable_id(id);
    let Some(id) = ids.iter().find(has_no_effect) else {
        return Ok(());
    };
    let error = CliError::Usage(format!("the check `{id}` cannot be skipped"));
    Err(error.hint(format!(
        "`--skip-check` accepts it only to exempt its warnings from `--fail-on-warning`; {}",
        skippable_checks()
    )))
}

fn skippable_checks() -> String {
    let skippable = CheckId::ALL.iter().filter(|id| id.is_skippable());
    let mut ids: Vec<&str> = skippable.map(|id| id.as_str()).collect();
    ids.sort_unstable();
    format!("these can be skipped: {}", ids.join(", "))
}

/// Parses the value of `--os`. In other tools, its short form `-o` selects the output format.
pub(crate) fn operating_system(text: &str) -> Result<String, String> {
    match text {
        "json" | "table" | "yaml" | "wide" => {
            Err("`-o` selects hosts by operating system; for JSON, use `--output json`".to_owned())
        }
        _ => Ok(text.to_owned()),
    }
}

pub(crate) fn nonzero_duration(text: &str) -> Result<Duration, String> {
    let time = duration(text)?;
    match time.is_zero() {
        true => Err("must be at least 1s".to_owned()),
        false => Ok(time),
    }
}

pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    config::duration(text).ok_or_else(|| {
        format!(
            "invalid duration `{text}`; use for example `90s`, `30m` or `1h30m`, and at most a year"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_concurrency_and_durations() {
        assert_eq!(concurrency("3"), Ok(Bound::Hosts(3)));
        assert_eq!(concurrency("10%"), Ok(Bound::Percent(10)));
        assert!(concurrency("0").is_err());
        assert_eq!(duration("2h"), Ok(Duration::from_secs(7200)));
        assert!(duration("5d").is_err());
    }
}
