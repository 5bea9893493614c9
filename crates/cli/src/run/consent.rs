//! Shows a plan before it runs, and prompts for confirmation if it restarts or destroys anything.

use std::io::Write as _;
use std::sync::Arc;

use async_trait::async_trait;
use phase::event::PhaseName;
use phase::{Consent, Disruption, Effect, Failure, PlanReport, Redaction, StepKind};
use product::backup::back_up_mke::reuses_backup;
use report::fold::Titles;
use report::plan::{Detail, Summary};
use report::{PauseHandle, Style};

use crate::error::CliError;
use crate::run::reviewed::Reviewed;
use crate::world::{Ask, Stream, World};

/// When to prompt for confirmation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConfirmPolicy {
    /// Prompt only if the plan includes data loss, a restart, or an empty install in place of a restore.
    Apply,
    /// Prompt if the plan does more than a backup.
    AnyChange,
    /// Always prompt.
    Reset,
}

/// Returns the policy of a command that never assumes consent. Fails if it `asks` and there is no
/// terminal; `reason` is a phrase.
pub(crate) fn required(
    world: &World,
    asks: bool,
    reason: &str,
) -> Result<Option<ConfirmPolicy>, CliError> {
    if asks && !world.ask.is_possible() {
        return Err(CliError::Usage(format!(
            "{reason}, and stdin is not a terminal: review the plan with `--dry-run`, then pass \
             `--yes` to confirm"
        )));
    }
    Ok(asks.then_some(ConfirmPolicy::AnyChange))
}

/// Shows the plan once before it runs: in the prompt if there is one, or else on stderr. Without a
/// terminal, consent is implied.
pub(crate) struct Question {
    /// `None` never prompts.
    pub(crate) confirm_policy: Option<ConfirmPolicy>,
    /// A saved plan, which replaces the prompt.
    pub(crate) reviewed: Option<Reviewed>,
    pub(crate) cluster: String,

    pub(crate) ask: Arc<dyn Ask>,
    pub(crate) display: PauseHandle,
    /// Receives a plan that needs no prompt. `None` omits such a plan.
    pub(crate) stderr: Option<Stream>,
    pub(crate) style: Style,
    pub(crate) redaction: Redaction,
}

/// Returns a line for the question if the plan upgrades MKE without making a backup.
fn without_backup(plan: &PlanReport) -> &'static str {
    let mut new = plan
        .steps
        .iter()
        .filter(|step| step.kind != StepKind::Recovery);
    if !new.any(|step| step.has(Effect::UpgradesMke)) || plan.has(Effect::BacksUp) {
        ""
    } else if reuses_backup(plan) {
        "Using the recent backup that is named above.\n"
    } else {
        "MKE is upgraded without a backup. Only a backup can undo an upgrade.\n"
    }
}

impl Question {
    /// Returns the question and the flag that skips it, if the plan needs a confirmation.
    fn question(&self, plan: &PlanReport) -> Option<(String, &'static str)> {
        let mut steps = plan.steps.iter();
        let disturbs = steps
            .any(|step| step.disruption == Disruption::Restart || !step.losses.is_empty())
            || plan.has(Effect::InstallsEmpty);
        let cluster = &self.cluster;
        match self.confirm_policy? {
            _ if !self.ask.is_possible() || self.reviewed.is_some() => None,
            ConfirmPolicy::Apply if !disturbs => None,
            ConfirmPolicy::AnyChange
                if !plan.has_changes()
                    || plan.steps.iter().all(|step| step.has(Effect::BacksUp)) =>
            {
                None
            }
            ConfirmPolicy::Apply | ConfirmPolicy::AnyChange => {
                Some((format!("Apply this plan to `{cluster}`?"), "--yes"))
            }
            ConfirmPolicy::Reset => Some((format!("Destroy the cluster `{cluster}`?"), "--force")),
        }
    }

    fn text(&self, mut shown: PlanReport, phases: &[PhaseName], style: Style) -> String {
        self.redaction.plan(&mut shown);
        report::plan::text(&shown, &Titles::new(phases), style, Detail::Short)
    }

    async fn show(&self, plan: &PlanReport, phases: &[PhaseName]) {
        let is_empty = !plan.has_changes() && Summary::of(plan).hooks == 0;
        let Some(mut stderr) = self.stderr.clone().filter(|_| !is_empty) else {
            return;
        };
        // The warnings are just above, on the same stream.
        let plan = PlanReport {
            warnings: Vec::new(),
            ..plan.clone()
        };
        let text = format!("\n{}\n", self.text(plan, phases, self.style));
        let is_in_memory = stderr.is_in_memory;
        // A write error on stderr cannot be reported.
        let mut write = move || drop(stderr.write_all(text.as_bytes()));
        let _quiet = self.display.hold().await;
        match is_in_memory {
            true => write(),
            false => drop(tokio::task::spawn_blocking(write).await),
        }
    }
}

#[async_trait]
impl Consent for Question {
    async fn ask(&self, plan: &PlanReport, phases: &[PhaseName]) -> Result<(), Failure> {
        if let Some(reviewed) = &self.reviewed {
            reviewed.ask(plan, phases).await?;
        }
        let Some((question, flag)) = self.question(plan) else {
            self.show(plan, phases).await;
            return Ok(());
        };
        let shown = self.text(plan.clone(), phases, Style::Plain);
        let question = format!("{shown}\n{}{question} [y/N] ", without_backup(plan));
        let _quiet = self.display.hold().await;
        let ask = Arc::clone(&self.ask);
        // Reading from the terminal blocks until the user answers.
        let answered = tokio::task::spawn_blocking(move || ask.line(&question)).await;
        let cannot_ask = "cannot ask for confirmation";
        let answered = answered.map_err(|error| Failure::new(cannot_ask).caused_by(&error))?;
        let answer = answered.map_err(|error| Failure::new(cannot_ask).caused_by(&error))?;
        match answer.as_deref().map(str::trim) {
            Some("y" | "Y" | "yes" | "Yes" | "YES") => Ok(()),
            Some(_) => Err(Failure::new("not confirmed")),
            None => Err(Failure::new("not confirmed")
                .hint(format!("pass `{flag}` to continue without confirmation"))),
        }
    }
}
