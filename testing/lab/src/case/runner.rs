//! Runs test cases: starts fresh hosts if needed, collects logs on failure, and checks that faults are detected.

use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result};
use futures_util::FutureExt;

use super::{Case, Fault, Outcome, State, TestContext, by_name, machines};
use crate::lab::{Flavour, Lab, logs};

/// Runs the test cases in order, continuing after failures.
pub(crate) async fn run_all(
    lab: Lab,
    cases: &[&'static Case],
    launchpad: &Path,
) -> Result<Vec<Outcome>> {
    let mut test = TestContext::new(lab);
    let mut state = State::Used;
    let mut outcomes = Vec::new();
    for case in cases {
        test.say(format!("test case {}: {}", case.name, case.about));
        let (outcome, left) = run(&mut test, case, launchpad, state).await?;
        test.say(outcome.to_string());
        state = left;
        outcomes.push(outcome);
    }
    Ok(outcomes)
}

/// Injects each fault into its test case, which must then fail.
pub(crate) async fn run_faults(
    lab: Lab,
    faults: &[&'static Fault],
    launchpad: &Path,
) -> Result<Vec<Outcome>> {
    let mut test = TestContext::new(lab);
    let mut outcomes = Vec::new();
    for fault in faults {
        // The previous fault may have broken a service.
        if !outcomes.is_empty() {
            test.lab.renew().await?;
        }
        let case = by_name(fault.case)?;
        test.say(format!("fault {} in test case {}", fault.name, case.name));
        test.fault = Some(fault);
        test.is_planted = false;
        let (outcome, _) = run(&mut test, case, launchpad, State::Used).await?;
        let problem = if outcome.is_green() {
            Some("the test case did not see it".to_owned())
        } else if !test.is_planted {
            Some("the test case failed before the fault was planted".to_owned())
        } else if !outcome
            .problems
            .iter()
            .any(|problem| problem.contains(fault.sign))
        {
            Some(format!(
                "the test case failed without saying `{}`",
                fault.sign
            ))
        } else {
            None
        };
        let name = format!("fault {}", fault.name);
        outcomes.push(Outcome::new(
            &name,
            outcome.took,
            problem.into_iter().collect(),
        ));
    }
    Ok(outcomes)
}

/// Prepares the hosts and runs one test case. Returns the outcome and the new state of the hosts.
async fn run(
    test: &mut TestContext,
    case: &'static Case,
    launchpad: &Path,
    state: State,
) -> Result<(Outcome, State)> {
    let started = Instant::now();
    test.problems.clear();
    test.detected = Arc::default();
    let detected = Arc::clone(&test.detected);
    let running = async {
        set(test, case, launchpad, state)
            .await
            .context("cannot set the scene")?;
        (case.run)(test).await
    };
    let ended = tokio::select! {
        ended = caught(running) => ended,
        // The rest of the test case would only wait for the consequences of the fault.
        () = detected.notified() => Ok(()),
    };
    if let Err(error) = ended {
        test.problem(format!("{error:#}"));
    }
    let problems = test.take_problems();
    if problems.is_empty() {
        let outcome = Outcome::new(case.name, started.elapsed(), problems);
        return Ok((outcome, case.leaves));
    }
    let title = test.fault.map_or(case.name, |fault| fault.name);
    match logs::collect(&test.lab, title).await {
        Ok(dir) => test.say(format!("the logs of all hosts are in `{}`", dir.display())),
        Err(error) => test.say(format!("logs cannot be collected: {error:#}")),
    }
    Ok((
        Outcome::new(case.name, started.elapsed(), problems),
        State::Used,
    ))
}

/// Converts a panic into an error, so that the lab is still cleaned up.
pub(crate) async fn caught<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    AssertUnwindSafe(work)
        .catch_unwind()
        .await
        .unwrap_or_else(|panic| {
            let said = panic.downcast_ref::<String>().map(String::as_str);
            let said = said.or_else(|| panic.downcast_ref::<&str>().copied());
            Err(anyhow::anyhow!(
                "the driver panicked: {}",
                said.unwrap_or("without a word")
            ))
        })
}

/// Brings the hosts into the state that a test case starts from.
async fn set(test: &mut TestContext, case: &Case, launchpad: &Path, state: State) -> Result<()> {
    if case.from == State::Installed && state == State::Installed && has_hosts(test, case) {
        return Ok(());
    }
    test.start_hosts(case.hosts, case.flavour).await?;
    test.use_launchpad(launchpad)?;
    if case.from == State::Installed {
        test.say("installing the cluster that the test case starts from");
        match case.flavour {
            Flavour::Machine => machines::install(test).await?,
            _ => test.install().await?,
        }
    }
    Ok(())
}

fn has_hosts(test: &TestContext, case: &Case) -> bool {
    let running = test.lab.hosts.iter().map(|host| host.name.to_string());
    running.eq(case.hosts.iter().map(|name| (*name).to_owned()))
}
