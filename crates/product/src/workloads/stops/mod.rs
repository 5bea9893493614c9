//! Stops tasks cleanly before their engine stops, and starts what no restart policy brings back.
//!
//! | module | contents |
//! |---|---|
//! | `tasks` | gives tasks their grace periods; starts `on-failure` services again |
//! | `containers` | starts the containers that have no restart policy |
//! | `stale_tasks` | replaces the tasks that have started without their secrets |
//!
//! What ran is stored with the node before it stops, so that a kill loses nothing.

mod containers;
pub(crate) mod stale_tasks;
mod tasks;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use config::DrainPolicy;
use phase::{AnyStep, Context, Effect, Failure, HostId};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};

use self::containers::Starts;
use self::tasks::Task;
use crate::check_id::CheckId;
use crate::discovery::gather;
use crate::facts::Facts;
use crate::run::retry::retry;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;
use crate::swarm::records::{self, NodeRecords, Record};
use crate::swarm::unlisted_nodes::host_of;
use crate::workloads::decide::disruption::Interruption;
use crate::workloads::ids::NodeId;
use crate::workloads::read::containers::Container;
use crate::workloads::read::observer::lock;
use crate::workloads::wait::downtime::Subject;
use crate::workloads::wait::state::{READ_TIMEOUT, State, warn_unknown};

/// What ran on a node, and may not return by itself.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Stopped {
    /// The boot and the start of the engine in which it ran. While that engine runs, a container
    /// can only have ended by itself, or at the operator's request.
    engine: String,
    /// The short ids of the containers.
    containers: BTreeSet<String>,
    /// The ids of the tasks of services with the restart condition `on-failure`.
    tasks: BTreeSet<String>,
    /// Whether launchpad stops tasks itself, before the engine.
    stops_tasks: bool,
}

impl Record for Stopped {
    const LABEL: &'static str = "com.mirantis.launchpad.stopped";

    fn is_empty(&self) -> bool {
        self.containers.is_empty() && self.tasks.is_empty()
    }
}

/// The hosts whose turn in this run has not given everything back.
#[derive(Default)]
struct Open(Mutex<BTreeMap<HostId, OpenTurn>>);

#[derive(Clone)]
struct OpenTurn {
    node: NodeId,
    is_paused: bool,
}

/// What runs on a host that is about to go down.
struct Running {
    tasks: Vec<Task>,
    /// The short ids of the containers that no restart policy brings back.
    containers: Vec<String>,
    /// Whether launchpad has to stop the tasks itself.
    stops_tasks: bool,
    /// Whether the node must get no new tasks until the turn gives it back.
    pauses: bool,
}

/// The stops of one turn.
pub(crate) struct Stops {
    subject: Subject,
    admitted: Instant,
    starts: Starts,
}

impl Stops {
    pub(crate) fn new(subject: Subject) -> Self {
        Self {
            subject,
            admitted: Instant::now(),
            starts: Starts::default(),
        }
    }

    pub(crate) fn of_forced(host: HostId, node: &str) -> Self {
        Self::new(Subject {
            host,
            node: NodeId::new(node),
            interruption: Interruption::Restart,
        })
    }

    /// Stores what runs before a step that may stop the engine. If the step is certain to do so, stops
    /// the tasks that the engine would kill. With `has_pins`, their successors then wait for the node.
    pub(crate) async fn take_down(
        &self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
        hosts: &Hosts,
        has_pins: bool,
    ) -> Result<(), Failure> {
        let host = &self.subject.host;
        if !hosts[*host].facts.engine_runs() {
            return Ok(());
        }
        let read = || containers::running(cx, *host);
        let (listed, unprotected) = match retry(cx, *host, "list the containers", read).await {
            Ok(found) => found,
            // The restart may be the repair of this engine.
            Err(failure) => {
                warn_unknown(cx, Some(*host), "containers", &failure);
                return Ok(());
            }
        };
        let manager = self.subject.manager(&cx.run);
        let tasks = tasks::running(cx, manager, listed, self.admitted).await?;
        let stops_tasks = step.has(Effect::StopsEngine) && tasks.iter().any(Task::needs_time);
        let running = Running {
            tasks,
            containers: unprotected,
            stops_tasks,
            pauses: stops_tasks || has_pins && step.has(Effect::StopsEngine),
        };
        self.stop(cx, hosts, running).await
    }

    /// Like [`Self::take_down`], before the restart of a forced manager. Forcing stops its tasks in
    /// the background, so those of `earlier` count, too.
    pub(crate) async fn take_down_forced(
        &self,
        cx: &Context<ClusterDomain>,
        earlier: Vec<Container>,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let host = self.subject.host;
        let read = || containers::running(cx, host);
        let (mut listed, unprotected) = retry(cx, host, "list the containers", read).await?;
        let known: BTreeSet<String> = listed.iter().map(|it| it.id.clone()).collect();
        listed.extend(earlier.into_iter().filter(|it| !known.contains(&it.id)));
        let tasks = tasks::running(cx, Some(host), listed, Instant::now()).await?;
        let stops_tasks = tasks.iter().any(Task::needs_time);
        let running = Running {
            stops_tasks,
            pauses: stops_tasks,
            tasks,
            containers: unprotected,
        };
        self.stop(cx, hosts, running).await
    }

    async fn stop(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        running: Running,
    ) -> Result<(), Failure> {
        let Subject { host, node, .. } = &self.subject;
        let facts = &hosts[*host].facts;
        let Running {
            tasks,
            containers: unprotected,
            stops_tasks,
            pauses,
        } = running;
        let mut record: Stopped = records::load(hosts, node.as_ref())?;
        if record.is_empty() || record.engine == identity(facts) {
            record.engine = identity(facts);
            record.containers.clear();
        }
        record.containers.extend(unprotected);
        record.tasks.extend(tasks::may_complete(&tasks));
        record.stops_tasks |= stops_tasks;
        let saved = records::save(cx, *host, hosts, node.as_ref(), &record).await;
        saved.or_else(|mut failure| {
            failure
                .message
                .insert_str(0, "cannot record the containers that must return: ");
            cx.enforce(*host, CheckId::WorkloadDown.failure(failure))
        })?;

        // Otherwise, the swarm would replace the tasks on the same node.
        let pauses = pauses && self.subject.interruption != Interruption::Drain;
        with_open(cx, |open| {
            let was_paused = open.get(host).is_some_and(|turn| turn.is_paused);
            let turn = OpenTurn {
                node: node.clone(),
                is_paused: was_paused || pauses,
            };
            open.insert(*host, turn);
        });
        if pauses {
            change(cx, *host, hosts, node, &Change::Pause).await?;
        }
        if stops_tasks {
            tasks::stop(cx, *host, &tasks).await?;
        }
        Ok(())
    }

    pub(crate) fn has_paused(&self, cx: &Context<ClusterDomain>) -> bool {
        let host = self.subject.host;
        with_open(cx, |open| {
            open.get(&host).is_some_and(|turn| turn.is_paused)
        })
    }

    /// Lets the node take tasks again, and starts what the turn has stopped.
    pub(crate) async fn start(
        &mut self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let Subject { host, node, .. } = &self.subject;
        unpause(cx, *host, hosts).await?;
        start(
            cx,
            *host,
            hosts,
            node,
            &hosts[*host].facts,
            &mut self.starts,
        )
        .await
    }

    /// Replaces the tasks that a restart of the engine has caught while they were starting.
    pub(crate) async fn replace_stale_tasks(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let Subject {
            host, interruption, ..
        } = self.subject;
        let has_tasks = matches!(interruption, Interruption::Command | Interruption::Restart);
        let age = hosts[host].facts.engine.age_seconds;
        let has_restarted = age.is_some_and(|age| age < self.admitted.elapsed().as_secs_f64());
        if has_tasks && has_restarted {
            stale_tasks::remove(cx, host).await?;
        }
        Ok(())
    }

    /// Waits until the containers stay up, and removes the record.
    pub(crate) async fn confirm(
        &mut self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let Subject { host, node, .. } = &self.subject;
        with_open(cx, |open| open.remove(host));
        confirm(cx, *host, hosts, node, &mut self.starts).await
    }
}

/// Starts what earlier runs have stopped on the hosts for which `is_due` holds, and what this run has
/// stopped for the restart of a forced manager.
pub(crate) async fn resume(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    is_due: impl Fn(HostId) -> bool + Send + Sync,
) -> Result<(), Failure> {
    let state = cx.run.cache::<State>();
    let mut nodes = records::inherited::<Stopped>(hosts);
    if cx.run.repairs_disaster() {
        nodes.extend(records::written::<Stopped>(hosts));
    }
    for node in nodes.into_iter().map(NodeId::new) {
        // A node that is out of service gets its containers back with its own turn.
        if state.ledger().is_away(&node) {
            continue;
        }
        let Some(_claim) = NodeRecords::of(&cx.run, node.as_ref()).try_claim() else {
            continue;
        };
        let host = state.host_of(&node).or_else(|| {
            let host = host_of(hosts, node.as_ref())?;
            hosts.facts_of(host)?.engine_runs().then_some(host)
        });
        let Some(host) = host.filter(|host| is_due(*host)) else {
            continue;
        };
        let resumed = async {
            let mut starts = Starts::default();
            let facts = gather(&cx.run, host).await?;
            start(cx, host, hosts, &node, &facts, &mut starts).await?;
            confirm(cx, host, hosts, &node, &mut starts).await
        };
        let resumed = resumed.await;
        resumed.map_err(|failure| failure.on_host(cx.run.name(host)))?;
    }
    Ok(())
}

/// Gives back what it can on the hosts whose turn has failed, and for which `is_sound` holds. The
/// records stay for the next run.
pub(crate) async fn conclude(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    is_sound: impl Fn(HostId) -> bool + Send + Sync,
) {
    for (host, turn) in with_open(cx, |open| open.clone()) {
        let is_empty =
            records::load(hosts, turn.node.as_ref()).is_ok_and(|it: Stopped| it.is_empty());
        if !is_sound(host) || is_empty && !turn.is_paused {
            continue;
        }
        let mut starts = Starts::default();
        let started = timeout(READ_TIMEOUT, async {
            unpause(cx, host, hosts).await?;
            let facts = gather(&cx.run, host).await?;
            start(cx, host, hosts, &turn.node, &facts, &mut starts).await?;
            starts.refusal().map_or(Ok(()), Err)
        });
        if let Err(failure) = started.await.unwrap_or_else(|late| Err(Failure::of(&late))) {
            let message =
                format!("workloads that the run has stopped may still be down: {failure}");
            let hint = "the next `apply`, `patch` or `roll` starts them";
            cx.warn_of(
                CheckId::WorkloadDown.as_str(),
                Some(host),
                message,
                Some(hint),
            );
        }
    }
}

async fn start(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &NodeId,
    facts: &Facts,
    starts: &mut Starts,
) -> Result<(), Failure> {
    let record: Stopped = records::load(hosts, node.as_ref())?;
    // Without a start time, a restart cannot be ruled out.
    let has_restarted = record.engine != identity(facts) || facts.engine.started.is_none();
    if has_restarted {
        starts.begin(cx, host, record.containers).await;
    }
    match hosts.cluster.leader {
        Some(leader) if has_restarted || record.stops_tasks => {
            tasks::revive(cx, host, leader, &record.tasks).await
        }
        _ => Ok(()),
    }
}

async fn confirm(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &NodeId,
    starts: &mut Starts,
) -> Result<(), Failure> {
    match starts.confirm(cx, host).await {
        Ok(()) => {}
        Err(failure) if cx.run.drain_policy() == DrainPolicy::Force => {
            let message = format!("{failure}; continuing");
            let check = CheckId::WorkloadDown.as_str();
            cx.warn_of(check, Some(host), message, failure.hint.as_deref());
        }
        Err(failure) => cx.enforce(host, CheckId::WorkloadDown.failure(failure.stopping_run()))?,
    }
    records::save(cx, host, hosts, node.as_ref(), &Stopped::default()).await
}

async fn unpause(cx: &Context<ClusterDomain>, host: HostId, hosts: &Hosts) -> Result<(), Failure> {
    let turn = with_open(cx, |open| open.get(&host).cloned());
    if let Some(turn) = turn.filter(|turn| turn.is_paused) {
        change(cx, host, hosts, &turn.node, &Change::Unpause).await?;
        let turn = OpenTurn {
            is_paused: false,
            ..turn
        };
        with_open(cx, |open| open.insert(host, turn));
    }
    Ok(())
}

async fn change(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &NodeId,
    change: &Change,
) -> Result<(), Failure> {
    let leader = hosts.cluster.leader;
    let leader = leader.ok_or_else(|| Failure::new("there is no swarm"))?;
    nodes::change(cx, host, node.as_ref(), &cx.run.manager(leader)?, change).await
}

fn identity(facts: &Facts) -> String {
    let started = facts.engine.started.as_ref().and_then(phase::Known::get);
    format!("{} {}", facts.system.boot_id, started.unwrap_or(&0))
}

fn with_open<T>(
    cx: &Context<ClusterDomain>,
    access: impl FnOnce(&mut BTreeMap<HostId, OpenTurn>) -> T,
) -> T {
    access(&mut lock(&cx.run.cache::<Open>().0))
}
