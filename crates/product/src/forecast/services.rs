//! Predicts what a plan does to the services of the swarm.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use phase::{LossKind, PlanReport, PlannedStep};

use super::cause::Cause;
use super::{Forecast, Interruptions};
use crate::data::survey;
use crate::data::tie::{self, Protection, Tie};
use crate::facts::{Availability, Facts, Node, NodePlatform, NodeRole, NodeState};
use crate::run::Hosts;
use crate::workloads::decide::disruption::{Interruption, Outage};
use crate::workloads::decide::ledger::Ledger;
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::model::{Kind, Workload, Workloads};
use crate::workloads::service_spec::{Condition, Nodes, ServiceSpec};
use crate::workloads::text::list;

type Ids<'a> = BTreeSet<&'a String>;

/// The nodes before and after a plan, and what it does to them.
struct Swarm<'a> {
    present: &'a Nodes,
    planned: Nodes,
    drained: Ids<'a>,
    /// The nodes whose engine stops without a drain.
    restarted: Ids<'a>,
    /// The nodes on which a command of the operator may do the same.
    commanded: Ids<'a>,
    drain_timeout: Duration,
}

/// One service under that plan.
struct Prospect<'a> {
    id: &'a WorkloadKey,
    service: &'a Workload,
    spec: &'a ServiceSpec,
    swarm: &'a Swarm<'a>,
    /// The nodes that can run it after the plan.
    eligible: Ids<'a>,
    /// The nodes on which the plan stops its ready tasks.
    stopped: Ids<'a>,
    /// The nodes that may have one of its tasks during the run.
    holders: Ids<'a>,
    tie: Option<Tie>,
}

pub(super) fn add(
    forecast: &mut Forecast,
    ledger: &Ledger,
    workloads: &Workloads,
    hosts: &Hosts,
    plan: &PlanReport,
    nodes: &Interruptions,
) {
    let with = |wanted| {
        nodes
            .iter()
            .filter(|(_, how)| *how == wanted)
            .map(|(node, _)| &node.id)
            .collect()
    };
    let swarm = Swarm {
        present: &hosts.cluster.nodes,
        planned: planned_nodes(hosts, plan),
        drained: with(Interruption::Drain),
        restarted: with(Interruption::Restart),
        commanded: with(Interruption::Command),
        drain_timeout: hosts.run.drain_timeout(),
    };
    forecast.note_incomplete(workloads);
    for (_, one) in ledger.describe_unproven(workloads) {
        forecast.add(
            Cause::Unproven,
            &one.name,
            Some(list(one.suspects.iter(), ", ")),
        );
    }
    for (id, service) in workloads {
        let Some(spec) = service.spec.as_deref() else {
            continue;
        };
        let prospect = Prospect::of(id, service, spec, &swarm, survey::tie(&hosts.run, service));
        prospect.add_storage(forecast, ledger);
        if service.kind == Kind::Job {
            prospect.add_job(forecast);
            continue;
        }
        forecast.note_placement(
            &hosts.run,
            service,
            prospect.eligible.iter().copied().map(NodeId::new),
        );
        forecast.note_fallbacks(service, |node| {
            prospect.eligible.contains(&node.as_ref().to_owned())
        });
        let baseline = ledger.baseline(service, None);
        let idle = service
            .slots
            .values()
            .filter(|slot| baseline.is_idle(slot, ledger.stopped_tasks()))
            .count();
        if service.total() == 0 && idle >= service.desired {
            // A task that a scheduler starts during the run must not stop it.
            forecast
                .disruption
                .outages
                .insert(id.clone(), Outage::Always);
            forecast.disruption.limits.extend(
                (spec.restart_policy().condition == Condition::None).then(|| (id.clone(), 0)),
            );
            continue;
        }
        // The run does not stop the last replica while another waits for its restart delay.
        if !ledger.is_delayed(id) {
            prospect.add_outage(forecast, idle);
        }
        if prospect.can_gather()
            && !forecast.disruption.outages.contains_key(id)
            && !service.is_ignored(&hosts.run)
        {
            forecast.can_gather.insert(id.clone(), service.name.clone());
        }
        forecast.add_last_replica(ledger, id, service, |node| prospect.stopped.contains(node));
        if !service.is_vendor && !prospect.stopped.is_empty() {
            prospect.add_risks(forecast);
            if baseline.is_slow {
                forecast.add(Cause::RestartDelay, &service.name, None);
            }
        } else if !prospect.stopped.is_empty()
            && let Some(room) = prospect.insufficient_room()
        {
            forecast.disruption.limits.insert(id.clone(), room);
        }
    }
}

/// Returns the nodes of the swarm after the joins, role changes and removals of a plan. A node that
/// has no id yet is listed under the name of its host.
pub(super) fn planned_nodes(hosts: &Hosts, plan: &PlanReport) -> Nodes {
    let (run, mut nodes) = (&hosts.run, hosts.cluster.nodes.clone());
    let removals = plan.steps.iter().filter(|step| {
        let mut kinds = step.losses.iter().map(|loss| loss.kind);
        kinds.any(|kind| matches!(kind, LossKind::Manager | LossKind::Worker))
    });
    for node in removals.filter_map(PlannedStep::node) {
        nodes.remove(node);
    }
    for (id, facts) in hosts.facts() {
        let role = match run.is_manager(id) {
            true => NodeRole::Manager,
            false => NodeRole::Worker,
        };
        if run.adds_node(id, facts) {
            nodes.insert(run.name(id).to_owned(), new_node(facts, role));
        } else if run.changes_role(id, facts)
            && let Some(node) = facts.node_id().and_then(|node| nodes.get_mut(node))
        {
            node.role = role;
        }
        if run.configures(id)
            && let Some(node) = nodes.get_mut(facts.node_id().unwrap_or(run.name(id)))
        {
            node.labels.extend(run.host_config(id).labels.clone());
        }
    }
    nodes
}

fn new_node(facts: &Facts, role: NodeRole) -> Node {
    Node {
        hostname: facts.system.hostname.clone(),
        state: NodeState::Ready,
        address: facts.network.internal_address.clone(),
        role,
        availability: Availability::Active,
        labels: BTreeMap::new(),
        leader: false,
        reachability: None,
        platform: NodePlatform::default(),
        engine_version: String::new(),
        engine_labels: BTreeMap::new(),
        created_at: None,
    }
}

impl Swarm<'_> {
    fn changes_role(&self, node: &str) -> bool {
        let both = self.present.get(node).zip(self.planned.get(node));
        both.is_some_and(|(present, planned)| present.role != planned.role)
    }
}

impl<'a> Prospect<'a> {
    fn of(
        id: &'a WorkloadKey,
        service: &'a Workload,
        spec: &'a ServiceSpec,
        swarm: &'a Swarm<'a>,
        tie: Option<Tie>,
    ) -> Self {
        let eligible = Ids::from_iter(spec.eligible(&swarm.planned));
        let leaves = |node: &&String| {
            !swarm.planned.contains_key(*node)
                || swarm.changes_role(node) && !eligible.contains(node)
        };
        let (left, mut holders): (Ids<'_>, Ids<'_>) = service.ready.keys().partition(leaves);
        let goes_down =
            |node: &&String| swarm.drained.contains(node) || swarm.restarted.contains(node);
        let stopped = Ids::from_iter(holders.iter().copied().filter(goes_down).chain(left));
        // Missing and stopped replicas can start on any eligible node.
        if !stopped.is_empty() || service.total() < service.desired {
            holders.extend(&eligible);
        }
        Self {
            id,
            service,
            spec,
            swarm,
            eligible,
            stopped,
            holders,
            tie,
        }
    }

    fn add_job(&self, forecast: &mut Forecast) {
        for node in &self.stopped {
            let cause = match self.swarm.restarted.contains(node) {
                true => Cause::InterruptedJob,
                false => Cause::BlockingJob,
            };
            forecast.add(cause, &self.service.name, None);
        }
    }

    /// Announces its pin, or that it leaves its data behind.
    fn add_storage(&self, forecast: &mut Forecast, ledger: &Ledger) {
        let Self {
            service,
            spec,
            swarm,
            ..
        } = self;
        let Some(tie) = &self.tie else {
            return;
        };
        let mut pinned = Vec::new();
        for node in tie.hold.nodes.iter().filter(|node| !node.is_empty()) {
            let name = ledger.name(&NodeId::new(node)).to_owned();
            let is_displaced = swarm.changes_role(node) && !self.eligible.contains(node);
            let stops = [&swarm.drained, &swarm.restarted, &swarm.commanded];
            if !swarm.planned.contains_key(node) || is_displaced {
                let data = tie::describe(tie.data().filter(|piece| piece.node == *node));
                // The data of a node that is down is out of reach already, and its homes are kept.
                let is_up = swarm.present.get(node).is_some_and(|it| !it.is_down());
                if !data.is_empty() && is_up {
                    let what = format!(
                        "the data of the service `{}` ({data} on {name})",
                        service.name
                    );
                    forecast.abandoned_data.push((node.clone(), what));
                    forecast.add(Cause::RemovedVolume, &service.name, Some(data));
                }
            } else if spec.storage.hold.is_some()
                && tie.protection == Protection::Pin
                && stops.iter().any(|nodes| nodes.contains(node))
            {
                pinned.push(format!("{} on {name}", tie.describe(node)));
            }
        }
        if !pinned.is_empty() {
            let places = list(pinned.iter(), "; ");
            forecast.add(Cause::KeptWithData, &service.name, Some(places));
        }
    }

    /// `idle` is the number of replicas that are not expected to run.
    fn add_outage(&self, forecast: &mut Forecast, idle: usize) {
        let Self { service, swarm, .. } = self;
        // Hosts usually join after the others were drained.
        let is_present = |node: &&String| {
            swarm.present.contains_key(*node)
                && forecast.left_drained.iter().all(|one| one.id != **node)
        };
        let eligible = Ids::from_iter(self.eligible.iter().copied().filter(is_present));
        let is_all_drained = self
            .holders
            .iter()
            .copied()
            .filter(is_present)
            .all(|node| swarm.drained.contains(node));
        let is_drained = !self.holders.is_disjoint(&swarm.drained);
        let moves = service.kind == Kind::Replicated
            && (is_drained || self.loses_node())
            && !self.eligible.is_empty();
        // Several replicas suggest that an outage matters, so even a possible one is announced.
        let is_commanded = service.is_redundant()
            && service
                .ready
                .keys()
                .any(|node| swarm.commanded.contains(node));
        let is_restarted =
            !service.is_vendor && (is_commanded || !self.stopped.is_disjoint(&swarm.restarted));
        let is_displaced = |node: &String| swarm.changes_role(node) && !eligible.contains(node);
        let (is_gathered, is_complete) = (
            service.ready.len() == 1,
            service.total() + idle >= service.desired,
        );
        let can_gather = self.spec.per_node() >= service.desired;
        let fails_there = !service.is_vendor
            && service
                .failing()
                .any(|slot| swarm.restarted.contains(&slot.node));
        let moves_together = moves && !self.has_canary(&eligible);
        let outages = [
            (
                !service.ready.is_empty() && service.ready.keys().all(is_displaced),
                Cause::Role,
            ),
            (
                is_drained && eligible.len() < 2 && is_all_drained,
                Cause::Pinned,
            ),
            (
                moves && service.desired == 1 && is_complete,
                Cause::OneReplica,
            ),
            (
                moves_together && is_gathered && is_complete,
                Cause::Gathered,
            ),
            (
                moves_together
                    && eligible.len() == 2
                    && eligible.is_subset(&swarm.drained)
                    && can_gather,
                Cause::TwoNodes,
            ),
            (
                (is_drained || is_restarted || fails_there) && !is_complete,
                Cause::Incomplete,
            ),
            (is_restarted && is_gathered, Cause::Undrained),
        ];
        forecast.add_outage(self.id, service, &outages);
    }

    /// Returns whether a drain that would stop all replicas is certain to move one of them first.
    fn has_canary(&self, eligible: &Ids<'_>) -> bool {
        let Self {
            service,
            spec,
            swarm,
            ..
        } = self;
        let has_room = |node: &&&String| spec.unknown_rule(&swarm.present[**node]).is_none();
        service.total() > 1
            && service.is_awaitable()
            && spec.always_replaces(swarm.drain_timeout)
            && !self.loses_node()
            && eligible.iter().filter(has_room).count() > 1
    }

    fn add_risks(&self, forecast: &mut Forecast) {
        let Self {
            service,
            spec,
            swarm,
            ..
        } = self;
        let (name, policy) = (&service.name, spec.restart_policy());
        let is_replicated = service.kind == Kind::Replicated;
        if let Some(room) = self.insufficient_room() {
            let cause = if service.has_data() {
                Cause::NoNodeWithData
            } else {
                Cause::NoNode
            };
            forecast.limit(self.id, name, cause, room);
        }
        // The task of a global service ends with its node.
        if !is_replicated && self.stopped.is_disjoint(&self.eligible) {
            return;
        }
        let mut slots = service
            .slots
            .iter()
            .filter(|(_, slot)| slot.ready.is_some() && self.stopped.contains(&slot.node));
        if policy.condition == Condition::None {
            return forecast.limit(self.id, name, Cause::NoRestart, 0);
        } else if is_replicated && slots.all(|(_, slot)| spec.has_used_attempts(slot.predecessors))
        {
            return forecast.limit(self.id, name, Cause::NoAttempts, 0);
        }
        let risks = [
            (policy.max_attempts > 0, Cause::MaxAttempts),
            (spec.has_paused_update(), Cause::PausedUpdate),
        ];
        for (_, cause) in risks.into_iter().filter(|(applies, _)| *applies) {
            forecast.add(cause, name, None);
        }
        // Its hosts are in the plan only if the operator has skipped the check.
        if let Some(tie) = &self.tie
            && matches!(tie.protection, Protection::Impossible(_))
            && !self.loses_node()
        {
            forecast.add(
                Cause::LocalVolume,
                name,
                Some(tie::describe(tie.pieces.iter())),
            );
        }
        let ports: Vec<u64> = spec.host_ports().collect();
        let is_free = |node: &&String| !service.ready.contains_key(*node);
        if is_replicated && !ports.is_empty() && self.eligible.iter().any(is_free) {
            let ports = list(ports.iter(), ", ");
            forecast.add(Cause::HostPort, name, Some(format!("port {ports}")));
        }
        let mut nodes = self
            .stopped
            .iter()
            .filter_map(|node| swarm.present.get(*node));
        if is_replicated && let Some(rule) = nodes.find_map(|node| spec.unknown_rule(node)) {
            forecast.add(Cause::UnknownRule, name, Some(rule.to_owned()));
        }
    }

    /// Returns whether one downtime can move all replicas to a node that later goes down without a drain.
    fn can_gather(&self) -> bool {
        let Self { service, swarm, .. } = self;
        let is_undrained =
            |node: &String| swarm.restarted.contains(node) || swarm.commanded.contains(node);
        let goes_down = |node: &String| swarm.drained.contains(node) || is_undrained(node);
        service.is_redundant()
            && !service.is_vendor
            && self.spec.per_node() >= service.desired
            && service.ready.len() > 1
            && service.ready.keys().all(goes_down)
            && self.eligible.iter().copied().any(is_undrained)
    }

    /// Returns whether the plan removes a node that has one of its tasks.
    fn loses_node(&self) -> bool {
        self.stopped
            .iter()
            .any(|node| !self.swarm.planned.contains_key(*node))
    }

    /// Returns how many tasks can run after the plan, if that is too few.
    fn insufficient_room(&self) -> Option<usize> {
        // A paused node keeps its tasks, but gets no new ones.
        let is_kept = |node: &String| !self.stopped.contains(node) && !self.eligible.contains(node);
        let kept = self.service.ready.iter().filter(|(node, _)| is_kept(node));
        let kept: usize = kept.map(|(_, tasks)| tasks.len()).sum();
        if self.service.kind == Kind::Global {
            let stays = |node: &&String| {
                self.swarm.planned.contains_key(*node) && !self.swarm.changes_role(node)
            };
            let room = self.eligible.len() + kept;
            return (room == 0 || self.stopped.difference(&self.eligible).any(stays))
                .then_some(room);
        }
        let room = self
            .eligible
            .len()
            .saturating_mul(self.spec.per_node())
            .saturating_add(kept);
        (room < self.service.total()).then_some(room)
    }
}
