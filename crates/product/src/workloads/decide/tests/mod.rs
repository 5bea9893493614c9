//! The fixture for tests of decisions: a ledger, and a notation for observations.

mod admission;
mod canary;
mod dependencies;
mod verdicts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use phase::Failure;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::admission::{AdmissionInput, AdmissionScope, Obstacle};
use super::baseline::Baseline;
use super::disruption::Interruption;
use super::findings::Evidence;
use super::ledger::Ledger;
use super::record::{Entry, Record};
use super::verdict::{Seen, Verdict};
use crate::facts::{Availability, Node, NodePlatform, NodeRole, NodeState};
use crate::workloads::ids::{EntryId, KubeName, NodeId, WorkloadKey};
use crate::workloads::model::{
    Exit, Kind, NodeRef, Pattern, Presence, Slot, Source, Workload, Workloads,
};
use crate::workloads::service_spec::Nodes;

const TIMEOUT: Duration = Duration::from_secs(60);
const HEALTHY: &str = "w1+a, w2+b, w3+c";

/// Parses slots, each with its newest task first. A task is `NODE`, its state, and its id. The states
/// are `+` ready, `?` starting, `!` failed, `#` rejected, and `.` exited with 0. Three equal exits are a pattern.
/// The name of the workload is `web`, unless the text begins with `NAME=`.
fn service(kind: &Kind, spec: &Value, slots: &str) -> Workload {
    let (name, slots) = slots.split_once('=').unwrap_or(("web", slots));
    let mut service = Workload::new(name.to_owned(), kind.clone());
    service.spec = Some(Arc::new(
        serde_json::from_value(json!({ "ID": "a", "Spec": spec })).unwrap(),
    ));
    for (index, tasks) in slots.split_terminator(", ").enumerate() {
        let mut slot = Slot {
            node: tasks[..2].to_owned(),
            ..Slot::default()
        };
        for task in tasks.split(' ') {
            let id = task[3..].to_owned();
            match &task[2..3] {
                state @ ("+" | "?") => {
                    slot.ready = (state == "+").then(|| id.clone());
                    slot.attempt = Some(id);
                    service.is_starting |= state == "?";
                    slot.age = Some(Duration::ZERO);
                }
                state => slot.exits.push(Exit {
                    attempt: id,
                    node: task[..2].to_owned(),
                    error: (state != ".").then(|| "exit (1)".to_owned()),
                    lifetime: Some(Duration::from_secs(4)),
                    is_old: false,
                    is_rejected: state == "#",
                }),
            }
        }
        slot.predecessors = slot.exits.len();
        let clean = slot.exits.first().filter(|one| one.error.is_none());
        slot.completed = clean.map(|one| one.attempt.clone());
        if tasks.matches('!').count() >= 3 {
            slot.pattern = Pattern::CrashLoop;
        }
        service.is_periodic |= tasks.matches('.').count() >= 3;
        service.slots.insert(index.to_string(), slot);
    }
    service.id = name.to_owned();
    service.desired = service.slots.len();
    service.count_ready();
    service
}

fn restarting(condition: &str) -> Value {
    json!({ "TaskTemplate": { "RestartPolicy": { "Condition": condition } } })
}

fn drain_without_canary(run: &mut Trial) {
    run.interruption = Interruption::Drain;
    run.spec = restarting("on-failure");
}

fn web() -> WorkloadKey {
    WorkloadKey::new("service/web")
}

fn node_ref(node: &str) -> NodeRef {
    NodeRef {
        swarm_id: NodeId::new(node),
        kubernetes_name: Some(KubeName::new(node)),
    }
}

fn workers(count: usize) -> Nodes {
    let worker = |number| Node {
        hostname: format!("w{number}"),
        state: NodeState::Ready,
        address: String::new(),
        role: NodeRole::Worker,
        availability: Availability::Active,
        labels: BTreeMap::new(),
        leader: false,
        reachability: None,
        platform: NodePlatform::default(),
        engine_version: String::new(),
        engine_labels: BTreeMap::new(),
        created_at: None,
    };
    (1..=count)
        .map(worker)
        .map(|node| (node.hostname.clone(), node))
        .collect()
}

struct Observation(Result<Workloads, Failure>);

impl Evidence for Observation {
    fn seen(&self, (_, key): &EntryId, _: &Entry) -> Seen<'_> {
        self.0.as_ref().map(|workloads| workloads.get(key))
    }

    fn presence(&self, _: &NodeId) -> Presence {
        Presence::InService
    }

    fn is_ignored(&self, _: &Workload) -> bool {
        false
    }
}

struct Trial {
    ledger: Ledger,
    time: Instant,
    kind: Kind,
    spec: Value,
    nodes: Nodes,
    slots: usize,
    interruption: Interruption,
    has_settled: bool,
    unread: BTreeSet<Source>,
    unreported: Option<String>,
}

impl Trial {
    fn new(kind: Kind, spec: Value) -> Self {
        Self {
            ledger: Ledger {
                timeout: TIMEOUT,
                ..Ledger::default()
            },
            time: Instant::now(),
            kind,
            spec,
            nodes: workers(4),
            slots: 2,
            interruption: Interruption::Restart,
            has_settled: true,
            unread: BTreeSet::new(),
            unreported: None,
        }
    }

    /// Returns a run that has restarted w1.
    fn after(kind: Kind, spec: Value, before: &str) -> Self {
        let mut trial = Self::new(kind, spec);
        trial.change("w1", "bad", before);
        trial
    }

    fn ordinary() -> Self {
        Self::after(Kind::Replicated, restarting("any"), HEALTHY)
    }

    fn admit(
        &mut self,
        node: &str,
        digest: &str,
        now: &str,
        scope: AdmissionScope,
    ) -> Result<(), Obstacle> {
        let services = self.observe(now);
        let node_ref = node_ref(node);
        let mut own = services.clone();
        own.retain(|_, one| one.slots_on(&node_ref).count() + one.exits_on(&node_ref).count() > 0);
        self.ledger
            .disruption
            .changes
            .insert(node.to_owned(), digest.to_owned());
        let input = AdmissionInput {
            host: node,
            node_ref,
            interruption: self.interruption,
            scope,
            has_settled: self.has_settled,
            services: &services,
            unreported: self.unreported.as_ref(),
            nodes: &self.nodes,
            slots: self.slots,
            unread: &self.unread,
            has_login: true,
            presence: &|_| Presence::InService,
            spares: &BTreeMap::new(),
        };
        self.ledger.admit(&input, own)
    }

    /// Describes the answer to a node that asks for the change `bad`.
    fn ask(&mut self, node: &str, now: &str, scope: AdmissionScope) -> String {
        match self.admit(node, "bad", now, scope) {
            Ok(()) => "admitted".to_owned(),
            Err(Obstacle::Unsettled(why)) => format!("unsettled: {why}"),
            Err(Obstacle::Queued(why)) => format!("queued: {why}"),
            Err(Obstacle::Recovering(why)) => format!("recovering: {why}"),
            Err(Obstacle::Starting(_, why)) => format!("starting: {why}"),
            Err(Obstacle::Open(ids)) => format!("open: {}", ids[0].0.as_ref()),
            Err(Obstacle::Final(failure)) => format!("final: {failure}"),
        }
    }

    fn take_down(&mut self, node: &str, digest: &str, before: &str) {
        self.admit(node, digest, before, AdmissionScope::Nothing)
            .unwrap();
        self.ledger.open_record(&NodeId::new(node));
        self.observe(before);
        self.ledger.begin_change(&NodeId::new(node));
        self.ledger.mark_changed(&NodeId::new(node));
    }

    fn change(&mut self, node: &str, digest: &str, before: &str) {
        self.take_down(node, digest, before);
        self.ledger.bring_back(&NodeId::new(node));
        self.ledger.release(&NodeId::new(node));
    }

    /// Adds an observation of workloads, which are separated by semicolons.
    fn observe(&mut self, text: &str) -> Workloads {
        let all = text
            .split("; ")
            .map(|slots| service(&self.kind, &self.spec, slots));
        let mut workloads = all.map(|one| (one.key(), one)).collect();
        self.ledger.observe(&mut workloads, None, self.time);
        workloads
    }

    /// Returns the verdict on the entry of w1, after an observation has held for some seconds.
    fn verdict(&mut self, slots: &str, seconds: u64) -> Verdict {
        self.observe(slots);
        self.time += Duration::from_secs(seconds);
        let workloads = self.observe(slots);
        self.judge(&Observation(Ok(workloads)))
    }

    fn judge(&mut self, seen: &Observation) -> Verdict {
        let id = (NodeId::new("w1"), web());
        let open = self.ledger.judge(&[id], seen, self.time).pop();
        open.map_or(Verdict::Back, |(_, finding)| finding.verdict)
    }

    /// Ends the run, and starts another one from the labels.
    fn restart(&mut self) {
        let ended = std::mem::take(&mut self.ledger);
        for node in ended.watched() {
            if let Some(label) = ended.label(&node) {
                self.ledger.adopt(&node, Record::parse(&label));
            }
        }
        self.ledger.timeout = TIMEOUT;
    }
}
