//! A trial of an impatient operator: a rollout on a cluster in use breaks a workload, is interrupted, or
//! both. The operator then repeats it, pastes a printed command, or deploys again, and may undo the change.
//!
//! The judge checks each run. The trial adds that a replica is left, and that the cure works.

mod examples;

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use regex::Regex;

use crate::harness::trace::{Series, Signals, Trace, block_on_simulated};
use crate::loops::trial::{TRIES, check_run, must_succeed};
use crate::site::fragile::{
    BREAKING_COMMAND, BREAKING_SETTINGS, CURING_COMMAND, Failure, Fragile, Shape, is_broken,
};
use crate::site::kind::Kind;
use crate::site::{Site, settle};

const HOSTS: [&str; 5] = ["m1", "w1", "w2", "w3", "w4"];

/// The command, and the keys of `spec.update`.
type Rollout = (&'static str, &'static str);

const RESTART: Rollout = ("apply", "drain: upgrades");
const SKIPPING: Rollout = ("apply", "drain: upgrades, drainPolicy: skip");
const IN_PAIRS: Rollout = ("apply", "drain: upgrades, maxUnavailable: 2");
const DRAIN: Rollout = ("apply", "");
const COMMAND: Rollout = ("roll --yes --only worker --sudo --", "");
const REBOOT: Rollout = ("roll --yes --reboot --sudo --", "");

const SHAPES: [Shape; 7] = [
    Shape::Replicated,
    Shape::OnePerNode,
    Shape::Global,
    Shape::Deployment,
    Shape::StatefulSet,
    Shape::DaemonSet,
    Shape::Container,
];

const FAILURES: [Failure; 5] = [
    Failure::Exit(1),
    Failure::Exit(0),
    Failure::Unhealthy,
    Failure::Indirect,
    Failure::LateCrash,
];

#[derive(Debug)]
struct Trial {
    workers: usize,
    workload: Fragile,
    rollout: Rollout,
    change: Change,
    /// The second at which Ctrl-C is pressed, and how often.
    interruption: (u64, u8),
    /// What the operator does while the runs fail.
    actions: Vec<Action>,
    cures: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Harmless,
    Breaking,
    /// The command of `roll` fails, which leaves its host drained.
    Failing,
    /// `roll` runs a script that breaks the hosts. The cure corrects it, and has the same command line.
    Scripted,
}

#[derive(Debug, Clone, Copy)]
enum Action {
    Repeat,
    /// Runs only one of the printed commands, counted from the last.
    Paste(usize),
    /// Removes and creates the workload, and then repeats the command.
    DeployAgain,
    /// Runs a script on the manager, and then repeats the command.
    Tamper(&'static str),
    /// Changes the host names, which Kubernetes does not follow, and then repeats the command.
    RenameHosts,
}

pub(crate) fn run(seed: u64) -> Result<(), String> {
    let mut trial = Trial::draw(&mut SmallRng::seed_from_u64(seed));
    let kind = Kind::of(seed);
    if !kind.has_mke() {
        trial.workload.shape = match trial.workload.shape {
            Shape::Deployment => Shape::Replicated,
            Shape::StatefulSet => Shape::OnePerNode,
            Shape::DaemonSet => Shape::Global,
            shape => shape,
        };
    }
    trial.run_on(kind)
}

impl Trial {
    fn draw(rng: &mut SmallRng) -> Self {
        let (change, rollouts) = match rng.random_range(0..8) {
            0 => (Change::Failing, &[COMMAND, REBOOT][..]),
            number => (
                if number <= 2 {
                    Change::Harmless
                } else {
                    Change::Breaking
                },
                &[RESTART, SKIPPING, IN_PAIRS, DRAIN, COMMAND, REBOOT][..],
            ),
        };
        let rollout = *rollouts.choose(rng).unwrap();
        let presses = if change == Change::Harmless {
            &[1, 2][..]
        } else {
            &[0, 0, 0, 1, 2]
        };
        let actions = [
            Action::Repeat,
            Action::Paste(0),
            Action::Paste(rng.random_range(1..3)),
            Action::DeployAgain,
        ];
        Self {
            workers: rng.random_range(if rollout == IN_PAIRS { 3..=4 } else { 2..=4 }),
            workload: Fragile {
                shape: *SHAPES.choose(rng).unwrap(),
                failure: *FAILURES.choose(rng).unwrap(),
            },
            rollout,
            change,
            interruption: (rng.random_range(1..90), *presses.choose(rng).unwrap()),
            actions: (0..2).map(|_| *actions.choose(rng).unwrap()).collect(),
            cures: rng.random(),
        }
    }

    fn run(&self) -> Result<(), String> {
        self.run_on(Kind::Mke)
    }

    fn run_on(&self, kind: Kind) -> Result<(), String> {
        let mut runs = Vec::new();
        block_on_simulated(self.play(kind, &mut runs)).map_err(|why| {
            let earlier = runs
                .iter()
                .map(|ran| format!("--- an earlier run\n{}", ran.printed));
            format!("{kind:?}: {self:?}\n{why}\n{}", String::from_iter(earlier))
        })
    }

    async fn play(&self, kind: Kind, runs: &mut Vec<Trace>) -> Result<(), String> {
        let mut site = Site::in_use_as(kind, &HOSTS[..=self.workers], &[]).await;
        let update = format!(
            "update: {{drainTimeout: 1m, {}}}\n  cluster:",
            self.rollout.1
        );
        site.edits.push(("cluster:", update.leak()));
        self.workload.deploy(&site).await;
        self.check_complete(&site)?;
        let (config, words) = match self.change {
            Change::Harmless => self.command(&site, "{debug: true}", "true"),
            Change::Breaking => self.command(&site, BREAKING_SETTINGS, BREAKING_COMMAND),
            Change::Failing => self.command(&site, "{}", "false"),
            Change::Scripted => self.command(&site, "{}", script(&site, BREAKING_COMMAND).await),
        };
        let mut series = Series::new(&site.fleet, config);
        series.suggests_commands = true;
        series.limit = self.expected_violations(None);
        runs.push(series.run(&words, self.signals()).await?);
        series.limit = self.expected_violations(runs.first());
        // Whether the operator has stopped the last replicas by deploying again.
        let mut is_own_fault = false;
        for action in &self.actions {
            let last = runs.last().unwrap();
            if last.status == 0 {
                break;
            }
            let mut line = None;
            match *action {
                Action::Repeat => {}
                Action::Paste(index) => {
                    line = last.printed_commands().into_iter().rev().cycle().nth(index)
                }
                Action::DeployAgain => {
                    wait_for_engines(&site).await?;
                    let had_replica = self.workload.replicas(&site) > 0;
                    self.workload.deploy_again(&site).await;
                    is_own_fault |= had_replica && self.workload.replicas(&site) == 0;
                }
                Action::Tamper(script) => site.on("m1", script).await,
                Action::RenameHosts => {
                    for name in site.hosts.keys() {
                        site.fleet.host(site.id(name), |host| {
                            host.hardware.host_name = format!("new-{name}");
                        });
                    }
                }
            }
            runs.push(match line {
                Some(line) => series.paste(&line).await?,
                None => series.run(&words, None).await?,
            });
        }
        if self.change == Change::Harmless {
            finish(&series, &words, runs).await?;
        }
        settle().await;
        runs.iter()
            .try_for_each(|ran| check_run(&site.fleet, ran))?;
        if self.workload.replicas(&site) == 0 && !is_own_fault {
            self.check_unpreventable(runs)?;
        }
        if self.cures && self.change != Change::Harmless {
            self.cure(&site)
                .await
                .map_err(|why| format!("the cure: {why}"))?;
        }
        Ok(())
    }

    /// Returns the configuration and the command line. `apply` gets the settings, and `roll` the script.
    fn command(
        &self,
        site: &Site,
        settings: &str,
        script: &'static str,
    ) -> (String, Vec<&'static str>) {
        let mut words = Vec::from_iter(self.rollout.0.split(' '));
        if words == ["apply"] {
            let keys = format!("role: worker, mcrConfig: {settings}");
            return (site.config().replace("role: worker", &keys), words);
        }
        words.extend(script.split(' '));
        (site.config(), words)
    }

    fn crashes_late(&self) -> bool {
        self.change == Change::Breaking && self.workload.failure == Failure::LateCrash
    }

    /// Returns the violations that the manual's limits explain, for the runs after `first`.
    fn expected_violations(&self, first: Option<&Trace>) -> Option<Regex> {
        let mut patterns = Vec::new();
        if self.crashes_late() {
            // A replica that crashes late can pass for a working one.
            patterns.push("^a drain left `fragile`".to_owned());
            patterns.push("^`[^`]*fragile` loses its last replica".to_owned());
        }
        // The next run does not know what a drain that was cut short has stopped, so it tests one replica again.
        let cut_short = Regex::new(r"(\w+): still running after .*: drain the node").unwrap();
        if self.workload.shape == Shape::Replicated
            && let Some(found) = first.and_then(|ran| cut_short.captures(&ran.printed))
        {
            let host = &found[1];
            patterns.push(format!("^`fragile` loses its replica on {host}, although"));
        }
        (!patterns.is_empty()).then(|| Regex::new(&patterns.join("|")).unwrap())
    }

    /// Accepts the loss of all replicas only if no run could see it coming, and one has reported it.
    fn check_unpreventable(&self, runs: &[Trace]) -> Result<(), String> {
        let is_outage = |risk: &serde_json::Value| {
            risk["id"] == "outage" && risk["workload"].to_string().contains("fragile")
        };
        let events = || runs.iter().flat_map(Trace::events);
        let is_announced = events().any(|event| {
            event["plan"]["risks"]
                .as_array()
                .is_some_and(|risks| risks.iter().any(is_outage))
        });
        let is_undrained = [RESTART, SKIPPING, IN_PAIRS].contains(&self.rollout);
        if !(self.crashes_late() || is_announced && is_undrained) {
            return Err("no replica of `fragile` is left".to_owned());
        }
        let is_named = events().any(|event| {
            event["failure"]["id"] == "workload-down"
                && event["failure"].to_string().contains("fragile")
        });
        if is_named {
            Ok(())
        } else {
            Err("no replica of `fragile` is left, and no run has said so".to_owned())
        }
    }

    /// Undoes the change with the same kind of rollout.
    async fn cure(&self, site: &Site) -> Result<(), String> {
        let command = if self.change == Change::Scripted {
            script(site, CURING_COMMAND).await
        } else {
            CURING_COMMAND
        };
        let (config, words) = self.command(site, "{}", command);
        let mut series = Series::new(&site.fleet, config);
        series.limit = self.expected_violations(None);
        let broken = || {
            let hosts = site.hosts.keys();
            Vec::from_iter(hosts.filter(|name| is_broken(&site.fleet, site.id(name))))
        };
        let broken_before = broken().len();
        let mut ran = series.run(&words, None).await?;
        // A replica can use up the timeout of a repaired host on one that is still broken.
        if ran.printed.contains("have not returned within")
            && (1..broken_before).contains(&broken().len())
        {
            ran = series.repeat(&ran, &words).await?;
        }
        // The cure must not exceed the limit on unavailable hosts by itself.
        if let Some((_, rest)) = ran.printed.split_once("complete the pending hooks with `") {
            must_succeed(&series.paste(rest.split('`').next().unwrap()).await?)?;
            ran = series.run(&words, None).await?;
        }
        check_run(&site.fleet, &ran)?;
        must_succeed(&ran)?;
        if let Some(name) = broken().first() {
            return Err(format!("{name} is still broken\n{}", ran.printed));
        }
        settle().await;
        self.check_complete(site)
            .map_err(|why| format!("{why}\n{}", ran.printed))
    }

    fn check_complete(&self, site: &Site) -> Result<(), String> {
        let replicas = self.workload.replicas(site);
        if replicas == self.workers {
            Ok(())
        } else {
            Err(format!(
                "`fragile` has {replicas} of {} replicas",
                self.workers
            ))
        }
    }

    fn signals(&self) -> Signals {
        let (second, times) = self.interruption;
        let (sender, signals) = tokio::sync::mpsc::unbounded_channel();
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_secs(second)).await;
            for _ in 0..times {
                // The run may already have ended.
                let _ = sender.send(2);
            }
            std::future::pending::<()>().await;
        });
        Some(signals)
    }
}

/// Writes a script to all hosts, and returns the command that runs it.
async fn script(site: &Site, text: &str) -> &'static str {
    for name in site.hosts.keys() {
        site.on(name, &format!("echo '{text}' >/etc/job")).await;
    }
    "sh /etc/job"
}

/// After a second Ctrl-C, a host may still be rebooting, so a deployment would fail.
async fn wait_for_engines(site: &Site) -> Result<(), String> {
    for &name in site.hosts.keys() {
        let probe = if name == "m1" {
            "docker node ls"
        } else {
            "docker ps"
        };
        let answers = async {
            while site.fleet.run_script(site.id(name), probe).await != 0 {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(600), answers)
            .await
            .map_err(|elapsed| format!("the engine of {name} stays down: {elapsed}"))?;
    }
    Ok(())
}

/// Requires that the printed commands complete a harmless change.
async fn finish(series: &Series, words: &[&str], runs: &mut Vec<Trace>) -> Result<(), String> {
    for _ in 0..TRIES {
        if let Some(last) = runs.last().filter(|ran| ran.status != 0) {
            let ran = series.repeat(last, words).await?;
            if ran.status != 0 {
                // A node that has just rebooted is still listed as down, and the refusal is immediate.
                settle().await;
            }
            runs.push(ran);
        }
    }
    must_succeed(runs.last().unwrap())
}
