//! A trial on a cluster in use. Its seed selects three things independently: a start state, one to
//! three configuration changes, and a fault.
//!
//! Every run must satisfy the invariants. Without a fault, `apply` must either succeed on the first
//! attempt or, if the cluster is damaged or the change is invalid, fail before changing anything.
//!
//! On a healthy cluster, `apply` first runs with an additional phase that breaks a safety rule. The
//! invariants must hold for that run, too.

use std::fmt;
use std::time::Duration;

use cli::world::AmendPhases;
use config::Role;
use fleet::build::HostSpec;
use fleet::daemon::mke::kubernetes::{Budget, Kind, Limit, Workload};
use fleet::scenario::InjectionPoint;
use fleet::{Fleet, HostId};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use crate::fleet_with_seed;
use crate::harness::trace::{self, Series, Trace, block_on_simulated};
use crate::loops::careless::{Careless, PHASES};
use crate::loops::damage::{HISTORIES, Harm, STOPPED};
use crate::loops::draft::{BALANCER, Draft, Machine};
use crate::loops::event::{self, Event};
use crate::loops::mutation::{self, MIRROR, NEWER_CHANNEL, PROXY, REGISTRY};
use crate::loops::trial::{TRIES, await_interrupted_backup, check_run, must_succeed};
use crate::site::in_use;
use crate::site::kind::{self, Roles};
use crate::site::settle;

/// The state of the cluster before the change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Start {
    Healthy,
    /// A manager is powered off.
    Dead,
    /// The engine of a manager was stopped.
    Stopped,
    /// A host was reinstalled; its old node is still in the swarm.
    Wiped,
}

struct Trial {
    /// The initial configuration.
    before: String,
    /// Number of machines in the initial configuration.
    installed: usize,
    leader: HostId,
    start: Start,
    damaged: HostId,
    /// What an administrator has done to a worker by hand.
    history: Option<(Harm, HostId)>,
    draft: Draft,
    changes: Vec<String>,
    event: Event,
    /// The host and the command number at which the event occurs.
    place: (HostId, u64),
    careless: Option<Careless>,
}

/// Runs the trial for a seed.
pub(crate) fn run(seed: u64) -> Result<(), String> {
    block_on_simulated(async {
        let (trial, fleet) = Trial::draw(seed);
        let result = trial.run(&fleet).await;
        result.map_err(|why| format!("{trial}\n{why}"))
    })
}

impl Trial {
    fn draw(seed: u64) -> (Self, Fleet) {
        let mut seeds = SmallRng::seed_from_u64(seed);
        let [shape, mut state, mut faults] = [(); 3].map(|()| SmallRng::from_rng(&mut seeds));
        let mut draft = Draft::new(shape, kind::Kind::of(seed), Roles::of(seed));
        let has_workers = draft.count("worker") > 0;
        let (before, installed) = (draft.document.to_string(), draft.machines.len());
        let initial_mcr = draft.document["spec"]["mcr"].clone();
        // The managers are the first machines, and two workers may follow.
        let managers = draft.count("manager");
        let leader = HostId(state.random_range(0..managers));
        let damage = [Start::Dead, Start::Stopped, Start::Wiped];
        let start = match state.random_bool(0.5) {
            true => Start::Healthy,
            false => *damage.choose(&mut state).unwrap(),
        };
        let candidates = if start == Start::Wiped {
            installed
        } else {
            managers
        };
        let damaged = HostId(state.random_range(0..candidates));
        if start != Start::Healthy {
            draft.damaged = Some(draft.machines[damaged.0].address.clone());
        }
        let count = draft.rng.random_range(1..=3);
        let changes = (0..count).map(|_| mutation::mutate(&mut draft)).collect();
        // At least one original manager must remain for launchpad to find the cluster, and at least
        // one original replica for new hosts to join MSR.
        for role in ["manager", "msr"] {
            let old = draft.machines[..installed]
                .iter()
                .filter(|one| one.role == role);
            let kept: Vec<bool> = old.map(|one| draft.lists(one)).collect();
            draft.may_be_refused |= !kept.is_empty() && !kept.contains(&true);
        }
        let fleet = fleet_of(seed, draft.kind, &draft.machines);
        let (event, place) = draw_fault(&mut faults, &fleet, &draft);
        let careless = PHASES.choose(&mut seeds).copied();
        let worker = HostId(managers + state.random_range(0..2));
        let history = HISTORIES.choose(&mut state).filter(|(_, harm)| {
            state.random_bool(0.3) && has_workers && harm.applies_to(draft.kind)
        });
        let history = history.map(|(_, harm)| (harm.clone(), worker));
        // Only a change of packages can be refused because of packages.
        let changes_packages = draft.document["spec"]["mcr"] != initial_mcr;
        let is_about_packages = |harm: &Harm| !matches!(harm, Harm::Availability(_));
        draft.may_be_refused |= changes_packages
            && history
                .as_ref()
                .is_some_and(|one| is_about_packages(&one.0));
        let trial = Self {
            before,
            installed,
            leader,
            start,
            damaged,
            history,
            draft,
            changes,
            event,
            place,
            careless: careless.filter(|_| start == Start::Healthy),
        };
        (trial, fleet)
    }

    async fn run(&self, fleet: &Fleet) -> Result<(), String> {
        self.prepare(fleet).await?;
        self.try_careless_phase(fleet).await?;
        let signals = self.event.prepare(fleet, self.place);
        let series = Series::new(fleet, self.draft.with_node_ids(fleet).to_string());
        let mut ran = series.run(&["apply"], signals).await?;
        check_run(fleet, &ran)?;
        let may_be_refused = self.start != Start::Healthy || self.draft.may_be_refused;
        if self.event == Event::Nothing {
            return match may_be_refused && is_refusal(&ran) {
                true => Ok(()),
                false => must_succeed(&ran),
            };
        }
        event::end_faults(fleet).await;
        for _ in 0..TRIES {
            ran = series.repeat(&ran, &["apply"]).await?;
            check_run(fleet, &ran)?;
            if ran.status == 0 || may_be_refused && is_refusal(&ran) {
                return Ok(());
            }
            await_interrupted_backup(&ran).await;
            settle().await;
        }
        must_succeed(&ran)
    }

    async fn try_careless_phase(&self, fleet: &Fleet) -> Result<(), String> {
        // A group of one or two members has no majority to protect during a restart.
        let applies = |phase: &Careless| {
            let machines = self.draft.machines[..self.installed].iter();
            let count = machines
                .filter(|one| one.role.parse() == Ok(phase.role))
                .count();
            count >= if phase.role == Role::Worker { 1 } else { 3 }
        };
        let Some(phase) = self.careless.filter(applies) else {
            return Ok(());
        };
        let amend: AmendPhases = Box::new(move |manager| phase.add_to(manager));
        let ran = trace::run_amended(fleet, self.before.clone(), &["apply"], None, Some(amend));
        let failed = |why: &str| format!("with a phase that breaks the {} rule: {why}", phase.rule);
        let ran = ran.await.map_err(|why| failed(&why))?;
        fleet.forget_counts();
        match is_refusal(&ran) && ran.printed.contains("refusing to") {
            true => Ok(()),
            false => Err(failed(&ran.printed)),
        }
    }

    /// Installs the cluster, and brings it into its start state.
    async fn prepare(&self, fleet: &Fleet) -> Result<(), String> {
        must_succeed(&trace::run(fleet, self.before.clone(), &["apply"], None).await?)?;
        settle().await;
        if let Some((harm, worker)) = &self.history {
            harm.inflict(fleet, *worker).await;
        }
        // Use one pod if a worker was wiped: a second pod might have no node to move to, which
        // would legitimately block the drain.
        let workload = Workload {
            replicas: if self.start == Start::Wiped { 1 } else { 2 },
            starts_in: Duration::from_secs(20),
            ..Workload::new(Kind::ReplicaSet, "web")
        };
        fleet.run_pods(
            &workload,
            Some(&Budget::new("web", Limit::MaxUnavailable(1))),
        );
        in_use::start_workloads(fleet, self.leader).await;
        in_use::start_database(fleet, self.leader).await;
        fleet.world(|world| {
            let node = world.engine(self.leader).membership.clone().unwrap().node;
            world.swarm_mut(0).leader = Some(node);
        });
        match self.start {
            Start::Healthy => {}
            Start::Dead => Harm::PowerOff.inflict(fleet, self.damaged).await,
            Start::Stopped => STOPPED.inflict(fleet, self.damaged).await,
            Start::Wiped => Harm::Reinstall.inflict(fleet, self.damaged).await,
        }
        // The load balancer prefers managers that stay available throughout the trial.
        let machines = self.draft.machines.iter().enumerate();
        let mut managers: Vec<_> = machines.filter(|(_, one)| one.role == "manager").collect();
        let is_damaged = |one: &Machine| self.draft.damaged.as_ref() == Some(&one.address);
        managers.sort_by_key(|(_, one)| is_damaged(one) || !self.draft.lists(one));
        fleet.balance(
            BALANCER,
            managers.iter().map(|(index, _)| HostId(*index)).collect(),
        );
        settle().await;
        fleet.forget_counts();
        Ok(())
    }
}

/// Returns whether a run failed before executing any step of its latest plan.
fn is_refusal(ran: &Trace) -> bool {
    let mut has_begun = false;
    let mut plans_again = false;
    for line in ran.event_log.lines() {
        let event: Value = serde_json::from_str(line).unwrap();
        match event["event"].as_str().unwrap() {
            "planned" => plans_again = event["plan"]["plan_again"].is_string(),
            "step-started" => has_begun |= !plans_again,
            "step-finished" => has_begun |= event["ok"] == false,
            _ => {}
        }
    }
    ran.status != 0 && !has_begun
}

/// Returns bare hosts, and all external services that a mutation can refer to.
pub(crate) fn fleet_of(seed: u64, kind: kind::Kind, machines: &[Machine]) -> Fleet {
    let fleet = fleet_with_seed(seed);
    let mut managers = Vec::new();
    for machine in machines {
        let mut spec = HostSpec::new(&machine.name, machine.address.parse().unwrap());
        kind.adjust(&mut spec);
        let host = fleet.add_host(&spec).unwrap();
        managers.extend((machine.role == "manager").then_some(host));
    }
    kind.add_archive(&fleet);
    for repository in [config::REPO_URL, MIRROR] {
        fleet.add_engine_repository(repository, "stable-25.0");
        fleet.add_engine_repository(repository, NEWER_CHANNEL);
    }
    fleet.add_registry("docker.io");
    fleet.add_registry(REGISTRY);
    fleet.add_proxy(PROXY);
    fleet.balance(BALANCER, managers);
    fleet
}

/// Picks a fault for half of the trials. The choice is biased towards early commands, because every
/// run sends them.
fn draw_fault(rng: &mut SmallRng, fleet: &Fleet, draft: &Draft) -> (Event, (HostId, u64)) {
    let machines = &draft.machines;
    let host = rng.random_range(0..machines.len());
    let latest = *[8, 20, 50].choose(rng).unwrap();
    let command = rng.random_range(1..=latest);
    let mut others: Vec<String> = machines.iter().map(|one| one.name.clone()).collect();
    let place = InjectionPoint {
        host: others.remove(host),
        command,
    };
    let event = match rng.random_range(0..20) {
        0..10 => Event::Nothing,
        10 => Event::Abort(rng.random_range(1..=2)),
        _ => event::strike(rng, draft.kind, fleet, &place, &others),
    };
    (event, (HostId(host), command))
}

impl fmt::Display for Trial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let machines = &self.draft.machines;
        let names = machines[..self.installed]
            .iter()
            .map(|one| one.name.as_str());
        let names = names.collect::<Vec<_>>().join(" ");
        let name = |host: HostId| &machines[host.0].name;
        write!(
            f,
            "{:?}: {names}, led by {}",
            self.draft.kind,
            name(self.leader)
        )?;
        if self.start != Start::Healthy {
            write!(f, "; {:?}: {}", self.start, name(self.damaged))?;
        }
        if let Some((history, host)) = &self.history {
            write!(f, "; {history:?}: {}", name(*host))?;
        }
        writeln!(f, "\nchanges: {}", self.changes.join("; "))?;
        f.write_str(
            self.event
                .scenario(name(self.place.0), self.place.1)
                .trim_end(),
        )
    }
}
