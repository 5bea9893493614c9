//! Maps the hosts of a run to simulated hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::{Role, Share, Stack};
use fleet::world::World;
use fleet::{Fleet, HostId};
use phase::{Bound, Disruption, Effect, PlannedStep};
use product::run::Run;

/// The simulated hosts that correspond to the configuration.
pub(super) struct Layout {
    /// The hosts, keyed by the name used in events.
    pub(super) hosts: BTreeMap<String, HostId>,
    /// The hosts with the role `worker`.
    pub(super) workers: BTreeSet<HostId>,
    /// The hosts that `--only` does not exclude.
    pub(super) selected: BTreeSet<HostId>,
    /// Maximum number of workers that may be unavailable at the same time.
    pub(super) window: usize,
    pub(super) mke_port: u16,
    /// Whether the engines belong to the administrator, so that not even a plan may give up one of them, or its data.
    pub(super) keeps_engines: bool,
    /// Start time of the run, relative to the start of the fleet.
    pub(super) began: Duration,
}

impl Layout {
    pub(super) fn of(fleet: &Fleet, run: &Run) -> Self {
        let (mut hosts, mut workers) = (BTreeMap::new(), BTreeSet::new());
        let mut selected = BTreeSet::new();
        for (index, host) in run.ids().zip(&run.config.hosts) {
            if let Some(id) = fleet.world(|world| world.host_at(host.address())) {
                hosts.insert(run.name(index).to_owned(), id);
                selected.extend(run.may_change(index).then_some(id));
                workers.extend((host.role == Role::Worker).then_some(id));
            }
        }
        let configured = run.config.update.max_unavailable.map(|share| match share {
            Share::Hosts(count) => Bound::Hosts(count as usize),
            Share::Percent(percent) => Bound::Percent(percent),
        });
        let window = match run.inputs.max_unavailable.or(configured) {
            Some(bound) => bound.of(workers.len()),
            None => (workers.len() / 10).min(5),
        };
        Self {
            hosts,
            workers,
            selected,
            window: window.max(1),
            mke_port: run.controller_port().unwrap_or(443),
            keeps_engines: !run.config.stack().has(Stack::Mcr),
            began: fleet.elapsed(),
        }
    }

    /// Returns the lower-case name of the host whose workloads a step may stop.
    pub(super) fn interrupted_by(&self, step: &PlannedStep, world: &World) -> Option<String> {
        let effects = [Effect::Drains, Effect::StopsEngine, Effect::RunsCommand];
        if !effects.into_iter().any(|effect| step.has(effect)) {
            return None;
        }
        Some(match self.hosts.get(&step.host) {
            Some(id) if step.changes_host() => world.hosts[id.0].name.to_lowercase(),
            _ => step.subject().to_lowercase(),
        })
    }

    /// Returns whether a step may stop the engine of a host that is not a worker.
    pub(super) fn disrupts_manager(&self, step: &PlannedStep) -> bool {
        let host = self.hosts.get(&step.host);
        step.disruption >= Disruption::Restart
            && host.is_some_and(|host| !self.workers.contains(host))
    }
}
