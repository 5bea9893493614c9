//! Waits until what a host was running before its downtime is available again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use config::DrainPolicy;
use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::census::{Census, Kind, Place, Workload};
use super::containers::{self, Container, Record};
use super::observer::{Sources, Watch};
use super::shortfall::{self, Shortfall};
use super::stability::{Progress, SETTLE_TIME, Stability};
use super::tracker::EntryOutcome;
use super::{DIAGNOSE, READ_TIMEOUT, Workloads, list, lock, pods, warn_unknown};
use crate::check_id::CheckId;
use crate::drain::kubernetes::Kubernetes;
use crate::drain::summarise;
use crate::run::{Hosts, MkeDomain};

/// The failures that the drain policy `skip` has put off until the end of the run, for workloads
/// that only their host can check.
#[derive(Default)]
struct Deferred(Mutex<Option<Failure>>);

/// When each ready task was first seen, by the ids of its service and of the task.
type Tasks = BTreeMap<String, BTreeMap<String, Instant>>;

/// What one host waits for.
struct Wait<'a> {
    cx: &'a Context<MkeDomain>,
    workloads: &'a Workloads,
    host: HostId,
    place: Place,
    /// What this run has stopped on the node.
    stopped: Census,
    /// What earlier runs have stopped there.
    inherited: Census,
    /// `None` if this run has taken the node down.
    resumed: Option<&'a Resumed>,
    record: Record,
    sources: &'a Sources,
}

/// The downtime of an earlier run.
pub(super) struct Resumed {
    pub(super) node: String,
    /// The name of the node, with its state if it cannot run workloads.
    pub(super) name: String,
    /// Whether another node goes down after the wait. An unknown state is then a failure.
    pub(super) holds_node_back: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    /// The workloads are back, or the run may continue without them.
    Finished,
    /// The run is stopping.
    CutShort,
}

/// Waits for the workloads of a node, and applies the drain policy to those that do not return.
pub(super) async fn enforce(
    cx: &Context<MkeDomain>,
    host: HostId,
    node: &str,
    sources: &Sources,
) -> Result<Ending, Failure> {
    let workloads = &*cx.run.cache::<Workloads>();
    let wait = {
        let tracker = workloads.tracker();
        Wait {
            cx,
            workloads,
            host,
            place: tracker.place(node),
            stopped: tracker.awaited_by(node),
            inherited: tracker.inherited(node),
            resumed: None,
            record: Record::of(&cx.run, host),
            sources,
        }
    };
    let result = wait.run().await;
    workloads.tracker().end_wait(node);
    result
}

/// Like [`enforce`], for workloads that an earlier run has stopped.
pub(super) async fn resume(
    cx: &Context<MkeDomain>,
    host: HostId,
    resumed: &Resumed,
    sources: &Sources,
    inherited: Census,
) -> Result<(), Failure> {
    let workloads = &*cx.run.cache::<Workloads>();
    let place = workloads.tracker().place(&resumed.node);
    let wait = Wait {
        cx,
        workloads,
        host,
        place,
        stopped: Census::new(),
        inherited,
        resumed: Some(resumed),
        record: Record::default(),
        sources,
    };
    match wait.run().await? {
        Ending::Finished => Ok(()),
        Ending::CutShort => Err(cut_short()),
    }
}

pub(super) fn cut_short() -> Failure {
    Failure::new("the run is stopping, and the workloads are not back yet")
        .hint("the next `apply` or `roll` waits for them")
        .excluding_host()
}

impl Wait<'_> {
    async fn run(mut self) -> Result<Ending, Failure> {
        // The caller has warned of the orchestrators that it cannot read.
        for (id, workload) in self.all() {
            if !self.sources.cover(&workload) {
                self.end(&id, EntryOutcome::Kept);
            }
        }
        let all = self.all();
        if all.is_empty() && !self.record.covers_any() {
            return Ok(Ending::Finished);
        }
        let watch = self.workloads.observer.watch(&self.sources.of(&all), &all);
        self.wait(&watch).await
    }

    /// Returns the awaited workloads, as they were before they first lost a replica.
    fn all(&self) -> Census {
        let all = self.stopped.iter().chain(&self.inherited);
        all.map(|(id, one)| (id.clone(), one.clone())).collect()
    }

    fn end(&mut self, id: &str, outcome: EntryOutcome) {
        self.stopped.remove(id);
        self.inherited.remove(id);
        self.workloads
            .tracker()
            .end_entry(&self.place.swarm_id, id, outcome);
    }

    fn end_all(&mut self, outcome: EntryOutcome) -> Ending {
        self.all().keys().for_each(|id| self.end(id, outcome));
        Ending::Finished
    }

    /// Lets the end of the run name the `selected` workloads, if they are still down then.
    fn report_at_end(&self, selected: impl Fn(&str) -> bool) {
        for (id, before) in self.all().into_iter().filter(|(id, _)| selected(id)) {
            self.workloads
                .tracker()
                .reported_at_end
                .entry(id)
                .or_insert(before);
        }
    }

    async fn wait(&mut self, watch: &Watch<'_>) -> Result<Ending, Failure> {
        let (cx, timeout) = (self.cx, self.cx.run.drain_timeout());
        let (stability, start) = (Mutex::new(Stability::new(timeout)), Instant::now());
        let tasks = Mutex::default();
        let poll = || async {
            let found = self.poll(watch, &tasks).await;
            let progress = match &found {
                Ok(all) if all.is_empty() => Progress::Returned,
                Ok(all) if all.iter().any(|one| one.is_final) => Progress::GivenUp,
                Ok(_) | Err(_) => Progress::Waiting,
            };
            let is_final = lock(&stability).observe(start.elapsed(), progress);
            Ok(match found {
                _ if is_final => Polled::Done(Some((progress, found?))),
                Ok(all) if all.is_empty() => Polled::NotYet("all are ready".to_owned()),
                _ if cx.stop.is_stopping() => Polled::Done(None),
                Ok(all) => Polled::NotYet(summarise(&Vec::from_iter(
                    all.into_iter().map(|one| one.text),
                ))),
                Err(failure) => Polled::failed(failure),
            })
        };
        let subject = self.resumed.map_or("workloads".to_owned(), |resumed| {
            format!(
                "workloads that an earlier run has stopped on {}",
                resumed.name
            )
        });
        let what = format!("the {subject} to return");
        // `Stability` applies the timeout. This deadline only ends a query that hangs.
        let polling = Polling::until(timeout.saturating_add(READ_TIMEOUT));
        match cx.wait_until(self.host, &what, polling, poll).await {
            Ok(Some((Progress::Returned, _))) => {}
            Ok(Some((Progress::GivenUp, mut late))) => {
                late.retain(|one| one.is_final);
                let title = format!("{subject} will not return by themselves");
                self.give_up(shortfall::failure(&title, &late), &late)?;
                // The others must still return before the next host goes down.
                return Box::pin(self.wait(watch)).await;
            }
            Ok(None) => {
                self.report_at_end(|_| true);
                return Ok(Ending::CutShort);
            }
            Err(failure) => {
                match self.resumed {
                    Some(resumed) if !resumed.holds_node_back => {
                        warn_unknown(cx, Some(self.host), "workloads", &failure)
                    }
                    _ => self.give_up(
                        CheckId::WorkloadDown.failure(failure.or_hint(DIAGNOSE)),
                        &[],
                    )?,
                }
                return Ok(self.end_all(EntryOutcome::Kept));
            }
            Ok(Some((Progress::Waiting, late))) => {
                let title = format!("{subject} have not returned after {} s", timeout.as_secs());
                self.give_up(shortfall::failure(&title, &late), &late)?;
            }
        }
        Ok(self.end_all(EntryOutcome::Closed))
    }

    /// Starts the containers that the engine has left stopped, and returns what is still missing.
    /// `tasks` has the ready tasks of each service at the previous poll.
    async fn poll(
        &self,
        watch: &Watch<'_>,
        tasks: &Mutex<Tasks>,
    ) -> Result<Vec<Shortfall>, Failure> {
        let (cx, place) = (self.cx, &self.place);
        let mut down = Vec::new();
        if !self.record.is_empty() {
            down = containers::list(cx, self.host).await?;
        }
        let ended = self.record.ended(&down);
        for task in self.record.undisturbed_tasks(&down) {
            self.workloads.tracker().stopped_tasks.remove(task);
        }
        down.retain(|one| self.record.misses(one) && !one.is_of_msr());
        let refusal = containers::start(cx, self.host, &down).await.err();
        down.retain(|one| !cx.run.ignores_workload(&one.name));
        let daemons = self.daemons().await?;
        let survey = watch.next(cx).await?;
        let mut tracker = self.workloads.tracker();
        let stopped = self
            .stopped
            .keys()
            .filter(|id| tracker.awaited.contains_key(*id));
        let awaited = BTreeSet::from_iter(stopped.chain(self.inherited.keys())).into_iter();
        // A workload that is not listed was removed.
        let awaited = Vec::from_iter(
            awaited.filter_map(|id| Some((id, survey.get(id).or(daemons.get(id))?))),
        );
        let is_stale = |one: &Workload| one.replicas_on(place).iter().any(|id| ended.contains(id));
        if let Some((_, stale)) = awaited.iter().find(|(_, one)| is_stale(one)) {
            return Err(Failure::new(format!(
                "the node has not reported that it has stopped {stale}"
            )));
        }
        if self.resumed.is_none() {
            tracker.mark_back(&place.swarm_id);
        }
        let of_workload = |(id, now): (&String, &Workload)| {
            let inherited = self.inherited.get(id);
            let required = match inherited {
                Some(before) => tracker.required_by_record(&place.swarm_id, id, before, now),
                None => tracker.required(id, now),
            };
            // With a short restart delay, each poll can see another task of a crash loop as ready.
            let has_lost_task =
                now.is_service() && lost_new_task(lock(tasks).entry(id.clone()).or_default(), now);
            let shortfall = match now.is_per_node() {
                true => Shortfall::of_node(&tracker, id, now, place, &survey.services),
                false => Shortfall::of_total(&tracker, id, now, required),
            };
            let mut shortfall = shortfall
                .or_else(|| has_lost_task.then(|| Shortfall::of_unstable(&tracker, id, now)))?;
            // What an earlier run has stopped was not "already down".
            shortfall.is_as_planned &= inherited.is_none();
            Some(shortfall)
        };
        let of_container =
            |one: &Container| Shortfall::of_container(&cx.run, self.host, one, refusal.as_ref());
        Ok(awaited
            .into_iter()
            .filter_map(of_workload)
            .chain(down.iter().map(of_container))
            .collect())
    }

    /// Returns the workloads on the node, if it had the pod of a DaemonSet.
    async fn daemons(&self) -> Result<Census, Failure> {
        let is_needed = self
            .stopped
            .values()
            .chain(self.inherited.values())
            .any(|one| one.kind == Kind::DaemonSet);
        match (&self.sources.kubernetes, &self.place.kubernetes_name) {
            (Some(kubernetes), Some(name)) if is_needed => pods::on_node(kubernetes, name).await,
            _ => Ok(Census::new()),
        }
    }

    /// Stops the run for workloads that are `late`, unless it may continue without them. `late` is
    /// empty if their state is unknown.
    fn give_up(&mut self, failure: Failure, late: &[Shortfall]) -> Result<(), Failure> {
        let (cx, all) = (self.cx, self.all());
        let is_late = |id: &str| late.iter().any(|one| one.id == id);
        let is_excused = !late.is_empty() && late.iter().all(|one| one.is_as_planned);
        let is_skipped = cx
            .run
            .inputs
            .skipped_checks
            .iter()
            .flatten()
            .any(|id| id == CheckId::WorkloadDown.as_str());
        let (consequence, outcome) = match cx.run.drain_policy() {
            _ if is_excused || is_skipped || !cx.run.protects_workloads() => {
                ("continuing", EntryOutcome::Closed)
            }
            DrainPolicy::Force => ("continuing", EntryOutcome::Closed),
            DrainPolicy::Stop => {
                self.report_at_end(|id| !late.is_empty() && !is_late(id));
                let failure = shortfall::offer_override(failure, late);
                return cx.enforce(self.host, failure.stopping_run());
            }
            DrainPolicy::Skip => {
                let is_surveyed = |one: &Shortfall| {
                    all.get(&one.id)
                        .is_some_and(|awaited| awaited.kind != Kind::DaemonSet)
                };
                if late.is_empty() || !late.iter().all(is_surveyed) {
                    *lock(&cx.run.cache::<Deferred>().0) =
                        Some(failure.clone().on_host(cx.run.name(self.host)));
                }
                self.workloads.tracker().failed.extend(
                    late.iter()
                        .filter(|one| !one.is_as_planned)
                        .map(|one| one.id.clone()),
                );
                (
                    "nodes with their remaining replicas are not changed",
                    EntryOutcome::Kept,
                )
            }
        };
        self.report_at_end(is_late);
        for one in late {
            self.workloads.tracker().stop_awaiting(&one.id);
            self.end(
                &one.id,
                if one.is_as_planned {
                    EntryOutcome::Closed
                } else {
                    outcome
                },
            );
        }
        let message = format!("{failure}; {consequence}");
        cx.warn_of(
            CheckId::WorkloadDown.as_str(),
            Some(self.host),
            message,
            failure.hint.as_deref(),
        );
        Ok(())
    }
}

/// Updates the ready tasks of a service. Returns whether one has ended soon after it was first seen.
fn lost_new_task(seen: &mut BTreeMap<String, Instant>, now: &Workload) -> bool {
    let mut lost = std::mem::take(seen);
    for task in now.ready.values().flatten() {
        seen.insert(task.clone(), lost.remove(task).unwrap_or_else(Instant::now));
    }
    lost.values().any(|since| since.elapsed() < SETTLE_TIME * 2)
}

/// Names the workloads that the run has not waited for, if they are still down.
///
/// # Errors
///
/// Fails if neither the plan nor an override excuses one of them.
pub(crate) async fn conclude(cx: &Context<MkeDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let workloads = cx.run.cache::<Workloads>();
    let before = workloads.tracker().reported_at_end.clone();
    let found = tokio::time::timeout(READ_TIMEOUT, still_down(cx, hosts, &before)).await;
    let tracker = workloads.tracker();
    let (failure, ids) = match found.unwrap_or_else(|elapsed| Err(Failure::of(&elapsed))) {
        Ok(down) => (
            shortfall::failure("still down after the run", &down),
            Vec::from_iter(down.into_iter().map(|one| one.id)),
        ),
        Err(cause) => {
            let message = format!("{} may still be down: {cause}", list(before.values(), ", "));
            (
                CheckId::WorkloadDown.failure(Failure::new(message).hint(DIAGNOSE)),
                before.into_keys().collect(),
            )
        }
    };
    if ids.iter().any(|id| tracker.failed.contains(id)) {
        return Err(failure);
    }
    if !ids.is_empty() {
        let check = match ids.iter().all(|id| tracker.limits.contains_key(id)) {
            true => CheckId::WillNotReturn,
            false => CheckId::WorkloadDown,
        };
        cx.warn_of(
            check.as_str(),
            None,
            failure.message,
            failure.hint.as_deref(),
        );
    }
    lock(&cx.run.cache::<Deferred>().0)
        .take()
        .map_or(Ok(()), Err)
}

async fn still_down(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    before: &Census,
) -> Result<Vec<Shortfall>, Failure> {
    let Some(leader) = hosts.cluster.leader.filter(|_| !before.is_empty()) else {
        return Ok(Vec::new());
    };
    let mut sources = Sources {
        swarm: Some(leader),
        kubernetes: None,
    };
    if !before.values().all(Workload::is_service) {
        sources.kubernetes = Kubernetes::connect(cx, leader, hosts).await?.map(Arc::new);
    }
    let workloads = cx.run.cache::<Workloads>();
    let watch = workloads.observer.watch(&sources.of(before), before);
    let survey = watch.next(cx).await?;
    let tracker = workloads.tracker();
    let shortfall = |(id, before): (&String, _)| {
        let now = survey.get(id)?;
        Shortfall::of_total(&tracker, id, now, tracker.recovered_at(id, before, now))
    };
    Ok(before.iter().filter_map(shortfall).collect())
}
