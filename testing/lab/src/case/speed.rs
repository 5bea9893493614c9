//! Measures the figures in `contributing/benchmarks.md` on real hosts, optionally also for the binary in
//! `OTHER_LAUNCHPAD`. There are no thresholds, because machines differ.

pub(super) mod ansible;
pub(super) mod patch;
mod profile;
mod program;
pub(super) mod rollouts;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};

use self::program::Program;
use super::{Flavour, TestContext};
use crate::lab::Host;
use crate::lab::launchpad::Launchpad;

/// The script that gathers the facts of a host.
const DISCOVER: &str = include_str!("../../../../crates/product/src/facts/discover.sh");

/// The number of samples per measurement. The median is reported.
const TIMES: usize = 5;

/// The number of samples of a fresh install.
const INSTALLS: usize = 3;

/// The commands that change nothing on an installed cluster.
const REPEATABLE: [&[&str]; 2] = [&["apply"], &["describe", "hosts"]];

const RESET: &[&str] = &["reset", "--force"];

/// The flag that removes launchpad's label from a node.
const UNLABEL: &str = "--label-rm com.mirantis.launchpad.managed";

/// Measures thirty hosts.
pub(crate) async fn thirty(test: &mut TestContext) -> Result<()> {
    let path = test.save(&test.lab.config())?;
    let installed = test.launchpad()?.run(&["apply", "-c", &path]).await?;
    say(test, "apply on bare hosts", installed.expect(0)?.took);

    let manager = test.lab.host("m1")?;
    for host in &test.lab.hosts {
        manager.update_node(host.name, UNLABEL).await?;
    }
    let labelled = test.launchpad()?.run(&["apply", "-c", &path]).await?;
    let labelled = labelled.expect(0)?.text();
    let took = labelled
        .lines()
        .find(|line| line.contains("Label nodes: done"));
    test.say(took.context("no node was labelled")?);

    for (role, name) in [("manager", "m1"), ("worker", "w1")] {
        let host = test.lab.host(name)?.clone();
        let spent = median(try_times(|| discover(&host)).await?);
        say(test, &format!("processor time of a {role}'s facts"), spent);
    }
    let programs = Program::all(test).await?;
    for words in REPEATABLE {
        for program in &programs {
            program.prepare(test).await?;
            let samples = try_times(|| program.time(words)).await?;
            say_samples(test, &program.title(words), samples);
        }
    }
    Ok(())
}

/// Measures the life of a cluster on four hosts. The programs take turns, so that a drift in speed affects both.
pub(crate) async fn four(test: &mut TestContext) -> Result<()> {
    let programs = Program::all(test).await?;
    let mut samples = BTreeMap::<String, Vec<Duration>>::new();
    for _ in 0..INSTALLS {
        for program in &programs {
            test.start_hosts(&["m1", "m2", "m3", "w1"], Flavour::Bare)
                .await?;
            program.prepare(test).await?;
            let install = format!("{}, on bare hosts", program.title(&["apply"]));
            samples
                .entry(install)
                .or_default()
                .push(program.time(&["apply"]).await?);
            for words in REPEATABLE.into_iter().chain([RESET]) {
                let took = program.time(words).await?;
                samples.entry(program.title(words)).or_default().push(took);
            }
        }
    }
    for (what, samples) in samples {
        say_samples(test, &what, samples);
    }
    Ok(())
}

fn say_samples(test: &TestContext, what: &str, samples: Vec<Duration>) {
    let all = format!("{samples:.2?}");
    say(test, what, median(samples));
    test.lab.progress.detail(all);
}

fn say(test: &TestContext, what: &str, took: Duration) {
    test.say(format!("{what}: {:.2} s", took.as_secs_f64()));
}

async fn time(launchpad: &Launchpad, words: &[&str], config: &str) -> Result<Duration> {
    // The Go Launchpad needs flags before positional arguments.
    let args = [&words[..1], &["-c", config], &words[1..]].concat();
    Ok(launchpad.run(&args).await?.expect(0)?.took)
}

/// Returns the CPU time of gathering facts on `host`, excluding the time spent in the engine.
async fn discover(host: &Host) -> Result<Duration> {
    let script = format!(
        "cat >/tmp/discover <<'END OF SCRIPT'\n{DISCOVER}\nEND OF SCRIPT\n\
         bash -c 'TIMEFORMAT=\"%U %S\"; time sh /tmp/discover mark detect 443 \"\" ucp >/dev/null' 2>&1\n\
         rm /tmp/discover"
    );
    let printed = host.sh(&script).await?.stdout;
    let spent = printed.split_whitespace().map(str::parse::<f64>);
    let spent = spent.sum::<Result<f64, _>>();
    Ok(Duration::from_secs_f64(
        spent.with_context(|| printed.clone())?,
    ))
}

async fn try_times<F: Future<Output = Result<Duration>>>(
    mut measure: impl FnMut() -> F,
) -> Result<Vec<Duration>> {
    let mut all = Vec::new();
    for _ in 0..TIMES {
        all.push(measure().await?);
    }
    Ok(all)
}

fn median(mut all: Vec<Duration>) -> Duration {
    all.sort_unstable();
    all.get(all.len() / 2).copied().unwrap_or_default()
}
