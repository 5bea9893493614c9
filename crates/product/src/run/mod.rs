//! The state that all phases of a run share: the configuration, the options and the host handles.
//!
//! `Run` is immutable. Each subject keeps its caches behind a private type (`Run::cache`). Managers
//! always run Linux, so functions that send them POSIX scripts take a `LinuxHost`.

mod cache;
pub mod close_connection;
pub mod cluster;
pub mod connect;
pub mod connect_hosts;
pub(crate) mod domain;
pub(crate) mod edits;
pub mod failure;
mod hop;
mod inputs;
mod job;
pub mod linux_host;
pub mod lock;
pub mod lost;
pub mod marker;
pub(crate) mod receive;
pub mod retry;
pub(crate) mod settings;
pub mod situation;
pub(crate) mod skips;
pub mod standing;
pub(crate) mod strays;
mod sudo;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use config::{Config, Role, Stack};
use configurer::repository::Installer;
use phase::{Failure, HostId};
use rig::Host;
use tokio::sync::OnceCell;

use crate::run::cache::Caches;
use crate::run::linux_host::LinuxHost;
use crate::run::standing::Unread;

pub use configurer::docker::RegistryLogin;

pub use self::cluster::Cluster;
pub use self::domain::{Aspect, ClusterDomain, Hosts};
pub use self::inputs::{Clock, DrainSettings, RunInputs};
pub use self::job::{ApplyJob, Job, PatchJob, RestoreJob, RollJob};

pub struct Run {
    pub config: Config,
    pub run_id: String,
    pub inputs: RunInputs,
    pub clock: Clock,
    names: Vec<String>,
    /// Host handles in configuration order. Each cell is set when its host connects.
    hosts: Vec<OnceCell<Host>>,
    /// Why a host could not be read, in the same order.
    unread: Vec<OnceCell<(Unread, Failure)>>,
    caches: Caches,
    /// The vendor installer for Windows hosts, without its content.
    installer: Installer,
}

impl Run {
    /// Creates a run without connecting to any host.
    pub fn new(config: Config, run_id: String, inputs: RunInputs, clock: Clock) -> Self {
        let hosts = config.hosts.iter().map(|_| OnceCell::new()).collect();
        let names = config.host_names();
        let installer = config.mcr.channel().map(|channel| Installer {
            url: Some(channel.install_url_windows.clone()).filter(|url| url.contains("://")),
            sha256: channel.installer_sha256.clone(),
            ..Installer::default()
        });
        Self {
            unread: config.hosts.iter().map(|_| OnceCell::new()).collect(),
            installer: installer.unwrap_or_default(),
            config,
            run_id,
            inputs,
            clock,
            names,
            hosts,
            caches: Caches::default(),
        }
    }

    pub(crate) fn cache<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        self.caches.get()
    }

    /// Returns whether the configuration includes this software.
    pub fn has(&self, needed: Stack) -> bool {
        self.config.stack().has(needed)
    }

    /// Returns the name of a host, unique in the configuration.
    pub fn name(&self, id: HostId) -> &str {
        self.names.get(id.0).map_or("?", String::as_str)
    }

    pub fn may_change(&self, id: HostId) -> bool {
        let only = self.inputs.only.as_ref();
        only.is_none_or(|only| only.contains(&id))
    }

    /// Returns whether nodes that are not in the configuration may be removed. `--only` disables this.
    pub fn removes_nodes(&self) -> bool {
        let cluster = &self.config.cluster;
        (cluster.prune || !cluster.remove.is_empty()) && self.inputs.only.is_none()
    }

    /// Returns the names of all hosts in configuration order.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    pub fn host_config(&self, id: HostId) -> &config::Host {
        &self.config.hosts[id.0]
    }

    pub fn role(&self, id: HostId) -> Role {
        self.host_config(id).role
    }

    /// Returns all hosts in configuration order.
    pub fn ids(&self) -> impl Iterator<Item = HostId> + use<> {
        (0..self.config.hosts.len()).map(HostId)
    }

    /// Returns the managers in configuration order.
    pub fn managers(&self) -> Vec<HostId> {
        self.ids()
            .filter(|id| self.role(*id) == Role::Manager)
            .collect()
    }

    /// Returns all swarm workers, including the MSR hosts.
    pub fn workers(&self) -> BTreeSet<HostId> {
        let is_worker = |id: &HostId| match self.role(*id) {
            Role::Manager => false,
            Role::Worker | Role::Msr => true,
        };
        self.ids().filter(is_worker).collect()
    }

    pub fn workers_without_msr(&self) -> BTreeSet<HostId> {
        self.ids()
            .filter(|id| self.role(*id) == Role::Worker)
            .collect()
    }

    /// Returns the MSR hosts in configuration order.
    pub fn msr_hosts(&self) -> Vec<HostId> {
        self.ids()
            .filter(|id| self.role(*id) == Role::Msr)
            .collect()
    }

    pub fn is_manager(&self, id: HostId) -> bool {
        self.role(id) == Role::Manager
    }

    /// Stores the handle of a connected host. Does nothing if the host already has a handle.
    pub fn connected(&self, id: HostId, host: Host) {
        drop(self.hosts[id.0].set(host));
        self.cache::<sudo::FirstTest>().connected.notify_waiters();
    }

    /// Records why a host could not be read.
    pub fn set_unread(&self, id: HostId, cause: Unread, failure: Failure) {
        drop(self.unread[id.0].set((cause, failure)));
    }

    pub fn unread(&self, id: HostId) -> Option<&(Unread, Failure)> {
        self.unread[id.0].get()
    }

    /// Fails if the host was never connected.
    pub fn host(&self, id: HostId) -> Result<&Host, Failure> {
        self.hosts[id.0]
            .get()
            .ok_or_else(|| Failure::new("the host is not connected").unreachable())
    }

    /// Fails if the host was never connected, or is not configured as a manager.
    pub fn manager(&self, id: HostId) -> Result<LinuxHost, Failure> {
        let host = LinuxHost::of(self.host(id)?, self.role(id));
        host.filter(|_| self.is_manager(id))
            .ok_or_else(|| Failure::new("the host is not a manager"))
    }

    /// Fails if the host was never connected, or does not have the role `msr`.
    pub fn msr_host(&self, id: HostId) -> Result<LinuxHost, Failure> {
        let host = LinuxHost::of(self.host(id)?, self.role(id));
        host.filter(|_| self.role(id) == Role::Msr)
            .ok_or_else(|| Failure::new("the host is not an MSR host"))
    }

    pub fn connected_hosts(&self) -> BTreeMap<HostId, &Host> {
        self.ids()
            .filter_map(|id| self.hosts[id.0].get().map(|host| (id, host)))
            .collect()
    }
}

/// Returns whether an earlier run has left a host out of service, and this one has not returned it.
pub(crate) fn has_pending_hooks(hosts: &Hosts, id: HostId) -> bool {
    hosts.cluster.pending_hooks.contains(&id) && !hosts[id].notes.has_completed_hooks
}
