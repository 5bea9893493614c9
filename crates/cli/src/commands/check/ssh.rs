//! `launchpad check ssh`: connects to the hosts in the same way as a run, and inspects them
//! without changing anything.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use clap::Args;
use config::Reads;
use rig::observer::OutputStream;

use super::on_host::{self, CONCURRENCY, Checked};
use super::show;
use crate::error::{self, CliError};
use crate::hosts::parallel::{self, Pace};
use crate::hosts::reach::Hosts;
use crate::hosts::results::{Ended, Outcome};
use crate::hosts::selection;
use crate::hosts::writer::Writer;
use crate::input::configuration;
use crate::options::{
    ClusterOptions, Common, HostSelection, OutputFormat, duration, operating_system,
};
use crate::run::session;
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct CheckSshArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Select hosts by name or address (repeatable or comma-separated) [default: all hosts]
    #[arg(
        long = "target",
        visible_alias = "only",
        short = 't',
        value_name = "HOST",
        value_delimiter = ',',
        help_heading = "Hosts"
    )]
    pub(crate) targets: Vec<String>,
    /// Select hosts by role: `manager`, `worker` or `msr`
    #[arg(long, short = 'r', value_name = "ROLE", help_heading = "Hosts")]
    pub(crate) role: Option<String>,
    /// Select hosts by OS: `linux`, `windows`, or an os-release ID such as `ubuntu`
    #[arg(long, short = 'o', value_name = "OS", value_parser = operating_system, help_heading = "Hosts")]
    pub(crate) os: Option<String>,
    /// Timeout per host (`90s`, `2m`; 0 for no limit)
    #[arg(long, default_value = "90s", value_name = "TIME", value_parser = duration,
        help_heading = "Hosts")]
    pub(crate) timeout: Duration,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

impl CheckSshArguments {
    /// Converts the host filters to the [`HostSelection`] that other commands use.
    pub(crate) fn selection(&self) -> HostSelection {
        HostSelection {
            targets: self.targets.clone(),
            role: self.role.clone(),
            os: self.os.clone(),
            first: None,
            all: Some(true),
            parallel: None,
            timeout: None,
            sudo: false,
        }
    }

    /// Returns the per-host timeout, or `None` if it is disabled.
    pub(crate) fn limit(&self) -> Option<Duration> {
        Some(self.timeout).filter(|limit| !limit.is_zero())
    }
}

pub(crate) async fn run(world: &mut World, arguments: &CheckSshArguments) -> Result<u8, CliError> {
    let writer = Writer::new(world);
    let (common, cluster) = (&arguments.common, &arguments.cluster);
    let config = configuration::load(world, cluster, Reads::Hosts).await?;
    let mut chosen = selection::candidates(&config, &arguments.selection())?;
    let prepared = Hosts::prepare_with_errors(world, common, cluster, &config, &chosen, &writer);
    let (hosts, unprepared) = prepared.await?;
    let hosts = if session::is_debug(world, common) {
        hosts
    } else {
        hosts.silent()
    };
    if let Some(os) = &arguments.os {
        let systems = tokio::select! {
            systems = hosts.systems(&chosen) => systems,
            Some(signal) = world.signals.recv() => return Err(CliError::Interrupted(signal)),
        };
        chosen = selection::keep_os(chosen, os, &systems);
    }
    let found: Vec<Mutex<Option<Checked>>> = chosen.iter().map(|_| Mutex::default()).collect();
    let work = |number: usize, stop: phase::Stop| {
        let (hosts, one, unprepared) = (&hosts, &chosen[number], &unprepared);
        let place = &found[number];
        async move {
            let checking = on_host::check(hosts, number, one, unprepared, arguments.limit());
            let checked = tokio::select! {
                checked = checking => checked,
                () = stop.stopping() => return Outcome::of(&one.name, Ended::Interrupted),
            };
            *place.lock().unwrap_or_else(PoisonError::into_inner) = Some(checked);
            Outcome::of(&one.name, Ended::Status(rig::ExitStatus::Code(0)))
        }
    };
    let pace = Pace::Concurrent(CONCURRENCY);
    let done = parallel::each(&mut world.signals, &writer, &chosen, pace, || None, work).await?;
    let found = found.into_iter().filter_map(|place| {
        let checked = place.into_inner();
        checked.unwrap_or_else(PoisonError::into_inner)
    });
    let found: Vec<Checked> = found.collect();
    let text = match arguments.output {
        OutputFormat::Json => show::json(&found),
        OutputFormat::Table => show::text(&found, world.columns(&world.stdout)),
    };
    writer.write(OutputStream::Stdout, text.into_bytes()).await;
    writer.flush().await;
    let is_bad = found.iter().any(Checked::has_problem);
    let status = if is_bad { error::FAILED } else { error::DONE };
    Ok(done.status.unwrap_or(status))
}
