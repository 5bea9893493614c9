//! A recovery trial: runs `backup --swarm`, `restore` or `recover` with one fault, and repeats the
//! command. The cluster must keep its id and its data, and `apply` must then succeed.

use std::time::Duration;

use fleet::HostId;
use rand::Rng as _;

use crate::cluster::{Cluster, HOSTS, settle};
use crate::event::{self, Event, Undisturbed, Work};
use crate::trial::{TRIES, check_run, must_succeed};

const PLANT: &str = "echo a | docker config create kept - && echo b | docker secret create kept - && \
    docker info --format '{{.Swarm.Cluster.ID}}' >/root/swarm";
const CHECK: &str = "docker config inspect kept && docker secret inspect kept && \
    test \"$(docker info --format '{{.Swarm.Cluster.ID}}')\" = \"$(cat /root/swarm)\"";

/// A cluster with a backup, and the command to run on it.
struct Trial {
    cluster: Cluster,
    /// A manager that survives.
    survivor: HostId,
    lost: Vec<HostId>,
    words: Vec<String>,
    /// The command line that restores the backup.
    restore: Vec<String>,
    _backups: tempfile::TempDir,
}

/// Runs the trial for every third seed, because it takes three times as long as the others.
pub(crate) fn run(seed: u64) -> Result<(), String> {
    if !seed.is_multiple_of(3) {
        return Ok(());
    }
    let (mut rng, order, _) = event::draw(seed);
    let (command, survivor) = (rng.random_range(0..5), rng.random_range(0..3));
    let prepare = || Trial::new(seed, &order, command, HostId(survivor));
    let runtime = rehearsal::runtime().unwrap();
    let counted = runtime.block_on(async {
        let trial = prepare().await?;
        let started = trial.cluster.fleet.elapsed();
        must_succeed(&trial.run(None).await?)?;
        let run = Undisturbed {
            counts: trial.cluster.counts(),
            length: trial.cluster.fleet.elapsed() - started,
        };
        Ok::<_, String>((trial, run))
    });
    let (trial, run) = counted.map_err(|why| format!("seed {seed}: without a fault: {why}"))?;
    drop(runtime);
    let plan = event::plan(
        seed,
        rng,
        order.clone(),
        Work::Again,
        &trial.cluster.fleet,
        &run,
    );
    let runtime = rehearsal::runtime().unwrap();
    let disturbed = runtime.block_on(async {
        let trial = prepare().await?;
        let fleet = &trial.cluster.fleet;
        trial
            .run(plan.event.prepare(fleet, (plan.host, plan.number)))
            .await?;
        event::end_faults(fleet).await;
        trial.finish(&plan.event).await
    });
    let (words, scenario) = (&trial.words, plan.scenario());
    disturbed.map_err(|why| {
        format!("seed {seed}: {words:?}\n{scenario}\n{why}\nagain: ./dev simulate --seed {seed}")
    })
}

impl Trial {
    async fn new(
        seed: u64,
        order: &[usize],
        command: u8,
        survivor: HostId,
    ) -> Result<Self, String> {
        let cluster = event::cluster(seed, order);
        let backups = tempfile::tempdir().unwrap();
        let directory = format!("--backup-dir={}", backups.path().display());
        must_succeed(&cluster.run(&["apply"], None).await?)?;
        settle().await;
        assert_eq!(cluster.fleet.run_script(survivor, PLANT).await, 0);
        let backup = cluster.run(&["backup", &directory], None).await?;
        must_succeed(&backup)?;
        let mut lines = backup.printed.lines();
        let file = lines.find(|line| line.starts_with('/')).unwrap();
        let restore = vec!["restore".to_owned(), file.to_owned()];
        let mut lost = Vec::new();
        let words = match command {
            0 => vec!["backup".to_owned(), "--swarm".to_owned()],
            1 | 2 => restore.clone(),
            _ => {
                lost.extend((0..3).map(HostId).filter(|id| *id != survivor));
                let address = |id: &HostId| format!("10.0.0.{}", HOSTS[id.0].1);
                let addresses: Vec<String> = lost.iter().map(address).collect();
                vec![
                    "recover".to_owned(),
                    format!("--lost={}", addresses.join(",")),
                ]
            }
        };
        lost.iter().for_each(|id| cluster.fleet.power_off(*id));
        settle().await;
        cluster.fleet.forget_counts();
        let flags = vec!["--yes".to_owned(), directory];
        Ok(Self {
            cluster,
            survivor,
            lost,
            words: [words, flags.clone()].concat(),
            restore: [restore, flags].concat(),
            _backups: backups,
        })
    }

    async fn run(&self, signals: event::Signals) -> Result<crate::cluster::Ran, String> {
        let words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        let ran = self.cluster.run(&words, signals).await?;
        check_run(&self.cluster.fleet, &ran)?;
        Ok(ran)
    }

    async fn repeat_until_done(&self) -> Result<(), String> {
        for _ in 1..TRIES {
            if self.run(None).await?.status == 0 {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_secs(120)).await;
        }
        must_succeed(&self.run(None).await?)
    }

    /// Finishes the command, lets the lost managers return with their old state, and checks the result.
    async fn finish(&self, event: &Event) -> Result<(), String> {
        let fleet = &self.cluster.fleet;
        self.repeat_until_done().await?;
        for id in &self.lost {
            fleet.power_on(*id).await;
        }
        settle().await;
        if !self.lost.is_empty() {
            self.repeat_until_done().await?;
        }
        // `recover` ends when MKE reports that it is healthy. If that was false, only `restore` helps.
        if !self.lost.is_empty() && feigns_health(event) {
            let words: Vec<&str> = self.restore.iter().map(String::as_str).collect();
            must_succeed(&self.cluster.run(&words, None).await?)?;
        }
        must_succeed(&self.cluster.run(&["apply"], None).await?)?;
        match fleet.run_script(self.survivor, CHECK).await {
            0 => Ok(()),
            _ => Err("the swarm has lost its id, its config or its secret".to_owned()),
        }
    }
}

/// Returns whether a fault makes MKE answer its health check with success, whatever its state.
fn feigns_health(event: &Event) -> bool {
    matches!(event, Event::Strike(fault)
        if fault.status == Some(200) && fault.path.as_deref() == Some("/_ping"))
}

/// With this seed, Ctrl-C arrives while `recover` restores MKE, and MKE then becomes healthy.
#[test]
fn recover_finishes_its_interrupted_restore() {
    assert_eq!(run(36), Ok(()));
}

/// With this seed, the engine of a host with OpenRC is killed, and nothing else starts it again.
#[test]
fn restore_starts_a_killed_engine() {
    assert_eq!(run(423), Ok(()));
}
