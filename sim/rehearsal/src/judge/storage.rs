//! Checks that no service starts away from its data, or twice on the same data.
//!
//! The swarm records each slot that started on another host after a command had stopped its task. A move
//! after a fault is not among them. Whether data stayed behind is read from the disk of the former host.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use fleet::HostId;
use fleet::engine::container::{Mount, MountKind};
use fleet::engine::swarm::Swarm;
use fleet::engine::swarm::history::Move;
use fleet::engine::swarm::node::Availability;
use fleet::engine::swarm::service::{SLOT, Service, Spec};
use fleet::files::{Credentials, Kind};
use fleet::world::World;
use phase::{Event, LossKind, Resource};
use product::check_id::CheckId;
use product::run::{Job, Run};

use super::layout::Layout;
use super::leftovers::{is_blocker, is_pin, is_pinned};
use super::steps::{Steps, Target};
use super::{Invariant, Violations};

pub(super) struct Storage {
    /// The numbers of moves and of starts in each swarm before the first step.
    earlier: Vec<(usize, usize)>,
    /// The services before the first step, by their ids.
    services: BTreeMap<String, Placement>,
    /// The entries of `spec.data.disposable`.
    disposable: Vec<String>,
    /// Whether the operator has accepted moves, or has been told that the run cannot see the workloads.
    allows_moves: bool,
    /// Whether the run has failed because of local data.
    has_reported: bool,
    /// Whether the run rebuilds a cluster, in which tasks start anywhere and pins may have to stay.
    pub(super) is_recovery: bool,
}

/// Where a service was, and where it could go.
struct Placement {
    /// Whether an earlier run has left it pinned.
    is_pinned: bool,
    /// The hosts with a replica, even one that a command has stopped.
    hosts: BTreeSet<HostId>,
    /// The active Linux hosts that its own constraints allow.
    eligible: BTreeSet<HostId>,
}

impl Storage {
    pub(super) fn of(run: &Run) -> Self {
        let mut skipped = run.inputs.skipped_checks.iter().flatten();
        Self {
            earlier: Vec::new(),
            services: BTreeMap::new(),
            disposable: run.config.data.disposable.clone(),
            allows_moves: skipped.any(|id| id == CheckId::LocalVolume.as_str())
                || matches!(run.inputs.job, Job::Move { .. }),
            has_reported: false,
            is_recovery: matches!(run.inputs.job, Job::Restore(_) | Job::Recover { .. }),
        }
    }

    /// Records the services before the first step.
    pub(super) fn start(&mut self, world: &World) {
        for swarm in &world.engines.swarms {
            self.earlier.push((swarm.moves.len(), swarm.starts.len()));
            for (id, service) in &swarm.services {
                if !service.spec.mounts.is_empty() && service.spec.replicas.is_some() {
                    self.services
                        .insert(id.clone(), Placement::of(world, swarm, service));
                }
            }
        }
    }

    pub(super) fn receive(&mut self, event: &Event) {
        match event {
            Event::Failed { failure } => {
                self.has_reported |= failure.id.as_deref() == Some(CheckId::LocalVolume.as_str());
            }
            Event::Warning { id: Some(id), .. } => {
                self.allows_moves |= id == CheckId::WorkloadsUnknown.as_str();
            }
            _ => {}
        }
    }

    pub(super) fn check(
        &self,
        world: &World,
        layout: &Layout,
        steps: &Steps,
        violations: &mut Violations,
    ) {
        if self.allows_moves || self.is_recovery || steps.covers(&Resource::Swarm) {
            return;
        }
        for (swarm, (moves, starts)) in world.engines.swarms.iter().zip(&self.earlier) {
            for moved in swarm.moves.iter().skip(*moves) {
                if let Some(service) = swarm.services.get(&moved.service)
                    && !is_given_up(moved, steps)
                    && let Some(data) = self.left_behind(world, layout, &service.spec, moved)
                {
                    let name = &service.spec.name;
                    let from = &world.hosts[moved.from.host.0].name;
                    let to = &world.hosts[moved.to.0].name;
                    let what = format!("`{name}` started on {to}, but `{data}` is on {from}");
                    violations.add(Invariant::Storage, what);
                }
            }
            for start in swarm.starts.iter().skip(*starts) {
                if start.overlaps
                    && start.follows_api_write
                    && let Some(Service { spec, .. }) = swarm.services.get(&start.service)
                    && let Some(data) = self.data(world, spec, start.slot, start.host).first()
                {
                    let (name, host) = (&spec.name, &world.hosts[start.host.0].name);
                    let data = &data.source;
                    let what = format!("an edit made `{name}` run twice on `{data}` of {host}");
                    violations.add(Invariant::Storage, what);
                }
            }
        }
    }

    /// Returns a volume or a directory that the run should have kept a moved slot with.
    fn left_behind(
        &self,
        world: &World,
        layout: &Layout,
        spec: &Spec,
        moved: &Move,
    ) -> Option<String> {
        let before = self.services.get(&moved.service);
        if moved.from.at < layout.began && !before.is_some_and(|before| before.is_pinned) {
            return None;
        }
        let joins_sibling = spec.replicas != Some(1)
            && before.is_none_or(|before| before.hosts.contains(&moved.to));
        let is_own = |mount: &Mount| {
            let mut templates = spec.mounts.iter().filter(|one| one.source.contains(SLOT));
            !joins_sibling || templates.any(|template| template.target == mount.target)
        };
        // A deployment can remove a pin during the turn. Without a blocker, the run can only report the move.
        let could_be_blocked = |mount: &Mount| {
            let volume = world.engine(moved.to).volumes.get(&mount.source);
            mount.kind == MountKind::Volume
                && before.is_some_and(|before| before.eligible.contains(&moved.to))
                && volume.is_none_or(|volume| volume.created >= moved.from.at)
        };
        let data = self
            .data(world, spec, moved.slot, moved.from.host)
            .into_iter();
        data.filter(is_own)
            .find(|mount| !self.has_reported || could_be_blocked(mount))
            .map(|mount| mount.source)
    }

    /// Returns the mounts of a slot that have data on a host.
    fn data(&self, world: &World, spec: &Spec, slot: u64, host: HostId) -> Vec<Mount> {
        let mounts = spec.mounts.iter();
        mounts
            .filter(|mount| !mount.is_read_only && !self.is_disposable(&spec.name, mount))
            .map(|mount| Mount {
                source: mount.source.replace(SLOT, &slot.to_string()),
                ..mount.clone()
            })
            .filter(|mount| {
                !self.is_disposable(&spec.name, mount) && has_local_data(world, host, mount)
            })
            .collect()
    }

    fn is_disposable(&self, service: &str, mount: &Mount) -> bool {
        self.disposable.iter().any(|entry| {
            let is_above = entry.starts_with('/') && Path::new(&mount.source).starts_with(entry);
            is_above
                || [service, &mount.source].contains(&entry.as_str())
                || entry.split_once(':') == Some((service, &mount.target))
        })
    }

    /// Returns whether a volume may disappear: a blocker, or the anonymous volume of a task, unless
    /// that is a single replica and has files there that are not disposable.
    pub(super) fn is_expendable(&self, world: &World, host: HostId, name: &str) -> bool {
        let engine = world.engine(host);
        let Some(volume) = engine.volumes.get(name) else {
            return false;
        };
        if !volume.is_anonymous {
            return is_blocker(volume);
        }
        engine.containers.values().any(|container| {
            let mut mounts = container.spec.mounts.iter();
            let id = container.spec.labels.get("com.docker.swarm.service.id");
            let (Some(mount), Some(id)) = (mounts.find(|mount| mount.source == name), id) else {
                return false;
            };
            let mut services = world
                .engines
                .swarms
                .iter()
                .filter_map(|swarm| swarm.services.get(id));
            let mut has_files = false;
            let directory = fleet::daemon::volume::mount_point(world, host, name);
            world.hosts[host.0].files.visit(&directory, &mut |_, node| {
                has_files |= matches!(node.kind, Kind::File(_));
            });
            let is_data = has_files
                && container.state.status.is_alive()
                && services.any(|service| service.spec.replicas == Some(1));
            !is_data || self.allows_moves || self.is_disposable(container.workload(), mount)
        })
    }
}

impl Placement {
    fn of(world: &World, swarm: &Swarm, service: &Service) -> Self {
        let is_pinned = is_pinned(&service.spec);
        let mut own = service.spec.clone();
        own.constraints.retain(|one| !(is_pinned && is_pin(one)));
        let eligible = swarm.nodes.values().filter(|node| {
            let is_linux = world.hosts[node.host.0].windows.is_none();
            is_linux && node.availability == Availability::Active && own.allows(node)
        });
        let tasks = swarm
            .tasks
            .values()
            .filter(|task| task.service == service.id && task.is_live());
        let nodes = tasks.filter_map(|task| swarm.nodes.get(task.node.as_ref()?));
        Self {
            is_pinned,
            hosts: nodes
                .map(|node| node.host)
                .chain(swarm.interrupted_on(&service.id))
                .collect(),
            eligible: eligible.map(|node| node.host).collect(),
        }
    }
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

/// A local volume counts even if it is empty, because most simulated images write nothing.
fn has_local_data(world: &World, host: HostId, mount: &Mount) -> bool {
    match mount.kind {
        MountKind::Volume => {
            let volume = world.engine(host).volumes.get(&mount.source);
            volume.is_some_and(|volume| {
                !is_blocker(volume) && !volume.options.get("type").is_some_and(|it| is_remote(it))
            })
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
