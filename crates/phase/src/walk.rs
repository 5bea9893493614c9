//! Runs the list of phases on all hosts concurrently.
//!
//! In a joint phase ([`Scope::Together`]), the participants submit their states and wait. The last
//! one to arrive becomes the coordinator and executes the phase for all of them. All other hosts
//! wait for the phase to end. When the run stops, a joint phase that has not started ends
//! immediately, so that no host waits for a participant that will never arrive.

mod execute;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::context::Context;
use crate::course::Course;
use crate::domain::{Admission, Domain};
use crate::erased::{AnyPhase, AnyStep};
use crate::event::{Event, millis};
use crate::failure::Failure;
use crate::fold::{describe, down, hosts_are};
use crate::hosts::{Hosts, States};
use crate::limits::Permits;
use crate::permission::Permissions;
use crate::plan::{Plan, PlanReport};
use crate::rollout::{Entry, Rollout, Scope, Window};
use crate::roster::HostId;
use crate::step::{Disruption, Target};
use crate::stop::StopReason;

/// The result of running the phases on all hosts.
pub struct WalkResult<D: Domain> {
    /// The last known state of every host and of the cluster.
    pub hosts: Hosts<D>,
    /// The failures of the run, at most one per host.
    pub failures: Vec<Failure>,
    /// The hosts that were excluded, with the reason.
    pub excluded: Vec<(HostId, Failure)>,
}

/// Constraints on the execution of a plan.
pub struct Rules<'a> {
    /// The plan that was shown. Only its steps may run.
    pub shown: &'a PlanReport,
    /// Number of additional hosts that may be excluded.
    pub budget: usize,
    /// Whether a failed step removes the resources it created.
    pub clean_up: bool,
}

/// Runs the phases of `course` on all hosts.
pub async fn walk<D: Domain>(
    cx: &Context<D>,
    course: &Course<'_, D>,
    rules: &Rules<'_>,
    hosts: Hosts<D>,
) -> WalkResult<D> {
    // Hosts that were excluded before execution began never reach any phase.
    let absent: Vec<HostId> = cx
        .roster
        .ids()
        .filter(|id| hosts.get(*id).is_none())
        .collect();
    let ids = cx.roster.ids().map(|id| (cx.roster.name(id), id)).collect();
    let list = course.list();
    let walks = Walker {
        cx,
        course,
        list,
        rules,
        start: hosts.clone(),
        permissions: Mutex::new(Permissions::of(rules.shown)),
        hazardous: tokio::sync::Mutex::default(),
        running: tokio::sync::RwLock::default(),
        phase_states: list
            .iter()
            .map(|phase| PhaseState::new(hosts.states.len(), due(phase.id(), rules.shown, &ids)))
            .collect(),
        window: Window::new(&down(&cx.roster, &hosts), &absent),
        state: Mutex::new(State {
            cluster: Arc::clone(&hosts.cluster),
            known: hosts.states.clone(),
            failures: Vec::new(),
            excluded: Vec::new(),
            absent: absent.into_iter().collect(),
            budget: rules.budget,
        }),
    };
    let queue = |phase: &PhaseState<D>| {
        let tally = lock(&phase.tally);
        tally
            .due
            .keys()
            .copied()
            .filter(|host| hosts.get(*host).is_some())
            .collect()
    };
    walks
        .window
        .line_up(walks.phase_states.iter().map(queue).collect());
    walks.reorder();
    let mut running: FuturesUnordered<_> = hosts
        .ids()
        .map(|host| walks.one(host, hosts.only(&[host])))
        .collect();
    let mut hosts = Hosts {
        states: States::new(),
        ..hosts
    };
    while let Some(own) = running.next().await {
        hosts.states.extend(own.states);
    }
    drop(running);
    let state = walks
        .state
        .into_inner()
        .unwrap_or_else(PoisonError::into_inner);
    hosts.cluster = state.cluster;
    WalkResult {
        hosts,
        failures: state.failures,
        excluded: state.excluded,
    }
}

/// Returns the number of planned steps of a phase for each host.
fn due(phase: &str, shown: &PlanReport, ids: &BTreeMap<&str, HostId>) -> BTreeMap<HostId, usize> {
    let mut due = BTreeMap::new();
    for step in shown.steps.iter().filter(|step| step.phase == phase) {
        if let Some(host) = ids.get(step.host.as_str()) {
            *due.entry(*host).or_default() += 1;
        }
    }
    due
}

struct Walker<'a, D: Domain> {
    cx: &'a Context<D>,
    course: &'a Course<'a, D>,
    list: &'a [Box<dyn AnyPhase<D>>],
    rules: &'a Rules<'a>,
    /// The facts that the plan was based on.
    start: Hosts<D>,
    permissions: Mutex<Permissions<'a>>,
    /// Ensures that steps with witnesses run one at a time. Held from the safety check to the end
    /// of the step, because two such steps can be safe individually but unsafe together.
    hazardous: tokio::sync::Mutex<()>,
    /// Shared by the running steps, and held exclusively by a step that must run alone.
    running: tokio::sync::RwLock<()>,
    phase_states: Vec<PhaseState<D>>,
    window: Window,
    state: Mutex<State<D>>,
}

struct State<D: Domain> {
    cluster: Arc<D::Cluster>,
    /// The state of each host as of its last joint phase. The cluster facts are derived from these
    /// states, so that they do not depend on the relative speed of the hosts.
    known: States<D>,
    failures: Vec<Failure>,
    excluded: Vec<(HostId, Failure)>,
    absent: BTreeSet<HostId>,
    budget: usize,
}

/// The execution state of one phase.
struct PhaseState<D: Domain> {
    scope: OnceLock<Scope>,
    tally: Mutex<Tally>,
    together: Mutex<Together<D>>,
    changed: Notify,
}

/// The progress of a phase, from the first host entering it to the last host leaving it.
struct Tally {
    started: Option<Instant>,
    remaining_hosts: usize,
    skipped: Option<String>,
    failed: bool,
    /// Number of planned steps that each host has not completed yet.
    due: BTreeMap<HostId, usize>,
}

/// The barrier at which the participants of a joint phase wait.
struct Together<D: Domain> {
    arrived: States<D>,
    stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Waiting,
    Running,
    Over,
}

/// The next action of a host in a joint phase.
enum Turn<D: Domain> {
    /// Execute the phase for these hosts.
    Coordinate(States<D>),
    /// The phase has ended or will never start.
    Leave,
    /// Wait for the other participants, or for the phase to end.
    Wait,
}

impl<D: Domain> PhaseState<D> {
    fn new(hosts: usize, due: BTreeMap<HostId, usize>) -> Self {
        Self {
            scope: OnceLock::new(),
            tally: Mutex::new(Tally {
                started: None,
                remaining_hosts: hosts,
                skipped: None,
                failed: false,
                due,
            }),
            together: Mutex::new(Together {
                arrived: States::new(),
                stage: Stage::Waiting,
            }),
            changed: Notify::new(),
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Why a host stops before completing all phases.
enum EarlyExit {
    /// The run is stopping.
    Stopped,
    /// A step of this host failed.
    Failed(Box<Failure>),
}

/// Waits for [`Domain::admit`], unless the run stops first.
async fn admit<D: Domain>(
    cx: &Context<D>,
    sequence: &[AnyStep],
    hosts: &Hosts<D>,
) -> Result<Box<dyn Admission<D>>, EarlyExit> {
    tokio::select! {
        biased;
        admitted = D::admit(cx, sequence, hosts) => admitted.map_err(|failure| {
            let host = cx.roster.name(sequence[0].host);
            EarlyExit::Failed(Box::new(failure.on_host(host)))
        }),
        () = cx.stop.stopping() => Err(EarlyExit::Stopped),
    }
}

impl<D: Domain> Walker<'_, D> {
    /// Asks the domain which hosts go first.
    fn reorder(&self) {
        let first = self
            .start
            .ids()
            .filter(|host| D::goes_first(&self.start, *host));
        self.window.put_first(first);
    }

    /// Runs all phases for one host. `own` contains only that host.
    async fn one(&self, host: HostId, mut own: Hosts<D>) -> Hosts<D> {
        for (index, phase) in self.list.iter().enumerate() {
            self.window.reached(host, index);
            let cx = Context {
                phase: phase.id(),
                ..self.cx.clone()
            };
            // All earlier joint phases have ended, so every host would compute the same scope.
            let scope = self.phase_states[index]
                .scope
                .get_or_init(|| phase.scope(&cx.run, &lock(&self.state).cluster));
            let result = match scope {
                Scope::Together(participants) => {
                    let takes_part = participants.contains(&host);
                    self.run_joint_phase(&cx, index, participants, host, takes_part, &mut own)
                        .await
                }
                Scope::EachHost(rollout) if rollout.includes(host) => {
                    own.cluster = Arc::clone(&lock(&self.state).cluster);
                    self.run_phase(&cx, index, Some((host, rollout)), &mut own)
                        .await
                }
                Scope::EachHost(_) => Ok(()),
            };
            match result {
                Ok(()) => self.count(index, true),
                Err(left) => {
                    self.leave(index, host, left);
                    return own;
                }
            }
        }
        self.window.reached(host, self.list.len());
        own
    }

    /// Runs a joint phase from the perspective of one host.
    async fn run_joint_phase(
        &self,
        cx: &Context<D>,
        index: usize,
        participants: &[HostId],
        host: HostId,
        takes_part: bool,
        own: &mut Hosts<D>,
    ) -> Result<(), EarlyExit> {
        let phase_state = &self.phase_states[index];
        if takes_part {
            lock(&phase_state.together).arrived.append(&mut own.states);
        }
        let mut result = Ok(());
        loop {
            let changed = phase_state.changed.notified();
            match self.turn(cx, phase_state, participants, host, own) {
                Turn::Leave if result.is_ok() && cx.stop.is_stopping() => {
                    return Err(EarlyExit::Stopped);
                }
                Turn::Leave => return result,
                Turn::Coordinate(hosts) => result = self.coordinate(cx, index, hosts).await,
                Turn::Wait => {
                    let is_waiting = lock(&phase_state.together).stage == Stage::Waiting;
                    tokio::select! {
                        biased;
                        () = changed => {}
                        () = cx.stop.stopping(), if is_waiting => {}
                    }
                }
            }
        }
    }

    /// Determines the next action of a host in a joint phase. If the host leaves the phase, its
    /// state is moved back into `own`.
    fn turn(
        &self,
        cx: &Context<D>,
        phase_state: &PhaseState<D>,
        participants: &[HostId],
        host: HostId,
        own: &mut Hosts<D>,
    ) -> Turn<D> {
        let state = lock(&self.state);
        let mut together = lock(&phase_state.together);
        let stopping = cx.stop.is_stopping();
        let complete = participants
            .iter()
            .all(|one| together.arrived.contains_key(one) || state.absent.contains(one));
        match together.stage {
            Stage::Running => Turn::Wait,
            Stage::Waiting if complete && !stopping => {
                together.stage = Stage::Running;
                Turn::Coordinate(std::mem::take(&mut together.arrived))
            }
            Stage::Waiting if !stopping => Turn::Wait,
            Stage::Waiting | Stage::Over => {
                own.states.extend(together.arrived.remove_entry(&host));
                Turn::Leave
            }
        }
    }

    /// Executes a joint phase for its participants, then wakes the waiting hosts.
    async fn coordinate(
        &self,
        cx: &Context<D>,
        index: usize,
        states: States<D>,
    ) -> Result<(), EarlyExit> {
        let mut hosts = Hosts {
            run: Arc::clone(&cx.run),
            cluster: Arc::clone(&lock(&self.state).cluster),
            states,
        };
        let result = self.run_phase(cx, index, None, &mut hosts).await;
        // The phase may have repaired hosts that were down.
        for host in hosts.ids().filter(|host| !D::is_down(&hosts, *host)) {
            self.window.leave(host);
        }
        {
            let mut state = lock(&self.state);
            state.known.extend(hosts.states.clone());
            state.cluster = hosts.cluster;
        }
        if matches!(result, Err(EarlyExit::Failed(_))) {
            cx.stop.gracefully(StopReason::Failed);
        }
        let phase_state = &self.phase_states[index];
        {
            let mut together = lock(&phase_state.together);
            together.arrived = hosts.states;
            together.stage = Stage::Over;
        }
        phase_state.changed.notify_waiters();
        result
    }

    /// Plans and executes a phase, either for one host of a rollout or for a joint phase.
    ///
    /// A host in a rollout holds its slot from its first step to its last, and a graceful stop does
    /// not interrupt that sequence. A drained worker is therefore returned to service even if the
    /// run is stopping.
    async fn run_phase(
        &self,
        cx: &Context<D>,
        index: usize,
        alone: Option<(HostId, &Rollout)>,
        hosts: &mut Hosts<D>,
    ) -> Result<(), EarlyExit> {
        if cx.stop.is_stopping() {
            return Err(EarlyExit::Stopped);
        }
        let phase = &*self.list[index];
        let steps = match self.course.plan(phase, hosts) {
            Plan::Skip(reason) => {
                self.skipped(index, reason);
                return Ok(());
            }
            Plan::Steps(steps) => self.permitted(phase.id(), steps, hosts)?,
        };
        if steps.is_empty() {
            self.skipped(index, "the plan has no step for it".to_owned());
            return Ok(());
        }
        let _permits = match alone {
            Some((host, rollout)) => Some(self.enter(cx, index, host, rollout).await?),
            None => None,
        };
        let continues =
            |last: &AnyStep, next: &AnyStep| next.target == Target::Host && last.host == next.host;
        for sequence in steps.chunk_by(continues) {
            if alone.is_none() && cx.stop.is_stopping() {
                return Err(EarlyExit::Stopped);
            }
            let mut admission = admit(cx, sequence, hosts).await?;
            let mut previous = None;
            for step in sequence {
                let result = self
                    .execute(cx, index, step, previous, &mut *admission, hosts)
                    .await;
                if alone.is_none() {
                    let mut known = lock(&self.state).known.clone();
                    known.extend(hosts.states.clone());
                    hosts.cluster = Arc::new(D::summarise(&hosts.run, &known));
                }
                result?;
                previous = Some(step);
            }
            if let Some(next) = admission.successor() {
                self.window.put_first([next]);
            }
        }
        if let Some((host, rollout)) = alone {
            // The repair of one host can reveal that another needs it, too.
            if rollout.max_unavailable.is_some() && self.window.is_first(host) {
                self.reorder();
            }
            // With `max_unavailable` set, the last step has already waited for the host to recover.
            let is_up = || !D::is_down(hosts, host);
            if rollout.max_unavailable.is_some() || is_up() {
                self.window.leave(host);
            }
        }
        Ok(())
    }

    /// Waits until a host of a rollout may be changed.
    async fn enter(
        &self,
        cx: &Context<D>,
        index: usize,
        host: HostId,
        rollout: &Rollout,
    ) -> Result<Permits, EarlyExit> {
        if let Some(most) = rollout.window(cx.roster.len()) {
            match self
                .window
                .enter(host, index, rollout, most, &cx.stop)
                .await
            {
                Entry::Open => {}
                Entry::Stopped => return Err(EarlyExit::Stopped),
                Entry::Full(down) => {
                    let message = format!(
                        "not changed: {} unavailable, and at most {most} may be at the same time",
                        hosts_are(down)
                    );
                    let hint = "bring them back, then run again";
                    return Err(EarlyExit::Failed(Box::new(
                        Failure::new(message)
                            .with_id(crate::safety::SAFETY_RULE)
                            .hint(hint),
                    )));
                }
            }
        }
        let permits = cx.limits.enter(rollout.class, &cx.stop).await;
        permits.ok_or(EarlyExit::Stopped)
    }

    /// Returns the steps that the displayed plan permits. Optional steps that are missing from the
    /// plan are skipped. Any other unplanned step is an error.
    fn permitted(
        &self,
        phase: &str,
        steps: Vec<AnyStep>,
        hosts: &Hosts<D>,
    ) -> Result<Vec<AnyStep>, EarlyExit> {
        let mut permitted = Vec::new();
        for step in steps {
            let host = self.cx.roster.name(step.host);
            let described = describe(phase, &self.cx.roster, &step);
            let mut permissions = lock(&self.permissions);
            let is_optional = step.is_incidental
                || step.kind == crate::StepKind::Record
                || step.disruption == Disruption::None;
            let failure = if hosts.get(step.host).is_none() {
                Failure::new("a step was planned for a host that is not part of this run")
            } else if permissions.take(&described) {
                permitted.push(step);
                continue;
            } else if is_optional && !permissions.expects(&described) {
                continue;
            } else {
                Failure::new(format!(
                    "refusing to {}: the displayed plan did not announce this step ({})",
                    step.change.what, step.why
                ))
                .hint(format!(
                    "the cluster has changed since the plan was made: run `{}` to see what is left",
                    D::plan_command(&self.cx.run)
                ))
            };
            return Err(EarlyExit::Failed(Box::new(failure.on_host(host))));
        }
        Ok(permitted)
    }

    fn skipped(&self, index: usize, reason: String) {
        lock(&self.phase_states[index].tally)
            .skipped
            .get_or_insert(reason);
    }

    /// Records that a host has completed or abandoned a phase. The phase ends with the last host.
    fn count(&self, index: usize, ok: bool) {
        let phase = self.list[index].id();
        let mut tally = lock(&self.phase_states[index].tally);
        tally.remaining_hosts = tally.remaining_hosts.saturating_sub(1);
        tally.failed |= !ok;
        if tally.remaining_hosts > 0 {
            return;
        }
        if let Some(started) = tally.started {
            self.cx.emit(Event::PhaseFinished {
                phase: phase.to_owned(),
                ok: !tally.failed,
                duration_ms: millis(started.elapsed()),
            });
        } else if let Some(reason) = tally.skipped.clone().filter(|_| !tally.failed) {
            self.cx.emit(Event::PhaseSkipped {
                phase: phase.to_owned(),
                reason,
            });
        }
    }

    /// Returns whether a host has uncompleted planned steps in a phase. If it has none, the phase
    /// can succeed without the host.
    fn has_pending_steps(&self, index: usize, host: HostId) -> bool {
        let tally = lock(&self.phase_states[index].tally);
        tally.due.get(&host).is_some_and(|due| *due > 0)
    }

    /// Removes a host from the run. A failed host is excluded if the budget allows it; otherwise
    /// the run stops.
    fn leave(&self, index: usize, host: HostId, left: EarlyExit) {
        let has_failed = matches!(left, EarlyExit::Failed(_));
        if let EarlyExit::Failed(failure) = left {
            match failure.excludes_host {
                // The host is still in service.
                true => self.window.skip(host),
                false => self.window.lose(host, failure.unreachable),
            }
            let name = self.cx.roster.name(host);
            let failure = failure.on_host(name).in_phase(self.list[index].id());
            let mut state = lock(&self.state);
            let is_excluded = (failure.excludes_host || state.budget > 0)
                && !failure.stops_run
                && failure.host.as_deref() == Some(name)
                && D::may_be_excluded(&self.cx.run, host);
            if is_excluded {
                state.budget -= usize::from(!failure.excludes_host);
                self.cx.emit(Event::Excluded {
                    host: name.to_owned(),
                    failure: failure.clone(),
                });
                state.excluded.push((host, failure));
            } else {
                self.cx.stop.gracefully(StopReason::Failed);
                self.cx.emit(Event::Failed {
                    failure: failure.clone(),
                });
                state.failures.push(failure);
            }
        }
        lock(&self.state).absent.insert(host);
        self.count(index, !has_failed && !self.has_pending_steps(index, host));
        for later in index + 1..self.list.len() {
            self.count(later, !self.has_pending_steps(later, host));
        }
        // Wake the joint phases that wait for this host. Each then starts without the host, or ends.
        for phase_state in &self.phase_states {
            phase_state.changed.notify_waiters();
        }
    }
}
