//! Arguments of `describe`.

use clap::{Args, ValueEnum};

use super::{ClusterOptions, Common, OutputFormat};

#[derive(Debug, Clone, Args)]
pub(crate) struct DescribeArguments {
    /// Report to show
    #[arg(value_enum, value_name = "REPORT")]
    pub(crate) report: Report,
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Show secrets in the `config` report
    #[arg(long)]
    pub(crate) show_secrets: bool,
    /// Output format; `table` prints the `config` report as YAML
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Report {
    /// One row per host
    Hosts,
    /// MKE version, address and health
    Mke,
    /// MSR version, address and replicas
    Msr,
    /// Effective configuration, including defaults; does not connect to hosts
    Config,
}
