//! Takes all hosts through the list of phases, each at its own pace.
//!
//! The participants of a phase that is carried out together hand in their states and wait; the last one
//! to arrive coordinates: it carries the phase out for all of them. Other hosts wait for the end. When
//! the run stops, a phase that has not begun ends at once, so that no host waits for one that will
//! never come.

mod execute;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::context::Context;
use crate::course::Course;
use crate::domain::Domain;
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

/// What the walk of all hosts led to.
pub struct Walked<D: Domain> {
    /// What was last known of every host, and of the cluster.
    pub hosts: Hosts<D>,
    /// Why the run failed: one failure a host.
    pub failures: Vec<Failure>,
    /// The hosts that were excluded, with the reason.
    pub excluded: Vec<(HostId, Failure)>,
}

/// What a walk is held to.
pub struct Rules<'a> {
    /// The plan that was shown: no other step runs.
    pub shown: &'a PlanReport,
    /// How many more hosts may be excluded.
    pub budget: usize,
    /// Whether a failed phase removes what it made.
    pub clean_up: bool,
}

/// Walks all hosts through the phases of `course`.
pub async fn walk<D: Domain>(
    cx: &Context<D>,
    course: &Course<'_, D>,
    rules: &Rules<'_>,
    hosts: Hosts<D>,
) -> Walked<D> {
    // Hosts that were excluded before the walk never come to a phase.
    let absent: Vec<HostId> = cx
        .roster
        .ids()
        .filter(|id| hosts.get(*id).is_none())
        .collect();
    let ids = cx.roster.ids().map(|id| (cx.roster.name(id), id)).collect();
    let list = course.list();
    let walks = Walks {
        cx,
        course,
        list,
        rules,
        start: hosts.clone(),
        permissions: Mutex::new(Permissions::of(rules.shown)),
        hazardous: tokio::sync::Mutex::default(),
        places: list
            .iter()
            .map(|phase| Place::new(hosts.states.len(), due(phase.id(), rules.shown, &ids)))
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
    Walked {
        hosts,
        failures: state.failures,
        excluded: state.excluded,
    }
}

/// Returns how many steps of a phase were shown for each host.
fn due(phase: &str, shown: &PlanReport, ids: &BTreeMap<&str, HostId>) -> BTreeMap<HostId, usize> {
    let mut due = BTreeMap::new();
    for step in shown.steps.iter().filter(|step| step.phase == phase) {
        if let Some(host) = ids.get(step.host.as_str()) {
            *due.entry(*host).or_default() += 1;
        }
    }
    due
}

struct Walks<'a, D: Domain> {
    cx: &'a Context<D>,
    course: &'a Course<'a, D>,
    list: &'a [Box<dyn AnyPhase<D>>],
    rules: &'a Rules<'a>,
    /// The facts that the plan was made from.
    start: Hosts<D>,
    permissions: Mutex<Permissions<'a>>,
    /// Held from the safety check of a step with witnesses to its end: two such steps may each be safe alone.
    hazardous: tokio::sync::Mutex<()>,
    places: Vec<Place<D>>,
    window: Window,
    state: Mutex<State<D>>,
}

struct State<D: Domain> {
    cluster: Arc<D::Cluster>,
    /// Every host as it was when it last took part in a phase with others: what the cluster is
    /// derived from, so that it does not depend on how fast hosts are.
    known: States<D>,
    failures: Vec<Failure>,
    excluded: Vec<(HostId, Failure)>,
    absent: BTreeSet<HostId>,
    budget: usize,
}

/// One entry of the list during the walk.
struct Place<D: Domain> {
    scope: OnceLock<Scope>,
    tally: Mutex<Tally>,
    together: Mutex<Together<D>>,
    changed: Notify,
}

/// Who has been where: a phase starts with its first host and finishes with its last.
struct Tally {
    started: Option<Instant>,
    to_come: usize,
    skipped: Option<String>,
    failed: bool,
    /// How many steps of each host were shown and are not done.
    due: BTreeMap<HostId, usize>,
}

/// The hosts of a phase that wait for each other.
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

/// What a host does next in a phase of several hosts.
enum Turn<D: Domain> {
    /// Carry the phase out for these hosts.
    Coordinate(States<D>),
    /// The phase is over, or will never begin.
    Leave,
    /// Wait for the others, or for the end.
    Wait,
}

impl<D: Domain> Place<D> {
    fn new(hosts: usize, due: BTreeMap<HostId, usize>) -> Self {
        Self {
            scope: OnceLock::new(),
            tally: Mutex::new(Tally {
                started: None,
                to_come: hosts,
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

/// Why a host leaves the list before its end.
enum Left {
    /// The run is stopping.
    Stopped,
    /// A step of this host failed.
    Failed(Box<Failure>),
}

impl<D: Domain> Walks<'_, D> {
    /// Takes one host through the list; `own` holds this host alone.
    async fn one(&self, host: HostId, mut own: Hosts<D>) -> Hosts<D> {
        for (index, phase) in self.list.iter().enumerate() {
            self.window.reached(host, index);
            let cx = Context {
                phase: phase.id(),
                ..self.cx.clone()
            };
            // All earlier phases of several hosts are over by now: every host works out the same.
            let scope = self.places[index]
                .scope
                .get_or_init(|| phase.scope(&cx.shared, &lock(&self.state).cluster));
            let result = match scope {
                Scope::Together(participants) => {
                    let takes_part = participants.contains(&host);
                    self.attend(&cx, index, participants, host, takes_part, &mut own)
                        .await
                }
                Scope::EachHost(rollout) if rollout.includes(host) => {
                    own.cluster = Arc::clone(&lock(&self.state).cluster);
                    self.carry_out(&cx, index, Some((host, rollout)), &mut own)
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

    /// Takes one host through a phase of several hosts.
    async fn attend(
        &self,
        cx: &Context<D>,
        index: usize,
        participants: &[HostId],
        host: HostId,
        takes_part: bool,
        own: &mut Hosts<D>,
    ) -> Result<(), Left> {
        let place = &self.places[index];
        if takes_part {
            lock(&place.together).arrived.append(&mut own.states);
        }
        let mut result = Ok(());
        loop {
            let changed = place.changed.notified();
            match self.turn(cx, place, participants, host, own) {
                Turn::Leave if result.is_ok() && cx.stop.is_stopping() => {
                    return Err(Left::Stopped);
                }
                Turn::Leave => return result,
                Turn::Coordinate(hosts) => result = self.coordinate(cx, index, hosts).await,
                Turn::Wait => {
                    let is_waiting = lock(&place.together).stage == Stage::Waiting;
                    tokio::select! {
                        biased;
                        () = changed => {}
                        () = cx.stop.stopping(), if is_waiting => {}
                    }
                }
            }
        }
    }

    /// Decides what a host does next in a phase of several hosts; takes its state back when it leaves.
    fn turn(
        &self,
        cx: &Context<D>,
        place: &Place<D>,
        participants: &[HostId],
        host: HostId,
        own: &mut Hosts<D>,
    ) -> Turn<D> {
        let state = lock(&self.state);
        let mut together = lock(&place.together);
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

    /// Carries a phase out for the hosts that have gathered, and lets them go on.
    async fn coordinate(
        &self,
        cx: &Context<D>,
        index: usize,
        states: States<D>,
    ) -> Result<(), Left> {
        let mut hosts = Hosts {
            shared: Arc::clone(&cx.shared),
            cluster: Arc::clone(&lock(&self.state).cluster),
            states,
        };
        let result = self.carry_out(cx, index, None, &mut hosts).await;
        {
            let mut state = lock(&self.state);
            state.known.extend(hosts.states.clone());
            state.cluster = hosts.cluster;
        }
        if matches!(result, Err(Left::Failed(_))) {
            cx.stop.gracefully(StopReason::Failed);
        }
        let place = &self.places[index];
        {
            let mut together = lock(&place.together);
            together.arrived = hosts.states;
            together.stage = Stage::Over;
        }
        place.changed.notify_waiters();
        result
    }

    /// Plans a phase and carries its steps out, for one host of a rollout or for several together.
    ///
    /// A host of a rollout holds its place from its first step to its last, and is not left in
    /// between: a worker that was drained comes back also where the run is stopping.
    async fn carry_out(
        &self,
        cx: &Context<D>,
        index: usize,
        alone: Option<(HostId, &Rollout)>,
        hosts: &mut Hosts<D>,
    ) -> Result<(), Left> {
        if cx.stop.is_stopping() {
            return Err(Left::Stopped);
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
        let mut previous: Option<&AnyStep> = None;
        for step in &steps {
            let continued = previous
                .filter(|previous| step.target == Target::Host && previous.host == step.host);
            if alone.is_none() && continued.is_none() && cx.stop.is_stopping() {
                return Err(Left::Stopped);
            }
            let result = self.execute(cx, index, step, continued, hosts).await;
            if alone.is_none() {
                let mut known = lock(&self.state).known.clone();
                known.extend(hosts.states.clone());
                hosts.cluster = Arc::new(D::summarise(&hosts.shared, &known));
            }
            result?;
            previous = Some(step);
        }
        if let Some((host, rollout)) = alone {
            // Where hosts have places, the last step waits until the host does its work again.
            let is_up = || !D::is_down(&hosts.cluster, &hosts[host].facts);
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
    ) -> Result<Permits, Left> {
        if let Some(most) = rollout.window(cx.roster.len()) {
            match self
                .window
                .enter(host, index, rollout, most, &cx.stop)
                .await
            {
                Entry::Open => {}
                Entry::Stopped => return Err(Left::Stopped),
                Entry::Full(down) => {
                    let message = format!(
                        "not changed: {} unavailable, and at most {most} may be at the same time",
                        hosts_are(down)
                    );
                    let hint = "bring them back, then run again";
                    return Err(Left::Failed(Box::new(Failure::new(message).hint(hint))));
                }
            }
        }
        let permits = cx.limits.enter(rollout.class, &cx.stop).await;
        permits.ok_or(Left::Stopped)
    }

    /// Returns the steps that the plan showed. Any other step stops the run, except an optional one that the plan
    /// does not have at all: that is left out.
    fn permitted(
        &self,
        phase: &str,
        steps: Vec<AnyStep>,
        hosts: &Hosts<D>,
    ) -> Result<Vec<AnyStep>, Left> {
        let mut permitted = Vec::new();
        for step in steps {
            let host = self.cx.roster.name(step.host);
            let described = describe(phase, &self.cx.roster, &step);
            let mut permissions = lock(&self.permissions);
            let is_optional = step.is_incidental || step.disruption == Disruption::None;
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
                .hint("the cluster has changed since the plan was made: run `launchpad plan` to see what is left")
            };
            return Err(Left::Failed(Box::new(failure.on_host(host))));
        }
        Ok(permitted)
    }

    fn skipped(&self, index: usize, reason: String) {
        lock(&self.places[index].tally)
            .skipped
            .get_or_insert(reason);
    }

    /// Counts one host through a phase, or out of it.
    fn count(&self, index: usize, ok: bool) {
        let phase = self.list[index].id();
        let mut tally = lock(&self.places[index].tally);
        tally.to_come = tally.to_come.saturating_sub(1);
        tally.failed |= !ok;
        if tally.to_come > 0 {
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

    /// Returns whether a phase has steps of a host that were not done, by the plan that was shown. Without,
    /// nothing is missing there if the host never comes.
    fn lacks_work(&self, index: usize, host: HostId) -> bool {
        let tally = lock(&self.places[index].tally);
        tally.due.get(&host).is_some_and(|due| *due > 0)
    }

    /// Takes a host off the list: excluded if the budget allows it, else the run stops.
    fn leave(&self, index: usize, host: HostId, left: Left) {
        let has_failed = matches!(left, Left::Failed(_));
        if let Left::Failed(failure) = left {
            match failure.spares_others {
                // It does its work as before.
                true => self.window.leave(host),
                false => self.window.lose(host, failure.unreachable),
            }
            let name = self.cx.roster.name(host);
            let failure = failure.on_host(name).in_phase(self.list[index].id());
            let mut state = lock(&self.state);
            let is_excluded = (failure.spares_others || state.budget > 0)
                && !failure.stops_run
                && failure.host.as_deref() == Some(name)
                && D::may_be_excluded(&self.cx.shared, host);
            if is_excluded {
                state.budget -= usize::from(!failure.spares_others);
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
        self.count(index, !has_failed && !self.lacks_work(index, host));
        for later in index + 1..self.list.len() {
            self.count(later, !self.lacks_work(later, host));
        }
        // Phases that waited for this host look again: they begin without it, or end.
        for place in &self.places {
            place.changed.notify_waiters();
        }
    }
}
