//! Decides whether a failed check stops the run. The safety check does not pass through here, so
//! it cannot be skipped.

use std::collections::BTreeSet;

use crate::context::Context;
use crate::domain::Domain;
use crate::failure::Failure;
use crate::phases::Blocks;
use crate::plan::PlanReport;
use crate::roster::HostId;
use crate::step::Disruption;
use crate::warning::Warning;

const SKIPPED: &str = "the run continues, because `--skip-check` names this check";

impl<D: Domain> Context<D> {
    /// Turns the failure of a check or a wait on `host` into a warning if the user has skipped the
    /// check in [`Failure::id`].
    ///
    /// # Errors
    ///
    /// Otherwise returns the failure. If the check can be skipped, its hint names the flag.
    pub fn enforce(
        &self,
        host: impl Into<Option<HostId>>,
        failure: Failure,
    ) -> Result<(), Failure> {
        match verdict::<D>(&self.run, failure) {
            Verdict::Stop(failure) => Err(failure),
            Verdict::Warn(failure) => {
                let name = host.into().map(|host| self.roster.name(host));
                let warning = Warning::from(name.into_iter().fold(failure, Failure::on_host));
                self.emit(warning.into());
                Ok(())
            }
        }
    }
}

pub(crate) enum Verdict {
    Stop(Failure),
    Warn(Failure),
}

pub(crate) fn verdict<D: Domain>(run: &D::Run, mut failure: Failure) -> Verdict {
    // A lost connection says nothing about the check, and is retried.
    let id = failure.id.clone().filter(|_| !failure.unreachable);
    let Some(id) = id.filter(|id| D::is_skippable(run, id)) else {
        return Verdict::Stop(failure);
    };
    if D::skipped_checks(run).contains(&id) {
        return Verdict::Warn(failure.hint(SKIPPED));
    }
    let flag = format!("continue anyway, pass `--skip-check {id}`");
    failure.hint = Some(match failure.hint {
        Some(hint) => format!("{hint}. To {flag}"),
        None => format!("to {flag}"),
    });
    Verdict::Stop(failure)
}

/// The hosts that a plan changes, or runs a change on.
pub(crate) struct ChangedHosts<'p>(BTreeSet<&'p str>);

impl<'p> ChangedHosts<'p> {
    pub(crate) fn of(plan: &'p PlanReport) -> Self {
        let steps = plan.steps.iter();
        let changes = steps.filter(|step| step.disruption > Disruption::None);
        let hosts = changes.flat_map(|step| step.also.iter().chain([&step.host]));
        Self(hosts.map(String::as_str).collect())
    }

    /// Returns whether an error of `host` blocks the plan.
    pub(crate) fn depend_on(&self, blocks: Blocks, host: Option<&str>) -> bool {
        match (blocks, host) {
            (Blocks::Run, _) => true,
            (Blocks::HostChanges, Some(host)) => self.0.contains(host),
            (Blocks::HostChanges | Blocks::Changes, _) => !self.0.is_empty(),
        }
    }
}
