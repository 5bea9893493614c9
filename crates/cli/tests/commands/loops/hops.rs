//! A multi-hop trial: runs `apply --multi-hop` with one fault, and repeats the command until the
//! cluster has the configured versions.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cli::world::Capture;
use fleet::build::HostSpec;
use phase::{Envelope, Event, Sink};
use tokio::sync::Notify;

use crate::EPOCH;
use crate::harness::run_unjudged;
use crate::harness::trace::{self, Signals, Trace, block_on_simulated};
use crate::loops::event::{self, FaultPlan, Undisturbed};
use crate::loops::layout::{Layout, Machine};
use crate::loops::trial::{TRIES, check_run, must_succeed};
use crate::site::kind::Kind;
use crate::site::{PASSWORD, Site, settle};

const APPLY: [&str; 2] = ["apply", "--multi-hop"];

/// The releases of MKE before, between and after the hops.
const RELEASES: [&str; 3] = ["3.7.25", "3.8.17", "3.9.7"];

/// Runs the trial for every eleventh seed, because it takes several times as long as the others.
pub(crate) fn run(seed: u64) -> Result<(), String> {
    let (rng, layout, _) = event::draw_for(seed, Kind::Mke);
    // Old channels have no packages for Ubuntu 26.04.
    match seed.is_multiple_of(11) && !layout.machines.contains(&Machine::Rust) {
        true => trial(&layout, FaultPlan::Drawn(rng)),
        false => Ok(()),
    }
}

pub(crate) fn trial(layout: &Layout, fault: FaultPlan) -> Result<(), String> {
    let counted = block_on_simulated(async {
        let mut upgrade = Upgrade::new(layout).await?;
        let started = upgrade.cluster.fleet.elapsed();
        let ran = upgrade.apply(None).await?;
        must_succeed(&ran)?;
        let cluster = upgrade.cluster;
        let run = Undisturbed::of(&cluster.fleet, ran, started);
        Ok::<_, String>((cluster, run))
    });
    let (cluster, run) = counted.map_err(|why| format!("without a fault: {why}"))?;
    let plan = fault.plan(layout, &cluster.fleet, &run);
    let disturbed = block_on_simulated(async {
        let mut upgrade = Upgrade::new(layout).await?;
        let signals = plan.prepare(&upgrade.cluster.fleet);
        upgrade.apply(signals).await?;
        plan.end(&upgrade.cluster.fleet).await;
        let mut last = upgrade.apply(None).await?;
        for _ in 1..TRIES {
            if last.status != 0 {
                settle().await;
                upgrade.restore_if_advised(&last).await?;
                last = upgrade.apply(None).await?;
            }
        }
        must_succeed(&last)?;
        must_succeed(&upgrade.cluster.run(&["plan"], None).await?)
    });
    disturbed.map_err(|why| format!("Hops on {layout:?}\n{plan}\n{why}"))
}

/// A cluster whose configuration is two hops ahead of it.
struct Upgrade {
    cluster: Site,
    backups: tempfile::TempDir,
    /// The release of MKE and the file of the latest backup.
    latest: Option<(&'static str, String)>,
}

impl Upgrade {
    async fn new(layout: &Layout) -> Result<Self, String> {
        let mut cluster = layout.build();
        cluster.fleet.add_engine_channels(config::REPO_URL);
        (cluster.channel, cluster.mke) = ("stable-20.10", RELEASES[0]);
        must_succeed(&cluster.run(&["apply"], None).await?)?;
        settle().await;
        cluster.fleet.forget_counts();
        (cluster.channel, cluster.mke) = ("stable-25.0", RELEASES[2]);
        Ok(Self {
            cluster,
            backups: tempfile::tempdir().unwrap(),
            latest: None,
        })
    }

    async fn run(&self, words: &[&str], signals: Signals) -> Result<Trace, String> {
        let directory = format!("--backup-dir={}", self.backups.path().display());
        let words = [words, &[&directory]].concat();
        let ran = self.cluster.run(&words, signals).await?;
        check_run(&self.cluster.fleet, &ran)?;
        Ok(ran)
    }

    async fn apply(&mut self, signals: Signals) -> Result<Trace, String> {
        let ran = self.run(&APPLY, signals).await?;
        for release in RELEASES {
            if let Some(file) = ran.backup_of(release) {
                self.latest = Some((release, file.to_owned()));
            }
        }
        Ok(ran)
    }

    /// Follows the hint for an upgrade that the vendor's installer refuses to continue.
    async fn restore_if_advised(&mut self, ran: &Trace) -> Result<(), String> {
        if !ran.advises_restore() {
            return Ok(());
        }
        let (release, file) = self
            .latest
            .clone()
            .ok_or("the upgrade has made no backup")?;
        self.cluster.mke = release;
        must_succeed(&self.run(&["restore", &file, "--yes"], None).await?)?;
        self.cluster.mke = RELEASES[2];
        settle().await;
        Ok(())
    }
}

/// Signals when a step that contains `what` has started.
struct Trigger {
    what: &'static str,
    /// The number of such steps to let pass first.
    skip: AtomicUsize,
    started: Notify,
}

impl Sink for Trigger {
    fn receive(&self, envelope: &Envelope) {
        if matches!(&envelope.event, Event::StepStarted { step } if step.what.contains(self.what))
            && self.skip.fetch_sub(1, Ordering::Relaxed) == 0
        {
            self.started.notify_one();
        }
    }
}

/// Runs `apply --multi-hop`, and drops it without any cleanup shortly after a step has started.
/// Returns its output as the error if it ends earlier.
async fn kill(
    fleet: &fleet::Fleet,
    config: String,
    what: &'static str,
    skip: usize,
) -> Result<(), String> {
    let trigger = Arc::new(Trigger {
        what,
        skip: skip.into(),
        started: Notify::new(),
    });
    let printed = Capture::default();
    let mut world = trace::world(fleet, config, &printed, None);
    world.listeners.push(trigger.clone());
    let running = run_unjudged(world, &["apply", "--multi-hop", "-c", "-"]);
    let killed = async {
        trigger.started.notified().await;
        tokio::time::sleep(Duration::from_secs(5)).await;
    };
    tokio::select! {
        _ = running => Err(format!("ended before `{what}`:\n{}", printed.text())),
        () = killed => Ok(()),
    }
}

fn config(channel: &str, mke: &str, msr: &str) -> String {
    let host =
        |(role, last)| format!("{{role: {role}, ssh: {{address: 10.0.0.{last}, user: ubuntu}}}}");
    let roles = ["manager", "manager", "manager", "worker", "msr"];
    let hosts: Vec<String> = roles.into_iter().zip(1..).map(host).collect();
    format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke+msr\nmetadata: {{name: loop}}\nspec:\n  \
         hosts: [{}]\n  mcr: {{channel: {channel}}}\n  msr: {{version: {msr}}}\n  \
         mke: {{version: {mke}, adminUsername: admin, adminPassword: {PASSWORD}}}\n",
        hosts.join(", ")
    )
}

#[test]
#[ignore = "slow"]
fn upgrade_continues_after_it_is_killed_in_each_hop() {
    block_on_simulated(async {
        let fleet = hosts::fleet(1, EPOCH);
        for last in 1..=5 {
            let spec = HostSpec::new(&format!("h{last}"), [10, 0, 0, last].into());
            fleet.add_host(&spec).unwrap();
        }
        fleet.add_archive();
        fleet.add_engine_channels(config::REPO_URL);
        fleet.add_engine_repository(config::REPO_URL, "stable-29.8.0");
        fleet.add_registry("docker.io");
        fleet.add_registry("registry.mirantis.com");
        let old = config("stable-20.10", "3.6.11", "2.9.28");
        let new = config("stable-29.8.0", "3.9.7", "2.10.0");
        must_succeed(&trace::run(&fleet, old, &["apply"], None).await.unwrap()).unwrap();
        let note = "docker info --format '{{.Swarm.Cluster.ID}}' | docker config create kept -";
        assert_eq!(fleet.run_script(fleet::HostId(0), note).await, 0);

        for (what, skip) in [
            ("upgrade MKE 3.6.11 → 3.7.25", 0),
            ("upgrade MCR 20.10.24 → 23.0", 1),
            ("upgrade MKE 3.7.25 → 3.8.17", 1),
            ("upgrade MSR 2.9.28 → 2.10.0", 0),
            ("→ 29.8.0", 3),
            ("upgrade MKE 3.8.17 → 3.9.7", 0),
        ] {
            // If the killed run has just restarted a manager, no other may stop until that one has rejoined.
            if let Err(printed) = kill(&fleet, new.clone(), what, skip).await {
                assert!(printed.contains("a quorum needs 2 (down: "), "{printed}");
                assert!(printed.contains("nothing was changed"), "{printed}");
                kill(&fleet, new.clone(), what, skip).await.unwrap();
            }
        }
        let last = trace::run(&fleet, new.clone(), &APPLY, None).await;

        must_succeed(&last.unwrap()).unwrap();
        must_succeed(&trace::run(&fleet, new, &["plan"], None).await.unwrap()).unwrap();
        let has_note = fleet.run_script(fleet::HostId(0), "docker config inspect kept");
        assert_eq!(has_note.await, 0);
        assert!(fleet.quorum().most_managers_down <= 1);
    });
}
