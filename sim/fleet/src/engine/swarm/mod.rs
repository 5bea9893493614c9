//! The state of swarms, as stored by their managers.
//!
//! | module | holds |
//! |---|---|
//! | [`history`] | past events, for assertions |
//! | [`node`] | nodes and their states |
//! | [`objects`] | configs, secrets, tokens |
//! | [`service`] | services and their tasks |

pub mod history;
pub mod node;
pub mod objects;
pub mod service;

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;

use super::network::Network;
use crate::ids::HostId;
use history::{Interruption, Move, Record, Start, SwarmEvent};
use node::{Availability, Node};
use objects::{Kind, Object, Tokens};
use service::{Service, Task, TaskState};

/// The state of a swarm.
#[derive(Debug, Clone, PartialEq)]
pub struct Swarm {
    /// Its id.
    pub id: String,
    pub(crate) created: Duration,
    pub(crate) updated: Duration,
    /// Its nodes, by their ids.
    pub nodes: BTreeMap<String, Node>,
    /// Its nodes when the last manager left. A copy of the files of a manager brings them back.
    pub(crate) erased_nodes: BTreeMap<String, Node>,
    /// The node id of the leader.
    pub leader: Option<String>,
    /// When the current leader election ends.
    pub(crate) election: Option<Duration>,
    /// Whether the managers had quorum at the last check.
    pub(crate) had_quorum: bool,
    /// When `--force-new-cluster` last dropped other managers.
    pub(crate) forced: Option<Duration>,
    /// The join tokens.
    pub tokens: Tokens,
    /// Its services, by their ids.
    pub services: BTreeMap<String, Service>,
    /// The tasks of services, by their ids.
    pub tasks: BTreeMap<String, Task>,
    /// Its configs, by their ids.
    pub(crate) configs: BTreeMap<String, Object>,
    /// Its secrets, by their ids.
    pub(crate) secrets: BTreeMap<String, Object>,
    /// The overlay network that routes published ports.
    pub(crate) ingress: Network,
    /// Its settings.
    pub settings: Settings,
    /// The index of the last change.
    pub(crate) version: u64,
    /// Whether a reconciliation is already scheduled.
    pub(crate) is_reconciling: bool,
    /// The past events.
    pub history: Vec<Record>,
    /// The services and Kubernetes workloads whose last ready replica a drain has stopped, in order.
    pub outages: Vec<String>,
    /// The slots that have not started since a command stopped their task, by service id and slot.
    pub(crate) interrupted: BTreeMap<(String, u64), Interruption>,
    /// The slots that have then started on another host, in order.
    pub moves: Vec<Move>,
    /// All starts of replicas, in order.
    pub starts: Vec<Start>,
}

/// Settings of a swarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// How many finished tasks are kept per slot.
    pub history_limit: u32,
    /// The validity period of node certificates.
    pub certificate_expiry: Duration,
    /// The key that unlocks a manager after its engine has restarted, if autolock is on.
    pub unlock_key: Option<String>,
    /// Pools of addresses for overlay networks.
    pub address_pools: Vec<String>,
    /// The prefix length of subnets from those pools.
    pub subnet_size: u8,
    /// The UDP port for overlay traffic.
    pub data_path_port: u16,
    /// The heartbeat period of nodes.
    pub heartbeat: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            history_limit: 5,
            certificate_expiry: Duration::from_secs(90 * 24 * 3600),
            unlock_key: None,
            address_pools: vec!["10.0.0.0/8".to_owned()],
            subnet_size: 24,
            data_path_port: 4789,
            heartbeat: Duration::from_secs(5),
        }
    }
}

impl Swarm {
    /// Records a change, and returns its index.
    pub fn bump(&mut self, now: Duration) -> u64 {
        self.version += 1;
        self.updated = now;
        self.version
    }

    /// Returns the managers.
    pub fn managers(&self) -> impl Iterator<Item = &Node> {
        let nodes = self.nodes.values();
        nodes.filter(|node| node.is_manager && !node.is_expelled)
    }

    /// Returns the id and the address of each manager.
    pub(crate) fn remotes(&self) -> Vec<(String, String)> {
        let remote = |node: &Node| (node.id.clone(), format!("{}:{}", node.address, node.port));
        self.managers().map(remote).collect()
    }

    /// Finds a node by id, host name or id prefix.
    pub fn find_node(&self, text: &str) -> Result<&Node, EngineError> {
        if let Some(found) = self.nodes.get(text) {
            return Ok(found);
        }
        let missing = || EngineError::new(404, format!("node {text} not found"));
        let mut named = self.nodes.values().filter(|node| node.host_name == text);
        if let Some(first) = named.next() {
            return match named.next() {
                None => Ok(first),
                Some(_) => Err(EngineError::new(
                    400,
                    format!(
                        "node {text} is ambiguous ({} matches found)",
                        2 + named.count()
                    ),
                )),
            };
        }
        let mut alike = self.nodes.values().filter(|node| node.id.starts_with(text));
        let first = alike
            .next()
            .filter(|_| !text.is_empty())
            .ok_or_else(missing)?;
        if alike.next().is_some() {
            return Err(missing());
        }
        Ok(first)
    }

    /// Finds a service by id, name or id prefix.
    pub fn find_service(&self, text: &str) -> Result<&Service, EngineError> {
        if let Some(found) = self.services.get(text) {
            return Ok(found);
        }
        let mut services = self.services.values();
        if let Some(found) = services.find(|service| service.spec.name == text) {
            return Ok(found);
        }
        let from = self.services.range(text.to_owned()..).map(|(_, one)| one);
        let mut alike = from.take_while(|one| one.id.starts_with(text));
        let first = alike
            .next()
            .filter(|_| !text.is_empty() && alike.next().is_none());
        first.ok_or_else(|| EngineError::new(404, format!("service {text} not found")))
    }

    /// Returns all objects of a kind.
    pub fn objects(&self, kind: Kind) -> &BTreeMap<String, Object> {
        match kind {
            Kind::Config => &self.configs,
            Kind::Secret => &self.secrets,
        }
    }

    pub(crate) fn objects_mut(&mut self, kind: Kind) -> &mut BTreeMap<String, Object> {
        match kind {
            Kind::Config => &mut self.configs,
            Kind::Secret => &mut self.secrets,
        }
    }

    /// Finds a config or a secret by id, name or id prefix.
    pub fn find_object(&self, kind: Kind, text: &str) -> Result<Object, EngineError> {
        let all = self.objects(kind);
        let found = all
            .get(text)
            .or_else(|| all.values().find(|one| one.name == text))
            .or_else(|| {
                all.values()
                    .find(|one| !text.is_empty() && one.id.starts_with(text))
            });
        let missing = || EngineError::new(404, format!("{} {text} not found", kind.name()));
        found.cloned().ok_or_else(missing)
    }

    /// Appends an event to the history.
    pub(crate) fn note(&mut self, at: Duration, node: &str, what: SwarmEvent) {
        let labels = match (what, self.nodes.get(node)) {
            (SwarmEvent::AvailabilitySet(_), Some(node)) => node.labels.keys().cloned().collect(),
            _ => Vec::new(),
        };
        let node = node.to_owned();
        self.history.push(Record {
            at,
            node,
            what,
            labels,
        });
    }

    /// Records that a command stops a task. Only running tasks of replicated services count.
    pub(crate) fn note_interruption(&mut self, task: &str, at: Duration) {
        if let Some(task) = self.tasks.get(task)
            && task.should_run
            && task.state == TaskState::Running
            && let Some(slot) = task.slot
            && let Some(node) = task.node.as_ref().and_then(|id| self.nodes.get(id))
        {
            let interruption = Interruption {
                at,
                node: node.id.clone(),
                host: node.host,
            };
            let key = (task.service.clone(), slot);
            self.interrupted.insert(key, interruption);
        }
    }

    /// Records that the container of a task has started on a host.
    pub(crate) fn note_start(&mut self, task: &Task, host: HostId, at: Duration) {
        let Some(slot) = task.slot else {
            return;
        };
        let overlaps = self.tasks.values().any(|other| {
            (&other.service, other.slot, &other.node) == (&task.service, task.slot, &task.node)
                && other.is_live()
                && other.state == TaskState::Running
                && other.unreported.is_none()
        });
        self.starts.push(Start {
            at,
            service: task.service.clone(),
            slot,
            host,
            overlaps,
            follows_api_write: task.follows_api_write,
        });
        if let Some(from) = self.interrupted.remove(&(task.service.clone(), slot))
            && from.host != host
        {
            self.moves.push(Move {
                service: task.service.clone(),
                slot,
                from,
                to: host,
            });
        }
    }

    /// Returns the hosts on which a command has stopped replicas of a service that have not started since.
    pub fn interrupted_on(&self, service: &str) -> impl Iterator<Item = HostId> {
        let all = self.interrupted.iter();
        all.filter(move |((id, _), _)| id == service)
            .map(|(_, from)| from.host)
    }

    /// Returns how often quorum was lost at or after `since`.
    pub fn times_quorum_lost(&self, since: Duration) -> usize {
        let history = self.history.iter().filter(|record| record.at >= since);
        history
            .filter(|record| record.what == SwarmEvent::QuorumLost)
            .count()
    }

    /// Returns the maximum number of managers that were down at once, at or after `since`.
    pub fn most_managers_down(&self, since: Duration) -> usize {
        let (mut down, mut most) = (0_usize, 0);
        for record in &self.history {
            match record.what {
                SwarmEvent::ManagerDown => down += 1,
                SwarmEvent::ManagerUp => down = down.saturating_sub(1),
                _ => {}
            }
            if record.at >= since {
                most = most.max(down);
            }
        }
        most
    }

    /// Returns the tasks by the id of their service.
    pub fn tasks_by_service(&self) -> BTreeMap<&str, Vec<&Task>> {
        let mut grouped = BTreeMap::<_, Vec<_>>::new();
        for task in self.tasks.values() {
            grouped.entry(task.service.as_str()).or_default().push(task);
        }
        grouped
    }

    /// Returns whether the managers count a task as running.
    pub fn is_running(&self, task: &Task, now: Duration) -> bool {
        let node = task.node.as_ref().and_then(|id| self.nodes.get(id));
        task.should_run
            && task.state == TaskState::Running
            && node.is_some_and(|node| node.state(now) != "down")
    }

    /// Returns the running and the desired number of tasks of a service.
    pub fn replicas(&self, service: &Service, now: Duration) -> (usize, usize) {
        let tasks = self.tasks.values();
        let running = tasks.filter(|task| task.service == service.id && self.is_running(task, now));
        let wanted = match service.spec.replicas {
            Some(replicas) => usize::try_from(replicas).unwrap_or(usize::MAX),
            None => {
                let nodes = self.nodes.values();
                nodes.filter(|node| service.wants(node, now)).count()
            }
        };
        (running.count(), wanted)
    }
}

/// The options of `docker swarm init` or `docker swarm join`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Request {
    /// The advertise address: an IP address or an interface, with an optional port.
    pub advertise: String,
    /// The address to listen on.
    pub listen: String,
    /// The address for the traffic of overlay networks.
    pub data_path: String,
    /// The managers to join.
    pub remotes: Vec<String>,
    /// The join token.
    pub token: String,
    /// The initial availability of the node.
    pub availability: Option<Availability>,
}

/// A join that continues in the background after the client's request has timed out.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct JoinAttempt {
    pub(crate) request: Request,
    pub(crate) tries: u32,
}

pub(crate) fn add(swarm: &mut Swarm, node: Node, now: Duration) {
    swarm.note(
        now,
        &node.id,
        SwarmEvent::Joined(node.host, node.is_manager),
    );
    swarm.nodes.insert(node.id.clone(), node);
}
