//! A trial of a rollout with default flags, on a cluster whose clients exit until their database is back.
//!
//! - **No drain takes the last replicas on a guess.** A client with several replicas always has one, unless an
//!   `Outage:` line names it, its dependency is down, or its replicas crash late.
//! - **Bad changes fail the run, and stop early.** Once replicas have failed on a broken host, no further host gets
//!   the change, or one if another service has been down. A replica is left, and `status` names the workload.
//! - **Good changes finish.** A harmless change stops only at a limit that the manual lists, only if no replica
//!   works on a host that the run has changed, and in at most 5% of the trials.

mod history;

use std::collections::BTreeSet;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use regex::Regex;

use self::history::History;
use crate::harness::trace::{Series, Trace, block_on_simulated};
use crate::loops::trial::check_run;
use crate::site::fragile::{BREAKING_COMMAND, BREAKING_SETTINGS, is_broken, workers, working_role};
use crate::site::kind::{Kind, Roles};
use crate::site::stack::{Database, Stack};
use crate::site::{Site, settle};

const HOSTS: [&str; 6] = ["m1", "w1", "w2", "w3", "w4", "w5"];
const MANAGERS: [&str; 3] = ["m1", "m2", "m3"];

/// With fewer harmless trials, the share of stops is mostly chance.
const MIN_SAMPLE: usize = 100;

/// The time that a run has to notice a failure.
const NOTICE: Duration = Duration::from_secs(10);

#[derive(Debug, Clone)]
struct Trial {
    kind: Kind,
    hosts: &'static [&'static str],
    /// The number of hosts that run the workloads.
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
pub(crate) enum Limit {
    /// A client has lost its dependency in two downtimes.
    TwoOutages,
    NoSafePlace,
}

pub(crate) enum Outcome {
    Finished,
    Stopped(Limit),
    /// The change was a breaking one.
    Contained,
}

pub(crate) fn run(seed: u64) -> Result<Outcome, String> {
    let trial = Trial::draw(
        &mut SmallRng::seed_from_u64(seed),
        Kind::of(seed),
        Roles::of(seed),
    );
    let outcome = block_on_simulated(trial.play()).map_err(|why| format!("{trial:?}\n{why}"))?;
    if let Outcome::Stopped(limit) = &outcome {
        print(&format!("seed {seed} has stopped: {limit:?}, {trial:?}"));
    }
    Ok(outcome)
}

/// Requires that at most 5% of the harmless changes have stopped.
pub(crate) fn check_share(outcomes: &[Outcome]) {
    let harmless = outcomes
        .iter()
        .filter(|one| !matches!(one, Outcome::Contained))
        .count();
    let stopped = outcomes
        .iter()
        .filter(|one| matches!(one, Outcome::Stopped(_)))
        .count();
    let share = format!("{stopped} of {harmless} harmless changes have stopped");
    print(&share);
    assert!(harmless < MIN_SAMPLE || stopped * 20 <= harmless, "{share}");
}

#[expect(clippy::print_stdout, reason = "`./dev simulate` shows the stops")]
fn print(line: &str) {
    println!("dependencies: {line}");
}

impl Trial {
    fn draw(rng: &mut SmallRng, kind: Kind, roles: Roles) -> Self {
        let count = *[2, 3, 3, 3, 4, 5].choose(rng).unwrap();
        let (hosts, workers): (&'static [_], &'static [_]) = match roles {
            Roles::OneNode => (&MANAGERS[..1], &MANAGERS[..1]),
            Roles::OnlyManagers => (&MANAGERS, &MANAGERS),
            Roles::WithWorkers => (&HOSTS[..=count], &HOSTS[1..=count]),
        };
        let mut some = |counts: &[usize]| {
            let count = *counts.choose(rng).unwrap();
            Vec::from_iter(workers.sample(rng, count).copied())
        };
        let worker = some(&[1])[0];
        let stack = Stack {
            api: some(&[1, 2, 3, 3]),
            web: some(&[0, 0, 0, 0, 0, 1, 2, 3]),
            unrelated: some(&[0, 0, 1, 2]),
            database: Database {
                worker,
                is_pinned: rng.random(),
                has_volume: false,
                starts_in: Duration::from_secs(rng.random_range(5..=90)),
                has_health_check: rng.random(),
            },
            clients_are_pods: rng.random_ratio(1, 4) && kind.has_mke(),
            clients_are_slow: rng.random_ratio(1, 3),
            crashes_late: rng.random_ratio(1, 3),
            has_agents: rng.random(),
            has_periodic_job: rng.random_ratio(1, 3),
        };
        let rollouts = [
            Rollout::Restart,
            Rollout::DrainAndRestart,
            Rollout::DrainAndReboot,
        ];
        let mut trial = Self {
            kind,
            hosts,
            workers: workers.len(),
            stack,
            rollout: *rollouts.choose(rng).unwrap(),
            concurrency: if rng.random_ratio(1, 3) { 2 } else { 1 },
            is_harmless: rng.random_ratio(3, 5),
            is_split: rng.random_ratio(1, 4),
        };
        let database = &mut trial.stack.database;
        database.has_volume = database.is_pinned && rng.random();
        trial
    }

    async fn play(&self) -> Result<Outcome, String> {
        let site = Site::installed_as(self.kind, self.hosts, &[], &[]).await;
        self.stack.deploy(&site).await;
        let history = History::follow(site.clone(), self.stack.clone(), self.is_split);
        let mut series = Series::new(&site.fleet, self.config(&site));
        series.limit = Some(self.expected_violations());
        let selections = if self.is_split {
            workers(&site)
        } else {
            vec![working_role(&site)]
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
            self.judge_run(&site, &mut history.lock().unwrap(), &last)
                .map_err(|why| format!("{why}\n{printed}"))?;
            // The operator does not continue before the database answers.
            tokio::time::sleep(self.stack.database.starts_in).await;
            // A late crash between two runs passes for an old fault, so the manual says to check first.
            let is_crashing =
                !self.is_harmless && self.intact_replicas(&site) < self.stack.api.len();
            if last.status != 0 || is_crashing {
                break;
            }
        }
        // The kubelet waits up to five minutes before it restarts a container, and `web` needs `api` first.
        for _ in self.stack.clients() {
            tokio::time::sleep(Duration::from_mins(5)).await;
        }
        settle().await;
        if !self.is_harmless && last.status != 0 {
            let status = site.run(&["status"], None).await?.printed;
            if !status.contains("api") {
                return Err(format!("`status` does not name `api`\n{printed}{status}"));
            }
        }
        let history = history.lock().unwrap();
        let outcome = if self.is_harmless {
            self.judge_harmless(&site, &last, limit)
        } else {
            self.judge_breaking(&site, &history, &printed)
        };
        outcome.map_err(|why| format!("{why}\n{printed}"))
    }

    /// Returns what the general judge reports wrongly, because it does not know how this fixture behaves.
    fn expected_violations(&self) -> Regex {
        // The job can be idle while the plan is made, which then has no outage to announce.
        let mut pattern = "^a drain left `tidy`".to_owned();
        if !self.is_harmless && self.stack.crashes_late {
            // A replica that crashes late can pass for a working one.
            pattern += r"|^a drain left `(api|default/api-api)`|^the run has succeeded, but `(api|default/api-api)` has (\d|not recovered)";
        }
        Regex::new(&pattern).unwrap()
    }

    fn config(&self, site: &Site) -> String {
        let mut config = site.config();
        if self.rollout == Rollout::Restart {
            config += "  update: {drain: upgrades}\n";
        }
        let settings = if self.is_harmless {
            "{debug: true}"
        } else {
            BREAKING_SETTINGS
        };
        let role = format!("role: {}", working_role(site));
        config.replace(&role, &format!("{role}, mcrConfig: {settings}"))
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

    /// Checks the availability during a run that has just ended, and its exit status.
    fn judge_run(&self, site: &Site, history: &mut History, ran: &Trace) -> Result<(), String> {
        let drained_for = std::mem::take(&mut history.drained_for);
        if !self.is_harmless && self.stack.crashes_late {
            return Ok(());
        }
        for (client, _, nodes) in self.stack.clients() {
            if let Some(duration) = drained_for.get(client)
                && nodes.len() > 1
                && !announces_outage(ran, client)
            {
                return Err(format!(
                    "a drain has left `{client}` without a replica for {duration:?}"
                ));
            }
        }
        let failures = history.failures(site).into_iter().flatten();
        let during: BTreeSet<_> = failures
            .filter_map(|at| history.maintained_at(at))
            .collect();
        let must_fail = during.len() > 1 || history.broken.len() == self.workers;
        if must_fail && ran.status != 1 {
            return Err(format!(
                "the run has exited with {}, although `api` has failed during the maintenance of {during:?}",
                ran.status
            ));
        }
        Ok(())
    }

    fn judge_harmless(
        &self,
        site: &Site,
        last: &Trace,
        limit: Option<Limit>,
    ) -> Result<Outcome, String> {
        for (name, _, nodes) in self.stack.clients() {
            if self.stack.answering(site, name).len() < nodes.len() {
                return Err(format!("`{name}` has not recovered"));
            }
        }
        if last.status == 0 {
            return Ok(Outcome::Finished);
        }
        let is_ordinary =
            self.workers >= 3 && self.stack.api.len() == self.workers && self.stack.web.is_empty();
        // The swarm avoids the nodes on which replicas have failed, so they can gather on the last one. Only a
        // drain moves one of them back as a test.
        let has_failed = |worker: &&str| {
            site.fleet
                .world(|world| world.engine(site.id(worker)).failures.contains_key("api"))
        };
        let may_gather = self.rollout == Rollout::Restart
            && workers(site).into_iter().filter(has_failed).count() >= self.workers - 1;
        if is_ordinary && !may_gather && self.concurrency == 1 && !self.is_split {
            return Err("a harmless change has stopped on an ordinary cluster".to_owned());
        }
        let limit = limit.ok_or("a harmless change has stopped")?;
        Ok(Outcome::Stopped(limit))
    }

    /// Returns the limit that explains a stop. Call this at once, while the replicas are where the run saw them.
    fn limit(&self, site: &Site, history: &History, ran: &Trace) -> Option<Limit> {
        let failed = ran.events().find(|event| {
            event["failure"]["message"]
                .to_string()
                .contains("cannot tell")
        })?;
        let host = failed["failure"]["host"].as_str().unwrap_or_default();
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
            return None;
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
    ) -> Result<Outcome, String> {
        let further = self.further_hosts(site, history);
        let follows_outage = |worker: &&str| {
            history
                .first_outage
                .is_some_and(|at| at < history.downtimes[*worker].0)
        };
        // A drained host returns empty, so it tests nothing if the swarm keeps avoiding the changed hosts.
        let starts = || further.iter().map(|worker| history.downtimes[*worker].0);
        let is_between = |at: &Duration| starts().min() < Some(*at) && Some(*at) < starts().max();
        let was_tested = self.rollout == Rollout::Restart
            || history.failures(site).iter().flatten().any(is_between);
        if further.len() > 1 && was_tested || !further.iter().all(follows_outage) {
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
        let changes_all_at_once = !self.is_split && self.workers <= self.concurrency;
        let is_unforeseeable = self.stack.crashes_late
            || self.workers == 1
            || self.stack.api.len() == 1
                && (self.rollout == Rollout::Restart || changes_all_at_once);
        if !(is_left || is_unforeseeable && further.is_empty()) {
            return Err("no replica of `api` is left".to_owned());
        }
        Ok(Outcome::Contained)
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
        let failures = history.failures(site);
        let Some(&evidence) = failures.iter().filter_map(|times| times.get(1)).min() else {
            return Vec::new();
        };
        // A run for one host cannot choose a host that tests the change, and managers keep their order.
        let can_choose = !self.is_split && working_role(site) == "worker";
        let is_further = |worker: &&str| {
            let (start, had_replica) = history.downtimes[*worker];
            start > evidence + NOTICE && (had_replica || can_choose)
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

/// Returns whether an `Outage:` line of a plan names a client.
fn announces_outage(ran: &Trace, client: &str) -> bool {
    let is_outage = |risk: &serde_json::Value| {
        risk["id"] == "outage" && risk["workload"].to_string().contains(client)
    };
    ran.events().any(|event| {
        let risks = event["plan"]["risks"].as_array();
        risks.is_some_and(|risks| risks.iter().any(is_outage))
    })
}
