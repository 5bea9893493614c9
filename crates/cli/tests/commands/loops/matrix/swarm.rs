//! Takes `kind: swarm` through the damaged states that apply to it.
//!
//! Its commands must pass their cells of the matrix. The harness also searches everything that they print
//! or write, including reports and support bundles, for the names of MKE and the other products.

use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;

use super::{Scene, run_row};
use crate::harness::ran::{Given, run_words};
use crate::harness::trace::block_on_simulated;
use crate::loops::damage::{self, Damage};
use crate::loops::in_parallel;
use crate::site::kind::Kind;

const CELLS: [&str; 5] = [
    "apply",
    "apply setting",
    "roll --reboot",
    "recover",
    "reset",
];

/// What an operator runs on a damaged cluster, in this order, and in one home directory.
const SESSION: [&str; 12] = [
    "status",
    "status --output json",
    "describe hosts",
    "describe config",
    "plan",
    "recover --yes --lost LOST",
    "apply",
    "report",
    "support-bundle",
    "roll --yes --reboot --drain-timeout=1m",
    "reset --force",
    "report",
];

#[test]
#[ignore = "slow"]
fn a_swarm_succeeds_or_refuses_in_every_state_without_naming_mke() {
    let selection = std::env::var("MATRIX").unwrap_or_default();
    let mut states = states();
    states.retain(|(_, damage)| selection.split(',').any(|text| damage.name.contains(text)));

    let failures = in_parallel(states, |(kind, damage)| {
        let cells = CELLS
            .into_iter()
            .map(|command| (command, command.to_owned()));
        let mut results = run_row(kind, &damage, cells);
        results.extend(block_on_simulated(run_session(kind, &damage)));
        let failures = results.into_iter().filter_map(|(command, result)| {
            let why = result.err()?;
            Some(format!(
                "=== {command} / {} / {kind:?}: {why}\n",
                damage.name
            ))
        });
        String::from_iter(failures)
    });

    let failures = failures.concat();
    assert!(failures.is_empty(), "{failures}");
}

/// Returns each state with one kind. Only the states that need a channel get one, because it permits the name MCR.
fn states() -> Vec<(Kind, Damage)> {
    let kinds = [Kind::Debian13, Kind::Debian12, Kind::Packages];
    let mut states = Vec::new();
    for (mut damage, kind) in damage::all().into_iter().zip(kinds.into_iter().cycle()) {
        if damage.victims.is_empty() {
            damage.hosts = damage.hosts.trim_end_matches(" r1");
            states.push((Kind::Channel, damage.clone()));
        }
        let mut choices = [kind, Kind::Channel].into_iter();
        let kind =
            choices.find(|kind| damage.harm.applies_to(*kind) && !damage.hosts.contains('r'));
        states.extend(kind.map(|kind| (kind, damage)));
    }
    states
}

async fn run_session(kind: Kind, damage: &Damage) -> Vec<(String, Result<(), String>)> {
    let scene = Scene::prepared(kind, damage, async |_| ()).await;
    let config = scene.document.to_string();
    let lost = damage.victims.replace(' ', ",");
    let (mut home, mut results) = (None, Vec::new());
    for line in SESSION {
        let line = line.replace("LOST", if lost.is_empty() { "m3" } else { &lost });
        let given = Given {
            home: home.take(),
            ..Given::default()
        };
        let words = Vec::from_iter(line.split(' '));
        // The harness panics, which must not hide the findings of the other commands.
        let run = Box::pin(run_words(&scene.fleet, &config, &words, given));
        let result = match AssertUnwindSafe(run).catch_unwind().await {
            Ok(ran) => {
                home = Some(ran.home);
                Ok(())
            }
            Err(panic) => Err(panic.downcast_ref::<String>().cloned().unwrap_or_default()),
        };
        results.push((line.clone(), result));
    }
    results
}
