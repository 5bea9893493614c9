//! Arguments of `validate` and `explain`.

use clap::Args;

use super::{Common, OutputFormat, ReleaseOptions};

#[derive(Debug, Clone, Args)]
pub(crate) struct ValidateArguments {
    /// Configuration files; `-` reads standard input [default: launchpad.yaml]
    #[arg(long, short = 'c', value_name = "PATH", num_args = 1..)]
    pub(crate) config: Vec<String>,
    /// Configuration files (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) files: Vec<String>,
    #[command(flatten)]
    pub(crate) releases: ReleaseOptions,
    /// Output format: text on stderr, or JSON on stdout
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) common: Common,
}

impl ValidateArguments {
    /// Returns all configuration paths, whether positional or passed with `--config`.
    pub(crate) fn paths(&self) -> Vec<&str> {
        let all = self.config.iter().chain(&self.files);
        all.map(String::as_str).collect()
    }
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ExplainArguments {
    /// Error code, such as `LP-C0012` [default: list all codes]
    #[arg(value_name = "CODE")]
    pub(crate) code: Option<String>,
    #[command(flatten)]
    pub(crate) common: Common,
}
