//! The record of `exec` and `upload`: the operator, the command, and its result on each host.
//!
//! It has the format of a run's events, but no input or output.

use std::fs::File;
use std::io::Write as _;
use std::sync::{Arc, OnceLock};

use config::Config;
use phase::event::{Annotations, millis};
use phase::failure::chain;
use phase::{Emitter, Ending, Envelope, Event, Sink};
use report::RunDirectory;
use tokio::time::Instant;

use super::results::Outcome;
use super::selection::SelectedHost;
use crate::VERSION;
use crate::error::{self, CliError};
use crate::run::session::{cluster_directory, start_time};
use crate::world::World;

pub(crate) struct Record {
    emitter: Emitter,
    file: Option<Arc<EventFile>>,
    command: String,
}

struct EventFile {
    file: File,
    error: OnceLock<std::io::Error>,
}

impl Record {
    /// Starts the record of the launchpad command `kind`, which does `action` on each host. If it
    /// cannot be stored, the command still runs.
    pub(crate) fn start(
        world: &mut World,
        config: &Config,
        kind: &str,
        action: &str,
        chosen: &[SelectedHost],
    ) -> Self {
        let run_id = (world.run_id)();
        let now = (world.now)();
        let file = EventFile::create(world, config, kind, &run_id, now)
            .inspect_err(|why| world.say(&format!("warning: this command is not recorded: {why}")))
            .ok()
            .map(Arc::new);
        let first = Annotations {
            operator: Some(world.owner.clone()),
            ..world.policy.labels()
        };
        let sinks = file.iter().map(|file| Arc::clone(file) as Arc<dyn Sink>);
        let emitter = Emitter::new(sinks.collect()).annotating(move |event| match event {
            Event::RunStarted { .. } => first.clone(),
            _ => Annotations::default(),
        });
        emitter.emit(Event::RunStarted {
            run_id,
            version: VERSION.to_owned(),
            command: kind.to_owned(),
            cluster: config.name.clone(),
            started_at: start_time(now),
            hosts: chosen.iter().map(|host| host.name.clone()).collect(),
            phases: Vec::new(),
        });
        Self {
            emitter,
            file,
            command: config.masked(action),
        }
    }

    /// Records the start and the result of the work on one host.
    pub(crate) async fn follow(
        &self,
        number: usize,
        host: &SelectedHost,
        work: impl Future<Output = Outcome>,
    ) -> Outcome {
        let finish = self.start_host(number, host);
        let outcome = work.await;
        finish(outcome.result());
        outcome
    }

    /// Records the start on one host. Returns the function that records the result.
    pub(crate) fn start_host(&self, number: usize, host: &SelectedHost) -> impl FnOnce(String) {
        let id = number as u64;
        let started = Instant::now();
        self.emitter.emit(Event::CommandStarted {
            host: host.name.clone(),
            id,
            command: self.command.clone(),
            reads_only: false,
        });
        move |status| {
            self.emitter.emit(Event::CommandFinished {
                host: host.name.clone(),
                id,
                status,
                duration_ms: millis(started.elapsed()),
            });
        }
    }

    /// Ends the record with the result of the whole command.
    pub(crate) fn finish(&self, world: &mut World, result: &Result<u8, CliError>) {
        self.emitter.emit(Event::RunFinished {
            ending: match result {
                Ok(error::DONE) => Ending::Done,
                Err(CliError::Interrupted(_)) => Ending::Interrupted,
                Ok(_) | Err(_) => Ending::Failed,
            },
            steps_done: 0,
            excluded: Vec::new(),
            duration_ms: self.emitter.elapsed_ms(),
        });
        if let Some(error) = self.file.as_ref().and_then(|file| file.error.get()) {
            world.say(&format!(
                "warning: the record of this command is incomplete: {error}"
            ));
        }
    }
}

impl EventFile {
    fn create(
        world: &World,
        config: &Config,
        kind: &str,
        run_id: &str,
        now: jiff::Timestamp,
    ) -> Result<Self, String> {
        let directory = RunDirectory::create(cluster_directory(world, config)?, kind, run_id, now);
        let directory = directory.map_err(|error| chain(&error))?;
        let file = directory
            .create_file(&directory.events())
            .map_err(|error| chain(&error))?;
        // This tells `runs` that the command is still running, if the file system supports it.
        let _ = localfile::mark_in_use(&file);
        Ok(Self {
            file,
            error: OnceLock::new(),
        })
    }
}

impl Sink for EventFile {
    fn receive(&self, envelope: &Envelope) {
        let line = serde_json::to_string(envelope).map_err(Into::into);
        if let Err(error) = line.and_then(|line| (&self.file).write_all((line + "\n").as_bytes())) {
            self.error.get_or_init(|| error);
        }
    }
}
