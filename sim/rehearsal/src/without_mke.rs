//! Keeps the parts of scenarios that need MKE away from `kind: swarm`.

use config::Config;
use fleet::Fleet;
use fleet::scenario::{Entry, EventKind, EventSpec, Scenario};

/// Returns whether an event strikes the installer or the API of MKE.
pub fn needs_mke(event: &EventSpec) -> bool {
    matches!(
        event.what,
        EventKind::BootstrapperFails | EventKind::BootstrapperDies | EventKind::ApiAnswers
    )
}

/// Replaces the `random-events` of a scenario with events that apply to the cluster.
pub fn with_random_events(
    scenario: Scenario,
    config: &Config,
    fleet: &Fleet,
    seed: u64,
) -> Scenario {
    if config.mke.is_some() || scenario.random_events == 0 {
        return scenario.drawn(fleet, seed);
    }
    let count = scenario.events.len() + scenario.random_events as usize;
    // One event in nine needs MKE, so this leaves enough.
    let random_events = 2 * scenario.random_events + 16;
    let mut drawn = Scenario {
        random_events,
        ..scenario
    }
    .drawn(fleet, seed);
    drawn.events.retain(|event| !needs_mke(event));
    drawn.events.truncate(count);
    drawn
}

/// Returns the entries of a scenario that do not apply to `kind: swarm`, each with a message.
pub(crate) fn refused(scenario: &Scenario) -> Vec<(Entry, String)> {
    let mut found = Vec::new();
    for (index, traits) in scenario.hosts.iter().enumerate() {
        if traits
            .os
            .as_ref()
            .is_some_and(|os| os.starts_with("windows"))
        {
            found.push((Entry::Host(index), "Windows hosts do"));
        }
    }
    for (index, event) in scenario.events.iter().enumerate() {
        if needs_mke(event) {
            found.push((Entry::Event(index), "this fault does"));
        }
    }
    if !scenario.workloads.is_empty() {
        found.push((Entry::Workload(0), "pods do"));
    }
    let message = |(entry, subject)| {
        (
            entry,
            format!("{entry}: {subject} not apply to `kind: swarm`"),
        )
    };
    found.into_iter().map(message).collect()
}
