//! Checks that a drain stops the last ready replica only of workloads that the run has named.

use fleet::world::World;
use phase::Event;

use super::{Invariant, Violations};

#[derive(Default)]
pub(super) struct Workloads {
    /// The number of outages in each swarm before the run.
    earlier: Vec<usize>,
    /// The notices of the plans.
    announcements: Vec<String>,
    /// Whether the run removes a node, or was told to give up what blocks a drain.
    is_exempt: bool,
}

impl Workloads {
    pub(super) fn of(world: &World, is_forced: bool) -> Self {
        let swarms = world.engines.swarms.iter();
        Self {
            earlier: swarms.map(|swarm| swarm.outages.len()).collect(),
            announcements: Vec::new(),
            is_exempt: is_forced,
        }
    }

    pub(super) fn receive(&mut self, event: &Event) {
        if let Event::Planned { plan } = event {
            let notices = plan.notices().into_iter();
            self.announcements.extend(notices.map(str::to_owned));
            let mut drains = plan
                .steps
                .iter()
                .filter(|step| step.has(phase::Effect::Drains));
            self.is_exempt |= drains.any(|step| !step.changes_host());
        }
    }

    pub(super) fn check(&self, world: &World, violations: &mut Violations) {
        let swarms = world.engines.swarms.iter().zip(&self.earlier);
        let outages = swarms.flat_map(|(swarm, earlier)| swarm.outages.iter().skip(*earlier));
        for name in outages.filter(|name| !self.is_exempt && !self.is_announced(name)) {
            let what =
                format!("a drain left `{name}` without a ready replica, and no plan said so");
            violations.add(Invariant::Workloads, what);
        }
    }

    fn is_announced(&self, name: &str) -> bool {
        let lists = self.announcements.iter();
        let lists = lists.filter_map(|text| text.strip_prefix("Outage: ")?.rsplit(": ").next());
        let mut names = lists.flat_map(|list| list.trim_end_matches('.').split(", "));
        names.any(|one| one == name)
    }
}
