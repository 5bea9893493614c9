//! `launchpad describe`: shows the state of the cluster or the effective configuration.

use clap::{Args, ValueEnum};
use config::{Reads, Secrets};
use product::commands::describe::{
    HostRow, MkeStatus, MsrStatus, describe, describe_hosts, gaps, host_rows, mke_status,
    msr_status,
};
use product::swarm::unlisted_nodes::{about, unlisted_nodes};
use report::{Table, errors};

use crate::error::{self, CliError};
use crate::input::configuration;
use crate::options::{ClusterOptions, Common, OutputFormat, on};
use crate::output;
use crate::run::finished::exit_status;
use crate::run::session::{self, Request};
use crate::world::World;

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

pub(crate) async fn run(world: &mut World, arguments: &DescribeArguments) -> Result<u8, CliError> {
    if arguments.show_secrets && arguments.report != Report::Config {
        let message = "`--show-secrets` works only with `describe config`";
        return Err(CliError::Usage(message.to_owned()));
    }
    let is_shown = arguments.show_secrets || on(arguments.cluster.disable_redact);
    let reads = match arguments.report {
        Report::Config if is_shown => Reads::Everything,
        Report::Config => Reads::Shown,
        Report::Hosts | Report::Mke | Report::Msr => Reads::Cluster,
    };
    let config = configuration::load(world, &arguments.cluster, reads).await?;
    match arguments.report {
        Report::Config => {
            let secrets = if is_shown {
                Secrets::Shown
            } else {
                Secrets::Masked
            };
            let text = match arguments.output {
                OutputFormat::Table => config.to_yaml(secrets),
                OutputFormat::Json => format!("{:#}\n", config.to_json(secrets)),
            };
            world.print(&text)?;
            return Ok(error::DONE);
        }
        Report::Hosts | Report::Mke | Report::Msr => {}
    }
    let request = Request::observing("describe", &arguments.common, &arguments.cluster);
    let phases = match arguments.report {
        Report::Hosts => describe_hosts,
        Report::Config | Report::Mke | Report::Msr => describe,
    };
    let finished = session::run(world, &request, config, phases).await?;
    let report = &finished.report;
    let is_table = arguments.output == OutputFormat::Table;
    let text = match arguments.report {
        Report::Hosts | Report::Config => {
            let rows = host_rows(&report.hosts);
            if is_table {
                world.table(&hosts_table(&rows))
            } else {
                json(&rows)
            }
        }
        Report::Mke => {
            let status = mke_status(&report.hosts);
            if is_table {
                mke_table(world, &status)
            } else {
                json(&status)
            }
        }
        Report::Msr => {
            let status = msr_status(&report.hosts);
            if is_table {
                msr_table(world, &status)
            } else {
                json(&status)
            }
        }
    };
    world.print(&text)?;
    for node in unlisted_nodes(&report.hosts) {
        world.say(&format!("warning: {}", about(node)));
    }
    let gaps = gaps(&report.hosts);
    if gaps.is_empty() {
        return Ok(exit_status(report));
    }
    world.say(errors::text(&gaps, finished.titles()).trim_end());
    Ok(exit_status(report).max(error::FAILED))
}

fn json(value: &impl serde::Serialize) -> String {
    // Rows contain only strings and numbers, so serialization cannot fail.
    output::pretty(&serde_json::to_value(value).unwrap_or_default())
}

fn hosts_table(rows: &[HostRow]) -> Table {
    // Scripts parse the columns, so add `NAME` only if a host has a name.
    let has_names = rows.iter().any(|row| row.name.is_some());
    let header = [
        "ADDRESS",
        "INTERNAL_IP",
        "HOSTNAME",
        "ROLE",
        "OS",
        "RUNTIME",
        "NODE",
    ];
    let name = has_names.then_some("NAME");
    let mut table = Table::new(name.into_iter().chain(header));
    for row in rows.iter().cloned() {
        let name = has_names.then(|| row.name.or_else(|| Some("-".to_owned())));
        let cells = [
            Some(row.address),
            row.internal_address,
            row.hostname,
            Some(row.role),
            row.os,
            row.engine,
            row.node,
        ];
        table.row(name.into_iter().chain(cells));
    }
    table
}

fn msr_table(world: &World, status: &MsrStatus) -> String {
    if status.version.is_none() {
        return match status.state.as_str() {
            "not installed" => "Not installed\n".to_owned(),
            state => format!("MSR is {state}\n"),
        };
    }
    let mut table = Table::new(["VERSION", "ADMIN_UI", "REPLICAS"]);
    table.row([
        status.version.clone(),
        status.url.clone(),
        Some(format!(
            "{}/{} healthy",
            status.replicas_healthy, status.replicas
        )),
    ]);
    world.table(&table)
}

fn mke_table(world: &World, status: &MkeStatus) -> String {
    if status.version.is_none() {
        let state = &status.state;
        return match state.as_str() {
            "not installed" => "Not installed\n".to_owned(),
            _ => format!("MKE is {state}\n"),
        };
    }
    let mut table = Table::new(["VERSION", "ADMIN_UI", "MANAGERS", "NODES"]);
    table.row([
        status.version.clone(),
        status.url.clone(),
        Some(format!(
            "{}/{} healthy",
            status.managers_healthy, status.managers
        )),
        Some(format!("{}/{} ready", status.nodes_ready, status.nodes)),
    ]);
    world.table(&table)
}
