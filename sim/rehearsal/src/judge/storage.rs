//! Checks that no service starts away from its data, and that a successful run leaves no pin.
//!
//! The swarm records each slot that started on another host after a command had stopped its task. A move
//! after a fault is not among them. Whether data stayed behind is read from the disk of the former host.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet::engine::container::{Mount, MountKind};
use fleet::engine::swarm::history::Move;
use fleet::engine::swarm::service::{SLOT, Service};
use fleet::files::Credentials;
use fleet::world::World;
use fleet::{HostId, engine};
use phase::{Event, LossKind, Resource};
use product::check_id::CheckId;
use product::run::{Job, Run};

use super::layout::Layout;
use super::steps::{Steps, Target};
use super::{Invariant, Violations};

/// The label of a service that launchpad has pinned. Its value is the id of the node.
const PIN: &str = "com.mirantis.launchpad.pin";

pub(super) struct Storage {
    /// The number of moves in each swarm before the first step.
    earlier: Vec<usize>,
    /// The ids of the services that an earlier run has left pinned.
    pinned: BTreeSet<String>,
    /// The number of the operator's own `node.id` constraints, by the id of the service.
    own_constraints: BTreeMap<String, usize>,
    /// The workloads that the operator has said to ignore.
    ignored: Vec<String>,
    /// Whether the operator has accepted moves, or has been told that the run could not prevent them.
    allows_moves: bool,
    /// Whether the run rebuilds a cluster, in which tasks start anywhere and pins may have to stay.
    is_recovery: bool,
    /// Whether the run has to finish the turns of earlier runs.
    inherits_pins: bool,
}

impl Storage {
    pub(super) fn of(run: &Run) -> Self {
        let mut skipped = run.inputs.skipped_checks.iter().flatten();
        let job = &run.inputs.job;
        Self {
            earlier: Vec::new(),
            pinned: BTreeSet::new(),
            own_constraints: BTreeMap::new(),
            ignored: [
                &run.inputs.ignored_workloads[..],
                &run.config.update.ignore_workloads,
            ]
            .concat(),
            allows_moves: skipped.any(|id| id == CheckId::LocalVolume.as_str()),
            is_recovery: matches!(job, Job::Restore(_) | Job::Recover { .. }),
            inherits_pins: matches!(job, Job::Apply(_) | Job::Roll(_) | Job::Patch(_)),
        }
    }

    /// Records the services before the first step.
    pub(super) fn start(&mut self, world: &World) {
        for swarm in &world.engines.swarms {
            self.earlier.push(swarm.moves.len());
            for (id, service) in &swarm.services {
                let is_pinned = service.spec.labels.contains_key(PIN);
                let own = node_constraints(service).saturating_sub(is_pinned.into());
                self.own_constraints.insert(id.clone(), own);
                if is_pinned {
                    self.pinned.insert(id.clone());
                }
            }
        }
    }

    pub(super) fn receive(&mut self, event: &Event) {
        match event {
            // A deployment can remove a pin during the turn. The run can then only report the move.
            Event::Failed { failure } => {
                self.allows_moves |= failure.id.as_deref() == Some(CheckId::LocalVolume.as_str());
            }
            Event::Warning { id: Some(id), .. } => {
                self.allows_moves |= id == CheckId::WorkloadsUnknown.as_str();
            }
            _ => {}
        }
    }

    pub(super) fn check_moves(
        &self,
        world: &World,
        layout: &Layout,
        steps: &Steps,
        violations: &mut Violations,
    ) {
        if self.allows_moves || self.is_recovery || steps.covers(&Resource::Swarm) {
            return;
        }
        for (swarm, earlier) in world.engines.swarms.iter().zip(&self.earlier) {
            for moved in swarm.moves.iter().skip(*earlier) {
                let Some(service) = swarm.services.get(&moved.service) else {
                    continue;
                };
                let name = &service.spec.name;
                let is_by_run =
                    moved.from.at >= layout.began || self.pinned.contains(&moved.service);
                if !is_by_run || self.ignored.contains(name) || is_given_up(moved, steps) {
                    continue;
                }
                if let Some(data) = left_behind(world, service, moved) {
                    let from = &world.hosts[moved.from.host.0].name;
                    let to = &world.hosts[moved.to.0].name;
                    let what = format!("`{name}` started on {to}, but `{data}` is on {from}");
                    violations.add(Invariant::Storage, what);
                }
            }
        }
    }

    /// Checks the pins after a run that has succeeded.
    pub(super) fn check_unpinned(
        &self,
        world: &World,
        layout: &Layout,
        now: Duration,
        violations: &mut Violations,
    ) {
        if self.is_recovery {
            return;
        }
        // A forced cluster leaves a copy of its swarm behind, which has no leader and never changes.
        let swarms = world.engines.swarms.iter();
        for swarm in swarms.filter(|swarm| swarm.leader.is_some()) {
            for (id, own) in &self.own_constraints {
                let Some(service) = swarm.services.get(id) else {
                    continue;
                };
                if !service.spec.labels.contains_key(PIN) && node_constraints(service) <= *own {
                    continue;
                }
                // The pin of an earlier run stays until a run finds a replica on a host that it may change.
                let may_stay = self.pinned.contains(id)
                    && !(self.inherits_pins && runs_on(swarm, id, &layout.selected, now));
                if !may_stay {
                    let name = &service.spec.name;
                    let what = format!("the run has succeeded, but `{name}` is still pinned");
                    violations.add(Invariant::Storage, what);
                }
            }
        }
    }
}

fn node_constraints(service: &Service) -> usize {
    let constraints = service.spec.constraints.iter();
    constraints.filter(|one| one.starts_with("node.id")).count()
}

fn runs_on(
    swarm: &engine::swarm::Swarm,
    service: &str,
    hosts: &BTreeSet<HostId>,
    now: Duration,
) -> bool {
    let tasks = swarm.tasks.values();
    tasks
        .filter(|task| task.service == service && swarm.is_running(task, now))
        .filter_map(|task| swarm.nodes.get(task.node.as_ref()?))
        .any(|node| hosts.contains(&node.host))
}

/// Returns whether a plan has declared the loss of the node that a slot has left.
fn is_given_up(moved: &Move, steps: &Steps) -> bool {
    let declares = |kind| {
        steps.declares_for(kind, Target::Host(moved.from.host))
            || steps.declares_for(kind, Target::Node(moved.from.node.clone()))
    };
    let kinds = [
        LossKind::Manager,
        LossKind::Worker,
        LossKind::Membership,
        LossKind::Data,
    ];
    kinds.into_iter().any(declares) || steps.covers(&Resource::Node(moved.from.node.clone()))
}

/// Returns a volume or a directory on the former host that only the moved slot writes to.
fn left_behind(world: &World, service: &Service, moved: &Move) -> Option<String> {
    let is_alone = service.spec.replicas == Some(1);
    let mounts = service.spec.mounts.iter();
    mounts
        .filter(|mount| !mount.is_read_only && (is_alone || mount.source.contains(SLOT)))
        .map(|mount| Mount {
            source: mount.source.replace(SLOT, &moved.slot.to_string()),
            ..mount.clone()
        })
        .find(|mount| has_local_data(world, moved.from.host, mount))
        .map(|mount| mount.source)
}

/// A local volume counts even if it is empty, because most simulated images write nothing.
fn has_local_data(world: &World, host: HostId, mount: &Mount) -> bool {
    match mount.kind {
        MountKind::Volume => {
            let volume = world.engine(host).volumes.get(&mount.source);
            volume.is_some_and(|volume| !volume.options.get("type").is_some_and(|it| is_remote(it)))
        }
        MountKind::Bind => {
            let files = &world.hosts[host.0].files;
            let under = files.mount_of(&mount.source);
            let is_on_disk = under.is_some_and(|one| one.kind != "tmpfs" && !is_remote(&one.kind));
            let names = files.list(&mount.source, &Credentials::root());
            is_on_disk && names.is_ok_and(|names| !names.is_empty())
        }
        MountKind::Tmpfs => false,
    }
}

fn is_remote(file_system: &str) -> bool {
    ["nfs", "cifs", "smb", "ceph", "fuse"]
        .iter()
        .any(|prefix| file_system.starts_with(prefix))
}
