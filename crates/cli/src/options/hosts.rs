//! The options of the commands that select hosts.

use std::time::Duration;

use clap::Args;

use crate::options::{duration, operating_system};

/// Concurrency of `--parallel` without a value.
const PARALLEL: u16 = 64;

/// Host filters and concurrency options.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Hosts")]
pub(crate) struct HostSelection {
    /// Select hosts by name, address, role, pattern or label (`db1`, `worker`, `w*`, `zone=a`); `!`
    /// excludes; repeatable or comma-separated
    #[arg(
        long = "target",
        visible_alias = "only",
        short = 't',
        value_name = "HOST",
        value_delimiter = ','
    )]
    pub(crate) targets: Vec<String>,
    /// Select hosts by role: `manager`, `worker` or `msr`
    #[arg(long, short = 'r', value_name = "ROLE")]
    pub(crate) role: Option<String>,
    /// Select hosts by OS: `linux`, `windows`, or an os-release ID such as `ubuntu`
    #[arg(long, short = 'o', value_name = "OS", value_parser = operating_system)]
    pub(crate) os: Option<String>,
    /// Use only the first matching host
    #[arg(long, short = 'f', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) first: Option<bool>,
    /// Use all matching hosts
    #[arg(long, short = 'A', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) all: Option<bool>,
    /// Run on up to 64 (or `=N`) hosts at once, and do not stop at the first failure
    #[arg(long, short = 'p', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "N", value_parser = parallel)]
    pub(crate) parallel: Option<u16>,
    /// Timeout per host, including the time to connect (`90s`, `30m`)
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) timeout: Option<Duration>,
    /// Run as root
    #[arg(long, short = 's')]
    pub(crate) sudo: bool,
}

impl HostSelection {
    /// Returns the per-host timeout, if any.
    pub(crate) fn limit(&self) -> Option<Duration> {
        self.timeout.filter(|limit| !limit.is_zero())
    }
}

/// Parses the value of `--parallel`: a number, or a boolean as in older versions.
fn parallel(text: &str) -> Result<u16, String> {
    match text {
        "true" => Ok(PARALLEL),
        "false" => Ok(1),
        number => number
            .parse()
            .ok()
            .filter(|number| *number > 0)
            .ok_or_else(|| format!("invalid number of hosts `{text}`")),
    }
}

#[cfg(test)]
mod tests {
    use super::parallel;

    #[test]
    fn parallel_accepts_numbers_and_legacy_booleans() {
        assert_eq!(parallel("true"), Ok(64));
        assert_eq!(parallel("false"), Ok(1));
        assert_eq!(parallel("7"), Ok(7));
        assert!(parallel("0").is_err());
        assert!(parallel("many").is_err());
    }
}
