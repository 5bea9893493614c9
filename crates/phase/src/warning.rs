//! The warnings of a plan, and `--fail-on-warning`.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::failure::Failure;
use crate::plan::PlanReport;

/// The id of the failure that `--fail-on-warning` causes.
pub const FAIL_ON_WARNING: &str = "fail-on-warning";

/// Maximum number of warnings that the failure lists.
const MAX_LISTED: usize = 10;

/// A problem that does not stop a run. The fields are those of [`crate::Event::Warning`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Warning {
    pub host: Option<String>,
    pub message: String,
    pub hint: Option<String>,
    pub id: Option<String>,
}

impl Warning {
    /// Returns what identifies the warning in all passes of a run.
    pub(crate) fn key(&self) -> (Option<String>, String) {
        (self.host.clone(), self.message.clone())
    }
}

impl From<Failure> for Warning {
    fn from(mut failure: Failure) -> Self {
        Self {
            host: failure.host.take(),
            message: failure.to_string(),
            hint: failure.hint,
            id: failure.id,
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(host) = &self.host {
            write!(f, "{host}: ")?;
        }
        f.write_str(&self.message)?;
        self.id.iter().try_for_each(|id| write!(f, " [{id}]"))
    }
}

/// Returns a failure if the plan has a warning whose check is neither skipped nor `accepted`.
pub(crate) fn refusal(plan: &PlanReport, accepted: &[&str]) -> Option<Failure> {
    let is_skipped =
        |id: &String| plan.skipped_checks.contains(id) || accepted.contains(&id.as_str());
    let warnings = plan.warnings.iter();
    let open = Vec::from_iter(warnings.filter(|one| !one.id.as_ref().is_some_and(is_skipped)));
    let count = match open.len() {
        0 => return None,
        1 => "1 warning".to_owned(),
        many => format!("{many} warnings"),
    };
    let ids: Option<BTreeSet<&str>> = open.iter().map(|one| one.id.as_deref()).collect();
    let accept = ids.map_or_else(
        || "omit `--fail-on-warning`".to_owned(),
        |ids| format!("add `--skip-check {}`", Vec::from_iter(ids).join(",")),
    );
    let message = format!("the plan has {count}, and `--fail-on-warning` is set");
    Some(Failure {
        causes: Vec::from_iter(open.iter().take(MAX_LISTED).map(ToString::to_string)),
        id: Some(FAIL_ON_WARNING.to_owned()),
        ..Failure::new(message).hint(format!("fix the cause. To continue anyway, {accept}"))
    })
}
