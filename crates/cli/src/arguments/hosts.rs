//! Arguments of `exec`, `upload` and `download`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::options::{duration, operating_system};
use super::{ClusterOptions, Common, OutputFormat};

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

#[derive(Debug, Clone, Args)]
pub(crate) struct ExecArguments {
    /// Attach the terminal to the command, for editors, shells and prompts
    #[arg(long, short = 'i', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) interactive: Option<bool>,
    /// Pass standard input to the command; each host receives a full copy
    #[arg(long)]
    pub(crate) stdin: bool,
    /// Output format; `json` prints one line per host
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Command to run; use `sh -c '…'` for pipes and remote variables. Omit to open a shell
    #[arg(trailing_var_arg = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
    #[command(flatten)]
    pub(crate) hosts: HostSelection,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct UploadArguments {
    /// Octal mode of the remote file [default: mode of the local file]
    #[arg(long, value_name = "MODE", value_parser = mode)]
    pub(crate) mode: Option<String>,
    /// Output format; `json` prints one line per host
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Local file to upload
    #[arg(value_name = "FILE")]
    pub(crate) source: PathBuf,
    /// Remote path; a trailing `/` denotes a directory
    #[arg(value_name = "PATH")]
    pub(crate) target: String,
    #[command(flatten)]
    pub(crate) hosts: HostSelection,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct DownloadArguments {
    /// Output format; `json` prints one line per host
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Remote file to download
    #[arg(value_name = "PATH")]
    pub(crate) source: String,
    /// Local file or directory; with several hosts, each gets its own subdirectory
    #[arg(value_name = "FILE")]
    pub(crate) target: PathBuf,
    #[command(flatten)]
    pub(crate) hosts: HostSelection,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// Parses an octal mode such as `644` or `0644`.
fn mode(text: &str) -> Result<String, String> {
    match u32::from_str_radix(text, 8) {
        Ok(mode) if mode <= 0o7777 => Ok(format!("{mode:04o}")),
        Ok(_) | Err(_) => Err(format!("invalid mode `{text}`; use for example `0644`")),
    }
}

#[cfg(test)]
mod tests {
    use super::{mode, parallel};

    #[test]
    fn parallel_accepts_numbers_and_legacy_booleans() {
        assert_eq!(parallel("true"), Ok(64));
        assert_eq!(parallel("false"), Ok(1));
        assert_eq!(parallel("7"), Ok(7));
        assert!(parallel("0").is_err());
        assert!(parallel("many").is_err());
    }

    #[test]
    fn modes_are_octal() {
        assert_eq!(mode("644"), Ok("0644".to_owned()));
        assert_eq!(mode("04755"), Ok("4755".to_owned()));
        assert!(mode("888").is_err());
        assert!(mode("17777").is_err());
    }
}
