//! Waits until entries of the records close, and applies the drain policy to those that do not.

use std::collections::BTreeSet;

use config::{DrainPolicy, Suggest};
use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::poller::{Poller, View, Wanted};
use super::state::{READ_TIMEOUT, State, warn_unknown};
use crate::check_id::CheckId;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::workloads::decide::findings::{Evidence as _, Finding, Findings};
use crate::workloads::decide::shortfall::{self, Remedy};
use crate::workloads::decide::sightings::PROVEN;
use crate::workloads::decide::verdict::Verdict;
use crate::workloads::ids::{EntryId, NodeId};
use crate::workloads::model::Source;
use crate::workloads::read::observer::Sources;
use crate::workloads::text::{diagnose, list, summarise};

pub(super) struct Wait<'a> {
    /// The host that waits.
    pub(super) host: HostId,
    pub(super) poller: Poller<'a>,
    /// Describes the workloads, as a plural noun phrase.
    pub(super) subject: String,
    /// Whether a node may go down after the wait. An unknown state is then a failure.
    pub(super) holds_node_back: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    /// The workloads are back, or the run may continue without them.
    Finished,
    /// The run is stopping.
    CutShort,
}

impl Ending {
    pub(super) fn into_result(self) -> Result<(), Failure> {
        match self {
            Self::Finished => Ok(()),
            Self::CutShort => Err(cut_short()),
        }
    }
}

/// Lets `host` wait for entries whose downtimes have ended. A host that is about to go down passes its
/// connections.
pub(super) async fn resume(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    ids: Vec<EntryId>,
    next: Option<&Sources>,
) -> Result<(), Failure> {
    let state = &*cx.run.cache::<State>();
    let nodes = BTreeSet::from_iter(ids.iter().map(|(node, _)| node.clone()));
    let names = list(
        nodes
            .iter()
            .map(|node| state.ledger().name(node).to_owned()),
        ", ",
    );
    let subject = if nodes.is_disjoint(&state.session().changed) {
        format!("workloads that an earlier run has stopped on {names}")
    } else {
        format!("workloads that have failed after the downtime of {names}")
    };
    let sources = next.cloned().unwrap_or_default();
    let poller = Poller::connect(cx, state, hosts, sources, Wanted::of(state, &ids)).await;
    let wait = Wait {
        host,
        poller,
        subject,
        holds_node_back: next.is_some(),
    };
    // A node that another host has taken down meanwhile waits for its own entries.
    let select = |_: &mut View<'_>| {
        Some(
            ids.iter()
                .filter(|(node, _)| !state.ledger().is_in_downtime(node))
                .cloned()
                .collect(),
        )
    };
    let ending = wait.run(&select).await;
    state.save_all(cx, host, hosts.cluster.leader, None).await;
    ending?.into_result()
}

pub(super) fn cut_short() -> Failure {
    Failure::new("the run is stopping, and the workloads are not back yet")
        .hint("the next `apply` or `roll` waits for them")
        .excluding_host()
}

/// Fails if the run has continued without a workload of the node, so that its hooks stay pending. The
/// host is then out of service, and keeps its slot in the rollout.
pub(super) fn allow_hooks(state: &State, node: &NodeId) -> Result<(), Failure> {
    if state
        .ledger()
        .marked_down()
        .iter()
        .all(|(one, _)| one != node)
    {
        return Ok(());
    }
    Err(
        Failure::new("the hooks stay pending, because the workloads are not back")
            .hint("repair them; the next `apply` runs the hooks"),
    )
}

/// Returns the entries to judge with an observation, or `None`, once, to read again.
type Select<'a> = &'a (dyn Fn(&mut View<'_>) -> Option<Vec<EntryId>> + Sync);

impl Wait<'_> {
    pub(super) async fn run(mut self, select: Select<'_>) -> Result<Ending, Failure> {
        let Poller { cx, state, .. } = self.poller;
        self.poller.starts_containers = !state.session().is_read_only;
        let start = Instant::now();
        let timeout = cx.run.drain_timeout();
        let what = format!("the {} to return", self.subject);
        // `poll` applies the timeout. This deadline only ends a query that hangs.
        let polling = Polling::until(timeout.saturating_add(PROVEN + READ_TIMEOUT));
        let mut unread = Vec::new();
        // If the run continues without some workloads, the others must still return.
        loop {
            let polled = cx.wait_until(self.host, &what, polling, || {
                self.poll(select, &unread, start)
            });
            let polled = polled.await.map_err(|failure| {
                CheckId::WorkloadDown.failure(failure.or_hint(diagnose(cx.run.config.stack())))
            })?;
            let Some(mut late) = polled else {
                return Ok(Ending::CutShort);
            };
            if late.is_empty() {
                return Ok(Ending::Finished);
            }
            let unknown = Vec::from_iter(late.extract_if(.., |(_, one)| {
                one.verdict == Verdict::Unknown && !self.holds_node_back
            }));
            if !unknown.is_empty() {
                warn_unknown(
                    cx,
                    Some(self.host),
                    "workloads",
                    &Failure::new(describe(&unknown)),
                );
                unread.extend(unknown.into_iter().map(|(id, _)| id));
            }
            let waited = late
                .iter()
                .map(|((_, key), _)| state.ledger().timeout_for(key))
                .min();
            let are_hopeless = late.iter().all(|(_, one)| one.is_hopeless(Instant::now()));
            let title =
                if are_hopeless && late.iter().all(|(_, one)| one.verdict == Verdict::Avoided) {
                    format!(
                        "{} have moved to other nodes after repeated failures",
                        self.subject
                    )
                } else if are_hopeless {
                    format!("{} will not return by themselves", self.subject)
                } else {
                    format!(
                        "{} have not returned within {} s",
                        self.subject,
                        waited.unwrap_or(timeout).as_secs()
                    )
                };
            if !late.is_empty() {
                give_up(cx, self.host, &title, &late)?;
            }
        }
    }

    /// Ends with the entries whose time is up, with none if all have closed, or with `None` if the run stops.
    async fn poll(
        &self,
        select: Select<'_>,
        unread: &[EntryId],
        start: Instant,
    ) -> Result<Polled<Option<Findings>>, Failure> {
        let Poller { cx, state, .. } = self.poller;
        let (view, mut ids) = loop {
            let mut view = self.poller.poll().await;
            if let Some(ids) = select(&mut view) {
                break (view, ids);
            }
        };
        let mut ledger = state.ledger();
        ids.retain(|id| !unread.contains(id) && !ledger.is_marked_down(&id.0, &id.1));
        let mut open = ledger.judge(&ids, &view, Instant::now());
        open.retain(|(_, one)| !one.verdict.is_deferred());
        let is_late = |(id, one): &&(EntryId, Finding)| {
            let overtime = start.elapsed().checked_sub(ledger.timeout_for(&id.1));
            ledger.entry(&id.0, &id.1).is_some_and(|entry| {
                view.seen(id, entry)
                    .is_err_and(|failure| failure.is_permanent() && one.verdict == Verdict::Unknown)
                    || one.is_overdue(overtime, Instant::now())
            })
        };
        let late = Vec::from_iter(open.iter().filter(is_late).cloned());
        // A run that is stopping still waits a moment for replicas that are ready.
        let may_settle = !cx.stop.is_stopping() || start.elapsed() <= READ_TIMEOUT;
        Ok(if open.is_empty() || !late.is_empty() {
            Polled::Done(Some(late))
        } else if may_settle && open.iter().all(|(_, one)| !one.is_bad) {
            let ends = open.iter().map(|(_, one)| one.settles_at());
            Polled::Confirming {
                message: format!(
                    "the {} are ready; confirming that they stay up",
                    self.subject
                ),
                until: ends.fold(start, Instant::max),
            }
        } else if cx.stop.is_stopping() {
            Polled::Done(None)
        } else {
            open.retain(|(_, one)| one.is_bad);
            Polled::NotYet(describe(&open))
        })
    }
}

pub(super) fn describe(findings: &Findings) -> String {
    summarise(&Vec::from_iter(
        findings.iter().map(|(_, one)| &one.shortfall),
    ))
}

/// Returns whether the run continues without any workload that does not return.
pub(crate) fn is_overridden(run: &Run) -> bool {
    run.skips(CheckId::WorkloadDown)
        || !run.protects_workloads()
        || run.drain_policy() == DrainPolicy::Force
}

/// Stops the run for workloads that are `late`, unless it may continue without them.
pub(super) fn give_up(
    cx: &Context<ClusterDomain>,
    host: HostId,
    title: &str,
    late: &Findings,
) -> Result<(), Failure> {
    let state = cx.run.cache::<State>();
    let failure = failure(&cx.run, title, late);
    let consequence = if is_overridden(&cx.run) {
        late.iter()
            .for_each(|(id, _)| state.ledger().accept_down(id));
        "continuing"
    } else {
        late.iter().for_each(|(id, _)| state.ledger().mark_down(id));
        if cx.run.drain_policy() == DrainPolicy::Stop {
            let names = late.iter().map(|(_, one)| one.shortfall.name.as_str());
            return cx.enforce(
                host,
                shortfall::offer_override(failure, names).stopping_run(),
            );
        }
        state.session().deferred = Some(failure.clone().on_host(cx.run.name(host)));
        "nodes with their remaining replicas are not changed"
    };
    let message = format!("{failure}; {consequence}");
    cx.warn_of(
        CheckId::WorkloadDown.as_str(),
        Some(host),
        message,
        failure.hint.as_deref(),
    );
    Ok(())
}

/// Returns the failure for findings. The remedy for a container names its host.
pub(super) fn failure(run: &Run, title: &str, findings: &Findings) -> Failure {
    let state = run.cache::<State>();
    let shortfall = |((node, _), finding): &(EntryId, Finding)| {
        let mut shortfall = finding.shortfall.clone();
        if shortfall.source == Source::Engine
            && let Some(host) = state.session().hosts.get(node)
        {
            let command = &["docker", "logs", &shortfall.name];
            let logs = run.config.command_line(Suggest::Exec {
                host: run.name(*host),
                command,
            });
            shortfall.remedy = Remedy::Advice(format!(
                "see `{logs}`, and correct the cause; the next run that selects its host starts the container"
            ));
        }
        shortfall
    };
    shortfall::failure(title, &Vec::from_iter(findings.iter().map(shortfall)))
}
