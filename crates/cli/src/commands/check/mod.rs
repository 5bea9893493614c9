//! `launchpad check` and its subcommands. `check ssh` connects to the hosts in the same
//! way as a run and inspects them without changing anything.
//!
//! | module | contents |
//! |---|---|
//! | `on_host` | checks of one host: connection, login, access, sessions |
//! | `judge` | derives findings from the results, without I/O |
//! | `ports` | `check ports` |
//! | `cluster` | `check cluster` |
//! | `show` | table and JSON output |

pub(crate) mod cluster;
mod judge;
mod on_host;
pub(crate) mod ports;
mod show;

use std::sync::{Mutex, PoisonError};

use config::Reads;
use rig::observer::OutputStream;

use self::on_host::Checked;
use crate::arguments::{CheckSshArguments, OutputFormat};
use crate::configuration;
use crate::error::{self, CliError};
use crate::hosts::parallel::{self, Pace};
use crate::hosts::reach::Hosts;
use crate::hosts::results::{Ended, Outcome};
use crate::hosts::selection;
use crate::hosts::writer::Writer;
use crate::session;
use crate::world::World;

/// Maximum number of hosts to check concurrently.
pub(super) const CONCURRENCY: usize = 64;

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
