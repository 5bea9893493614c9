//! Derives the run of a hop or a later stage from the run of the command.

use config::Config;
use phase::HostId;

use crate::run::{Run, RunInputs};

impl Run {
    /// Returns a run for some of the hosts, with their connections. It never prunes the others.
    pub(crate) fn of_hosts(&self, ids: &[HostId], inputs: RunInputs) -> Self {
        let mut config = self.config.clone();
        config.hosts = ids.iter().map(|id| self.host_config(*id).clone()).collect();
        config.cluster.prune = false;
        config.cluster.remove.clear();
        Self {
            names: ids.iter().map(|id| self.name(*id).to_owned()).collect(),
            hosts: ids.iter().map(|id| self.hosts[id.0].clone()).collect(),
            ..Self::new(config, self.run_id.clone(), inputs, self.clock.clone())
        }
    }

    /// Returns a run with other settings that shares the connections and caches of this one.
    pub(crate) fn for_hop(&self, config: Config, inputs: RunInputs) -> Self {
        Self {
            config,
            inputs,
            run_id: self.run_id.clone(),
            clock: self.clock.clone(),
            names: self.names.clone(),
            hosts: self.hosts.clone(),
            unread: self.unread.clone(),
            caches: self.caches.clone(),
            installer: self.installer.clone(),
        }
    }
}
