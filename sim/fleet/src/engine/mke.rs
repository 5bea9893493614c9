//! What there is of MKE besides its containers: their processes, and the Kubernetes of each cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fake_mke::Machine;
use fake_mke::command::{Operation, Seed};
use fake_mke::controller::{Controller, Site};
use fake_mke::engine::{Action, Part, View};
use fake_mke::kubernetes::{Budget, Kubernetes, Workload};
use rustls::ServerConfig;

use crate::ids::HostId;

/// The processes of MKE, by host and container.
#[derive(Debug, Default)]
pub(crate) struct Actors {
    pub(crate) all: BTreeMap<(HostId, String), Actor>,
    /// Whether new processes keep their inputs, which a checkpoint needs.
    pub(crate) keep_history: bool,
}

/// A process of MKE.
pub(crate) struct Actor {
    pub(crate) machine: Machine,
    pub(crate) operation: Operation,
    pub(crate) started: Duration,
    /// Which of the container's processes it is.
    pub(crate) run: u32,
    pub(crate) seed: Seed,
    pub(crate) pending: Pending,
    /// What an agent has seen last.
    pub(crate) seen: Option<View>,
    /// Whether it has done something since then.
    pub(crate) has_acted: bool,
    /// Whether no event is there for it.
    pub(crate) is_dormant: bool,
    /// What a controller serves.
    pub(crate) serving: Option<Serving>,
    /// The manager whose engine it works with, where that is not the one of its host.
    pub(crate) through: Option<HostId>,
}

impl std::fmt::Debug for Actor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Actor({:?} {:?})", self.operation, self.pending)
    }
}

/// What a process waits for.
#[derive(Debug, Clone)]
pub(crate) enum Pending {
    Start,
    Look(Vec<Part>),
    Do(Action),
    Nothing,
}

/// What a controller serves.
#[derive(Clone)]
pub(crate) struct Serving {
    pub(crate) controller: Controller,
    pub(crate) site: Site,
    /// When its port is open.
    pub(crate) ready: Duration,
    pub(crate) tls: Option<Arc<ServerConfig>>,
}

impl Serving {
    /// Sets a site up.
    pub(crate) fn new(site: Site, seed: Seed, ready: Duration) -> Self {
        Self {
            controller: Controller::new(site.clone(), seed),
            site,
            ready,
            tls: None,
        }
    }
}

/// What clusters keep of Kubernetes, by their swarms.
#[derive(Debug, Clone, Default)]
pub(crate) struct Clusters {
    pub(crate) all: BTreeMap<usize, Cluster>,
    /// What runs in each of them.
    pub(crate) placed: Vec<(Workload, Option<Budget>)>,
}

/// The Kubernetes of a cluster.
#[derive(Debug, Clone)]
pub(crate) struct Cluster {
    /// The config with the state of the cluster: another one belongs to another installation.
    pub(crate) state: String,
    pub(crate) kubernetes: Kubernetes,
    /// The file without which no kubelet starts, if its cloud has one.
    pub(crate) cloud_config: Option<&'static str>,
}
