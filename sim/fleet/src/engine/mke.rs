//! The state of MKE apart from its containers: their processes, and the Kubernetes of each cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fake_mke::Machine;
use fake_mke::command::{Operation, Seed};
use fake_mke::controller::{Controller, ControllerConfig};
use fake_mke::engine::{Action, View, ViewSection};
use fake_mke::kubernetes::{Budget, Kubernetes, Workload};
use rustls::ServerConfig;

use crate::ids::HostId;

/// The processes of MKE, by host and container.
#[derive(Debug, Default)]
pub(crate) struct Actors {
    /// Boxed, because an actor is large, and about half of the slots of the map are unused.
    pub(crate) all: BTreeMap<(HostId, String), Box<Actor>>,
    /// Whether new processes keep their inputs, which a checkpoint needs.
    pub(crate) keep_history: bool,
}

/// A process of MKE.
pub(crate) struct Actor {
    pub(crate) machine: Machine,
    pub(crate) operation: Operation,
    pub(crate) started: Duration,
    /// The run of the container that this process belongs to.
    pub(crate) run: u32,
    pub(crate) seed: Seed,
    pub(crate) pending: Pending,
    /// The last view of the engine that an agent received.
    pub(crate) seen: Option<View>,
    /// Whether it has performed an action since that view.
    pub(crate) has_acted: bool,
    /// Whether it has no queued event, and so must be woken.
    pub(crate) is_dormant: bool,
    /// The API server, if the process is a controller.
    pub(crate) serving: Option<ApiServer>,
    /// The manager whose engine it uses instead of the local one.
    pub(crate) through: Option<HostId>,
}

impl std::fmt::Debug for Actor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Actor({:?} {:?})", self.operation, self.pending)
    }
}

/// The operation that a process is waiting for.
#[derive(Debug, Clone)]
pub(crate) enum Pending {
    Start,
    Look(Vec<ViewSection>),
    Do(Action),
    Nothing,
}

/// The API server of a controller.
#[derive(Clone)]
pub(crate) struct ApiServer {
    pub(crate) controller: Controller,
    pub(crate) site: ControllerConfig,
    /// When it starts listening.
    pub(crate) ready: Duration,
    pub(crate) tls: Option<Arc<ServerConfig>>,
}

impl ApiServer {
    pub(crate) fn new(site: ControllerConfig, seed: Seed, ready: Duration) -> Self {
        Self {
            controller: Controller::new(site.clone(), seed),
            site,
            ready,
            tls: None,
        }
    }
}

/// The Kubernetes clusters, by swarm index.
#[derive(Debug, Clone, Default)]
pub(crate) struct Clusters {
    pub(crate) all: BTreeMap<usize, Cluster>,
    /// The workloads that every cluster runs.
    pub(crate) placed: Vec<(Workload, Option<Budget>)>,
}

/// The Kubernetes of a cluster.
#[derive(Debug, Clone)]
pub(crate) struct Cluster {
    /// The id of the swarm config that holds MKE's state. A different id means a new installation.
    pub(crate) state: String,
    pub(crate) kubernetes: Kubernetes,
    /// The config file that kubelets need to start, if the cloud provider has one.
    pub(crate) cloud_config: Option<&'static str>,
}
