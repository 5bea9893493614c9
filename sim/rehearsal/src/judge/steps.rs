//! Planned and started steps, and the losses that they declare.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet::world::World;
use fleet::{Fleet, HostId};
use phase::{Disruption, Loss, LossKind, PlanReport, PlannedStep, Resource};

use super::inventory::{Replica, replicas};
use super::layout::Layout;
use super::{Invariant, Violations};

#[derive(Default)]
pub(super) struct Steps {
    /// The effects that the displayed plans permit, by phase and target.
    shown: BTreeMap<(String, String), Permission>,
    latest: BTreeMap<HostId, Started>,
    /// The hooks that are running, by phase and host.
    hooks: BTreeSet<(String, String)>,
    /// The kind and target of each loss declared by a started step.
    losses: BTreeSet<(LossKind, Target)>,
    /// The hosts on which MKE has been unhealthy since the first plan with a restart.
    without_mke: Option<BTreeSet<HostId>>,
    /// The resources that the declared losses cover.
    covered: BTreeSet<Resource>,
}

#[derive(Default, Clone)]
struct Permission {
    disruption: Disruption,
    losses: BTreeSet<Loss>,
    has_outage: bool,
}

/// The object that a step changes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Target {
    Cluster,
    Host(HostId),
    Node(String),
}

#[derive(Clone)]
pub(super) struct Started {
    /// Start time, relative to the start of the fleet.
    pub(super) at: Duration,
    pub(super) is_hook: bool,
    /// Whether the step is still running, and reboots the host on purpose.
    pub(super) is_rebooting: bool,
    /// Whether the plan announces the loss of a majority.
    pub(super) has_outage: bool,
    /// Whether the step makes its host the only manager, and restarts it.
    pub(super) is_forced: bool,
    /// The MSR replicas at the start of the step. Empty unless the host runs a replica.
    pub(super) replicas: Vec<Replica>,
}

impl Steps {
    pub(super) fn show(&mut self, plan: &PlanReport) {
        for step in &plan.steps {
            let key = (step.phase.clone(), step.target.clone());
            let known = self.shown.entry(key).or_default();
            known.disruption = known.disruption.max(step.disruption);
            known.losses.extend(step.losses.iter().cloned());
            known.has_outage |= step.outage.is_some();
        }
    }

    pub(super) fn start(
        &mut self,
        step: &PlannedStep,
        world: &World,
        layout: &Layout,
        now: Duration,
        violations: &mut Violations,
    ) {
        let key = (step.phase.clone(), step.target.clone());
        let shown = self.shown.get(&key).cloned();
        let shown = shown.filter(|shown| step.disruption <= shown.disruption);
        if shown.is_none() {
            let what = format!("no plan showed this step for {}: {}", step.host, step.what);
            violations.add(Invariant::Plan, what);
        }
        let shown = shown.unwrap_or_default();
        let is_hook = step.disruption == Disruption::None;
        if is_hook {
            self.hooks.insert((step.phase.clone(), step.host.clone()));
        }
        let names = std::iter::once(&step.host).chain(&step.also);
        let hosts: Vec<HostId> = names
            .filter_map(|name| layout.hosts.get(name).copied())
            .collect();
        for host in &hosts {
            let started = Started {
                at: now,
                is_hook,
                is_forced: step.has(phase::Effect::RestartsForced),
                is_rebooting: step.disruption == Disruption::Reboot,
                has_outage: shown.has_outage,
                replicas: replicas(world, *host),
            };
            self.latest.insert(*host, started);
        }
        let targets = match step.target.strip_prefix("node:") {
            Some(node) => vec![Target::Node(node.to_owned())],
            None if step.target == "cluster" => vec![Target::Cluster],
            None => hosts.into_iter().map(Target::Host).collect(),
        };
        for Loss { kind, covers, .. } in shown.losses {
            self.covered.extend(covers);
            let losses = targets.iter().map(|target| (kind, target.clone()));
            self.losses.extend(losses);
        }
    }

    pub(super) fn finish(&mut self, phase: &str, host: &str, layout: &Layout) {
        self.hooks.remove(&(phase.to_owned(), host.to_owned()));
        let host = layout.hosts.get(host);
        if let Some(started) = host.and_then(|host| self.latest.get_mut(host)) {
            started.is_rebooting = false;
        }
    }

    /// Updates the hosts on which MKE is unhealthy. Faults that begin later do not count against the run.
    pub(super) fn probe_mke(&mut self, fleet: &Fleet, layout: &Layout) {
        let answers = fleet.api_answers(layout.mke_port);
        let all = || (0..answers.len()).map(HostId).collect();
        self.without_mke
            .get_or_insert_with(all)
            .retain(|host| !answers[host.0]);
    }

    pub(super) fn has_healthy_mke(&self, host: HostId) -> bool {
        self.without_mke
            .as_ref()
            .is_some_and(|hosts| !hosts.contains(&host))
    }

    pub(super) fn latest_on(&self, host: HostId) -> Option<&Started> {
        self.latest.get(&host)
    }

    pub(super) fn is_hook_running(&self) -> bool {
        !self.hooks.is_empty()
    }

    /// Returns whether a step has declared the loss of a resource.
    pub(super) fn covers(&self, resource: &Resource) -> bool {
        self.covered.contains(resource)
    }

    /// Returns whether a step has declared the loss of the objects and volumes with this name.
    pub(super) fn covers_name(&self, name: &str) -> bool {
        let mut all = self.covered.iter();
        all.any(|one| matches!(one, Resource::Prefixed(prefix) if name.starts_with(prefix)))
    }

    pub(super) fn declares(&self, kind: LossKind) -> bool {
        self.losses.iter().any(|(declared, _)| *declared == kind)
    }

    pub(super) fn declares_for(&self, kind: LossKind, target: Target) -> bool {
        self.losses.contains(&(kind, target))
    }
}
