//! Measures the figures in `contributing/benchmarks.md` on real hosts, optionally also for the binary in
//! `OTHER_LAUNCHPAD`. There are no thresholds, because machines differ.

pub(super) mod ansible;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures_util::future::try_join_all;

use super::{Flavour, TestContext, engine};
use crate::lab::Host;
use crate::lab::config::Config;
use crate::lab::launchpad::Launchpad;
use crate::recipe::host::USER;

/// The script that gathers the facts of a host.
const DISCOVER: &str = include_str!("../../../../crates/product/src/facts/discover.sh");

/// The number of samples per measurement. The median is reported.
const TIMES: usize = 5;

/// The number of samples of a fresh install.
const INSTALLS: usize = 3;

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
    let own = test.launchpad()?.clone();
    let other = std::env::var_os("OTHER_LAUNCHPAD").map(PathBuf::from);
    let other = other.map(|path| beside(test, &path)).transpose()?;
    if other.is_some() {
        // The Go Launchpad treats the engine and MKE as absent if the login user has no access to the engine.
        let joins = format!("usermod -aG docker {USER}");
        try_join_all(test.lab.hosts.iter().map(|host| host.sh(&joins))).await?;
    }
    // The Go Launchpad rejects `spec.mcr.repoKeys`.
    let other_path = test.lab.dir().join("other.yaml");
    Config::of(&test.lab.hosts, &test.lab.key()).save(&other_path)?;
    let other_path = other_path.display().to_string();
    for words in [&["apply"][..], &["describe", "hosts"]] {
        let what = format!("{} with nothing to do", words.join(" "));
        let took = median(try_times(|| time(&own, words, &path)).await?);
        say(test, &what, took);
        if let Some(other) = &other {
            let took = time(other, words, &other_path).await?;
            say(test, &format!("{what}, the other launchpad"), took);
        }
    }
    Ok(())
}

/// Compares a fresh install on four hosts with its lower bound, the time to install the engine packages.
pub(crate) async fn four(test: &mut TestContext) -> Result<()> {
    let names = ["m1", "m2", "m3", "w1"];
    let (mut engines, mut clusters) = (Vec::new(), Vec::new());
    for _ in 0..INSTALLS {
        test.start_hosts(&names, Flavour::Bare).await?;
        let started = Instant::now();
        try_join_all(test.lab.hosts.iter().map(engine::install)).await?;
        engines.push(started.elapsed());

        test.start_hosts(&names, Flavour::Bare).await?;
        let path = test.save(&test.lab.config())?;
        let installed = test.launchpad()?.run(&["apply", "-c", &path]).await?;
        let installed = installed.expect(0)?;
        clusters.push(installed.took);
        for line in installed.text().lines() {
            if line.contains(": done in") && !line.contains("INFO  1") {
                test.say(line);
            }
        }
    }
    say(test, "the engine alone on 4 bare hosts", median(engines));
    say(test, "apply on 4 bare hosts", median(clusters));
    Ok(())
}

fn beside(test: &TestContext, binary: &Path) -> Result<Launchpad> {
    let dir = test.lab.dir();
    Launchpad::new(binary, &dir.join("other-home"), &dir.join("other-output"))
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
