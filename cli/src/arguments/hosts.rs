//! Arguments of `exec`, `upload` and `download`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::options::duration;
use super::{ClusterOptions, Common, OutputFormat};

/// Concurrency of `--parallel` without a value.
const PARALLEL: u16 = 64;

/// Host filters and concurrency options.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Hosts")]
pub(crate) struct HostSelection {
    /// Name or address of a host (`db1`, `10.0.0.1:2222`, `[fd00::1]:22`, `localhost`); repeat it or use commas for more
    #[arg(
        long = "target",
        short = 't',
        value_name = "HOST",
        value_delimiter = ','
    )]
    pub(crate) targets: Vec<String>,
    /// Hosts with a role: `manager`, `worker` or `msr`
    #[arg(long, short = 'r', value_name = "ROLE")]
    pub(crate) role: Option<String>,
    /// Hosts with an operating system: `linux`, `windows`, or an ID of os-release such as `ubuntu`
    #[arg(long, short = 'o', value_name = "OS")]
    pub(crate) os: Option<String>,
    /// Only the first matching host
    #[arg(long, short = 'f', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) first: Option<bool>,
    /// Use all matching hosts
    #[arg(long, short = 'A', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) all: Option<bool>,
    /// Use up to 64 (or `=N`) hosts in parallel, and continue if one fails; by default, one host at a time,
    /// up to the first that fails
    #[arg(long, short = 'p', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "N", value_parser = parallel)]
    pub(crate) parallel: Option<u16>,
    /// Maximum time for each host (`90s`, `30m`), connecting included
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
    /// Connect this terminal to the command, for editors, shells and questions
    #[arg(long, short = 'i', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) interactive: Option<bool>,
    /// Pass standard input to the command; every host gets all of it
    #[arg(long)]
    pub(crate) stdin: bool,
    /// Output format; `json` prints one object per host and line
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Command with its arguments; for pipes and variables of the host, use `sh -c '…'`. Without a command, a
    /// shell is opened on one host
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
    /// Octal mode of the file on the host [default: that of the local file]
    #[arg(long, value_name = "MODE", value_parser = mode)]
    pub(crate) mode: Option<String>,
    /// Output format; `json` prints one object per host and line
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Local file
    #[arg(value_name = "FILE")]
    pub(crate) source: PathBuf,
    /// Path on the hosts; a directory if it ends with `/`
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
    /// Output format; `json` prints one object per host and line
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    /// Path on the hosts
    #[arg(value_name = "PATH")]
    pub(crate) source: String,
    /// Local file or directory; with several hosts, a directory that gets one directory per host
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
