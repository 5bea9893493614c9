//! A recovery trial: runs `backup`, `restore` or `recover` with one fault, and repeats the
//! command. The cluster must keep its id and its data, and `apply` must then succeed.

use std::time::Duration;

use fleet::HostId;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use crate::harness::trace::{Signals, Trace, block_on_simulated};
use crate::loops::event::{self, FaultPlan, Undisturbed};
use crate::loops::layout::{Installed, Layout};
use crate::loops::trial::{TRIES, await_interrupted_backup, check_run, must_succeed};
use crate::site::kind::{Kind, Roles};
use crate::site::{Site, settle};

const PLANT: &str = "echo a | docker config create kept - && echo b | docker secret create kept -";
const CHECK: &str = "docker config inspect kept && docker secret inspect kept && \
    docker info --format '{{.Swarm.Cluster.ID}}' | grep";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Command {
    BackUp,
    Restore,
    /// `restore`, after all hosts were reinstalled.
    RestoreOnNewHosts,
    /// `restore --swarm`, after all managers were reinstalled.
    RestoreSwarm,
    Recover,
}

const COMMANDS: [Command; 7] = [
    Command::BackUp,
    Command::Restore,
    Command::Restore,
    Command::RestoreOnNewHosts,
    Command::RestoreSwarm,
    Command::Recover,
    Command::Recover,
];

/// A cluster with a backup, and the command to run on it.
struct Trial {
    cluster: Site,
    /// A manager that `recover` keeps.
    survivor: HostId,
    lost: Vec<HostId>,
    words: Vec<String>,
    /// A script that succeeds if the swarm has its id and its data. `None` for a new swarm.
    check: Option<String>,
    _backups: tempfile::TempDir,
}

/// Runs the trial for every third seed, because it takes three times as long as the others.
pub(crate) fn run(seed: u64) -> Result<(), String> {
    if !seed.is_multiple_of(3) {
        return Ok(());
    }
    // Swarms are only recovered here, and one node has no survivor.
    let kind = if Roles::of(seed) == Roles::OneNode {
        Kind::Mke
    } else {
        Kind::of(seed)
    };
    let (mut rng, layout, _) = event::draw_for(seed, kind);
    let commands = if kind.has_mke() {
        &COMMANDS[..]
    } else {
        &[Command::Recover]
    };
    let command = *commands.choose(&mut rng).unwrap();
    let survivor = rng.random_range(0..3);
    trial(&layout, command, HostId(survivor), FaultPlan::Drawn(rng))
}

pub(crate) fn trial(
    layout: &Layout,
    command: Command,
    survivor: HostId,
    fault: FaultPlan,
) -> Result<(), String> {
    let installed = Installed::on(layout);
    let counted = block_on_simulated(async {
        let trial = Trial::new(&installed, command, survivor).await?;
        let started = trial.cluster.fleet.elapsed();
        let ran = trial.run(None).await?;
        must_succeed(&ran)?;
        let run = Undisturbed::of(&trial.cluster.fleet, ran, started);
        Ok::<_, String>((trial, run))
    });
    let (trial, run) =
        counted.map_err(|why| format!("{command:?} on {layout:?} without a fault: {why}"))?;
    let plan = fault.plan(layout, &trial.cluster.fleet, &run);
    let disturbed = block_on_simulated(async {
        let trial = Trial::new(&installed, command, survivor).await?;
        let fleet = &trial.cluster.fleet;
        trial.run(plan.prepare(fleet)).await?;
        plan.end(fleet).await;
        trial.finish().await
    });
    disturbed.map_err(|why| {
        format!(
            "{command:?} on {layout:?}: {:?}\n{plan}\n{why}",
            trial.words
        )
    })
}

impl Trial {
    async fn new(
        installed: &Installed,
        command: Command,
        survivor: HostId,
    ) -> Result<Self, String> {
        let (layout, cluster) = (&installed.layout, installed.cluster().await?);
        let backups = tempfile::tempdir().unwrap();
        let directory = format!("--backup-dir={}", backups.path().display());
        assert_eq!(cluster.fleet.run_script(survivor, PLANT).await, 0);
        let id = cluster.fleet.world(|world| world.swarm(0).id.clone());
        let words = ["backup", &directory];
        let mut backup = Trace::default();
        if layout.kind.has_mke() {
            backup = cluster.run(&words, None).await?;
            must_succeed(&backup)?;
        }
        let mut lines = backup.printed.lines();
        let file = lines.find(|line| line.starts_with('/')).unwrap_or_default();
        let is_lost = |id: &HostId| command == Command::Recover && *id != survivor;
        let lost: Vec<HostId> = (0..3).map(HostId).filter(is_lost).collect();
        let address = |id: &HostId| cluster.address(layout.names()[id.0]);
        let addresses = Vec::from_iter(lost.iter().map(address)).join(",");
        let (mut words, reinstalled) = match command {
            Command::BackUp => (vec!["backup"], 0),
            Command::Restore => (vec!["restore", file], 0),
            Command::RestoreOnNewHosts => (vec!["restore", file], cluster.hosts.len()),
            Command::RestoreSwarm => (vec!["restore", file, "--swarm"], 3),
            Command::Recover => (vec!["recover", "--lost", &addresses], 0),
        };
        words.extend((layout.has_registry && words[0] == "restore").then_some("--msr"));
        words.extend(["--yes", &directory]);
        (0..reinstalled).for_each(|index| cluster.reinstall(HostId(index)));
        layout.set_password(&cluster);
        lost.iter().for_each(|id| cluster.fleet.power_off(*id));
        settle().await;
        cluster.fleet.forget_counts();
        Ok(Self {
            cluster,
            survivor,
            lost,
            words: words.into_iter().map(str::to_owned).collect(),
            check: (command != Command::RestoreOnNewHosts).then(|| format!("{CHECK} {id}")),
            _backups: backups,
        })
    }

    async fn run(&self, signals: Signals) -> Result<Trace, String> {
        let words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        let ran = self.cluster.run(&words, signals).await?;
        check_run(&self.cluster.fleet, &ran)?;
        Ok(ran)
    }

    async fn repeat_until_done(&self) -> Result<(), String> {
        for _ in 1..TRIES {
            let ran = self.run(None).await?;
            if ran.status == 0 {
                return Ok(());
            }
            if self.words.iter().any(|word| word == "--swarm") && self.words[0] == "restore" {
                self.follow_hint(&ran).await?;
            }
            await_interrupted_backup(&ran).await;
            tokio::time::sleep(Duration::from_secs(120)).await;
        }
        must_succeed(&self.run(None).await?)
    }

    /// `restore --swarm` neither starts nor forces a manager that has the state of a swarm, because
    /// that state may not come from the backup. Its hints leave both to the operator.
    async fn follow_hint(&self, refused: &Trace) -> Result<(), String> {
        let hinted = |start: &str| {
            let mut quoted = refused.printed.split('`').skip(1).step_by(2);
            quoted.find(|text| text.starts_with(start))
        };
        if let Some(recover) = hinted("launchpad recover") {
            let words = Vec::from_iter(recover.split(' ').skip(1).take(3).chain(["--yes"]));
            let directory = self.words.last().map(String::as_str);
            let words = Vec::from_iter(words.into_iter().chain(directory));
            return check_run(&self.cluster.fleet, &self.cluster.run(&words, None).await?);
        }
        for name in ["m1", "m2", "m3"] {
            let error = format!("{}: the engine does not answer", self.cluster.address(name));
            if refused.printed.contains(&error) {
                let restart = hinted("rc-service").or_else(|| hinted("systemctl"));
                let restart = restart.ok_or_else(|| refused.printed.clone())?;
                self.cluster.on(name, restart).await;
            }
        }
        Ok(())
    }

    /// Finishes the command, lets the lost managers return with their old state, and checks the result.
    async fn finish(&self) -> Result<(), String> {
        let fleet = &self.cluster.fleet;
        self.repeat_until_done().await?;
        for id in &self.lost {
            fleet.power_on(*id).await;
        }
        settle().await;
        if !self.lost.is_empty() {
            self.repeat_until_done().await?;
        }
        must_succeed(&self.cluster.run(&["apply"], None).await?)?;
        let Some(check) = &self.check else {
            return Ok(());
        };
        match fleet.run_script(self.survivor, check).await {
            0 => Ok(()),
            _ => Err("the swarm has lost its id, its config or its secret".to_owned()),
        }
    }
}

#[test]
fn one_failed_query_does_not_interrupt_the_removal_of_mke() {
    let (manager, removal) = (HostId(0), "remove the containers and volumes of MKE");
    let installed = Installed::on(&Layout::PLAIN);
    let new_trial = || Trial::new(&installed, Command::Restore, manager);
    let undisturbed = block_on_simulated(async { new_trial().await?.run(None).await });
    // The query that lists the containers.
    let number = undisturbed.unwrap().number_of(manager, removal) - 1;
    let keys = format!("do: fail-command, status: 1, host: m1, command: {number}");

    let ran = block_on_simulated(async {
        let trial = new_trial().await?;
        let signals = event::Event::parse(&keys).prepare(&trial.cluster.fleet, (manager, number));
        trial.run(signals).await
    });

    must_succeed(&ran.unwrap()).unwrap_or_else(|why| panic!("{why}"));
}
