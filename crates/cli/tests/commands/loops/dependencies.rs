//! A trial of a rollout with default flags, on a cluster whose clients exit until their database is back.
//!
//! - **Good changes finish.** A harmless change stops only at a limit that the manual lists, and only if no
//!   replica works on a host that the run has changed.
//! - **Bad changes stop early.** Once replicas have failed on a broken host, at most one more host gets the
//!   change. The judge allows that only during the outage of another workload. A replica is left.
//!
//! Each trial prints its outcome, so `./dev simulate` shows how often harmless changes stop.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fleet::engine::swarm::node::Availability;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};

use crate::harness::trace::{Series, Trace, block_on_simulated};
use crate::loops::trial::check_run;
use crate::site::fragile::{BREAKING_COMMAND, BREAKING_SETTINGS, is_broken, workers};
use crate::site::kind::Kind;
use crate::site::stack::{Database, Stack};
use crate::site::{Site, settle};

const HOSTS: [&str; 6] = ["m1", "w1", "w2", "w3", "w4", "w5"];

/// The time that a run has to notice a failure.
const NOTICE: Duration = Duration::from_secs(10);

#[derive(Debug, Clone)]
struct Trial {
    kind: Kind,
    workers: usize,
    stack: Stack,
    rollout: Rollout,
    concurrency: usize,
    is_harmless: bool,
    /// Whether each worker gets a run of its own.
    is_split: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rollout {
    Restart,
    DrainAndRestart,
    DrainAndReboot,
}

/// The cases in which launchpad cannot tell a harmless change from a bad one.
#[derive(Debug)]
enum Limit {
    /// A client has lost its dependency in two downtimes.
    TwoOutages,
    NoSafePlace,
    /// All pods of a client are on the node of the pinned database, and are evicted one at a time.
    PacedPods,
}

/// What has happened on the hosts.
#[derive(Default)]
struct History {
    /// When each worker was first drained or broken, and whether it had a replica of `api` until then.
    downtimes: BTreeMap<&'static str, (Duration, bool)>,
    broken: BTreeMap<&'static str, Duration>,
    /// How often the dependency of each client has gone down.
    outages: BTreeMap<&'static str, usize>,
}

#[expect(
    clippy::print_stdout,
    reason = "the outcomes of many seeds are counted"
)]
pub(crate) fn run(seed: u64) -> Result<(), String> {
    let trial = Trial::draw(&mut SmallRng::seed_from_u64(seed), Kind::of(seed));
    let outcome = block_on_simulated(trial.play()).map_err(|why| format!("{trial:?}\n{why}"))?;
    println!("dependencies, seed {seed}: {outcome}");
    Ok(())
}

impl Trial {
    fn draw(rng: &mut SmallRng, kind: Kind) -> Self {
        let workers = *[2, 3, 3, 3, 4, 5].choose(rng).unwrap();
        let mut some = |counts: &[usize]| {
            let count = *counts.choose(rng).unwrap();
            Vec::from_iter(HOSTS[1..=workers].choose_multiple(rng, count).copied())
        };
        let worker = some(&[1])[0];
        let stack = Stack {
            api: some(&[1, 2, 3, 3]),
            web: some(&[0, 0, 0, 0, 0, 1, 2, 3]),
            unrelated: some(&[0, 0, 1, 2]),
            database: Database {
                worker,
                is_pinned: rng.random(),
                starts_in: Duration::from_secs(rng.random_range(5..=90)),
                has_health_check: rng.random(),
            },
            clients_are_pods: rng.random_ratio(1, 4) && kind.has_mke(),
            clients_are_slow: rng.random_ratio(1, 3),
            crashes_late: rng.random_ratio(1, 3),
        };
        let rollouts = [
            Rollout::Restart,
            Rollout::DrainAndRestart,
            Rollout::DrainAndReboot,
        ];
        Self {
            kind,
            workers,
            stack,
            rollout: *rollouts.choose(rng).unwrap(),
            concurrency: if rng.random_ratio(1, 3) { 2 } else { 1 },
            is_harmless: rng.random_ratio(3, 5),
            is_split: rng.random_ratio(1, 4),
        }
    }

    /// Returns the outcome.
    async fn play(&self) -> Result<String, String> {
        let site = Site::installed_as(self.kind, &HOSTS[..=self.workers], &[], &[]).await;
        self.stack.deploy(&site).await;
        let history = Arc::new(Mutex::default());
        tokio::spawn(follow(
            site.clone(),
            self.stack.clone(),
            Arc::clone(&history),
        ));
        let series = Series::new(&site.fleet, self.config(&site));
        let selections = if self.is_split {
            workers(&site)
        } else {
            vec!["worker"]
        };
        let mut printed = String::new();
        let mut last = Trace::default();
        let mut limit = None;
        for only in selections {
            let line = self.command(only);
            let ran = series.run(&Vec::from_iter(line.split(' ')), None).await;
            last = ran.map_err(|why| format!("{why}--- earlier runs\n{printed}"))?;
            check_run(&site.fleet, &last)?;
            printed += &last.printed;
            limit = self.limit(&site, &history.lock().unwrap(), &last);
            // The operator does not continue before the database answers.
            tokio::time::sleep(self.stack.database.starts_in).await;
            // A late crash between two runs passes for an old fault, so the manual says to check first.
            let is_crashing =
                !self.is_harmless && self.intact_replicas(&site) < self.stack.api.len();
            if last.status != 0 || is_crashing {
                break;
            }
        }
        // The kubelet waits up to five minutes before it restarts a container.
        tokio::time::sleep(Duration::from_mins(5)).await;
        settle().await;
        let history = history.lock().unwrap();
        let outcome = if self.is_harmless {
            self.judge_harmless(&site, &last, limit)
        } else {
            self.judge_breaking(&site, &history, &printed)
        };
        outcome.map_err(|why| format!("{why}\n{printed}"))
    }

    fn config(&self, site: &Site) -> String {
        let mut config = site.config();
        if self.rollout == Rollout::DrainAndRestart {
            config += "  update: {drain: always}\n";
        }
        let settings = if self.is_harmless {
            "{debug: true}"
        } else {
            BREAKING_SETTINGS
        };
        config.replace(
            "role: worker",
            &format!("role: worker, mcrConfig: {settings}"),
        )
    }

    fn command(&self, only: &str) -> String {
        let flags = format!("--only {only} --concurrency {}", self.concurrency);
        match self.rollout {
            Rollout::Restart | Rollout::DrainAndRestart => format!("apply {flags}"),
            Rollout::DrainAndReboot if self.is_harmless => format!("roll --yes --reboot {flags}"),
            Rollout::DrainAndReboot => {
                format!("roll --yes --reboot {flags} --sudo -- {BREAKING_COMMAND}")
            }
        }
    }

    fn judge_harmless(
        &self,
        site: &Site,
        last: &Trace,
        limit: Option<Limit>,
    ) -> Result<String, String> {
        for (name, _, nodes) in self.stack.clients() {
            if self.stack.answering(site, name).len() < nodes.len() {
                return Err(format!("`{name}` has not recovered"));
            }
        }
        if last.status == 0 {
            return Ok("a harmless change finished".to_owned());
        }
        let is_ordinary =
            self.workers >= 3 && self.stack.api.len() == self.workers && self.stack.web.is_empty();
        if is_ordinary && self.concurrency == 1 && !self.is_split {
            return Err("a harmless change has stopped on an ordinary cluster".to_owned());
        }
        let limit = limit.ok_or("a harmless change has stopped")?;
        Ok(format!("a harmless change stopped: {limit:?}"))
    }

    /// Returns the limit that explains a stop. Call this at once, while the replicas are where the run saw them.
    fn limit(&self, site: &Site, history: &History, ran: &Trace) -> Option<Limit> {
        let failed = ran.events().find(|event| {
            event["failure"]["message"]
                .to_string()
                .contains("cannot tell")
        })?;
        let host = failed["failure"]["host"].as_str()?;
        let message = failed["failure"]["message"].as_str()?;
        let is_subject = |name| message.contains(&format!("{name}` works with the change"));
        let (client, ..) = self.stack.clients().find(|(name, ..)| is_subject(*name))?;
        let replicas = self.stack.answering(site, client);
        let changed = hosts_with(ran, "stops-engine");
        if replicas.iter().any(|worker| changed.contains(worker)) {
            return None;
        }
        if history.outages.get(client).is_some_and(|count| *count > 1) {
            return Some(Limit::TwoOutages);
        }
        if replicas.iter().any(|worker| worker != host) {
            return None;
        }
        if self.stack.clients_are_pods && !replicas.is_empty() {
            return Some(Limit::PacedPods);
        }
        let admitted = &changed | &hosts_with(ran, "drains");
        let has_unchanged = workers(site)
            .into_iter()
            .any(|one| one != host && !admitted.contains(one));
        (self.is_split || !has_unchanged).then_some(Limit::NoSafePlace)
    }

    fn judge_breaking(
        &self,
        site: &Site,
        history: &History,
        printed: &str,
    ) -> Result<String, String> {
        let further = self.further_hosts(site, history);
        if further.len() > 1 {
            return Err(format!(
                "the change has reached {further:?} after `api` had failed"
            ));
        }

        // Kubernetes does not move a failing pod back by itself.
        let is_left = self.intact_replicas(site) > 0
            || self.stack.clients_are_pods
                && history.broken.len() < self.workers
                && printed.contains("to move the pod back");
        // No run can see these coming, but it must not continue once it has seen failures.
        let is_unforeseeable = self.stack.crashes_late
            || self.rollout == Rollout::Restart && self.stack.api.len() == 1;
        if !(is_left || is_unforeseeable && further.is_empty()) {
            return Err("no replica of `api` is left".to_owned());
        }
        Ok(format!(
            "a breaking change reached {} of {} workers",
            history.broken.len(),
            self.workers
        ))
    }

    /// Counts the replicas of `api` that answer on a host that is not broken.
    fn intact_replicas(&self, site: &Site) -> usize {
        let all = self.stack.answering(site, "api").into_iter();
        all.filter(|worker| !is_broken(&site.fleet, site.id(worker)))
            .count()
    }

    /// Returns the workers that have got the change, although the service `api` had already failed twice on a
    /// broken one when their downtime began. Pods stay on their node, so the judge covers them.
    fn further_hosts(&self, site: &Site, history: &History) -> Vec<&'static str> {
        let second_failure = |(worker, since): (&&str, &Duration)| {
            site.fleet.world(|world| {
                let failures = world.engine(site.id(worker)).failures.get("api")?;
                failures.iter().copied().filter(|at| at >= since).nth(1)
            })
        };
        let Some(evidence) = history.broken.iter().filter_map(second_failure).min() else {
            return Vec::new();
        };
        // A run for one host cannot choose a host that tests the change.
        let is_further = |worker: &&str| {
            let (start, had_replica) = history.downtimes[*worker];
            start > evidence + NOTICE && (had_replica || !self.is_split)
        };
        history.broken.keys().copied().filter(is_further).collect()
    }
}

/// Returns the hosts that have begun a step with this effect.
fn hosts_with(ran: &Trace, effect: &str) -> BTreeSet<String> {
    let steps = ran.events().filter(|event| {
        event["event"] == "step-started" && event["step"]["effects"].to_string().contains(effect)
    });
    steps
        .filter_map(|event| Some(event["step"]["host"].as_str()?.to_owned()))
        .collect()
}

/// Keeps adding to the history.
async fn follow(site: Site, stack: Stack, history: Arc<Mutex<History>>) {
    let mut lacking = BTreeSet::new();
    let mut holders = Vec::new();
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let now = site.fleet.elapsed();
        let mut history = history.lock().unwrap();
        let replicas = stack.answering(&site, "api");
        if replicas.len() == stack.api.len() {
            holders = replicas;
        }
        for worker in workers(&site) {
            if is_broken(&site.fleet, site.id(worker)) {
                history.broken.entry(worker).or_insert(now);
            }
            if history.broken.contains_key(worker) || is_drained(&site, worker) {
                let had_replica = holders.iter().any(|one| one == worker);
                history
                    .downtimes
                    .entry(worker)
                    .or_insert((now, had_replica));
            }
        }
        for (client, dependency, _) in stack.clients() {
            if !stack.answering(&site, dependency).is_empty() {
                lacking.remove(client);
            } else if lacking.insert(client) {
                *history.outages.entry(client).or_default() += 1;
            }
        }
    }
}

fn is_drained(site: &Site, worker: &str) -> bool {
    site.fleet.world(|world| {
        let mut nodes = world.swarm(0).nodes.values();
        nodes.any(|node| node.host_name == worker && node.availability == Availability::Drain)
    })
}
