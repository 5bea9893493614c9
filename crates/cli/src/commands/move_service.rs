//! `launchpad move`: gives a service another home.

use clap::Args;
use config::Reads;
use phase::{Ending, HostId, Mode};
use product::commands::move_service::move_service;
use product::run::{Job, RunInputs};

use crate::error::CliError;
use crate::hosts::selection;
use crate::input::configuration;
use crate::options::{ClusterOptions, Common, NotifyOptions, PlanPrinting, RunOptions};
use crate::run::session::Request;
use crate::run::{consent, outcome, session};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct MoveArguments {
    /// Service with one replica, as `docker service ls` names it. It need not exist yet
    #[arg(value_name = "SERVICE", value_parser = service_name)]
    pub(crate) service: String,
    /// Name or address of the host that becomes its home
    #[arg(long, value_name = "HOST")]
    pub(crate) to: String,
    /// Use the content that this host has, and leave the old data where it is (required)
    #[arg(long, required = true)]
    pub(crate) no_copy: bool,
    /// Skip confirmation; required without a terminal
    #[arg(long, short = 'y')]
    pub(crate) yes: bool,
    /// Show the plan without changing anything; exit with 3 if there is something to do
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &MoveArguments) -> Result<u8, CliError> {
    let config = configuration::load(world, &arguments.cluster, Reads::WithoutFiles).await?;
    let chosen = selection::chosen(&config, std::slice::from_ref(&arguments.to))?;
    let chosen: Vec<HostId> = chosen.into_iter().flatten().collect();
    let [to] = chosen[..] else {
        let message = format!("`--to` needs exactly one host; {} match", chosen.len());
        return Err(CliError::Usage(message));
    };
    // The old home may be lost.
    let all = (0..config.hosts.len()).map(HostId);
    let asks = !arguments.dry_run && !arguments.yes;
    let request = Request {
        run: Some(&arguments.run),
        mode: if arguments.dry_run {
            Mode::Plan
        } else {
            Mode::Run
        },
        confirm_policy: consent::required(world, asks, "move may restart the service")?,
        notify: arguments.notify.notify.as_deref(),
        inputs: RunInputs {
            optional: all.filter(|id| *id != to).collect(),
            job: Job::Move {
                service: arguments.service.clone(),
                to,
            },
            ..RunInputs::default()
        },
        ..Request::observing("move", &arguments.common, &arguments.cluster)
    };
    let finished = session::run(world, &request, config, move_service).await?;
    if finished.report.ending == Ending::Planned {
        outcome::print_plan(world, &finished, &arguments.print)?;
    }
    outcome::conclude(world, &finished, &arguments.print)
}

/// Accepts what the swarm accepts, because the name becomes a part of a label.
fn service_name(text: &str) -> Result<String, &'static str> {
    let is_allowed = |one: char| one.is_ascii_alphanumeric() || "-_".contains(one);
    if !text.starts_with(|one: char| one.is_ascii_alphanumeric()) || !text.chars().all(is_allowed) {
        return Err("the name of a service has only letters, digits, `-` and `_`");
    }
    Ok(text.to_owned())
}
