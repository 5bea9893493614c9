//! Checks that a successful run leaves nothing of its pins: no edit, blocker, pause or temporary label.
//!
//! The labels of homes are not among these, because they outlive the run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet::HostId;
use fleet::engine::Volume;
use fleet::engine::swarm::Swarm;
use fleet::engine::swarm::service::{Service, Spec};
use fleet::world::World;
use product::run::{Job, Run};

use super::layout::Layout;
use super::{Invariant, Violations};

/// The label of a service that launchpad has pinned. Its value is the id of the node.
pub(super) const PIN: &str = "com.mirantis.launchpad.pin";

/// The label of a node that is paused while a replica returns to another one.
pub(super) const PAUSED_FOR: &str = "com.mirantis.launchpad.paused-for";

/// The label of a service with the values that its pin has replaced.
const UNDO: &str = "com.mirantis.launchpad.pin.undo";

/// The start of the node labels to which several replicas are pinned.
const REPLICA: &str = "com.mirantis.launchpad.replica.";

const BLOCKER: &str = "com.mirantis.launchpad.blocker";

pub(super) struct Leftovers {
    /// The services before the first step, by their ids.
    services: BTreeMap<String, Service>,
    /// The descriptions of the marks that earlier runs have left on nodes and hosts.
    inherited: BTreeSet<String>,
    /// The ids of the tasks before the first step.
    tasks: BTreeSet<String>,
    /// Whether the run has to finish the turns of earlier runs.
    finishes_turns: bool,
}

impl Leftovers {
    pub(super) fn of(run: &Run) -> Self {
        Self {
            services: BTreeMap::new(),
            inherited: BTreeSet::new(),
            tasks: BTreeSet::new(),
            finishes_turns: matches!(run.inputs.job, Job::Apply(_) | Job::Roll(_) | Job::Patch(_)),
        }
    }

    /// Records the state before the first step.
    pub(super) fn start(&mut self, world: &World) {
        for swarm in &world.engines.swarms {
            self.services.extend(swarm.services.clone());
            self.tasks.extend(swarm.tasks.keys().cloned());
            self.inherited.extend(marks(world, swarm));
        }
    }

    /// Checks the hosts after a run that has succeeded.
    pub(super) fn check(
        &self,
        world: &World,
        layout: &Layout,
        now: Duration,
        violations: &mut Violations,
    ) {
        let mut add = |what| {
            violations.add(
                Invariant::Storage,
                format!("the run has succeeded, but {what}"),
            );
        };
        // A forced cluster leaves a copy of its swarm behind, which has no leader and never changes.
        let swarms = world.engines.swarms.iter();
        for swarm in swarms.filter(|swarm| swarm.leader.is_some()) {
            let mut has_open_turn =
                !self.finishes_turns || layout.selected.len() < layout.hosts.len();
            for (id, before) in &self.services {
                let Some(service) = swarm.services.get(id) else {
                    continue;
                };
                // The pin of an earlier run stays until a run finds a replica on a host that it may change.
                let may_stay = is_pinned(&before.spec)
                    && !(self.finishes_turns && runs_on(swarm, id, &layout.selected, now));
                if may_stay {
                    has_open_turn |= is_pinned(&service.spec);
                } else if let Some(what) = self.edit(swarm, before, service) {
                    add(format!("`{}` {what}", service.spec.name));
                }
            }
            for mark in marks(world, swarm) {
                if !(has_open_turn && self.inherited.contains(&mark)) {
                    add(mark);
                }
            }
        }
    }

    /// Describes what is left of a pin in a service.
    fn edit(&self, swarm: &Swarm, before: &Service, service: &Service) -> Option<&'static str> {
        let (old, new) = (&before.spec, &service.spec);
        let own_constraints = pin_constraints(old).saturating_sub(is_pinned(old).into());
        if is_pinned(new) || pin_constraints(new) > own_constraints {
            return Some("is still pinned");
        }
        if new.labels.contains_key(UNDO) {
            return Some("still has the record of its pin");
        }
        let is_comparable = !is_pinned(old) && before.deployed_version == service.deployed_version;
        if is_comparable && (old.update, old.max_per_node) != (new.update, new.max_per_node) {
            return Some("has another `UpdateConfig` or `MaxReplicas`");
        }
        // The next deployment with a new token would replace such a task, on any node.
        let mut tasks = swarm.tasks.values();
        let has_pinned_task = tasks.any(|task| {
            task.service == service.id
                && task.is_live()
                && is_pinned(&task.spec)
                && task.spec.constraints != new.constraints
                && (is_pinned(old) || !self.tasks.contains(&task.id))
        });
        has_pinned_task.then_some("has a task with the pin in its own specification")
    }
}

pub(super) fn is_pinned(spec: &Spec) -> bool {
    spec.labels.contains_key(PIN)
}

/// Returns whether a constraint has the form of a pin.
pub(super) fn is_pin(constraint: &str) -> bool {
    constraint.starts_with("node.id") || constraint.contains(REPLICA)
}

fn pin_constraints(spec: &Spec) -> usize {
    spec.constraints.iter().filter(|one| is_pin(one)).count()
}

/// Returns whether a volume only exists to keep tasks from starting. A label alone could be on real data.
pub(super) fn is_blocker(volume: &Volume) -> bool {
    volume.labels.contains_key(BLOCKER) && volume.options.contains_key("device")
}

/// Describes the temporary labels and the blockers in a swarm.
fn marks(world: &World, swarm: &Swarm) -> Vec<String> {
    let mut found = Vec::new();
    for node in swarm.nodes.values() {
        let name = &node.host_name;
        let labels = node.labels.keys();
        let temporary = labels.filter(|key| *key == PAUSED_FOR || key.starts_with(REPLICA));
        found.extend(temporary.map(|key| format!("{name} still has the label `{key}`")));
        // No run can remove the volumes of an engine that is down.
        let engine = world.engine(node.host);
        if engine.is_running {
            let blockers = engine.volumes.values().filter(|volume| is_blocker(volume));
            found
                .extend(blockers.map(|one| format!("{name} still has the blocker `{}`", one.name)));
        }
    }
    found
}

fn runs_on(swarm: &Swarm, service: &str, hosts: &BTreeSet<HostId>, now: Duration) -> bool {
    let tasks = swarm.tasks.values();
    tasks
        .filter(|task| task.service == service && swarm.is_running(task, now))
        .filter_map(|task| swarm.nodes.get(task.node.as_ref()?))
        .any(|node| hosts.contains(&node.host))
}
