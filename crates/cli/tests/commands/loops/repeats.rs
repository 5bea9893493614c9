//! A trial of an impatient operator: a rollout on a cluster in use breaks a workload, is interrupted, or
//! both, and its printed commands are run at once, again and again.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};

use crate::harness::trace::{Series, Signals, block_on_simulated};
use crate::loops::trial::{TRIES, check_run, must_succeed};
use crate::site::Site;
use crate::site::in_use::{BREAKING_COMMAND, BREAKING_SETTINGS};

const HOSTS: [&str; 4] = ["m1", "w1", "w2", "w3"];

/// The command, and the keys of `spec.update`.
const ROLLOUTS: [(&str, &str); 6] = [
    ("apply", ""),
    ("apply", "drain: always"),
    ("apply", "drainPolicy: skip"),
    ("apply", "maxUnavailable: 2"),
    ("roll --yes --only worker --sudo --", ""),
    ("roll --yes --reboot --sudo --", ""),
];

#[derive(Debug)]
struct Trial {
    rollout: (&'static str, &'static str),
    breaks: bool,
    /// The second at which Ctrl-C is pressed, and how often.
    interruption: (u64, u8),
}

pub(crate) fn run(seed: u64) -> Result<(), String> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let breaks: bool = rng.random();
    let trial = Trial {
        rollout: *ROLLOUTS.choose(&mut rng).unwrap(),
        breaks,
        interruption: (
            rng.random_range(1..90),
            rng.random_range(u8::from(!breaks)..=2),
        ),
    };
    block_on_simulated(trial.run("true")).map_err(|why| format!("{trial:?}\n{why}"))
}

impl Trial {
    /// `meanwhile` is a script that runs on the manager after the first run.
    async fn run(&self, meanwhile: &str) -> Result<(), String> {
        let ((command, update), mut site) = (self.rollout, Site::in_use(&HOSTS, &[]).await);
        site.edits.push((
            "cluster:",
            format!("update: {{drainTimeout: 1m, {update}}}\n  cluster:").leak(),
        ));
        let (settings, script) = if self.breaks {
            (BREAKING_SETTINGS, BREAKING_COMMAND)
        } else {
            ("{debug: true}", "true")
        };
        let mut words = Vec::from_iter(command.split(' '));
        if command == "apply" {
            site.edits.push((
                "role: worker",
                format!("role: worker, mcrConfig: {settings}").leak(),
            ));
        } else {
            words.extend(script.split(' '));
        }
        let series = Series::new(&site.fleet, site.config());
        let mut ran = series.run(&words, self.signals()).await?;
        site.on("m1", meanwhile).await;
        for _ in 0..TRIES {
            check_run(&site.fleet, &ran)?;
            if ran.status != 0 {
                ran = series.repeat(&ran, &words).await?;
            }
        }
        match ran.status {
            _ if !self.breaks => must_succeed(&ran),
            0 => Err(format!(
                "a change that breaks a workload has succeeded:\n{}",
                ran.printed
            )),
            _ => Ok(()),
        }
    }

    fn signals(&self) -> Signals {
        let ((second, times), (sender, signals)) =
            (self.interruption, tokio::sync::mpsc::unbounded_channel());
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

#[test]
fn the_judge_notices_a_repetition_that_has_forgotten_the_first_run() {
    let trial = Trial {
        rollout: ROLLOUTS[0],
        breaks: true,
        interruption: (0, 0),
    };
    let forget = "for node in w1 w2 w3; do docker node update --label-rm com.mirantis.launchpad.downtime $node; done; true";

    let why = block_on_simulated(trial.run(forget)).unwrap_err();

    assert!(why.contains("`fragile` loses its replica on w"), "{why}");
}

#[tokio::test(start_paused = true)]
async fn the_judge_notices_a_failure_for_a_workload_that_was_already_down() {
    let site = Site::in_use(&HOSTS, &[]).await;
    // A damaged record makes the run wait for every incomplete workload.
    site.on(
        "m1",
        "docker node update --label-add com.mirantis.launchpad.downtime=x w1",
    )
    .await;

    let ran = Series::new(&site.fleet, site.config())
        .run(&["apply", "--drain-timeout", "10s"], None)
        .await;

    let why = ran.map(|ran| ran.printed).unwrap_err();
    assert!(why.contains("looping`, which no run has harmed"), "{why}");
}

#[test]
#[ignore = "slow"]
fn a_run_ends_if_it_skips_the_host_that_goes_first() {
    let trial = Trial {
        rollout: ROLLOUTS[2],
        breaks: true,
        interruption: (13, 2),
    };

    assert_eq!(block_on_simulated(trial.run("true")), Ok(()));
}

#[test]
#[ignore = "slow"]
fn a_crash_loop_stays_exempt_after_an_interrupted_run_has_evicted_its_pod() {
    assert_eq!(run(22), Ok(()));
}
