//! Tests rolling changes with a limit on unavailable hosts.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Bound, Context, Disruption, Ending, Event, Failure, Hosts, Phase, Plan, Rollout, Scope, Step,
};
use serde::Serialize;

use super::{Cluster, Ran, Run, Toy, World, run, world};

/// Drains a host, installs the engine and returns the host to service. Each step takes 10 s.
struct Upgrade;

#[derive(Serialize, PartialEq)]
enum Change {
    Drain,
    Install,
    Return,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Drain => "drain the host",
            Self::Install => "install the engine",
            Self::Return => "bring the host back",
        })
    }
}

#[async_trait]
impl Phase<Toy> for Upgrade {
    type Change = Change;
    fn id(&self) -> &'static str {
        "upgrade"
    }
    fn title(&self) -> &'static str {
        "Upgrade"
    }
    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::EachHost(Rollout {
            max_unavailable: run.max_unavailable,
            ..Rollout::default()
        })
    }
    fn plan(&self, hosts: &Hosts<Toy>) -> Plan<Change> {
        let old = hosts.facts().filter(|(_, facts)| !facts.installed);
        let steps = old.flat_map(|(host, _)| {
            let changes = [Change::Drain, Change::Install, Change::Return];
            changes.map(|change| Step::new(host, change, "it is old", Disruption::Restart))
        });
        Plan::steps_or_skip(steps.collect(), "all hosts are new")
    }
    fn changes(&self) -> Option<()> {
        Some(())
    }
    fn predict(&self, step: &Step<&Change>, hosts: &mut Hosts<Toy>) {
        if *step.change == Change::Install {
            hosts[step.host].facts.installed = true;
            hosts[step.host].facts.down = false;
        }
    }
    async fn run(
        &self,
        cx: &Context<Toy>,
        step: &Step<&Change>,
        hosts: &mut Hosts<Toy>,
    ) -> Result<(), Failure> {
        tokio::time::sleep(Duration::from_secs(10)).await;
        if *step.change == Change::Install {
            if cx.run.install_fails.contains(&step.host.0) {
                return Err(Failure::new("cannot install the engine"));
            }
            hosts[step.host].facts.installed = true;
            hosts[step.host].facts.down = false;
        }
        Ok(())
    }
}

/// Creates `hosts` outdated workers, of which at most `max_unavailable` may be unavailable.
fn old(hosts: usize, max_unavailable: &str) -> World {
    let mut world = world(hosts, 0);
    world.list = vec![Box::new(Upgrade)];
    world.run.max_unavailable = Some(max_unavailable.parse::<Bound>().unwrap());
    world
}

/// Returns the set of drained hosts after each drain and each return to service.
fn away(ran: &Ran) -> Vec<BTreeSet<&str>> {
    let mut now = BTreeSet::new();
    let mut all = Vec::new();
    for envelope in &ran.events {
        let Event::StepStarted { step } = &envelope.event else {
            continue;
        };
        match step.change.as_str() {
            Some("Drain") => drop(now.insert(step.host.as_str())),
            Some("Return") => drop(now.remove(step.host.as_str())),
            _ => continue,
        }
        all.push(now.clone());
    }
    all
}

fn most_away(ran: &Ran) -> usize {
    away(ran).iter().map(BTreeSet::len).max().unwrap_or(0)
}

#[tokio::test(start_paused = true)]
async fn host_holds_its_slot_from_its_first_step_to_its_last() {
    for (bound, most) in [("2", 2), ("50%", 3), ("1%", 1)] {
        let ran = run(old(6, bound)).await;

        assert_eq!(ran.report.ending, Ending::Done, "{bound}");
        assert_eq!(most_away(&ran), most, "{bound}");
        assert_eq!(ran.seconds, 30 * 6 / most as u64, "{bound}");
    }
}

#[tokio::test(start_paused = true)]
async fn down_hosts_count_towards_max_unavailable() {
    let mut world = old(6, "3");
    world.run.down = vec![4, 5];
    world.run.installed = vec![4, 5];

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Done);
    assert_eq!(most_away(&ran), 1);
}

#[tokio::test(start_paused = true)]
async fn down_hosts_are_changed_first() {
    let mut world = old(6, "1");
    world.run.down = vec![3, 5];

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Done);
    let away = away(&ran);
    assert_eq!(away[1], BTreeSet::from(["h3", "h5"]));
    assert!(away[2..].iter().all(|hosts| hosts.len() <= 1), "{away:?}");
    assert_eq!(ran.seconds, 30 + 4 * 30);
}

#[tokio::test(start_paused = true)]
async fn run_fails_before_any_change_if_down_hosts_fill_the_window() {
    let mut world = old(6, "2");
    world.run.down = vec![4, 5];
    world.run.installed = vec![4, 5];

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Failed);
    assert_eq!(
        ran.report.failures[0].message,
        "Upgrade: 2 hosts are down (h4, h5), and at most 2 may be unavailable at the same time"
    );
    assert_eq!(most_away(&ran), 0);
}

#[tokio::test(start_paused = true)]
async fn full_window_does_not_block_the_repair_of_a_down_host() {
    let mut world = old(6, "2");
    world.run.down = vec![3, 4, 5];
    world.run.installed = vec![0, 1, 2, 4, 5];

    let ran = run(world).await;

    assert_eq!(ran.report.ending, Ending::Done);
    assert_eq!(away(&ran)[0], BTreeSet::from(["h3"]));
}

#[tokio::test(start_paused = true)]
async fn failed_host_keeps_its_slot() {
    let mut world = old(4, "1");
    world.run.install_fails = vec![0];
    world.options.allow_unreachable = 4;

    let ran = run(world).await;

    assert_eq!(most_away(&ran), 1);
    assert_eq!(away(&ran).len(), 1, "no other host was drained");
    assert_eq!(ran.report.excluded.len(), 4);
    let (_, refused) = &ran.report.excluded[1];
    assert_eq!(
        refused.message,
        "not changed: 1 host is unavailable, and at most 1 may be at the same time"
    );
}

#[tokio::test(start_paused = true)]
async fn interrupted_run_returns_drained_hosts_to_service() {
    let world = old(6, "2");
    let stop = world.stop.clone();
    let signal = async {
        tokio::time::sleep(Duration::from_secs(5)).await;
        stop.signal(2);
    };

    let (ran, ()) = tokio::join!(run(world), signal);

    assert_eq!(ran.report.ending, Ending::Interrupted);
    assert_eq!(away(&ran).last(), Some(&BTreeSet::new()));
    assert_eq!(ran.seconds, 30);
}
