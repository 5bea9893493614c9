//! Runs the commands of `testing/conformance` on lab hosts, and compares or records the answers.
//! See `testing/conformance/README.md`.

mod report;
mod selection;
mod send;
mod writes;

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use conformance::{Answer, Recording, State, System};

use crate::case::{TestContext, caught};
use crate::lab::{Flavour, Lab, logs, services};
use crate::recipe::rpms::Engines;
use report::{Outcome, Verdict};

pub(crate) use report::Report;
pub(crate) use selection::Selection;
pub(crate) use writes::RefreshMode;

/// Runs recordings on fresh hosts in the states that they need.
pub(crate) async fn run(
    lab: Lab,
    selection: &Selection,
    writes: RefreshMode,
    launchpad: &Path,
) -> Result<Report> {
    let mut run = Run {
        answers: lab.paths.logs().join("conformance"),
        test: TestContext::new(lab),
        selection,
        writes,
        report: Report::new(writes),
    };
    // Remove the answers that the previous run saved.
    crate::cache::remove(&run.answers)?;
    let ended = caught(run.all(launchpad)).await;
    if ended.is_err() {
        match logs::collect(&run.test.lab, "conformance").await {
            Ok(dir) => run
                .test
                .say(format!("the logs of all hosts are in `{}`", dir.display())),
            Err(error) => run.test.say(format!("logs cannot be collected: {error:#}")),
        }
    }
    ended.map(|()| run.report)
}

/// One pass over the selected recordings.
struct Run<'a> {
    test: TestContext,
    selection: &'a Selection,
    writes: RefreshMode,
    /// The directory in which differing answers are saved in full.
    answers: PathBuf,
    report: Report,
}

/// Returns the host image and engine packages for `system`, or `None` if the lab does not support it.
fn image_of(system: System) -> Option<(Flavour, Engines)> {
    match system {
        System::Ubuntu => Some((Flavour::Bare, Engines::Real)),
        System::Rocky => Some((Flavour::Rocky, Engines::Small)),
        System::Sles => Some((Flavour::Sles, Engines::Small)),
        System::OpenRc | System::Uutils => None,
    }
}

impl Run<'_> {
    async fn all(&mut self, launchpad: &Path) -> Result<()> {
        // Fail before starting any host if the binary is missing.
        let mut states = self.selection.states.iter();
        if states.any(|(state, _)| state.is_installed) {
            self.test.use_launchpad(launchpad)?;
        }
        let mut standing: Option<&State> = None;
        for (state, recordings) in &self.selection.states {
            let Some(image) = image_of(state.system) else {
                self.test.say(format!(
                    "state {}: left out, as the lab has no hosts of its system",
                    state.name
                ));
                continue;
            };
            if standing.is_none_or(|standing| !state.follows(standing)) {
                self.prepare_state(state, image).await?;
                standing = Some(state);
            }
            let chosen = recordings
                .iter()
                .filter(|recording| self.selection.has(recording))
                .count();
            self.test.say(format!(
                "state {}: {} recordings, {chosen} of them compared",
                state.name,
                recordings.len()
            ));
            for recording in recordings {
                self.recording(recording).await?;
            }
        }
        if self.report.has_recorded() {
            let host = self.test.lab.host("m1")?;
            self.report.circumstances = Some(report::circumstances(host).await?);
        }
        Ok(())
    }

    /// Starts the hosts of a state.
    async fn prepare_state(&mut self, state: &State, image: (Flavour, Engines)) -> Result<()> {
        let (flavour, engines) = image;
        services::renew_repositories(&self.test.lab.images, engines).await?;
        self.test.start_hosts(state.hosts, flavour).await?;
        if !state.is_installed {
            return Ok(());
        }
        self.test.say("installing the cluster");
        self.test.install().await?;
        let problems = self.test.take_problems();
        if !problems.is_empty() {
            bail!("the cluster is not whole: {}", problems.join("; "));
        }
        Ok(())
    }

    /// Runs a command. The answer is compared only if the recording was selected.
    async fn recording(&mut self, recording: &Recording) -> Result<()> {
        let started = Instant::now();
        let answer = send::send(&self.test.lab, recording).await;
        let took = started.elapsed();
        let end = match answer {
            Err(error) => Verdict::NoAnswer(format!("{error:#}")),
            Ok(_) if !self.selection.has(recording) => return Ok(()),
            Ok(answer) => self.compare(recording, &answer)?,
        };
        let path = recording.path();
        let outcome = Outcome { path, took, end };
        outcome.say(self.test.lab.progress);
        self.report.add(outcome);
        Ok(())
    }

    /// Compares an answer with the recorded one, and updates the recording if requested.
    fn compare(&self, recording: &Recording, answer: &Answer) -> Result<Verdict> {
        let difference = conformance::difference(&self.selection.rules, recording, answer);
        if self.writes.wants(difference.is_some()) {
            writes::replace(&recording.answer_file(&self.selection.root), &answer.text())?;
            return Ok(Verdict::Recorded);
        }
        let Some(difference) = difference else {
            return Ok(Verdict::Equal);
        };
        let kept = self.answers.join(format!("{}.txt", recording.path()));
        crate::paths::write(&kept, answer.text()).context("cannot keep an answer that differs")?;
        Ok(Verdict::Different(difference))
    }
}
