//! The event stream of a run.
//!
//! Every run starts with exactly one [`Event::RunStarted`] and ends with exactly one
//! [`Event::RunFinished`], even if it is interrupted or panics. Events are plain data; the `report`
//! crate formats them for display.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::failure::Failure;
use crate::output_limit::OutputLimit;
use crate::plan::{PlanReport, PlannedStep};
use crate::redaction::Redaction;
use crate::repeated_reads::RepeatedReads;
use crate::warning::Warning;

/// An event with its sequence number and timestamp.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// Zero-based sequence number, without gaps.
    pub index: u64,
    /// Milliseconds since the run started.
    pub at_ms: u64,
    #[serde(flatten)]
    pub event: Event,
    #[serde(flatten)]
    pub annotations: Annotations,
}

/// Optional keys of the first and the last event, which only the caller of the phase manager knows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Annotations {
    /// In [`Event::RunStarted`]: whether the hosts are simulated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rehearsal: Option<bool>,
    /// In [`Event::RunStarted`]: whether the same command line continues an incomplete run. If not,
    /// it would repeat the work that is done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resumable: Option<bool>,
    /// In [`Event::RunStarted`]: who has started the run, as `user@machine`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operator: Option<String>,
    /// In [`Event::RunStarted`]: the configured role of each host, in the order of `hosts`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<String>,
    /// In [`Event::RunStarted`]: the hosts that `--only` has selected. Empty without that flag.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
    /// In [`Event::RunFinished`]: the files of the backups that the run has made.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub backups: Vec<String>,
    /// In [`Event::RunFinished`]: the commands that complete a run that is not resumable.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next: Vec<NextCommand>,
}

/// A command that the user should run next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextCommand {
    /// The text that introduces the command.
    pub why: String,
    /// The command line, quoted for a shell.
    pub command: String,
}

/// The id and title of a phase, as listed in [`Event::RunStarted`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhaseName {
    /// For example `install-mke`.
    pub id: String,
    /// For example "Install MKE".
    pub title: String,
}

/// How a run ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ending {
    /// All planned steps have succeeded.
    Done,
    /// The run computed a plan but did not execute it. The plan may be empty.
    Planned,
    /// The run succeeded on all hosts except the excluded ones.
    Partial,
    /// A phase failed.
    Failed,
    /// Stopped by a signal or by `--timeout`.
    Interrupted,
    /// Launchpad panicked.
    Panicked,
}

/// The fact that a running step has destroyed something. Its value is a [`LossKind`](crate::LossKind).
/// The step may still fail afterwards.
pub const DESTROYED: &str = "destroyed";

/// The fact that a host has its previous engine settings again.
pub const SETTINGS_REVERTED: &str = "settings_reverted";

/// The fact that the node of a host will still be `drain` or `pause` after its running step.
pub const AVAILABILITY: &str = "availability";

/// The output stream of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stream {
    Stdout,
    Stderr,
}

/// An event of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[expect(
    clippy::large_enum_variant,
    reason = "events are streamed, and consumers match on the fields of a step"
)]
pub enum Event {
    /// The first event.
    RunStarted {
        /// Unique id of the run.
        run_id: String,
        /// Version of launchpad.
        version: String,
        /// The launchpad command, for example `apply`.
        command: String,
        /// Name of the cluster.
        cluster: String,
        /// Start time in RFC 3339 format.
        started_at: String,
        /// Names of the hosts in configuration order.
        hosts: Vec<String>,
        /// The phases in execution order.
        phases: Vec<PhaseName>,
    },
    /// The complete plan. Emitted after discovery, and again whenever the run replans.
    Planned {
        plan: PlanReport,
    },
    /// A later stage of the command begins, with its own discovery and plan.
    StageStarted {
        /// The phases of the stage, in execution order.
        phases: Vec<PhaseName>,
    },
    /// A hop of the plan begins. The phases run once in each hop.
    HopStarted {
        /// Number of the hop, from 1.
        hop: usize,
        /// Number of hops in the plan.
        hops: usize,
        /// What the hop changes.
        title: String,
        /// The steps of the hop, planned with the current facts.
        plan: PlanReport,
    },
    /// The first host has entered the phase.
    PhaseStarted {
        /// Id of the phase.
        phase: String,
    },
    /// The phase had no steps for any host.
    PhaseSkipped {
        /// Id of the phase.
        phase: String,
        /// The reason, as a full phrase.
        reason: String,
    },
    /// The last host has left the phase.
    PhaseFinished {
        /// Id of the phase.
        phase: String,
        /// Whether all planned steps completed. False if a host failed or left the run before
        /// completing its steps in this phase.
        ok: bool,
        /// Time from the first host entering the phase to the last host leaving it.
        duration_ms: u64,
    },
    StepStarted {
        step: PlannedStep,
    },
    StepFinished {
        /// Id of the phase.
        phase: String,
        /// Name of the host.
        host: String,
        /// Whether the step succeeded and met its postconditions.
        ok: bool,
        duration_ms: u64,
    },
    /// A fact about a host or the cluster was gathered.
    FactGathered {
        /// Name of the host, or `None` for a cluster fact.
        host: Option<String>,
        /// Name of the fact.
        fact: String,
        value: serde_json::Value,
    },
    /// A command was sent to a host.
    CommandStarted {
        /// Name of the host.
        host: String,
        /// Command id, unique within the run.
        id: u64,
        /// The command or its title, redacted.
        command: String,
        /// Whether the command is read-only.
        reads_only: bool,
    },
    /// A command printed a line.
    OutputLine {
        /// Name of the host.
        host: String,
        /// Id of the command.
        id: u64,
        stream: Stream,
        /// The line, redacted, without control characters.
        line: String,
    },
    CommandFinished {
        /// Name of the host.
        host: String,
        /// Id of the command.
        id: u64,
        /// The outcome, for example `exit status 0` or `connection lost`.
        status: String,
        duration_ms: u64,
    },
    /// An operation failed and will be retried.
    Retrying {
        /// Name of the host.
        host: String,
        /// The operation that is retried.
        what: String,
        /// Number of the failed attempt, starting at 1.
        attempt: u32,
        /// Delay before the next attempt.
        delay_ms: u64,
        /// The error of the failed attempt.
        error: String,
    },
    /// Progress of a long step.
    Progress {
        /// Id of the phase.
        phase: String,
        /// Name of the host.
        host: String,
        /// The current activity, as a phrase.
        message: String,
    },
    /// A problem that does not stop the run.
    Warning {
        /// Name of the host, if the warning concerns a single host.
        host: Option<String>,
        /// The warning, as a phrase.
        message: String,
        /// A suggested next step for the user.
        hint: Option<String>,
        /// The id of the check, if the warning comes from a check.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        id: Option<String>,
    },
    /// A step, a check or the run failed.
    Failed {
        failure: Failure,
    },
    /// A host was removed from the run. The other hosts continue.
    #[serde(rename = "set-aside")]
    Excluded {
        /// Name of the host.
        host: String,
        failure: Failure,
    },
    /// The cleanup of a failed step has run.
    CleanedUp {
        /// Id of the phase.
        phase: String,
        /// Name of the host.
        host: String,
        /// Whether the cleanup succeeded.
        ok: bool,
    },
    /// The run is stopping and starts no new steps.
    Stopping {
        /// For example `signal 2`, `timeout`, `lock lost` or `failed`.
        reason: String,
    },
    /// The last event.
    RunFinished {
        ending: Ending,
        /// Number of successful steps.
        steps_done: u64,
        /// Names of the excluded hosts.
        #[serde(rename = "set_aside")]
        excluded: Vec<String>,
        duration_ms: u64,
    },
}

impl From<Warning> for Event {
    fn from(warning: Warning) -> Self {
        Self::Warning {
            host: warning.host,
            message: warning.message,
            hint: warning.hint,
            id: warning.id,
        }
    }
}

impl Event {
    fn warning(&self) -> Option<Warning> {
        let Self::Warning {
            host,
            message,
            hint,
            id,
        } = self
        else {
            return None;
        };
        Some(Warning {
            host: host.clone(),
            message: message.clone(),
            hint: hint.clone(),
            id: id.clone(),
        })
    }
}

/// Receives events as they occur. Sinks are called on the run's task and must not block for long.
pub trait Sink: Send + Sync {
    fn receive(&self, envelope: &Envelope);
}

/// Redacts events, limits the output of hosts, assigns sequence numbers, and dispatches the events
/// to the sinks.
#[derive(Clone)]
pub struct Emitter {
    inner: Arc<EmitterInner>,
    pub(crate) redaction: Redaction,
    annotate: Arc<dyn Fn(&Event) -> Annotations + Send + Sync>,
}

struct EmitterInner {
    started: Instant,
    sinks: Vec<Arc<dyn Sink>>,
    next: Mutex<Numbering>,
}

#[derive(Default)]
struct Numbering {
    next: u64,
    finished: bool,
    /// Number of successful steps.
    steps_done: u64,
    /// The warnings that [`Emitter::take_warnings`] has not returned yet.
    warnings: Vec<Warning>,
    limit: OutputLimit,
    reads: RepeatedReads,
}

impl Emitter {
    /// Creates an emitter. Event timestamps are relative to this call.
    pub fn new(sinks: Vec<Arc<dyn Sink>>) -> Self {
        let inner = EmitterInner {
            started: Instant::now(),
            sinks,
            next: Mutex::new(Numbering::default()),
        };
        Self {
            inner: Arc::new(inner),
            redaction: Redaction::default(),
            annotate: Arc::new(|_| Annotations::default()),
        }
    }

    #[must_use]
    pub fn redacting(self, redaction: Redaction) -> Self {
        Self { redaction, ..self }
    }

    /// Adds the result of `annotate` to each event. It must be free of secrets.
    #[must_use]
    pub fn annotating(
        self,
        annotate: impl Fn(&Event) -> Annotations + Send + Sync + 'static,
    ) -> Self {
        let annotate = Arc::new(annotate);
        Self { annotate, ..self }
    }

    /// Dispatches an event to every sink. All sinks see events in the same order.
    ///
    /// Events after [`Event::RunFinished`] are dropped.
    pub fn emit(&self, mut event: Event) {
        let warning = event.warning();
        self.redaction.event(&mut event);
        let mut numbering = self.numbering();
        if numbering.finished {
            return;
        }
        numbering.warnings.extend(warning);
        numbering.finished = matches!(event, Event::RunFinished { .. });
        numbering.steps_done += u64::from(matches!(event, Event::StepFinished { ok: true, .. }));
        let Numbering {
            next, limit, reads, ..
        } = &mut *numbering;
        limit.admit(event, |event| {
            reads.admit(event, |event| self.dispatch(next, event))
        });
    }

    /// Logs the last answers of repeated reads, which show why a wait has failed.
    pub(crate) fn release_reads(&self) {
        let Numbering {
            next,
            reads,
            finished,
            ..
        } = &mut *self.numbering();
        if !*finished {
            reads.release(|event| self.dispatch(next, event));
        }
    }

    fn dispatch(&self, next: &mut u64, event: Event) {
        let envelope = Envelope {
            index: *next,
            at_ms: self.elapsed_ms(),
            annotations: (self.annotate)(&event),
            event,
        };
        *next += 1;
        for sink in &self.inner.sinks {
            sink.receive(&envelope);
        }
    }

    /// Returns the number of successful steps. Accurate even if the run is aborted mid-step.
    pub(crate) fn steps_done(&self) -> u64 {
        self.numbering().steps_done
    }

    /// Records a warning that was emitted before for [`Emitter::take_warnings`], without an event.
    pub(crate) fn repeat_warning(&self, warning: Warning) {
        self.numbering().warnings.push(warning);
    }

    /// Returns the warnings since the last call. They are redacted later, with their plan.
    pub(crate) fn take_warnings(&self) -> Vec<Warning> {
        std::mem::take(&mut self.numbering().warnings)
    }

    fn numbering(&self) -> MutexGuard<'_, Numbering> {
        let numbering = self.inner.next.lock();
        numbering.unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the milliseconds since the emitter was created.
    pub fn elapsed_ms(&self) -> u64 {
        millis(self.inner.started.elapsed())
    }
}

/// Converts a duration to whole milliseconds, saturating on overflow.
pub fn millis(duration: std::time::Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
