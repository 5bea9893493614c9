//! Generates random fault events.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::event::{EventKind, EventSpec};
use super::value::{Size, Time};
use crate::access::ACCESS_FAULTS;
use crate::handle::Fleet;

/// The command at which a fault is injected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InjectionPoint {
    /// The host, by name.
    pub host: String,
    /// The command's sequence number on that host, from 1.
    pub command: u64,
}

/// The steps at which a bootstrapper can fail.
const POINTS: &[&str] = &[
    "started", "checked", "pulled", "stored", "deployed", "finished",
];

/// Each kind of fault, with its relative weight and its range of durations in seconds.
const CHANCES: &[(EventKind, u32, (u64, u64))] = &[
    (EventKind::FailCommand, 19, (0, 0)),
    (EventKind::LoseAnswer, 14, (0, 0)),
    (EventKind::LoseCommand, 10, (0, 0)),
    (EventKind::CutAfter, 5, (0, 0)),
    (EventKind::HangCommand, 5, (0, 0)),
    (EventKind::RestartSshd, 4, (0, 0)),
    (EventKind::Reboot, 5, (0, 0)),
    (EventKind::Freeze, 3, (5, 60)),
    (EventKind::KillEngine, 5, (0, 0)),
    (EventKind::HangEngine, 4, (5, 60)),
    (EventKind::LockPackages, 4, (5, 200)),
    (EventKind::FillDisk, 4, (5, 120)),
    (EventKind::SiteDown, 4, (5, 120)),
    (EventKind::Partition, 4, (5, 60)),
    (EventKind::BootstrapperFails, 4, (0, 0)),
    (EventKind::BootstrapperDies, 4, (0, 0)),
    (EventKind::SecondOperator, 2, (5, 90)),
    (EventKind::Access, 16, (1, 240)),
    (EventKind::ApiAnswers, 6, (5, 120)),
];

/// The paths and HTTP statuses of injected API responses.
const ANSWERS: &[(&str, u16)] = &[
    ("/_ping", 500),
    ("/_ping", 200),
    ("/auth/login", 503),
    ("/auth/login", 200),
    ("/ca", 502),
    ("/nodes", 500),
];

/// Generates a random event at `place`. `others` are the candidates for the other side of a partition.
pub fn draw(
    rng: &mut SmallRng,
    fleet: &Fleet,
    place: InjectionPoint,
    others: &[String],
) -> EventSpec {
    let chosen = CHANCES.choose_weighted(rng, |(_, weight, _)| *weight);
    // The weights are positive.
    let (what, _, (shortest, longest)) = *chosen.unwrap_or(&CHANCES[0]);
    let mut seconds = || {
        Some(Time(Duration::from_secs(
            rng.random_range(shortest..longest),
        )))
    };
    let mut event = EventSpec {
        what,
        time: if longest > 0 { seconds() } else { None },
        command: Some(place.command),
        host: Some(place.host),
        ..EventSpec::default()
    };
    let sites: Vec<String> =
        fleet.world(|world| world.network.sites.keys().cloned().collect::<Vec<_>>());
    match what {
        EventKind::FailCommand => event.status = Some(1),
        EventKind::CutAfter => event.bytes = Some(Size(rng.random_range(1..4000))),
        EventKind::Access => event.trouble = ACCESS_FAULTS.choose(rng).copied(),
        EventKind::ApiAnswers => {
            let (path, status) = *ANSWERS.choose(rng).unwrap_or(&ANSWERS[0]);
            event.path = Some(path.to_owned());
            event.status = Some(status);
        }
        EventKind::SiteDown => event.site = sites.choose(rng).cloned(),
        EventKind::Partition => event.from = others.choose(rng).cloned(),
        EventKind::BootstrapperFails | EventKind::BootstrapperDies => {
            event.point = POINTS.choose(rng).map(|&point| point.to_owned());
        }
        _ => {}
    }
    // Fall back to an sshd restart if the fault needs another host or a site, and there is none.
    let has_none = (what == EventKind::Partition && event.from.is_none())
        || (what == EventKind::SiteDown && event.site.is_none());
    if has_none {
        event.what = EventKind::RestartSshd;
        event.time = None;
    }
    event
}

/// The minimum number of commands that `apply` sends to a fresh host.
const COMMANDS: u64 = 14;

/// Generates `count` random events for the hosts of a fleet.
pub(super) fn events(fleet: &Fleet, seed: u64, count: u32) -> Vec<EventSpec> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let names = fleet.world(|world| {
        let names = world.hosts.iter().map(|host| host.name.clone());
        names.collect::<Vec<_>>()
    });
    let mut one = || {
        let host = names.choose(&mut rng)?.clone();
        let others: Vec<String> = names
            .iter()
            .filter(|name| **name != host)
            .cloned()
            .collect();
        let command = rng.random_range(1..=COMMANDS);
        let place = InjectionPoint { host, command };
        Some(draw(&mut rng, fleet, place, &others))
    };
    (0..count).filter_map(|_| one()).collect()
}
