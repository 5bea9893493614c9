//! Checks that a run leaves no new engine settings on a host that has not had its turn.

use std::collections::{BTreeMap, BTreeSet};

use fleet::files::Credentials;
use fleet::world::World;
use fleet::{HostId, windows};
use phase::{Disruption, Effect, PlannedStep};

use super::layout::Layout;
use super::{Invariant, Violations, restart};

#[derive(Default)]
pub(super) struct Turns {
    /// The daemon.json of each host before its running step.
    before: BTreeMap<HostId, Vec<u8>>,
    /// The hosts whose file a step has changed, and whose engine no step has tried to restart since.
    untried: BTreeSet<HostId>,
}

impl Turns {
    pub(super) fn start(&mut self, step: &PlannedStep, world: &World, layout: &Layout) {
        let Some(&host) = layout.hosts.get(&step.host) else {
            return;
        };
        let is_operators = step.disruption == Disruption::None || step.has(Effect::RunsCommand);
        if step.has(Effect::StopsEngine) {
            self.untried.remove(&host);
        // Settings with which the node would not return are not worth keeping.
        } else if !is_operators
            && world.engine(host).is_running
            && restart::check(world, host).is_ok()
        {
            self.before.insert(host, settings(world, host));
        }
    }

    pub(super) fn finish(&mut self, host: &str, world: &World, layout: &Layout) {
        if let Some(&host) = layout.hosts.get(host)
            && let Some(before) = self.before.remove(&host)
            && world.engine(host).is_running
            && before != settings(world, host)
        {
            self.untried.insert(host);
        }
    }

    pub(super) fn check(&self, world: &World, violations: &mut Violations) {
        for host in &self.untried {
            let name = &world.hosts[host.0].name;
            let what = format!("{name} has new engine settings, but has not had its turn");
            violations.add(Invariant::Restart, what);
        }
    }
}

fn settings(world: &World, id: HostId) -> Vec<u8> {
    let host = &world.hosts[id.0];
    let path = match host.windows {
        Some(_) => windows::place_of(&host.files, windows::DAEMON_JSON),
        None => "/etc/docker/daemon.json".to_owned(),
    };
    let content = host.files.read(&path, &Credentials::root());
    content
        .map(|content| content.whole().to_vec())
        .unwrap_or_default()
}
