//! Checks majorities and the limit on unavailable workers by replaying the history of each swarm.
//!
//! When the run takes a node down, it is judged by the state it could have observed at the start of
//! that step. A fault excuses a lost majority only if the fault occurs during the step, or if the
//! majority would have been lost even without the run.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet::HostId;
use fleet::engine::swarm::history::{Record, SwarmEvent};
use fleet::engine::swarm::node::Availability as Scheduling;
use fleet::world::World;
use phase::Resource;
use product::run::Job;

use super::inventory::Inventory;
use super::layout::Layout;
use super::leftovers::PAUSED_FOR;
use super::steps::Steps;
use super::{Invariant, Violations};

/// Maximum age of the facts at the start of a step.
const FACTS_AGE: Duration = Duration::from_secs(5);

/// The label that marks a drained node, so that a later run can return it to service.
const MARKER: &str = "com.mirantis.launchpad.drained";

/// The swarms of a fleet, by index.
pub(super) struct Availability(Vec<Swarm>);

#[derive(Default)]
struct Swarm {
    /// Number of history records replayed so far.
    replayed: usize,
    nodes: BTreeMap<String, Node>,
    /// Number of managers at the start of the run.
    managers: usize,
    /// Number of MSR replicas at the start of the run.
    replicas: usize,
}

struct Node {
    host: HostId,
    is_manager: bool,
    down: Option<Down>,
    service: Service,
    /// The scheduling state that the administrator intends. `None` if the node was not a working
    /// member at the start of the run.
    wanted: Option<Service>,
    /// Whether it was drained at the start of the run, after a `roll` or `patch` had begun there.
    is_half_changed: bool,
    /// Whether it is paused while a replica returns to another node. Its tasks keep running.
    is_standing_by: bool,
}

#[derive(Clone, Copy)]
struct Down {
    since: Duration,
    is_by_run: bool,
}

/// Whether a node accepts workloads.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Service {
    scheduling: Scheduling,
    is_cordoned: bool,
}

const IN_SERVICE: Service = Service {
    scheduling: Scheduling::Active,
    is_cordoned: false,
};

impl Availability {
    /// Returns the state before the first step.
    pub(super) fn of(world: &World, layout: &Layout, inventory: &Inventory, job: &Job) -> Self {
        let swarms = world.engines.swarms.iter().enumerate();
        let swarms = swarms.map(|(index, real)| {
            let mut swarm = Swarm::default();
            real.history.iter().for_each(|one| swarm.replay(one, false));
            swarm.nodes.retain(|id, _| real.nodes.contains_key(id));
            for (id, node) in &mut swarm.nodes {
                let real = &real.nodes[id];
                node.service.scheduling = real.availability;
                let out_of_service = |scheduling| Service {
                    scheduling,
                    ..IN_SERVICE
                };
                let is_listed = layout.hosts.values().any(|host| *host == node.host);
                let wanted = match real.labels.get(MARKER).map(String::as_str) {
                    // A node that `--only` excludes must stay as an earlier run has left it.
                    _ if is_listed && !layout.selected.contains(&node.host) => node.service,
                    // So must any node during a command that maintains no host, such as `backup`.
                    _ if matches!(job, Job::Plain | Job::Move { .. }) => node.service,
                    Some("pause") => out_of_service(Scheduling::Pause),
                    Some("drain") => out_of_service(Scheduling::Drain),
                    Some(_) => IN_SERVICE,
                    None => node.service,
                };
                node.is_standing_by = real.labels.contains_key(PAUSED_FOR);
                let is_unfinished =
                    |key: &String| key.ends_with(".failed-command") || key.contains(".roll.");
                node.is_half_changed =
                    wanted != node.service && real.labels.keys().any(is_unfinished);
                let is_member = inventory.was_member(index, id);
                node.wanted =
                    (is_member && (is_listed || wanted == node.service)).then_some(wanted);
                if node.is_standing_by && node.wanted == Some(node.service) {
                    // The script of an earlier run may still end the pause by itself.
                    let must_end = matches!(job, Job::Apply(_) | Job::Roll(_) | Job::Patch(_))
                        && layout.selected.len() == layout.hosts.len();
                    node.wanted = must_end.then_some(IN_SERVICE);
                }
            }
            swarm.managers = real.managers().count();
            swarm.replicas = inventory.replicas(index);
            swarm
        });
        Self(swarms.collect())
    }

    /// Checks the history records added since the last call.
    pub(super) fn follow(
        &mut self,
        world: &World,
        layout: &Layout,
        steps: &Steps,
        violations: &mut Violations,
    ) {
        if steps.covers(&Resource::Swarm) {
            return self.0.clear();
        }
        let swarms = &world.engines.swarms;
        self.0.resize_with(swarms.len(), Swarm::default);
        for (swarm, real) in self.0.iter_mut().zip(swarms) {
            for record in &real.history[swarm.replayed..] {
                swarm.judge(record, world, layout, steps, violations);
            }
        }
    }

    /// Checks that each node is back in its intended scheduling state. A failed run may leave a
    /// node out of service if the node is labelled for the next run.
    pub(super) fn check_returned(&self, world: &World, is_done: bool, violations: &mut Violations) {
        for (swarm, real) in self.0.iter().zip(&world.engines.swarms) {
            for (id, node) in &swarm.nodes {
                let Some(real) = real.nodes.get(id) else {
                    continue;
                };
                let is_marked = [MARKER, PAUSED_FOR]
                    .iter()
                    .any(|key| real.labels.contains_key(*key));
                if node.is_displaced() && (is_done || !is_marked) {
                    let (name, service) = (&real.host_name, node.service);
                    let state = match service.is_cordoned {
                        true => "cordoned".to_owned(),
                        false => format!("with availability `{}`", service.scheduling.name()),
                    };
                    violations.add(Invariant::Availability, format!("{name} was left {state}"));
                }
            }
        }
    }
}

impl Swarm {
    fn judge(
        &mut self,
        record: &Record,
        world: &World,
        layout: &Layout,
        steps: &Steps,
        violations: &mut Violations,
    ) {
        let Some(node) = self.nodes.get(&record.node) else {
            return self.replay(record, false);
        };
        let (host, was_unavailable) = (node.host, node.is_unavailable(layout));
        let earlier_service = node.service;
        let (name, step) = (&world.hosts[host.0].name, steps.latest_on(host));
        // A host that goes down during its planned reboot was stopped by the run, not by a fault.
        let is_down = matches!(
            record.what,
            SwarmEvent::ManagerDown | SwarmEvent::WorkerDown
        );
        let stopped = Record {
            what: SwarmEvent::Stopped,
            ..record.clone()
        };
        let record = match is_down && step.is_some_and(|step| step.is_rebooting) {
            true => &stopped,
            false => record,
        };
        let is_stopped = matches!(record.what, SwarmEvent::Stopped | SwarmEvent::Left);
        // The cleanup of a failed `swarm init` dissolves a swarm that nothing has used.
        let is_undone =
            matches!(record.what, SwarmEvent::Left) && self.managers == 0 && self.nodes.len() == 1;
        if is_stopped && node.down.is_none() && !is_undone {
            for lost in self.lost_without(node, steps, record.at) {
                violations.add(Invariant::Majority, format!("stopping {name} left {lost}"));
            }
        }
        // The run is not responsible for workers that a hook stops.
        let is_hook = step.is_some_and(|step| step.is_hook);
        self.replay(record, !is_hook);
        let Some(node) = self.nodes.get_mut(&record.node) else {
            return;
        };
        // A node that only rejoins during a hook keeps its intended state.
        let is_changed = node.service != earlier_service;
        if is_changed && steps.is_hook_running() && step.is_none_or(|step| step.is_hook) {
            node.wanted = node.wanted.map(|_| node.service);
        }
        if !was_unavailable && node.is_unavailable(layout) {
            let nodes = self.nodes.values();
            // Like a node that `--only` excludes, a half-changed one that the run leaves alone does not count.
            let is_left =
                |node: &&Node| node.is_half_changed && steps.latest_on(node.host).is_none();
            let count = nodes
                .filter(|node| node.is_unavailable(layout) && !is_left(node))
                .count();
            if count > layout.window {
                let window = layout.window;
                let what =
                    format!("{count} workers were unavailable at once; the limit is {window}");
                violations.add(Invariant::Availability, what);
            }
        }
    }

    /// Describes the majorities that stopping `node` would break, except for permitted outages.
    fn lost_without(&self, node: &Node, steps: &Steps, now: Duration) -> Vec<String> {
        let step = steps.latest_on(node.host);
        let known = step.map_or(now, |step| step.at).saturating_sub(FACTS_AGE);
        let seems_up = |node: &Node| {
            let down = node.down;
            down.is_none_or(|down| !down.is_by_run && down.since > known)
        };
        // An announced outage is allowed only if the group had at most two members at the start.
        let is_announced = step.is_some_and(|step| step.has_outage || step.is_hook);
        let is_exempt = |size: usize| size <= 2 && is_announced;
        let mut groups = Vec::new();
        let is_forced = step.is_some_and(|step| step.is_forced);
        if node.is_manager && !is_exempt(self.managers) && !is_forced {
            let managers = self.nodes.values().filter(|node| node.is_manager);
            let of_swarm: Vec<bool> = managers.clone().map(seems_up).collect();
            let of_mke = managers.map(|one| seems_up(one) && steps.has_healthy_mke(one.host));
            let of_mke: Vec<bool> = of_mke.collect();
            if of_mke != of_swarm
                && steps.has_healthy_mke(node.host)
                && !steps.covers(&Resource::Mke)
            {
                groups.push(("controllers of MKE", of_mke));
            }
            groups.push(("managers", of_swarm));
        }
        let replicas = step.map_or(&[][..], |step| &step.replicas);
        let is_replica = replicas
            .iter()
            .any(|one| one.host == node.host && !one.is_broken);
        if is_replica && !is_exempt(self.replicas) {
            let is_up = |host| {
                self.nodes
                    .values()
                    .any(|one| one.host == host && seems_up(one))
            };
            let states = replicas.iter().map(|one| !one.is_broken && is_up(one.host));
            groups.push(("replicas of MSR", states.collect()));
        }
        let lost = groups.into_iter().filter_map(|(name, states)| {
            let (up, all) = (states.iter().filter(|is_up| **is_up).count(), states.len());
            (up == all / 2 + 1).then(|| format!("{} of {all} {name} running", up - 1))
        });
        lost.collect()
    }

    /// Applies a history record. `is_by_run` attributes a stopped engine to the run.
    fn replay(&mut self, record: &Record, is_by_run: bool) {
        self.replayed += 1;
        if let SwarmEvent::Joined(host, is_manager) = record.what {
            let node = Node {
                host,
                is_manager,
                down: None,
                service: IN_SERVICE,
                wanted: None,
                is_half_changed: false,
                is_standing_by: false,
            };
            self.nodes.insert(record.node.clone(), node);
        }
        let Some(node) = self.nodes.get_mut(&record.node) else {
            return;
        };
        let down = |is_by_run| {
            let since = record.at;
            node.down.or(Some(Down { since, is_by_run }))
        };
        match record.what {
            SwarmEvent::Stopped | SwarmEvent::Left => node.down = down(is_by_run),
            SwarmEvent::ManagerDown | SwarmEvent::WorkerDown => node.down = down(false),
            SwarmEvent::ManagerUp | SwarmEvent::WorkerUp => node.down = None,
            SwarmEvent::Promoted => node.is_manager = true,
            SwarmEvent::Demoted => node.is_manager = false,
            SwarmEvent::AvailabilitySet(scheduling) => {
                node.service.scheduling = scheduling;
                node.is_standing_by = scheduling == Scheduling::Pause
                    && record.labels.iter().any(|key| key == PAUSED_FOR);
            }
            SwarmEvent::Cordoned(is_cordoned) => node.service.is_cordoned = is_cordoned,
            SwarmEvent::Removed => drop(self.nodes.remove(&record.node)),
            SwarmEvent::Joined(..) | SwarmEvent::QuorumLost => {}
        }
    }
}

impl Node {
    fn is_displaced(&self) -> bool {
        self.wanted.is_some_and(|wanted| wanted != self.service)
    }

    /// Returns whether the node counts against the limit on unavailable workers. Outages caused by
    /// faults during the run do not count.
    fn is_unavailable(&self, layout: &Layout) -> bool {
        let counts = |down: Down| down.is_by_run || down.since < layout.began;
        let is_worker = self.wanted.is_some() && layout.workers.contains(&self.host);
        let is_withdrawn =
            self.is_displaced() && (self.service.is_cordoned || !self.is_standing_by);
        is_worker && (is_withdrawn || self.down.is_some_and(counts))
    }
}
