//! Selects and schedules the fault of a trial.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fleet::access::AccessFault;
use fleet::scenario::{self, EventKind, EventSpec, InjectionPoint, Scenario, Time};
use fleet::world::World;
use fleet::{Fleet, HostId};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tokio::sync::mpsc::unbounded_channel;

use crate::harness::trace::Signals;
use crate::harness::trace::Trace;
use crate::loops::layout::{BASTION, Layout};
use crate::site::kind::Kind;

/// The operation into which a fault is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    /// An apply on bare hosts.
    Install,
    /// A no-op apply.
    Again,
    /// An apply that adds settings.
    Change,
    /// An apply that upgrades MCR to a newer channel.
    Upgrade,
    /// An apply that upgrades MKE.
    Release,
    Reset,
}

impl Work {
    /// Returns the command-line arguments.
    pub(crate) fn words(self) -> &'static [&'static str] {
        match self {
            Self::Install | Self::Again | Self::Change | Self::Upgrade | Self::Release => {
                &["apply"]
            }
            Self::Reset => &["reset", "--force"],
        }
    }
}

/// The disturbance that a trial injects.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Event {
    Nothing,
    /// A simulated fault.
    Strike(Box<EventSpec>),
    /// The user presses Ctrl-C this many times.
    Abort(u8),
}

/// How a trial gets its fault.
pub(crate) enum FaultPlan {
    Drawn(SmallRng),
    /// An event at the first command of the host that starts with this title.
    At(HostId, &'static str, Event),
    /// An event as soon as the hosts are in some state.
    When(fn(&World) -> bool, Event),
}

/// The fault of a trial, and its injection point.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    pub(crate) event: Event,
    pub(crate) host: HostId,
    name: &'static str,
    pub(crate) number: u64,
    /// The title of that command in the fault-free run.
    title: String,
    condition: Option<fn(&World) -> bool>,
    has_struck: Arc<AtomicBool>,
}

/// The possible bastion faults, each with its maximum duration in seconds.
const STRIKES: [(EventKind, Option<u64>); 7] = [
    (EventKind::Cut, None),
    (EventKind::RestartSshd, None),
    (EventKind::Reboot, None),
    (EventKind::Freeze, Some(60)),
    (EventKind::Unplug, Some(60)),
    (EventKind::PowerOff, Some(120)),
    (EventKind::Access, Some(240)),
];

/// Picks a bastion fault that begins during the first `length` of the run.
fn random_fault(rng: &mut SmallRng, length: Duration) -> EventSpec {
    let (what, longest) = *STRIKES.choose(rng).unwrap();
    let at = Duration::from_millis(rng.random_range(0..=length.as_millis() as u64));
    let troubles = [
        AccessFault::Refused,
        AccessFault::Filtered,
        AccessFault::Reset,
        AccessFault::Silent,
        AccessFault::LoginRefused,
        AccessFault::NoForwarding,
    ];
    EventSpec {
        what,
        at: Some(Time(at)),
        host: Some(BASTION.to_owned()),
        time: longest.map(|longest| Time(Duration::from_secs(rng.random_range(1..longest)))),
        trouble: (what == EventKind::Access).then(|| *troubles.choose(rng).unwrap()),
        ..EventSpec::default()
    }
}

/// Picks the hosts and the operation for a seed.
pub(crate) fn draw(seed: u64) -> (SmallRng, Layout, Work) {
    draw_for(seed, Kind::of(seed))
}

/// Like [`draw`], for a trial that does not suit the kind of its seed.
pub(crate) fn draw_for(seed: u64, kind: Kind) -> (SmallRng, Layout, Work) {
    let mut rng = SmallRng::seed_from_u64(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let mut order = Layout::PLAIN.order;
    for at in (1..order.len()).rev() {
        order.swap(at, rng.random_range(0..=at));
    }
    let works = [
        Work::Install,
        Work::Install,
        Work::Install,
        Work::Again,
        Work::Change,
        Work::Upgrade,
        Work::Upgrade,
        Work::Reset,
    ];
    let drawn = *works.choose(&mut rng).unwrap();
    let work = match drawn {
        _ if seed % 10 == 9 && kind.has_mke() => Work::Release,
        Work::Upgrade if !kind.has_channel() => Work::Change,
        work => work,
    };
    (rng, Layout::of(seed, kind, order), work)
}

/// Picks a simulated fault that can strike a cluster of this kind.
pub(crate) fn strike(
    rng: &mut SmallRng,
    kind: Kind,
    fleet: &Fleet,
    place: &InjectionPoint,
    others: &[String],
) -> Event {
    loop {
        let event = scenario::draw(rng, fleet, place.clone(), others);
        if kind.has_mke() || !rehearsal::needs_mke(&event) {
            return Event::Strike(Box::new(event));
        }
    }
}

/// Statistics of a fault-free run.
pub(crate) struct Undisturbed {
    /// Number of commands sent to each host.
    pub(crate) counts: Vec<(HostId, u64)>,
    pub(crate) ran: Trace,
    /// Duration of the run.
    pub(crate) length: Duration,
}

impl Undisturbed {
    /// Counts the commands since the last [`Fleet::forget_counts`], for a run that began at `started`.
    pub(crate) fn of(fleet: &Fleet, ran: Trace, started: Duration) -> Self {
        let sent = fleet.sent();
        let count = |host| {
            (
                host,
                sent.iter().filter(|one| one.host == host).count() as u64,
            )
        };
        Self {
            counts: (0..4).map(HostId).map(count).collect(),
            ran,
            length: fleet.elapsed() - started,
        }
    }
}

impl FaultPlan {
    /// Places the fault, based on a fault-free run.
    pub(crate) fn plan(self, layout: &Layout, fleet: &Fleet, run: &Undisturbed) -> Plan {
        let mut condition = None;
        let (event, (host, number)) = match self {
            Self::When(holds, event) => {
                condition = Some(holds);
                (event, (HostId(0), 1))
            }
            Self::Drawn(rng) => pick(rng, layout, fleet, run),
            Self::At(host, title, mut event) => {
                let number = run.ran.number_of(host, title);
                if let Event::Strike(spec) = &mut event {
                    (spec.host, spec.command) =
                        (Some(layout.names()[host.0].to_owned()), Some(number));
                }
                (event, (host, number))
            }
        };
        let title = run
            .ran
            .titles(host)
            .into_iter()
            .nth(number as usize - 1)
            .unwrap_or_default();
        Plan {
            event,
            host,
            name: layout.names()[host.0],
            number,
            title,
            condition,
            has_struck: Arc::default(),
        }
    }
}

impl Plan {
    /// Schedules the fault.
    pub(crate) fn prepare(&self, fleet: &Fleet) -> Signals {
        let Some(condition) = self.condition else {
            return self.event.prepare(fleet, (self.host, self.number));
        };
        let (plan, fleet) = (self.clone(), fleet.clone());
        tokio::spawn(async move {
            while !fleet.world(|world| condition(world)) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            plan.event.prepare(&fleet, (plan.host, plan.number));
            plan.has_struck.store(true, Ordering::Relaxed);
        });
        None
    }

    /// Ends the fault. A scenario whose condition never held has tested nothing.
    pub(crate) async fn end(&self, fleet: &Fleet) {
        let is_missed = self.condition.is_some() && !self.has_struck.load(Ordering::Relaxed);
        assert!(!is_missed, "the condition never held: {self}");
        end_faults(fleet).await;
    }
}

fn pick(
    mut rng: SmallRng,
    layout: &Layout,
    fleet: &Fleet,
    run: &Undisturbed,
) -> (Event, (HostId, u64)) {
    let counts = &run.counts[..layout.names().len()];
    let total: u64 = counts.iter().map(|(_, count)| count).sum();
    let mut at = rng.random_range(0..total.max(1));
    let mut place = (HostId(0), 1);
    for (host, count) in counts {
        if at < *count {
            place = (*host, at + 1);
            break;
        }
        at -= count;
    }
    let event = if layout.has_bastion && rng.random_bool(0.7) {
        Event::Strike(Box::new(random_fault(&mut rng, run.length)))
    } else {
        event(&mut rng, layout, fleet, place.0, place.1)
    };
    (event, place)
}

fn event(rng: &mut SmallRng, layout: &Layout, fleet: &Fleet, host: HostId, number: u64) -> Event {
    match rng.random_range(0..26) {
        0 => Event::Nothing,
        1..=3 => Event::Abort(1),
        4 => Event::Abort(2),
        _ => {
            let place = InjectionPoint {
                host: layout.names()[host.0].to_owned(),
                command: number,
            };
            // Partition only managers: other hosts exchange too little traffic to be affected.
            let others: Vec<String> = (0..layout.names().len().min(3))
                .filter(|other| *other != host.0)
                .map(|other| layout.names()[other].to_owned())
                .collect();
            strike(rng, layout.kind, fleet, &place, &others)
        }
    }
}

/// Waits for active faults to end, and cancels those that have not started.
pub(crate) async fn end_faults(fleet: &Fleet) {
    tokio::time::sleep(Duration::from_secs(300)).await;
    fleet.forget_faults();
    fleet.clear_access_faults();
    fleet.set_bootstrapper_faults(std::collections::BTreeMap::new());
}

impl Event {
    /// Parses one event of a scenario.
    pub(crate) fn parse(keys: &str) -> Self {
        let mut scenario = Scenario::parse(&format!("events: [{{{keys}}}]")).unwrap();
        Self::Strike(Box::new(scenario.events.remove(0)))
    }

    /// Returns a scenario that reproduces the event with `launchpad rehearse`. Ctrl-C is written as
    /// a comment, because scenarios cannot express it.
    pub(crate) fn scenario(&self, host: &str, number: u64) -> String {
        match self {
            Self::Nothing => "events: []".to_owned(),
            Self::Strike(event) => scenario::text_of(&[&**event]),
            Self::Abort(times) => format!("# {times} times Ctrl-C at command {number} of {host}"),
        }
    }

    /// Schedules the event. Ctrl-C is pressed when command `number` is sent to `host`.
    pub(crate) fn prepare(&self, fleet: &Fleet, (host, number): (HostId, u64)) -> Signals {
        match self {
            Self::Nothing => None,
            Self::Strike(event) => {
                let scenario = Scenario {
                    events: vec![*event.clone()],
                    ..Scenario::default()
                };
                scenario.apply(fleet).unwrap();
                None
            }
            Self::Abort(times) => {
                let (sender, receiver) = unbounded_channel();
                let sent = fleet.when_sent(host, number);
                let times = *times;
                tokio::spawn(async move {
                    if sent.await.is_ok() {
                        for _ in 0..times {
                            // The run may already have finished.
                            let _ = sender.send(2);
                            tokio::time::sleep(Duration::from_secs(1)).await;
                        }
                    }
                    std::future::pending::<()>().await;
                });
                Some(receiver)
            }
        }
    }
}

/// Writes the scenario of the event; see [`Event::scenario`].
impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (host, number) = (self.name, self.number);
        if self.condition.is_none() {
            writeln!(f, "# command {number} of {host} is {:?}", self.title)?;
        }
        f.write_str(&self.event.scenario(host, number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "slow"]
    fn printed_scenario_reproduces_the_trial_event() {
        let counts = [50, 30, 30, 20].into_iter().enumerate();
        let run = Undisturbed {
            counts: counts.map(|(at, count)| (HostId(at), count)).collect(),
            ran: Trace::default(),
            length: Duration::from_secs(300),
        };
        for seed in 0..400 {
            let (rng, layout, _) = draw(seed);
            let plan = FaultPlan::Drawn(rng).plan(&layout, &layout.build().fleet, &run);
            let text = plan.to_string();

            let scenario = Scenario::parse(&text);

            let events = scenario.map(|scenario| scenario.events);
            match plan.event {
                Event::Strike(event) => assert_eq!(events, Ok(vec![*event]), "{text}"),
                Event::Nothing | Event::Abort(_) => assert_eq!(events, Ok(Vec::new()), "{text}"),
            }
        }
    }
}
