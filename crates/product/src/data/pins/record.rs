//! What a node stores about the pins of its turn, and what only this run knows about them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use phase::{Context, Failure, HostId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::records::{self, Record};
use crate::workloads::model::Workload;
use crate::workloads::pin::Hold;
use crate::workloads::read::observer::lock;
use crate::workloads::read::services::Services;

/// The services that are pinned for a node, by their ids.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Pinned(pub(crate) BTreeMap<String, Pin>);

/// Both forms have the ids of the tasks that are already known to have run on other nodes.
#[derive(Clone, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Pin {
    OnNode(BTreeSet<String>),
    Spread {
        elsewhere: BTreeSet<String>,
        hold: Hold,
    },
}

/// How far this run has got with the pins of a node. Its lock is held while they are edited.
#[derive(Default)]
pub(crate) struct Progress {
    /// The ids of the services that this run has pinned, and whether each was working then.
    pub(crate) own: BTreeMap<String, bool>,
    /// When the node was able to take its tasks again.
    pub(super) returned: Option<Instant>,
    /// The ids of the services that are on their way back to the node.
    pub(super) awaited: BTreeSet<String>,
    /// The ids of tasks that were assigned to another node, and were stopped before their start.
    pub(super) unstarted: BTreeSet<String>,
}

#[derive(Default)]
struct AllProgress(Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<Progress>>>>);

/// The hosts and the node that the work on some pins concerns.
#[derive(Clone, Copy)]
pub(crate) struct Scene<'a> {
    pub(crate) cx: &'a Context<ClusterDomain>,
    pub(crate) hosts: &'a Hosts,
    /// Events are attributed to this host.
    pub(crate) host: HostId,
    pub(crate) manager: HostId,
    pub(crate) node: &'a str,
}

impl Record for Pinned {
    const LABEL: &'static str = "com.mirantis.launchpad.pins";

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Pinned {
    /// Adds a service, unless an earlier run has done so.
    pub(crate) fn add(&mut self, found: &Services, service: &str, hold: &Hold) {
        let elsewhere = tasks_outside(found, service, hold);
        let elsewhere = elsewhere.map(|(task, _)| task.clone()).collect();
        let pin = if hold.is_spread() {
            let hold = hold.clone();
            Pin::Spread { elsewhere, hold }
        } else {
            Pin::OnNode(elsewhere)
        };
        self.0.entry(service.to_owned()).or_insert(pin);
    }

    /// Returns the recorded services that still exist, each with the nodes that it must stay on.
    pub(super) fn services(&self, found: &Services, node: &str) -> Vec<(Workload, Hold)> {
        let all = found.workloads.values();
        all.filter_map(|service| Some((service.clone(), self.0.get(&service.id)?.hold(node))))
            .collect()
    }
}

impl Pin {
    /// `node` is the one with the record.
    pub(super) fn hold(&self, node: &str) -> Hold {
        match self {
            Self::OnNode(_) => Hold::on(node),
            Self::Spread { hold, .. } => hold.clone(),
        }
    }

    pub(super) fn elsewhere(&mut self) -> &mut BTreeSet<String> {
        let (Self::OnNode(elsewhere) | Self::Spread { elsewhere, .. }) = self;
        elsewhere
    }
}

impl Progress {
    pub(crate) fn of(run: &Run, node: &str) -> Arc<tokio::sync::Mutex<Self>> {
        let all = run.cache::<AllProgress>();
        Arc::clone(lock(&all.0).entry(node.to_owned()).or_default())
    }

    /// Returns the progress of a turn that is about to pin these services.
    pub(super) fn pinning(own: BTreeMap<String, bool>) -> Self {
        Self {
            own,
            ..Self::default()
        }
    }

    /// Returns whether a service was already down when this run pinned it.
    pub(super) fn was_down(&self, service: &str) -> bool {
        self.own.get(service) == Some(&false)
    }
}

impl Scene<'_> {
    pub(crate) fn load<R: Record>(&self) -> Result<R, Failure> {
        records::load(self.hosts, self.node)
    }

    pub(crate) async fn save<R: Record>(&self, record: &R) -> Result<(), Failure> {
        records::save(self.cx, self.host, self.hosts, self.node, record).await
    }

    /// Returns the host name of a node.
    pub(super) fn name<'n>(&'n self, node: &'n str) -> &'n str {
        let listed = self.hosts.cluster.nodes.get(node);
        listed.map_or(node, |listed| &listed.hostname)
    }
}

/// Returns the id and the node of each task of a service that may have run on a node outside `hold`.
pub(super) fn tasks_outside<'a>(
    found: &'a Services,
    service: &str,
    hold: &'a Hold,
) -> impl Iterator<Item = &'a (String, String)> {
    let tasks = found.tasks_elsewhere(service, "");
    tasks.filter(|(_, node)| !hold.nodes.contains(node))
}

/// Removes a service from the records of all nodes, because its pin has got another owner.
pub(crate) async fn forget(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    manager: HostId,
    service: &str,
) -> Result<(), Failure> {
    for (node, _) in hosts.cluster.marked(Pinned::LABEL) {
        let mut record: Pinned = records::load(hosts, node)?;
        if record.0.remove(service).is_some() {
            records::save(cx, manager, hosts, node, &record).await?;
        }
    }
    Ok(())
}
