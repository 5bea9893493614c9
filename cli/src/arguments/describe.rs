//! Arguments of `describe`.

use clap::{Args, ValueEnum};

use super::{ClusterOptions, Common, OutputFormat};

#[derive(Debug, Clone, Args)]
pub(crate) struct DescribeArguments {
    /// What to show
    #[arg(value_enum, value_name = "REPORT")]
    pub(crate) report: Report,
    /// Configuration file, as with `--config`
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// With `config`: show secrets
    #[arg(long)]
    pub(crate) show_secrets: bool,
    /// Output format; for `config`, `table` is YAML
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Report {
    /// One line for each host
    Hosts,
    /// Version, address and health of MKE
    Mke,
    /// Version, address and replicas of MSR
    Msr,
    /// The configuration with all defaults, without connecting to any host
    Config,
}
