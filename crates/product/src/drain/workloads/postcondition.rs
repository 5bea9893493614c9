//! Waits until what a host was running before its downtime is available again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use config::DrainPolicy;
use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::census::{Census, Place, Workload};
use super::conclusion::Deferred;
use super::containers::{self, Record};
use super::observer::{Sources, Watch};
use super::probation::{Proof, Relapse};
use super::services::Services;
use super::shortfall::{self, Shortfall};
use super::stability::{Progress, SETTLE_TIME, Stability};
use super::tracker::{EntryOutcome, Tracker};
use super::{DIAGNOSE, READ_TIMEOUT, Workloads, lock, warn_unknown};
use crate::check_id::CheckId;
use crate::drain::summarise;
use crate::run::MkeDomain;

/// What the polls of a wait have shown so far, by the id of the workload.
#[derive(Default)]
struct Seen {
    /// When each ready task or container was first seen, by its id and its number of restarts.
    tasks: BTreeMap<String, BTreeMap<(String, usize), Duration>>,
    proofs: BTreeMap<String, Proof>,
    latest: Census,
}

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
    let record = Record::of(&cx.run, host);
    let wait = {
        let tracker = workloads.tracker();
        Wait {
            cx,
            workloads,
            host,
            place: tracker.place(node),
            stopped: tracker
                .awaited_by(node)
                .into_iter()
                .chain(record.awaited(&cx.run))
                .collect(),
            inherited: tracker.inherited(node),
            resumed: None,
            record,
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

/// Fails if the run has continued without a workload of the node, so that its hooks stay pending. The
/// host is then out of service, and keeps its slot in the rollout.
pub(super) fn allow_hooks(workloads: &Workloads, node: &str) -> Result<(), Failure> {
    if !workloads.tracker().has_failed_entry(node) {
        return Ok(());
    }
    Err(
        Failure::new("the hooks stay pending, because the workloads are not back")
            .hint("repair them; the next `apply` runs the hooks"),
    )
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
        if all.is_empty() && self.record.covered.is_empty() {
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
        let proof_time = |id: &String| {
            self.workloads
                .tracker()
                .relapse(&self.place.swarm_id, id)
                .map(Relapse::duration)
        };
        let (cx, proof_time) = (self.cx, self.inherited.keys().filter_map(proof_time).max());
        let timeout = cx
            .run
            .drain_timeout()
            .saturating_add(proof_time.unwrap_or_default());
        let (stability, start) = (Mutex::new(Stability::new(timeout)), Instant::now());
        let seen = Mutex::<Seen>::default();
        let poll = || async {
            let found = self.poll(watch, &seen, start.elapsed()).await;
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
        let subject = match (self.resumed, proof_time) {
            (None, _) => "workloads".to_owned(),
            (Some(node), None) => {
                format!("workloads that an earlier run has stopped on {}", node.name)
            }
            (Some(node), Some(_)) => format!(
                "workloads that have failed after the downtime of {}",
                node.name
            ),
        };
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
        for (id, before) in self.all() {
            if let Some(now) = lock(&seen).latest.get(&id) {
                self.workloads
                    .tracker()
                    .watch_returned(&self.place, &id, &before, now, start);
            }
        }
        Ok(self.end_all(EntryOutcome::Closed))
    }

    /// Starts the containers that the engine has left stopped. Returns their state, and the replicas that
    /// have ended on the host.
    async fn poll_engine(&self, all: &Census) -> Result<(Census, BTreeSet<String>), Failure> {
        let is_needed = !self.record.is_empty() || all.values().any(Workload::is_container);
        let Some(host) = self.sources.engine.filter(|_| is_needed) else {
            return Ok(Default::default());
        };
        let mut listed = containers::list(self.cx, host).await?;
        let ended = self.record.ended(&listed);
        for task in self.record.undisturbed_tasks(&listed) {
            self.workloads.tracker().stopped_tasks.remove(task);
        }
        let mut known = self.record.covered.clone();
        known.extend(
            all.iter()
                .filter(|(_, one)| one.is_container())
                .map(|(id, one)| (id.clone(), one.clone())),
        );
        let mut census = containers::census(self.cx, host, &listed, &known).await?;
        listed.retain(|one| one.is_stopped() && census.contains_key(&one.id));
        if !self.workloads.tracker().is_read_only
            && let Err(failure) = containers::start(self.cx, host, &listed).await
        {
            for one in listed {
                census
                    .entry(one.id)
                    .and_modify(|stopped| stopped.problem = Some(containers::refusal(&failure)));
            }
        }
        Ok((census, ended))
    }

    /// Returns what is still missing at `time` since the start of the wait.
    async fn poll(
        &self,
        watch: &Watch<'_>,
        seen: &Mutex<Seen>,
        time: Duration,
    ) -> Result<Vec<Shortfall>, Failure> {
        let (place, all) = (&self.place, self.all());
        let (mut local, ended) = self.poll_engine(&all).await?;
        local.extend(self.sources.daemon_sets(place, &all).await?);
        let survey = watch.next(self.cx).await?;
        let (mut tracker, mut seen) = (self.workloads.tracker(), lock(seen));
        let awaited = all.iter().filter(|(id, one)| {
            one.is_container()
                || tracker.awaited.contains_key(*id)
                || self.inherited.contains_key(*id)
        });
        // A workload that is not listed was removed.
        let current =
            Census::from_iter(awaited.filter_map(|(id, _)| {
                Some((id.clone(), survey.get(id).or(local.get(id))?.clone()))
            }));
        let is_stale = |one: &&Workload| one.replicas_on(place).iter().any(|id| ended.contains(id));
        if let Some(stale) = current.values().find(is_stale) {
            return Err(Failure::new(format!(
                "the node has not reported that it has stopped {stale}"
            )));
        }
        if self.resumed.is_none() {
            tracker.mark_back(&place.swarm_id);
        }
        let mut late = Vec::new();
        for (id, now) in &current {
            let unstable = seen.instability(&tracker, place, id, now, time);
            let Some(mut shortfall) = self
                .shortfall(&tracker, id, now, &survey.services)
                .or(unstable)
            else {
                continue;
            };
            // What an earlier run has stopped was not "already down".
            shortfall.is_as_planned &= !self.inherited.contains_key(id);
            if let Some(host) = self.sources.engine.filter(|_| now.is_container()) {
                shortfall.refer_to_host(&self.cx.run, host);
            }
            late.push(shortfall);
        }
        seen.latest = current;
        Ok(late)
    }

    fn shortfall(
        &self,
        tracker: &Tracker,
        id: &str,
        now: &Workload,
        services: &Services,
    ) -> Option<Shortfall> {
        if now.is_per_node() {
            return Shortfall::of_node(tracker, id, now, &self.place, services);
        }
        let required = match self.inherited.get(id) {
            Some(before) => tracker.required_by_record(&self.place.swarm_id, id, before, now),
            None => tracker.required(id, now),
        };
        Shortfall::of_total(tracker, id, now, required)
    }

    /// Stops the run for workloads that are `late`, unless it may continue without them. `late` is
    /// empty if their state is unknown.
    fn give_up(&mut self, failure: Failure, late: &[Shortfall]) -> Result<(), Failure> {
        let cx = self.cx;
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
                *lock(&cx.run.cache::<Deferred>().0) =
                    Some(failure.clone().on_host(cx.run.name(self.host)));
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

impl Seen {
    /// Adds a poll, and returns why the ready replicas of a workload cannot be trusted yet.
    fn instability(
        &mut self,
        tracker: &Tracker,
        place: &Place,
        id: &str,
        now: &Workload,
        time: Duration,
    ) -> Option<Shortfall> {
        if let Some(relapse) = tracker.relapse(&place.swarm_id, id) {
            let proof = self.proofs.entry(id.to_owned()).or_default();
            if proof.observe(time, relapse, now) {
                return None;
            }
            let now = Workload {
                problem: proof.problem.clone(),
                ..now.clone()
            };
            let text = format!(
                "{now} has not stayed ready for {} s",
                relapse.duration().as_secs()
            );
            return Some(Shortfall::new(tracker, id, &now, text, false));
        }
        // With a short restart delay, each poll can see another replica of a crash loop as ready.
        let seen = self.tasks.entry(id.to_owned()).or_default();
        let mut lost = std::mem::take(seen);
        for task in now
            .slots
            .values()
            .filter_map(|slot| Some((slot.ready.clone()?, slot.restarts)))
        {
            seen.insert(task.clone(), lost.remove(&task).unwrap_or(time));
        }
        let has_lost_new = lost.values().any(|since| time < *since + SETTLE_TIME * 2);
        (has_lost_new && !now.has_pods() && !tracker.periodic.contains(id)).then(|| {
            Shortfall::new(
                tracker,
                id,
                now,
                format!("{now} has just failed again"),
                false,
            )
        })
    }
}
