//! The state of a run, derived from its events.
//!
//! The same events always produce the same state, whether they arrive live or are read from a file.
//! All sinks share this state instead of tracking their own.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use phase::domain::{POSTPONED, WORKLOAD_DOWN};
use phase::event::{AVAILABILITY, DESTROYED, NextCommand, PhaseName};
use phase::{Effect, Ending, Envelope, Event, Failure, LossKind, PlanReport, PlannedStep};
use serde::{Deserialize, Serialize};

use crate::impact::{defers_settings, recorded_effects};
use crate::periods::Periods;

/// Number of slowest steps and hosts to report.
const SLOWEST: usize = 3;

/// The state of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fold {
    /// Metadata from the first event, or `None` before that event.
    pub run: Option<Run>,
    pub titles: Titles,
    /// The phases in execution order.
    pub phases: Vec<PhaseState>,
    /// The number of steps in each hop of the plan.
    pub hop_steps: Vec<usize>,
    /// The number of steps in the other hops. `phases` counts only those of the current hop.
    pub other_steps: usize,
    /// Running steps, by phase and host.
    pub steps: BTreeMap<(String, String), RunningStep>,
    /// Running commands, by id.
    pub commands: BTreeMap<u64, RunningCommand>,
    /// The step that the latest event finished, if any.
    pub ended_step: Option<EndedStep>,
    /// The command that the latest event finished, if any.
    pub ended_command: Option<RunningCommand>,
    /// Hosts with at least one gathered fact.
    pub observed: BTreeSet<String>,
    /// Pending retries, by host.
    pub retries: BTreeMap<String, Retry>,
    /// The hosts whose next step is held back, for example a drain that waits for workloads.
    pub held: BTreeMap<String, Held>,
    /// Failures in order of occurrence.
    pub failures: Vec<Failure>,
    /// Hosts that were excluded, with the reason.
    pub excluded: Vec<(String, Failure)>,
    /// The hosts that this run has begun to drain and has not returned to service, with the phase.
    drained: BTreeMap<String, String>,
    /// The availability of the nodes that a step leaves drained or paused, by host.
    pub(crate) inactive: BTreeMap<String, String>,
    /// When each host that is out of service began its first disruptive step.
    down_since_ms: BTreeMap<String, u64>,
    /// The phase and the host of each planned drain.
    planned_drains: BTreeSet<(String, String)>,
    /// The change of a host's availability that the latest event caused, if any.
    pub(crate) transition: Option<Transition>,
    pub counts: Counts,
    /// The slowest finished steps, slowest first.
    pub slowest_steps: Vec<EndedStep>,
    /// The time that each host has spent in steps, in milliseconds.
    pub host_ms: BTreeMap<String, u64>,
    /// The hosts of the finished steps, including those that a step changes from another host.
    pub(crate) affected_hosts: BTreeSet<String>,
    /// What the steps that have not succeeded have destroyed all the same, by subject.
    pub(crate) destroyed: BTreeMap<String, LossKind>,
    /// The notice of the latest plan about the changes that it leaves to a later run.
    pub(crate) postponed: Option<String>,
    /// The stop reason, if the run is stopping.
    pub stopping: Option<String>,
    /// The result of the run, once it has ended.
    pub ended: Option<Ended>,
    /// Time of the latest event, in milliseconds since the start of the run.
    pub at_ms: u64,
}

/// The metadata of a run, from its first event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    pub id: String,
    pub version: String,
    pub command: String,
    pub cluster: String,
    /// Start time, or `None` if it could not be parsed.
    pub started_at: Option<Timestamp>,
    /// Who has started the run, as `user@machine`. `None` in the events of earlier releases.
    pub operator: Option<String>,
    /// Names of the hosts.
    pub hosts: Vec<String>,
    /// The hosts that `--only` has selected. Empty without that flag, and in earlier releases.
    pub only: Vec<String>,
    /// Whether the hosts are simulated. `None` in the events of earlier releases.
    pub is_rehearsal: Option<bool>,
    /// Whether the same command line continues the run, instead of repeating its work.
    pub is_resumable: bool,
}

/// Phase titles by phase id.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Titles(BTreeMap<String, String>);

impl Titles {
    pub fn new(phases: &[PhaseName]) -> Self {
        let pair = |phase: &PhaseName| (phase.id.clone(), phase.title.clone());
        Self(phases.iter().map(pair).collect())
    }

    /// Returns the title of a phase, falling back to its id.
    pub fn of<'a>(&'a self, id: &'a str) -> &'a str {
        self.0.get(id).map_or(id, String::as_str)
    }
}

/// The progress of a phase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PhaseState {
    pub id: String,
    pub status: PhaseStatus,
    /// Step counts by [subject](PlannedStep::subject).
    pub hosts: BTreeMap<String, HostSteps>,
    /// Whether all planned steps have succeeded. The phase itself ends later, when the last host has
    /// passed it.
    pub is_complete: bool,
    /// Whether a step has left its change to the host's restart.
    pub(crate) is_deferred: bool,
    /// The periods in which finished steps ran.
    worked: Periods,
}

/// The lifecycle status of a phase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PhaseStatus {
    /// No host has reached the phase yet.
    Waiting,
    Running {
        /// When the first host entered the phase, in milliseconds since the start of the run.
        since_ms: u64,
    },
    Skipped,
    Finished {
        /// Whether all planned steps completed.
        ok: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Transition {
    Down,
    Back { after_ms: u64 },
}

/// The steps of one host in one phase.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HostSteps {
    /// Number of steps known so far, including completed ones.
    pub planned: usize,
    /// Number of successful steps.
    pub done: usize,
    /// Whether any step failed.
    pub failed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningStep {
    pub step: PlannedStep,
    /// Start time, in milliseconds since the start of the run.
    pub since_ms: u64,
    /// The latest progress message.
    pub progress: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndedStep {
    pub phase: String,
    pub subject: String,
    /// The description of the step, or the phase id if its start event is missing.
    pub what: String,
    pub duration_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningCommand {
    pub host: String,
    /// The command, redacted.
    pub command: String,
    /// Start time, in milliseconds since the start of the run.
    pub since_ms: u64,
}

/// An operation that failed on a host and is being retried.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retry {
    /// The operation that is retried.
    pub what: String,
    /// The number and error of the latest attempt.
    pub progress: String,
    /// Time of the first failure, in milliseconds since the start of the run.
    pub since_ms: u64,
}

/// A wait before a step of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// The latest progress message.
    pub progress: String,
    /// Time of the first message, in milliseconds since the start of the run.
    pub since_ms: u64,
}

/// The current activity of a host, for display.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Busy<'a> {
    pub host: &'a str,
    /// The description of the activity.
    pub what: &'a str,
    /// The latest progress message.
    pub progress: Option<&'a str>,
    /// Start time, in milliseconds since the start of the run.
    pub since_ms: u64,
}

/// Event counters of a run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    pub steps_done: u64,
    pub steps_failed: u64,
    /// Read-only commands.
    pub reads: u64,
    /// Commands that may change a host.
    pub changes: u64,
    pub retries: u64,
    pub warnings: u64,
    /// Number of plans, including the first.
    pub plans: u64,
}

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ended {
    pub ending: Ending,
    /// Number of successful steps.
    pub steps_done: u64,
    pub duration_ms: u64,
    /// The commands that complete a run that is not resumable.
    pub next: Vec<NextCommand>,
    /// The files of the backups that the run has made.
    pub backups: Vec<String>,
}

impl Fold {
    /// Updates the state with one event.
    pub fn apply(&mut self, envelope: &Envelope) {
        self.at_ms = envelope.at_ms;
        self.ended_step = None;
        self.ended_command = None;
        self.transition = None;
        match &envelope.event {
            Event::RunStarted { .. } => self.begin(envelope),
            Event::StageStarted { phases } => self.titles.0.extend(Titles::new(phases).0),
            Event::Planned { plan } => self.take_plan(plan),
            Event::HopStarted { hop, plan, .. } => self.start_hop(*hop, plan),
            Event::PhaseStarted { phase } => {
                let since_ms = envelope.at_ms;
                let phase = self.phase_mut(phase);
                phase.status = PhaseStatus::Running { since_ms };
                phase.worked = Periods::default();
                phase.is_complete = false;
            }
            Event::PhaseSkipped { phase, reason: _ } => {
                self.phase_mut(phase).status = PhaseStatus::Skipped;
            }
            Event::PhaseFinished { phase, ok, .. } => {
                self.phase_mut(phase).status = PhaseStatus::Finished { ok: *ok };
            }
            Event::StepStarted { step } => self.start_step(step, envelope.at_ms),
            Event::StepFinished {
                phase,
                host,
                ok,
                duration_ms,
            } => self.end_step(phase, host, *ok, *duration_ms),
            Event::FactGathered { host, fact, value } => {
                if let Some(host) = host {
                    self.take_fact(host, fact, value);
                }
            }
            Event::CommandStarted {
                host,
                id,
                command,
                reads_only,
            } => {
                *match reads_only {
                    true => &mut self.counts.reads,
                    false => &mut self.counts.changes,
                } += 1;
                self.retries.remove(host);
                let command = RunningCommand {
                    host: host.clone(),
                    command: command.clone(),
                    since_ms: envelope.at_ms,
                };
                self.commands.insert(*id, command);
            }
            Event::OutputLine { .. } => {}
            // The cleanup of a failed drain returns the node to service.
            Event::CleanedUp { phase, host, ok } => {
                if *ok && self.drained.get(host) == Some(phase) {
                    self.drained.remove(host);
                }
            }
            Event::CommandFinished { id, .. } => self.ended_command = self.commands.remove(id),
            Event::Retrying {
                host,
                what,
                attempt,
                error,
                ..
            } => {
                self.counts.retries += 1;
                // If the host has never responded, the wait began at the start of the run.
                let is_new = !self.observed.contains(host);
                let first = self.retries.get(host).map(|retry| retry.since_ms);
                let first = first.or(is_new.then_some(0));
                let retry = Retry {
                    what: what.clone(),
                    progress: format!("attempt {attempt} failed: {error}"),
                    since_ms: first.unwrap_or(envelope.at_ms),
                };
                self.retries.insert(host.clone(), retry);
            }
            Event::Progress {
                phase,
                host,
                message,
            } => self.take_progress(phase, host, message),
            Event::Warning { host, id, .. } => {
                self.counts.warnings += 1;
                // A host is not reported as back without its workloads.
                if let (Some(host), Some(WORKLOAD_DOWN)) = (host, id.as_deref()) {
                    self.down_since_ms.remove(host);
                }
            }
            Event::Failed { failure } => {
                if let (Some(host), Some(WORKLOAD_DOWN)) = (&failure.host, failure.id.as_deref()) {
                    self.drained.remove(host);
                }
                self.failures.push(failure.clone());
            }
            Event::Excluded { host, failure } => self.exclude(host, failure),
            Event::Stopping { reason } => {
                self.stopping = Some(reason.clone());
                self.held.clear();
            }
            Event::RunFinished {
                ending,
                steps_done,
                excluded,
                duration_ms,
            } => {
                // A later discovery may have reached a host that was previously excluded.
                self.excluded.retain(|(host, _)| excluded.contains(host));
                self.ended = Some(Ended {
                    ending: *ending,
                    steps_done: *steps_done,
                    duration_ms: *duration_ms,
                    next: envelope.annotations.next.clone(),
                    backups: envelope.annotations.backups.clone(),
                });
            }
        }
    }

    /// Returns the wall-clock start time of the run, if known.
    pub fn started_at(&self) -> Option<Timestamp> {
        self.run.as_ref()?.started_at
    }

    /// Returns the hosts that this run has drained, and whose return to service has not succeeded.
    pub fn drained(&self) -> Vec<&str> {
        let mut hosts = Vec::from_iter(self.drained.keys().map(String::as_str));
        hosts.sort_by(|one, other| phase::natural_order(one, other));
        hosts
    }

    /// Returns the hosts that `--only` has selected, or none without that flag.
    pub(crate) fn only(&self) -> Vec<&str> {
        let names = self.run.iter().flat_map(|run| &run.only);
        names.map(String::as_str).collect()
    }

    /// Returns the commands that complete the run, if it has ended and is not resumable.
    pub fn next(&self) -> &[NextCommand] {
        self.ended.as_ref().map_or(&[], |ended| &ended.next)
    }

    /// Looks up a phase that was listed at the start of the run or has started since.
    pub fn phase(&self, id: &str) -> Option<&PhaseState> {
        self.phases.iter().find(|phase| phase.id == id)
    }

    /// Returns how many hosts have completed a phase, and how many take part in it.
    ///
    /// Read-only phases have no steps, so a host counts as complete once it has a gathered fact.
    pub fn hosts_completed(&self, phase: &PhaseState) -> (usize, usize) {
        if phase.hosts.is_empty() {
            let all = self.run.as_ref().map_or(0, |run| run.hosts.len());
            return (self.observed.len().min(all), all);
        }
        let completed = phase.hosts.values().filter(|host| host.is_complete());
        (completed.count(), phase.hosts.len())
    }

    /// Returns for how long at least one step of a phase has been running. Unlike the duration in
    /// [`Event::PhaseFinished`], this excludes the time spent waiting for hosts in other phases.
    pub fn worked_ms(&self, phase: &PhaseState, now_ms: u64) -> u64 {
        let running = self.steps.values().filter(|it| it.step.phase == phase.id);
        let mut worked = phase.worked.clone();
        worked.extend(running.map(|it| (it.since_ms, now_ms)));
        worked.total_ms()
    }

    /// Returns the total number of steps, including completed ones.
    pub fn steps_planned(&self) -> usize {
        let hosts = self.phases.iter().flat_map(|phase| phase.hosts.values());
        self.other_steps + hosts.map(|steps| steps.planned).sum::<usize>()
    }

    /// Returns the current activities, longest-running first: the running steps (or commands, if no
    /// step is running or held), held steps and pending retries.
    pub fn busy(&self) -> Vec<Busy<'_>> {
        let mut busy: Vec<Busy<'_>> = if self.steps.is_empty() && self.held.is_empty() {
            let asked = self.commands.values().map(Busy::command);
            asked.chain(self.silent()).collect()
        } else {
            self.steps
                .values()
                .map(|step| self.step_activity(step))
                .collect()
        };
        busy.extend(self.held.iter().map(|(host, held)| Busy::held(host, held)));
        let executing = self.steps.keys().map(|(_, host)| host.as_str());
        let hosts: BTreeSet<&str> = busy.iter().map(|busy| busy.host).chain(executing).collect();
        let retries = self.retries.iter();
        let retries = retries.filter(|(host, _)| !hosts.contains(host.as_str()));
        busy.extend(retries.map(|(host, retry)| Busy::retry(host, retry)));
        busy.sort_by_key(|busy| busy.since_ms);
        busy
    }

    /// Returns the hosts that have not responded yet during discovery.
    fn silent(&self) -> impl Iterator<Item = Busy<'_>> {
        let looks = self.counts.plans == 0 && self.ended.is_none();
        let run = self.run.as_ref().filter(|_| looks);
        let asked: BTreeSet<&str> = self.commands.values().map(|it| it.host.as_str()).collect();
        let hosts = run.into_iter().flat_map(|run| &run.hosts);
        let hosts = hosts.filter(move |host| {
            let has_responded = self.observed.contains(*host) || asked.contains(host.as_str());
            let is_known = self.retries.contains_key(*host) || self.is_excluded(host);
            !has_responded && !is_known
        });
        hosts.map(|host| Busy {
            host,
            what: "connect",
            progress: None,
            since_ms: 0,
        })
    }

    fn is_excluded(&self, host: &str) -> bool {
        self.excluded.iter().any(|(other, _)| other == host)
    }

    /// Returns the activity of a running step. A pending retry on its host overrides its progress.
    fn step_activity<'a>(&'a self, running: &'a RunningStep) -> Busy<'a> {
        let retry = self.retries.get(&running.step.host);
        let retry = retry.map(|retry| retry.progress.as_str());
        Busy {
            host: running.step.subject(),
            what: &running.step.what,
            progress: retry.or(running.progress.as_deref()),
            since_ms: running.since_ms,
        }
    }

    /// Returns the hosts that spent the most time in steps, slowest first.
    pub fn slowest_hosts(&self) -> Vec<(&str, u64)> {
        let mut hosts: Vec<(&str, u64)> = self
            .host_ms
            .iter()
            .map(|(host, ms)| (host.as_str(), *ms))
            .collect();
        hosts.sort_by_key(|(_, ms)| std::cmp::Reverse(*ms));
        hosts.truncate(SLOWEST);
        hosts
    }

    fn begin(&mut self, envelope: &Envelope) {
        let Event::RunStarted {
            run_id,
            version,
            command,
            cluster,
            started_at,
            hosts,
            phases,
        } = &envelope.event
        else {
            return;
        };
        self.run = Some(Run {
            id: run_id.clone(),
            version: version.clone(),
            command: command.clone(),
            cluster: cluster.clone(),
            started_at: started_at.parse().ok(),
            operator: envelope.annotations.operator.clone(),
            hosts: hosts.clone(),
            only: envelope.annotations.only.clone(),
            is_rehearsal: envelope.annotations.rehearsal,
            // Earlier releases did not record this, and had one such command.
            is_resumable: envelope.annotations.resumable.unwrap_or(command != "roll"),
        });
        self.titles = Titles::new(phases);
        self.phases = phases
            .iter()
            .map(|phase| PhaseState::waiting(&phase.id))
            .collect();
    }

    fn take_plan(&mut self, plan: &PlanReport) {
        self.counts.plans += 1;
        let mut notices = plan.general_notices.iter();
        self.postponed = notices.find(|it| it.starts_with(POSTPONED)).cloned();
        for phase in &mut self.phases {
            // Keep the completed steps. The new plan replaces the pending ones.
            phase.hosts.retain(|_, steps| steps.done > 0);
            for steps in phase.hosts.values_mut() {
                steps.planned = steps.done;
            }
        }
        let in_hop = |hop| {
            plan.steps
                .iter()
                .filter(|step| step.hop == Some(hop))
                .count()
        };
        self.hop_steps = (1..=plan.hops.len()).map(in_hop).collect();
        self.add_steps(plan);
    }

    fn start_hop(&mut self, hop: usize, plan: &PlanReport) {
        let done = usize::try_from(self.counts.steps_done).unwrap_or_default();
        self.other_steps = done + self.hop_steps.iter().skip(hop).sum::<usize>();
        self.phases.iter_mut().for_each(|phase| phase.hosts.clear());
        self.add_steps(plan);
    }

    fn add_steps(&mut self, plan: &PlanReport) {
        for step in &plan.steps {
            if step.has(Effect::Drains) {
                let key = (step.phase.clone(), step.host.clone());
                self.planned_drains.insert(key);
            }
            let phase = self.phase_mut(&step.phase);
            phase
                .hosts
                .entry(step.subject().to_owned())
                .or_default()
                .planned += 1;
        }
    }

    fn take_fact(&mut self, host: &str, fact: &str, value: &serde_json::Value) {
        self.retries.remove(host);
        self.observed.insert(host.to_owned());
        if let (AVAILABILITY, Some(availability)) = (fact, value.as_str()) {
            self.inactive
                .insert(host.to_owned(), availability.to_owned());
        }
        if fact == DESTROYED
            && let Ok(kind) = LossKind::deserialize(value)
            && let Some(running) = self
                .steps
                .values()
                .find(|it| it.step.host == host && it.step.changes_node())
        {
            self.destroyed
                .insert(running.step.subject().to_owned(), kind);
        }
    }

    fn take_progress(&mut self, phase: &str, host: &str, message: &str) {
        let steps = self.phase(phase).and_then(|phase| phase.hosts.get(host));
        let has_next_step = steps.is_some_and(|steps| !steps.failed && steps.done < steps.planned);
        // The wait at the end of a run belongs to no phase.
        let is_final_wait = phase.is_empty();
        if let Some(running) = self.steps.get_mut(&(phase.to_owned(), host.to_owned())) {
            running.progress = Some(message.to_owned());
        } else if (has_next_step || is_final_wait) && self.stopping.is_none() {
            let since_ms = self.held.get(host).map_or(self.at_ms, |held| held.since_ms);
            let progress = message.to_owned();
            self.held
                .insert(host.to_owned(), Held { progress, since_ms });
        }
    }

    fn start_step(&mut self, step: &PlannedStep, at_ms: u64) {
        self.held.remove(&step.host);
        let key = (step.phase.clone(), step.host.clone());
        // During an install that precedes its drain, a host is still in service.
        let interrupts = step.has(Effect::Drains)
            || step.has(Effect::StopsEngine)
            || step.has(Effect::RunsCommand) && !self.planned_drains.contains(&key);
        if interrupts
            && step.changes_host()
            && step.losses.is_empty()
            && !self.down_since_ms.contains_key(&step.host)
        {
            self.down_since_ms.insert(step.host.clone(), at_ms);
            self.transition = Some(Transition::Down);
        }
        if step.changes_host() && recorded_effects(step).contains(&Effect::Drains) {
            self.drained.insert(step.host.clone(), step.phase.clone());
        }
        if step.has(Effect::ReturnsToService) {
            self.inactive.remove(&step.host);
        }
        let phase = self.phase_mut(&step.phase);
        phase.is_deferred |= defers_settings(step);
        let steps = phase.hosts.entry(step.subject().to_owned()).or_default();
        // A follow-up plan may have more steps than the plan that was displayed.
        steps.planned = steps.planned.max(steps.done + 1);
        let running = RunningStep {
            step: step.clone(),
            since_ms: at_ms,
            progress: None,
        };
        self.steps.insert(key, running);
    }

    fn end_step(&mut self, phase: &str, host: &str, ok: bool, duration_ms: u64) {
        let (end, is_planned) = (self.at_ms, self.counts.plans > 0);
        let started = self.steps.remove(&(phase.to_owned(), host.to_owned()));
        let subject = started
            .as_ref()
            .map_or(host, |it| it.step.subject())
            .to_owned();
        if ok {
            self.destroyed.remove(&subject);
        }
        let state = self.phase_mut(phase);
        state.worked.add(end.saturating_sub(duration_ms), end);
        let steps = state.hosts.entry(subject.clone()).or_default();
        steps.done += usize::from(ok);
        steps.failed |= !ok;
        let is_last = steps.is_complete() && subject == host;
        state.is_complete = is_planned && state.hosts.values().all(|steps| steps.is_complete());
        if is_last && let Some(since) = self.down_since_ms.remove(host) {
            self.transition = Some(Transition::Back {
                after_ms: end.saturating_sub(since),
            });
        }
        self.counts.steps_done += u64::from(ok);
        self.counts.steps_failed += u64::from(!ok);
        self.retries.remove(host);
        let returns =
            |it: &RunningStep| recorded_effects(&it.step).contains(&Effect::ReturnsToService);
        if ok && started.as_ref().is_some_and(returns) {
            self.drained.remove(host);
        }
        if let Some(running) = &started {
            let affected = running.step.affected_hosts();
            self.affected_hosts.extend(affected.map(str::to_owned));
        } else {
            self.affected_hosts.insert(host.to_owned());
        }
        let ended = EndedStep {
            phase: phase.to_owned(),
            subject,
            what: started.map_or_else(|| phase.to_owned(), |running| running.step.what),
            duration_ms,
        };
        *self.host_ms.entry(host.to_owned()).or_default() += duration_ms;
        let place = self
            .slowest_steps
            .partition_point(|other| other.duration_ms >= duration_ms);
        self.slowest_steps.insert(place, ended.clone());
        self.slowest_steps.truncate(SLOWEST);
        self.ended_step = Some(ended);
    }

    fn exclude(&mut self, host: &str, failure: &Failure) {
        self.held.remove(host);
        self.retries.remove(host);
        self.excluded.retain(|(other, _)| other != host);
        self.excluded.push((host.to_owned(), failure.clone()));
    }

    fn phase_mut(&mut self, id: &str) -> &mut PhaseState {
        let place = self.phases.iter().position(|phase| phase.id == id);
        let place = place.unwrap_or_else(|| {
            self.phases.push(PhaseState::waiting(id));
            self.phases.len() - 1
        });
        &mut self.phases[place]
    }
}

/// Converts an offset from the start of a run to wall-clock time.
pub fn time_of(started_at: Option<Timestamp>, at_ms: u64) -> Option<Timestamp> {
    let since = SignedDuration::from_millis(i64::try_from(at_ms).unwrap_or(i64::MAX));
    started_at?.checked_add(since).ok()
}

impl PhaseState {
    fn waiting(id: &str) -> Self {
        Self {
            id: id.to_owned(),
            status: PhaseStatus::Waiting,
            hosts: BTreeMap::new(),
            is_complete: false,
            is_deferred: false,
            worked: Periods::default(),
        }
    }
}

impl HostSteps {
    fn is_complete(self) -> bool {
        !self.failed && self.done >= self.planned
    }
}

impl<'a> Busy<'a> {
    fn retry(host: &'a str, retry: &'a Retry) -> Self {
        Self {
            host,
            what: &retry.what,
            progress: Some(&retry.progress),
            since_ms: retry.since_ms,
        }
    }

    fn held(host: &'a str, held: &'a Held) -> Self {
        Self {
            host,
            what: "wait before continuing",
            progress: Some(&held.progress),
            since_ms: held.since_ms,
        }
    }

    fn command(running: &'a RunningCommand) -> Self {
        Self {
            host: &running.host,
            what: &running.command,
            progress: None,
            since_ms: running.since_ms,
        }
    }
}
