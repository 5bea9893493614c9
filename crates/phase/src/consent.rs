//! User confirmation of a plan before it is executed.

use async_trait::async_trait;

use crate::event::PhaseName;
use crate::failure::Failure;
use crate::plan::PlanReport;

/// The id of the failure if a plan goes beyond a saved one. The same command would fail again.
pub const PLAN_CHANGED: &str = "plan-changed";

/// Approves or rejects a plan before any change is made.
#[async_trait]
pub trait Consent: Send + Sync {
    /// Returns `Ok` if the plan is approved. An error ends the run without executing the plan.
    async fn ask(&self, plan: &PlanReport, phases: &[PhaseName]) -> Result<(), Failure>;
}
