//! Arguments of `init`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::Common;

#[derive(Debug, Clone, Args)]
pub(crate) struct InitArguments {
    /// Products to install
    #[arg(
        long,
        short = 'k',
        value_enum,
        value_name = "KIND",
        help_heading = "Cluster"
    )]
    pub(crate) kind: Option<ClusterKind>,
    /// Name of the cluster
    #[arg(long, value_name = "NAME", help_heading = "Cluster")]
    pub(crate) name: Option<String>,
    /// Version of MKE
    #[arg(long, value_name = "VERSION", help_heading = "Cluster")]
    pub(crate) mke_version: Option<String>,
    /// Channel of the container runtime [default: the one that fits the version of MKE]
    #[arg(long, value_name = "CHANNEL", help_heading = "Cluster")]
    pub(crate) channel: Option<String>,
    /// Hosts: `10.0.0.11`, `10.0.0.11-10.0.0.15`, `node[01-05].example.com`, `ops@10.0.0.1:2222`; repeat it or
    /// use commas for more
    #[arg(long, value_name = "HOSTS", help_heading = "Hosts")]
    pub(crate) hosts: Vec<String>,
    /// File with one host per line, or an Ansible inventory (INI, YAML, or the JSON of `ansible-inventory --list`)
    #[arg(
        long,
        value_name = "FILE",
        conflicts_with = "hosts",
        help_heading = "Hosts"
    )]
    pub(crate) inventory: Option<PathBuf>,
    /// Number of managers; must be odd [default: 1, 3 or 5, depending on the number of hosts]
    #[arg(long, value_name = "N", help_heading = "Hosts")]
    pub(crate) managers: Option<usize>,
    /// Number of hosts for MSR [default: 1 with `--kind mke+msr`]
    #[arg(long, value_name = "N", help_heading = "Hosts")]
    pub(crate) msr_hosts: Option<usize>,
    /// Login user of the hosts
    #[arg(long, value_name = "NAME", help_heading = "Hosts")]
    pub(crate) user: Option<String>,
    /// Private key for the hosts
    #[arg(long, value_name = "FILE", help_heading = "Hosts")]
    pub(crate) key: Option<String>,
    /// Write to this file, which must not exist yet [default: launchpad.yaml on a terminal, else standard output]
    #[arg(long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Replace the file if it exists
    #[arg(long, short = 'f', requires = "output")]
    pub(crate) force: bool,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// The products to install.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ClusterKind {
    /// MKE.
    #[value(name = "mke")]
    Mke,
    /// MKE and MSR.
    #[value(name = "mke+msr")]
    MkeAndMsr,
}
