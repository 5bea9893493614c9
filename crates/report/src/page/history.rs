//! The data for the report of a run, derived from its events.
//!
//! This module performs no I/O. Memory use is bounded by the number of hosts and steps, because
//! only the last output lines of failed commands are kept.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use phase::event::SETTINGS_REVERTED;
use phase::plan::{KNOWN_AFTER_APPLY, Prediction, Predictions};
use phase::{Effect, Envelope, Event, LossKind, PlanReport, PlannedStep, StepKind};
use serde_json::Value;

use super::clock::Clock;
use crate::fold::Fold;
use crate::impact::{Impact, defers_settings, recorded_effects};
use crate::periods::Periods;
use crate::phrases::with_id;
use crate::printable::{fit, printable};
use crate::runs::is_direct;

/// Maximum number of output lines kept per command.
const TAIL_LINES: usize = 20;
/// Maximum width of a kept line.
const TAIL_COLUMNS: usize = 500;
/// Maximum number of hosts for which the output of a failed command is kept.
const MAX_TAILS: usize = 100;
/// Placeholder for a version that is missing from the events.
pub(super) const NOT_RECORDED: &str = "not recorded";
/// Maximum number of distinct warnings.
const MAX_WARNINGS: usize = 200;

/// The data for the report of a run.
#[derive(Debug, Clone, Default)]
pub struct History {
    /// The run state that the sinks also use.
    pub fold: Fold,
    /// The role of each host. Empty for runs of 0.4.0 and earlier.
    pub(super) roles: BTreeMap<String, String>,
    /// The start time and the title of each hop.
    pub hops: Vec<(u64, String)>,
    /// The time and the message of the first failure, by host.
    pub first_failures: BTreeMap<String, (u64, String)>,
    /// The steps that were started, ordered by start time.
    pub work: Vec<Work>,
    /// The packages that each host was seen to have installed, even if its step has failed.
    pub(super) completed_packages: BTreeMap<String, BTreeSet<String>>,
    /// The file name of the backup that the run restores.
    pub(super) restored_backup: Option<String>,
    /// The latest plan, without the phase-specific change data.
    pub plan: Option<PlanReport>,
    /// When the plan was made, in milliseconds since the start of the run.
    pub planned_ms: Option<u64>,
    /// Distinct warnings with their hosts.
    pub warnings: Vec<WarningGroup>,
    /// Versions by component and host.
    versions: BTreeMap<(Component, String), Change>,
    /// Periods in which a manager was unhealthy.
    pub downtimes: Vec<Downtime>,
    /// The output tail of the last failed command, by host.
    pub tails: BTreeMap<String, Tail>,
    /// The time at which MKE was first healthy, by manager.
    managers: BTreeMap<String, u64>,
    /// The time of each reported health check, and whether the manager was healthy.
    checks: Vec<(u64, bool)>,
    running: BTreeMap<u64, Tail>,
    open: BTreeMap<(String, String), usize>,
    /// The places in `work` of the steps whose settings each host has yet to write.
    deferred: BTreeMap<String, Vec<usize>>,
    /// The command of `exec` or `upload`, which have no steps.
    pub(super) direct_command: Option<String>,
    /// The result of that command on each host that has started it.
    pub(super) direct_results: BTreeMap<String, Option<String>>,
}

/// A step that was started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Work {
    /// The step, without its phase-specific change data and predictions.
    pub step: PlannedStep,
    /// Start time, in milliseconds since the start of the run.
    pub from_ms: u64,
    /// End time, or `None` if the step is unfinished.
    pub to_ms: Option<u64>,
    /// Whether the step succeeded, or `None` if it is unfinished.
    pub ok: Option<bool>,
    /// Whether the run has undone the change after a failure.
    pub(super) is_reverted: bool,
    /// The versions of the packages that the step changes.
    pub(super) packages: Arc<[Prediction]>,
    write: Write,
}

/// When the change of a step reaches its host. A running engine gets new settings only with its
/// restart, so a failed run leaves most hosts without them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Write {
    AtOnce,
    NotYet,
    /// In the step at this place in [`History::work`].
    During(usize),
}

/// The steps that a phase has started in one hop.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PhaseWork<'a> {
    /// Id of the phase.
    pub phase: &'a str,
    /// Number of the hop, or 0 if the run has none.
    pub hop: usize,
    pub hosts: BTreeSet<&'a str>,
    pub periods: Periods,
}

/// A warning and the hosts that it applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WarningGroup {
    pub message: String,
    /// A suggested next step for the user.
    pub hint: Option<String>,
    /// The hosts in order of occurrence. Empty if the warning is not specific to a host.
    pub hosts: Vec<String>,
}

/// A software component whose version is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Component {
    /// The container engine.
    Engine,
    /// Mirantis Kubernetes Engine.
    Mke,
    /// Mirantis Secure Registry.
    Msr,
}

/// A version before and after the run. `None` means not installed.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Change {
    pub before: Option<String>,
    pub after: Option<String>,
}

/// Hosts that share the same version change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionRow {
    pub component: Component,
    pub change: Change,
    pub hosts: Vec<String>,
}

/// A period in which a manager was unhealthy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Downtime {
    pub host: String,
    /// The first problem that was observed.
    pub what: String,
    /// When the problem was first observed, in milliseconds since the start of the run.
    pub from_ms: u64,
    /// When the manager was next observed to be healthy.
    pub to_ms: Option<u64>,
}

/// The last output lines of a command.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tail {
    pub host: String,
    pub command: String,
    /// Lines from both stdout and stderr.
    pub lines: VecDeque<String>,
}

impl History {
    /// Updates the history with one event.
    pub fn apply(&mut self, envelope: &Envelope) {
        self.fold.apply(envelope);
        let at_ms = envelope.at_ms;
        match &envelope.event {
            Event::RunStarted { hosts, .. } => {
                let roles = envelope.annotations.roles.iter().cloned();
                self.roles = hosts.iter().cloned().zip(roles).collect();
            }
            Event::Planned { plan } => {
                self.planned_ms = Some(at_ms);
                self.plan = Some(PlanReport {
                    steps: plan.steps.iter().map(without_change).collect(),
                    sizes: plan.sizes.clone(),
                    plan_again: plan.plan_again.clone(),
                    hops: plan.hops.clone(),
                    skipped_checks: plan.skipped_checks.clone(),
                    ..PlanReport::default()
                });
            }
            Event::HopStarted { title, .. } => self.hops.push((at_ms, short(title))),
            Event::Failed { failure } => {
                if let Some(host) = &failure.host {
                    self.fail(host, &failure.message, at_ms);
                }
            }
            Event::Excluded { host, failure } => self.fail(host, &failure.message, at_ms),
            Event::StepStarted { step } => self.start_step(step, at_ms),
            Event::StepFinished {
                phase, host, ok, ..
            } => self.end_step(phase, host, *ok, at_ms),
            Event::FactGathered { host, fact, value } => {
                if let Some(host) = host {
                    self.record_fact(host, fact, value, at_ms);
                }
            }
            Event::CommandStarted {
                host,
                id,
                command,
                reads_only,
            } => {
                if self.is_direct() {
                    self.direct_command = Some(command.clone());
                    self.direct_results.insert(host.clone(), None);
                } else if !reads_only {
                    self.write_deferred(host);
                }
                let tail = Tail {
                    host: host.clone(),
                    command: short(command),
                    lines: VecDeque::new(),
                };
                self.running.insert(*id, tail);
            }
            Event::OutputLine { id, line, .. } => {
                if let Some(tail) = self.running.get_mut(id) {
                    if tail.lines.len() == TAIL_LINES {
                        tail.lines.pop_front();
                    }
                    tail.lines.push_back(short(line));
                }
            }
            Event::CommandFinished {
                host, id, status, ..
            } => {
                if let Some(result) = self.direct_results.get_mut(host) {
                    *result = Some(short(status));
                }
                self.end_command(*id, status);
            }
            Event::Warning {
                host,
                message,
                hint,
                id,
            } => {
                let message = with_id(message, id.as_deref());
                self.warn(host.as_deref(), &message, hint.as_deref());
            }
            Event::CleanedUp {
                phase,
                host,
                ok: true,
            } => self.revert_upgrade(phase, host),
            Event::StageStarted { .. }
            | Event::PhaseStarted { .. }
            | Event::PhaseSkipped { .. }
            | Event::PhaseFinished { .. }
            | Event::Retrying { .. }
            | Event::Progress { .. }
            | Event::CleanedUp { ok: false, .. }
            | Event::Stopping { .. }
            | Event::RunFinished { .. } => {}
        }
    }

    /// Returns the duration of the run, or the time of its latest event if it has not ended.
    pub fn duration_ms(&self) -> u64 {
        let ended = self.fold.ended.as_ref();
        ended.map_or(self.fold.at_ms, |ended| ended.duration_ms)
    }

    pub(super) fn clock(&self) -> Clock {
        Clock(self.fold.started_at())
    }

    /// Returns the start and the end of a step. An unfinished step lasts until the end of the run.
    pub fn period(&self, work: &Work) -> (u64, u64) {
        (work.from_ms, work.to_ms.unwrap_or(self.duration_ms()))
    }

    /// Returns the work of each phase, in the order of their first steps.
    pub fn phases(&self) -> Vec<PhaseWork<'_>> {
        let mut phases: Vec<PhaseWork<'_>> = Vec::new();
        let mut places = BTreeMap::new();
        for work in &self.work {
            let (phase, hop) = (work.step.phase.as_str(), self.hop_at(work.from_ms));
            let place = *places.entry((phase, hop)).or_insert_with(|| {
                phases.push(PhaseWork {
                    phase,
                    hop,
                    ..PhaseWork::default()
                });
                phases.len() - 1
            });
            phases[place].hosts.extend(disturbed(&work.step));
            phases[place].periods.extend([self.period(work)]);
        }
        phases
    }

    /// Returns the periods in which each host has executed steps.
    pub fn busy(&self) -> BTreeMap<&str, Periods> {
        let mut busy: BTreeMap<&str, Periods> = BTreeMap::new();
        for work in &self.work {
            let periods = busy.entry(&work.step.host).or_default();
            periods.extend([self.period(work)]);
        }
        busy
    }

    /// Returns the hosts on which a step has completed a change.
    pub fn changed_hosts(&self) -> BTreeSet<&str> {
        let done = self
            .changes()
            .filter(|work| work.ok == Some(true) || self.destroyed_by(work).is_some());
        done.flat_map(|work| disturbed(&work.step)).collect()
    }

    /// Returns what a step has destroyed although it has not succeeded.
    pub(super) fn destroyed_by(&self, work: &Work) -> Option<LossKind> {
        let kind = self.fold.destroyed.get(work.step.subject());
        kind.copied()
            .filter(|_| work.ok != Some(true) && work.step.changes_node())
    }

    /// Returns the steps whose change has begun on their hosts.
    pub(super) fn changes(&self) -> impl Iterator<Item = &Work> {
        self.work
            .iter()
            .filter(|work| changes(&work.step) && work.write != Write::NotYet)
    }

    /// Returns the step in which the change of `work` has reached its host.
    pub(super) fn writer<'a>(&'a self, work: &'a Work) -> &'a Work {
        match work.write {
            Write::During(place) => &self.work[place],
            Write::AtOnce | Write::NotYet => work,
        }
    }

    /// Returns whether the events are those of `exec` or `upload`.
    pub(crate) fn is_direct(&self) -> bool {
        self.fold
            .run
            .as_ref()
            .is_some_and(|run| is_direct(&run.command))
    }

    /// Returns whether the plan compares the cluster with the configuration.
    pub(super) fn is_plan_of_configuration(&self) -> bool {
        let command = self.fold.run.as_ref().map(|run| run.command.as_str());
        matches!(command, Some("plan" | "apply"))
    }

    /// Returns the hosts on which `exec` or `upload` has started.
    pub(crate) fn direct_hosts(&self) -> impl Iterator<Item = &str> {
        self.direct_results.keys().map(String::as_str)
    }

    /// Returns the number of the hop that was running at a time, or 0 if there was none.
    pub fn hop_at(&self, at_ms: u64) -> usize {
        self.hops.partition_point(|(start, _)| *start <= at_ms)
    }

    /// Returns whether a health check has seen the host as a manager.
    pub fn is_manager(&self, host: &str) -> bool {
        self.managers.contains_key(host)
    }

    /// Returns the versions of all components. Hosts with the same version change share a row.
    pub fn versions(&self) -> Vec<VersionRow> {
        let mut rows: BTreeMap<(Component, &Change), Vec<String>> = BTreeMap::new();
        for ((component, host), change) in &self.versions {
            if change.before.is_some() || change.after.is_some() {
                let hosts = rows.entry((*component, change)).or_default();
                hosts.push(host.clone());
            }
        }
        let row = |((component, change), hosts): ((Component, &Change), Vec<String>)| VersionRow {
            component,
            change: change.clone(),
            hosts,
        };
        rows.into_iter().map(row).collect()
    }

    /// Returns the version of a component on a host before and after the run.
    pub fn version(&self, component: Component, host: &str) -> Option<&Change> {
        self.versions.get(&(component, host.to_owned()))
    }

    /// Returns the periods in which no manager responded, ignoring the time before any was healthy.
    /// Times are in milliseconds since the start of the run.
    pub fn outages(&self) -> Vec<(u64, u64)> {
        let end = self.duration_ms();
        let until = |downtime: &Downtime| downtime.to_ms.unwrap_or(end);
        let serves = |host: &str, at: u64| {
            let mut of_host = self.downtimes.iter().filter(|one| one.host == host);
            !of_host.any(|one| one.from_ms <= at && at < until(one))
        };
        let moments = self.downtimes.iter();
        let moments: BTreeSet<u64> = moments.flat_map(|one| [one.from_ms, until(one)]).collect();
        let moments: Vec<u64> = moments.into_iter().collect();
        let mut outages: Vec<(u64, u64)> = Vec::new();
        for pair in moments.windows(2) {
            let &[from, to] = pair else { continue };
            let mut known = self.managers.iter().filter(|(_, since)| **since <= from);
            if known.any(|(host, _)| serves(host, from)) {
                continue;
            }
            match outages.last_mut() {
                Some(last) if last.1 == from => last.1 = to,
                _ => outages.push((from, to)),
            }
        }
        outages
    }

    /// Returns the total duration of the [`outages`](Self::outages).
    pub fn outage_ms(&self) -> u64 {
        self.outages().iter().map(|(from, to)| to - from).sum()
    }

    /// Returns when the MKE API first responded, in milliseconds since the start of the run.
    /// Returns 0 if it was already available, and `None` if no health check has observed it.
    pub fn answers_since(&self) -> Option<u64> {
        self.managers.values().min().copied()
    }

    /// Returns the first step that takes the MKE API down without a health check that shows it.
    pub(super) fn unobserved_outage(&self) -> Option<&Work> {
        let has_mke = |work: &Work| self.version(Component::Mke, &work.step.host).is_some();
        self.work.iter().find(|work| {
            let (from, to) = self.period(work);
            let is_observed = self.checks.iter().any(|(at, _)| (from..to).contains(at));
            (work.step.has(Effect::RemovesMke) || work.step.has(Effect::ForcesSwarm))
                && has_mke(work)
                && !is_observed
        })
    }

    /// Returns when a manager was first seen healthy, at `from_ms` or later.
    pub(super) fn answer_after(&self, from_ms: u64) -> Option<u64> {
        let mut checks = self.checks.iter();
        let healthy = checks.find(|(at, is_well)| *is_well && *at >= from_ms);
        healthy.map(|(at, _)| *at)
    }

    /// Returns whether a step with an effect has succeeded.
    pub(super) fn has_done(&self, effect: Effect) -> bool {
        let mut all = self.work.iter();
        all.any(|work| work.step.has(effect) && work.ok == Some(true))
    }

    fn fail(&mut self, host: &str, message: &str, at_ms: u64) {
        let first = self.first_failures.entry(host.to_owned());
        first.or_insert_with(|| (at_ms, short(message)));
    }

    /// Shares the list with an earlier step that has the same, as most hosts of a large cluster do.
    fn packages_of(&self, step: &PlannedStep) -> Arc<[Prediction]> {
        let all = step.predicts.iter();
        let packages: Vec<_> = all.filter(|it| step.is_update(it)).cloned().collect();
        let mut earlier = self.work.iter().rev().map(|work| &work.packages);
        let same = earlier.find(|list| ***list == *packages);
        same.map_or_else(|| packages.into(), Arc::clone)
    }

    fn start_step(&mut self, step: &PlannedStep, at_ms: u64) {
        let key = (step.phase.clone(), step.host.clone());
        self.open.insert(key, self.work.len());
        if step.phase.starts_with("restore-") {
            self.restored_backup = step.change["backup"].as_str().map(str::to_owned);
        }
        let mut kept = without_change(step);
        kept.predicts = versions_of(step).into();
        // Mark the version as unknown until the result is confirmed: the step may fail, and events
        // from earlier releases do not record the new version.
        let components = step.predicts.iter();
        for component in components.filter_map(|one| predicted_component(&one.fact)) {
            for host in disturbed(step) {
                let key = (component, host.to_owned());
                let change = self.versions.entry(key).or_default();
                change.after = Some(NOT_RECORDED.to_owned());
            }
        }
        let write = if defers_settings(step) {
            self.deferred
                .entry(step.host.clone())
                .or_default()
                .push(self.work.len());
            Write::NotYet
        } else {
            Write::AtOnce
        };
        let packages = self.packages_of(step);
        self.work.push(Work {
            step: kept,
            packages,
            from_ms: at_ms,
            to_ms: None,
            ok: None,
            is_reverted: false,
            write,
        });
    }

    /// Records that a host gets its deferred settings, if a command changes it during a restart.
    fn write_deferred(&mut self, host: &str) {
        if !self.deferred.contains_key(host) {
            return;
        }
        let restarts = |place: &&usize| {
            let step = &self.work[**place].step;
            step.host == host && step.has(Effect::StopsEngine)
        };
        if let Some(&restart) = self.open.values().find(restarts) {
            for place in self.deferred.remove(host).unwrap_or_default() {
                self.work[place].write = Write::During(restart);
            }
        }
    }

    fn revert_settings(&mut self, host: &str) {
        let writes = |work: &&mut Work| {
            work.step.host == host && work.step.has(Effect::WritesEngineSettings)
        };
        if let Some(work) = self.work.iter_mut().rfind(writes) {
            work.is_reverted = true;
        }
    }

    /// Records the cleanup of a failed engine upgrade. Other cleanups undo only a part of their step.
    fn revert_upgrade(&mut self, phase: &str, host: &str) {
        let is_own = |work: &&mut Work| work.step.phase == phase && work.step.host == host;
        if let Some(work) = self.work.iter_mut().rfind(is_own)
            && work.ok == Some(false)
            && work.step.kind == StepKind::Upgrade
            && work.step.has(Effect::StopsEngine)
        {
            work.is_reverted = true;
            if let Some(change) = self.versions.get_mut(&(Component::Engine, host.to_owned()))
                && change.after.as_deref() == Some(NOT_RECORDED)
            {
                change.after.clone_from(&change.before);
            }
        }
    }

    fn end_step(&mut self, phase: &str, host: &str, ok: bool, at_ms: u64) {
        let place = self.open.remove(&(phase.to_owned(), host.to_owned()));
        let Some(work) = place.and_then(|place| self.work.get_mut(place)) else {
            return;
        };
        work.to_ms = Some(at_ms);
        work.ok = Some(ok);
        let predicted = std::mem::take(&mut work.step.predicts);
        if !ok {
            return;
        }
        // The step succeeded, so its predictions were verified as postconditions.
        let hosts: Vec<String> = disturbed(&work.step).map(str::to_owned).collect();
        for prediction in predicted.iter() {
            let Some(component) = predicted_component(&prediction.fact) else {
                continue;
            };
            for host in &hosts {
                let change = self.versions.entry((component, host.clone())).or_default();
                if change.after.as_deref() == Some(NOT_RECORDED) {
                    change.after = text_of(&prediction.to);
                }
            }
            // A restored MKE returns to all nodes, but only the step's host is queried again.
            if component == Component::Mke && work.step.has(Effect::RestoresMke) {
                let of_mke = self
                    .versions
                    .iter_mut()
                    .filter(|(key, _)| key.0 == component);
                for (_, change) in of_mke {
                    change.after = text_of(&prediction.to);
                }
            }
        }
    }

    fn record_fact(&mut self, host: &str, fact: &str, value: &Value, at_ms: u64) {
        let component = match fact {
            "engine" => Component::Engine,
            "mke" => Component::Mke,
            "msr" => Component::Msr,
            SETTINGS_REVERTED => return self.revert_settings(host),
            "patched" => {
                let names = value["installed"].as_array().into_iter().flatten();
                let names = names.filter_map(Value::as_str).map(str::to_owned);
                self.completed_packages
                    .insert(host.to_owned(), names.collect());
                return;
            }
            "manager" => return self.record_health(host, value, at_ms),
            _ => return,
        };
        let version = value.get("version").and_then(text_of);
        if component == Component::Mke {
            // The step names only the host that runs the uninstaller.
            for place in self.open.values() {
                let step = &mut self.work[*place].step;
                if step.has(Effect::RemovesMke) && disturbed(step).all(|known| known != host) {
                    step.also.push(host.to_owned());
                }
            }
        }
        let key = (component, host.to_owned());
        // A version that first appears after planning did not exist before the run.
        let before = version.clone().filter(|_| self.planned_ms.is_none());
        let change = self.versions.entry(key).or_insert_with(|| Change {
            before,
            after: None,
        });
        change.after = version;
    }

    /// Records a health check of a manager. A manager that has never been healthy is still being
    /// installed, so it does not count as down.
    fn record_health(&mut self, host: &str, value: &Value, at_ms: u64) {
        let status = value.as_str().unwrap_or_default();
        self.checks.push((at_ms, status == "well"));
        let mke = self.versions.get(&(Component::Mke, host.to_owned()));
        if mke.is_some_and(|change| change.before.is_some()) {
            self.managers.entry(host.to_owned()).or_insert(0);
        }
        let mut of_host = self.downtimes.iter_mut().rev();
        let open = of_host.find(|one| one.host == host && one.to_ms.is_none());
        if status == "well" {
            self.managers.entry(host.to_owned()).or_insert(at_ms);
            if let Some(open) = open {
                open.to_ms = Some(at_ms);
            }
            return;
        }
        if open.is_none() && self.managers.contains_key(host) {
            self.downtimes.push(Downtime {
                host: host.to_owned(),
                what: short(status),
                from_ms: at_ms,
                to_ms: None,
            });
        }
    }

    fn end_command(&mut self, id: u64, status: &str) {
        let Some(tail) = self.running.remove(&id) else {
            return;
        };
        let is_kept = self.tails.len() < MAX_TAILS || self.tails.contains_key(&tail.host);
        if status != "exit status 0" && !tail.lines.is_empty() && is_kept {
            self.tails.insert(tail.host.clone(), tail);
        }
    }

    fn warn(&mut self, host: Option<&str>, message: &str, hint: Option<&str>) {
        let is_same =
            |one: &&mut WarningGroup| one.message == message && one.hint.as_deref() == hint;
        let hosts = host.map(str::to_owned);
        if let Some(known) = self.warnings.iter_mut().find(is_same) {
            known.hosts.extend(hosts);
        } else if self.warnings.len() < MAX_WARNINGS {
            self.warnings.push(WarningGroup {
                message: message.to_owned(),
                hint: hint.map(str::to_owned),
                hosts: hosts.into_iter().collect(),
            });
        }
    }
}

/// Returns whether a step changes its host. Hooks, logins, backups and loading images do not.
fn changes(step: &PlannedStep) -> bool {
    step.kind != StepKind::Lookup
        && !matches!(
            Impact::of(step),
            Impact::None | Impact::Backup | Impact::Images
        )
}

/// Returns all hosts that a step disrupts.
pub(crate) fn disturbed(step: &PlannedStep) -> impl Iterator<Item = &str> {
    // Other targets have a name, too, such as a replica. The executing host stands for those.
    let of_node = [LossKind::Manager, LossKind::ManagerRole, LossKind::Worker];
    let is_node = step.losses.iter().any(|loss| of_node.contains(&loss.kind));
    let removed = step.node_name.as_deref().filter(|_| is_node);
    let hosts = step.affected_hosts();
    hosts.map(move |host| removed.filter(|_| host == step.host).unwrap_or(host))
}

/// Drops the bulky parts of a step. A change that is only a name, such as `drain`, is kept.
fn without_change(step: &PlannedStep) -> PlannedStep {
    PlannedStep {
        change: step.change.as_str().map_or(Value::Null, Value::from),
        predicts: Predictions::default(),
        effects: recorded_effects(step),
        ..step.clone()
    }
}

/// Returns the versions that a step predicts, omitting any that are known only after apply.
fn versions_of(step: &PlannedStep) -> Vec<Prediction> {
    let is_known_version =
        |one: &&Prediction| predicted_component(&one.fact).is_some() && one.to != KNOWN_AFTER_APPLY;
    step.predicts
        .iter()
        .filter(is_known_version)
        .cloned()
        .collect()
}

fn predicted_component(fact: &str) -> Option<Component> {
    match fact {
        "engine.version" => Some(Component::Engine),
        "mke.proxy_version" => Some(Component::Mke),
        "msr.version" => Some(Component::Msr),
        _ => None,
    }
}

fn text_of(value: &Value) -> Option<String> {
    value.as_str().map(short)
}

fn short(text: &str) -> String {
    fit(&printable(text), TAIL_COLUMNS).into_owned()
}
