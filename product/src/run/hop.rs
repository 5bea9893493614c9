//! Derives the run of one hop from the run of a multi-hop upgrade.

use config::Config;

use crate::run::{Run, RunInputs};

impl Run {
    /// Returns a run with other settings that shares the connections and caches of this one.
    pub(crate) fn for_hop(&self, config: Config, inputs: RunInputs) -> Self {
        Self {
            config,
            inputs,
            run_id: self.run_id.clone(),
            clock: self.clock.clone(),
            names: self.names.clone(),
            hosts: self.hosts.clone(),
            caches: self.caches.clone(),
            installer: self.installer.clone(),
        }
    }
}
