//! Saved plans. `apply --plan` refuses to run any step that was not reviewed.

use std::collections::BTreeSet;
use std::path::Path;

use async_trait::async_trait;
use config::{Config, Suggest};
use hmac::{Hmac, KeyInit, Mac};
use phase::consent::PLAN_CHANGED;
use phase::event::PhaseName;
use phase::permission::Permissions;
use phase::plan::Risk;
use phase::{Consent, Disruption, Failure, PlanReport, PlannedStep};
use product::check_id::CheckId;
use product::run::{DrainSettings, Run};
use report::fold::Titles;
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use crate::error::CliError;
use crate::input::reading;
use crate::options::{ChangeOptions, RunOptions};
use crate::world::World;

/// Version of the file format.
const FORMAT: u32 = 1;

/// Maximum size of a plan file, in bytes. A plan for 1000 bare hosts is 10 MB. Earlier releases
/// opened plans up to this size, so do not lower it.
const MAX_FILE_SIZE: usize = 256 << 20;

/// Maximum number of differences to list.
const MAX_LISTED_STEPS: usize = 5;

/// The ids of the risks that need approval, apart from the notice `outage`.
const HARMS: [CheckId; 4] = [
    CheckId::WillNotReturn,
    CheckId::MayNotReturn,
    CheckId::LocalVolume,
    CheckId::EmptyDir,
];

/// A plan saved for review.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Reviewed {
    format: u32,
    /// The name of the cluster.
    cluster: String,
    /// Drain and concurrency settings for workers.
    workers: DrainSettings,
    pub(crate) plan: PlanReport,
    /// The titles of the phases. Empty in files written by earlier releases.
    #[serde(default)]
    pub(crate) titles: Titles,
    /// Absent in the oldest files, which can only be shown.
    pins: Option<Pins>,
    /// The command line to suggest for creating a new plan.
    #[serde(skip)]
    again: String,
}

/// Digests of the values that the steps write or run. The key is random, so digests of secrets
/// cannot be looked up or compared between files.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Pins {
    key: String,
    /// One hex digest per step.
    digests: Vec<String>,
}

impl Pins {
    fn new(plan: &PlanReport) -> Self {
        let key = hex::encode(rand::random::<[u8; 32]>());
        let digests = plan.steps.iter().map(|step| hex::encode(keyed(&key, step)));
        let digests = digests.collect();
        Self { key, digests }
    }

    /// Copies the digests into the steps of `plan`. Returns `None` if a digest is malformed or the
    /// digest count differs from the step count.
    fn restore(&self, plan: &mut PlanReport) -> Option<()> {
        if self.digests.len() != plan.steps.len() {
            return None;
        }
        let mut pairs = plan.steps.iter_mut().zip(&self.digests);
        pairs.try_for_each(|(step, digest)| hex::decode_to_slice(digest, &mut step.digest).ok())
    }
}

#[expect(clippy::expect_used, reason = "HMAC accepts keys of any length")]
fn keyed(key: &str, step: &PlannedStep) -> [u8; 32] {
    let mac = Hmac::<Sha256>::new_from_slice(key.as_bytes()).expect("any key is valid");
    mac.chain_update(step.digest).finalize().into_bytes().into()
}

impl Reviewed {
    /// Prepares a plan for saving.
    pub(crate) fn new(run: &Run, plan: PlanReport, titles: Titles) -> Self {
        Self {
            format: FORMAT,
            cluster: run.config.name.clone(),
            workers: DrainSettings::of(run),
            pins: Some(Pins::new(&plan)),
            plan,
            titles,
            again: String::new(),
        }
    }

    /// Returns the checks that were skipped for the plan. They stay skipped when it is applied.
    pub(crate) fn skipped_checks(&self) -> &[String] {
        &self.plan.skipped_checks
    }

    /// Checks that a run has the worker settings of the plan, and skips no further checks.
    pub(crate) fn check(&self, run: &Run) -> Result<(), CliError> {
        // The other ids only exempt warnings from `--fail-on-warning`.
        let skipped = run.inputs.skipped_checks.iter().flatten();
        let mut skipped = skipped.filter(|id| CheckId::is_skippable_id(id));
        if let Some(id) = skipped.find(|id| !self.skipped_checks().contains(id)) {
            let message = format!("the plan was created without `--skip-check {id}`");
            let hint = format!("review a new one: `{}`", self.again);
            return Err(CliError::Usage(message).hint(hint));
        }
        let workers = DrainSettings::of(run);
        if self.workers == workers {
            return Ok(());
        }
        Err(CliError::Usage(format!(
            "workers would be handled differently from the plan\n  plan: {}\n  now:  {workers}",
            self.workers
        ))
        .hint(format!(
            "pass the flags that the plan was created with, or review a new one: `{}`",
            self.again
        )))
    }

    /// Reads a saved plan.
    pub(crate) async fn read(world: &mut World, path: &Path) -> Result<Self, CliError> {
        let shown = path.display();
        let text = reading::text(world, "the plan", path, MAX_FILE_SIZE).await?;
        let mut found: Self = localfile::versioned(&text, "format", FORMAT).map_err(|why| {
            CliError::Usage(format!(
                "cannot use `{shown}` as a plan of `launchpad plan --out`: {why}"
            ))
        })?;
        let is_whole = match &found.pins {
            Some(pins) => pins.restore(&mut found.plan).is_some(),
            // Older releases recorded neither pins nor targets.
            None => found.plan.steps.iter().all(|step| step.target.is_empty()),
        };
        if !is_whole {
            return Err(CliError::Usage(format!(
                "`{shown}` is damaged: its digests do not match its steps"
            )));
        }
        found.plan.cluster.clone_from(&found.cluster);
        Ok(found)
    }

    /// Reads the plan of `apply --plan`, and checks that it belongs to this cluster. Also returns
    /// the options that repeat it.
    pub(crate) async fn read_for(
        world: &mut World,
        path: &Path,
        config: &Config,
        (change, flags): (&ChangeOptions, &RunOptions),
    ) -> Result<(Self, ChangeOptions), CliError> {
        let (shown, cluster) = (path.display(), &config.name);
        let found = Self::read(world, path).await?;
        if found.cluster != *cluster {
            return Err(CliError::Usage(format!(
                "`{shown}` is a plan for the cluster `{}`, not for `{cluster}`",
                found.cluster
            )));
        }
        let change = match found.plan.hops.is_empty() {
            true => change.clone(),
            false => change.with_multi_hop()?,
        };
        let mut run = flags.clone();
        let is_missing = |id: &&String| flags.can_skip(id) && !flags.limits.skip_check.contains(id);
        run.limits
            .skip_check
            .extend(found.skipped_checks().iter().filter(is_missing).cloned());
        let (file, options) = (&*path.to_string_lossy(), &change.plan_words(&run)[..]);
        let again = config.command_line(Suggest::SavePlan { file, options });
        Ok((Self { again, ..found }, change))
    }

    /// Returns a warning about the reviewed changes that `plan` lacks. The facts do not show whether
    /// they are done, or the configuration and the flags no longer request them.
    pub(crate) fn omitted(&self, plan: &PlanReport) -> Option<String> {
        let key = |step: &PlannedStep| (step.phase.clone(), step.target.clone());
        let planned: BTreeSet<_> = plan.steps.iter().map(key).collect();
        let is_omitted = |step: &&PlannedStep| {
            step.disruption > Disruption::None && !planned.contains(&key(step))
        };
        let omitted: Vec<_> = self.plan.steps.iter().filter(is_omitted).collect();
        let first = omitted.iter().take(MAX_LISTED_STEPS);
        let lines: String = first
            .map(|step| format!("\n  {}: {}", step.subject(), step.what))
            .collect();
        (!omitted.is_empty()).then(|| {
            format!(
                "warning: {} of the reviewed steps did not run: they were already done, or are no longer \
                 requested{lines}",
                omitted.len()
            )
        })
    }

    /// Refuses the outages and losses of workloads that the saved plan did not show.
    fn check_risks(&self, plan: &PlanReport) -> Result<(), Failure> {
        let is_harm =
            |risk: &&Risk| risk.id == "outage" || HARMS.iter().any(|it| it.as_str() == risk.id);
        let is_new = |risk: &&Risk| {
            let mut shown = self.plan.risks.iter();
            !shown.any(|old| old.workload == risk.workload && old.id == risk.id)
        };
        let new: Vec<&Risk> = plan.risks.iter().filter(is_harm).filter(is_new).collect();
        if new.is_empty() {
            return Ok(());
        }
        let message = "the run would now cause outages that the saved plan did not show";
        let mut failure = self.refusal(message);
        let listed = new.iter().take(MAX_LISTED_STEPS);
        failure.causes = listed
            .map(|risk| format!("{risk}: {}", risk.cause))
            .collect();
        Err(failure)
    }

    /// Returns the steps of `plan` that were not reviewed.
    fn unreviewed<'p>(&self, pins: &Pins, plan: &'p PlanReport) -> Vec<&'p PlannedStep> {
        let mut permissions = Permissions::of(&self.plan);
        let is_new = |step: &&PlannedStep| {
            let digest = keyed(&pins.key, step);
            !permissions.take(&PlannedStep {
                digest,
                ..(*step).clone()
            })
        };
        let steps = plan.steps.iter().filter(|step| step.needs_review());
        steps.filter(is_new).collect()
    }

    fn refusal(&self, message: &str) -> Failure {
        let hint = format!("review a new plan: `{}`", self.again);
        Failure::new(message).hint(hint).with_id(PLAN_CHANGED)
    }
}

#[async_trait]
impl Consent for Reviewed {
    /// Rejects unreviewed steps and outages. Reviewed steps may be absent if an interrupted run completed them.
    async fn ask(&self, plan: &PlanReport, _: &[PhaseName]) -> Result<(), Failure> {
        let Some(pins) = &self.pins else {
            return Err(self.refusal("the saved plan is too old to record the values of its steps"));
        };
        let new = self.unreviewed(pins, plan);
        if new.is_empty() {
            return self.check_risks(plan);
        }
        let is_second = self.plan.plan_again.is_some() && plan.plan_again.is_none();
        let message = match is_second {
            true => {
                "the reviewed plan ends with \"plan again\", and the remaining steps were not reviewed"
            }
            false => "the cluster or its configuration has changed since the plan was created",
        };
        let mut failure = self.refusal(message);
        let first = new.iter().take(MAX_LISTED_STEPS);
        let line = |step: &&PlannedStep| {
            let is_alike = |old: &PlannedStep| old.phase == step.phase && old.target == step.target;
            let difference = match self.plan.steps.iter().any(is_alike) {
                true => "values differ from the plan",
                false => "not in the plan",
            };
            format!("{difference}: {}: {}", step.subject(), step.what)
        };
        failure.causes = first.map(line).collect();
        if new.len() > MAX_LISTED_STEPS {
            failure
                .causes
                .push(format!("and {} more", new.len() - MAX_LISTED_STEPS));
        }
        Err(failure)
    }
}
