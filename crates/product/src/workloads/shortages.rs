//! Finds what `status` reports about workloads, with one query.

use std::collections::BTreeSet;

use phase::Failure;
use rig::Host;
use tokio::time::Instant;

use crate::facts::Availability;
use crate::run::Run;
use crate::workloads::census::{Kind, Presence, Slot, Source, Workload};
use crate::workloads::decide::findings::{Evidence, Findings};
use crate::workloads::decide::ledger::Ledger;
use crate::workloads::decide::record::Entry;
use crate::workloads::decide::shortfall;
use crate::workloads::decide::verdict::{Seen, Verdict};
use crate::workloads::ids::{EntryId, NodeId};
use crate::workloads::read::services::{self, Detail, Services, Specifications};
use crate::workloads::rules::Nodes;

pub(crate) struct Shortages {
    /// The services that run fewer tasks than they should, as `web (1/2)`.
    pub(crate) lacking: Vec<String>,
    pub(crate) unfinished: Vec<Unfinished>,
}

/// A node with an open record.
pub(crate) struct Unfinished {
    pub(crate) node: String,
    /// The workloads that may still be down.
    pub(crate) workloads: Vec<String>,
    /// Describes those that are known to be down.
    pub(crate) down: Option<Failure>,
}

/// An observation without pods and containers.
struct OnlyServices<'a> {
    run: &'a Run,
    found: &'a Services,
    unread: Failure,
}

pub(crate) async fn read(run: &Run, manager: &Host, nodes: &Nodes) -> Result<Shortages, Failure> {
    let mut ledger = Ledger::default();
    ledger.set_timeout(run.drain_timeout());
    ledger.load(nodes);
    let open = ledger.select(|_, _, _| true);
    let detail = if open.is_empty() {
        Detail::Incomplete
    } else {
        Detail::Rules
    };
    let mut found = services::query(manager, detail).await?;
    found.specify(&mut Specifications::new());
    let mut lacking = Vec::new();
    for service in found.census.values() {
        let running = found.running[&service.id];
        let wanted = wanted(service, &ledger, nodes);
        lacking
            .extend((running < wanted).then(|| format!("{} ({running}/{wanted})", service.name)));
    }
    ledger.observe(&mut found.census, None, Instant::now());
    let evidence = OnlyServices {
        run,
        found: &found,
        unread: Failure::new("it was not read"),
    };
    let findings = ledger.judge(&open, &evidence, Instant::now());
    Ok(Shortages {
        lacking,
        unfinished: unfinished(&ledger, &findings),
    })
}

/// Returns how many tasks of a service should run.
fn wanted(service: &Workload, ledger: &Ledger, nodes: &Nodes) -> usize {
    let baseline = ledger.baseline(service, None);
    let is_finished =
        |slot: &&Slot| slot.ready.is_none() && baseline.has_finished(slot, ledger.stopped_tasks());
    let (finished, others): (Vec<&Slot>, Vec<&Slot>) =
        service.slots.values().partition(is_finished);
    match service.kind {
        Kind::Job => 0,
        // The swarm does not count the tasks of a global service that it does not replace.
        Kind::Global => {
            let limited = service
                .rules
                .iter()
                .filter(|one| one.restart_limits().is_some());
            let eligible = BTreeSet::from_iter(limited.flat_map(|one| one.eligible(nodes)));
            let is_due = |slot: &&Slot| {
                slot.attempt.is_some()
                    || eligible.contains(&slot.node)
                        && nodes[&slot.node].availability == Availability::Active
            };
            others.into_iter().filter(is_due).count()
        }
        _ => service.desired.saturating_sub(finished.len()),
    }
}

fn unfinished(ledger: &Ledger, findings: &Findings) -> Vec<Unfinished> {
    let mut all = Vec::new();
    for node in &ledger.watched() {
        let open = findings
            .iter()
            .filter(|((own, _), one)| own == node && one.is_bad)
            .map(|(_, one)| one);
        let mut workloads = Vec::from_iter(open.clone().map(|one| one.shortfall.name.clone()));
        workloads.sort();
        if ledger.record_of(node).is_some_and(|one| one.is_partial) {
            workloads.push("any that lack replicas".to_owned());
        }
        let down = open.filter(|one| one.verdict.is_final() || one.verdict == Verdict::Failing);
        let down = Vec::from_iter(down.map(|one| one.shortfall.clone()));
        if !workloads.is_empty() {
            let down = (!down.is_empty()).then(|| shortfall::failure("workloads are down", &down));
            all.push(Unfinished {
                node: ledger.name(node).to_owned(),
                workloads,
                down,
            });
        }
    }
    all
}

impl Evidence for OnlyServices<'_> {
    fn seen(&self, (_, key): &EntryId, entry: &Entry) -> Seen<'_> {
        match entry.kind.source() {
            Source::Swarm => Ok(self.found.census.get(key)),
            Source::Kubernetes | Source::Engine => Err(&self.unread),
        }
    }

    fn presence(&self, node: &NodeId) -> Presence {
        self.found.presence(node)
    }

    fn is_ignored(&self, workload: &Workload) -> bool {
        workload.is_ignored(self.run)
    }
}
