//! Records the events of a rehearsal. Times come from the [`History`] that the report uses, too.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use phase::{Envelope, Event, Failure, Sink};
use report::page::History;
use report::periods::Periods;

/// The start of the simulated installer's warning that it performs no checks.
const SIMULATED_WARNING: &str = "the resources of this node are not checked";

/// A sink that records what the summary needs.
#[derive(Debug, Clone, Default)]
pub struct EventRecorder(Arc<Mutex<Recorded>>);

#[derive(Debug, Default)]
pub(super) struct Recorded {
    pub(super) run: History,
    /// All failures, including those of excluded hosts.
    pub(super) failures: Vec<Failure>,
    pub(super) warnings: Vec<Failure>,
    /// The number of commands that may change a host, by host.
    pub(super) changes: BTreeMap<String, u64>,
}

/// The timing of a phase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PhaseTime {
    pub title: String,
    /// The number of hosts with steps.
    pub hosts: usize,
    pub periods: Periods,
}

impl EventRecorder {
    pub(super) fn recorded(&self) -> MutexGuard<'_, Recorded> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Sink for EventRecorder {
    fn receive(&self, envelope: &Envelope) {
        let mut recorded = self.recorded();
        match &envelope.event {
            Event::CommandStarted {
                host,
                reads_only: false,
                ..
            } => *recorded.changes.entry(host.clone()).or_default() += 1,
            Event::Failed { failure } => recorded.failures.push(failure.clone()),
            Event::Excluded { host, failure } => {
                recorded.failures.push(failure.clone().on_host(host));
            }
            Event::Warning {
                host,
                message,
                hint,
                id,
            } if !message.contains(SIMULATED_WARNING) => recorded.warnings.push(Failure {
                host: host.clone(),
                hint: hint.clone(),
                id: id.clone(),
                ..Failure::new(message)
            }),
            // The summary quotes output only as a part of failures.
            Event::OutputLine { .. } => return,
            _ => {}
        }
        recorded.run.apply(envelope);
    }
}

impl Recorded {
    /// Returns the phases that ran steps, listed separately for each upgrade hop.
    pub(super) fn phases(&self) -> Vec<PhaseTime> {
        let phases = self.run.phases().into_iter().map(|one| {
            let title = self.run.fold.titles.of(one.phase);
            PhaseTime {
                title: match one.hop {
                    0 => title.to_owned(),
                    hop => format!("{title} (upgrade {hop})"),
                },
                hosts: one.hosts.len(),
                periods: one.periods,
            }
        });
        phases.collect()
    }
}
