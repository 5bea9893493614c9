//! Names a run that holds the lock. It takes hosts out of service on purpose, and a repair would disturb it.

use config::Suggest;

use super::problem::{Level, Problems};
use crate::check_id::CheckId;
use crate::diagnosis::other_run::is_expected;
use crate::run::Hosts;
use crate::run::lock::holder;

/// Replaces the hints of the problems so far that the run can have caused.
pub(super) fn check(hosts: &Hosts, problems: &mut Problems<'_>) {
    let Some(by) = holder(hosts) else { return };
    for problem in problems.iter_mut() {
        if problem.level == Level::Error || is_expected(problem.id) {
            problem.hint = format!(
                "the running `{}` may be the cause; wait until it has ended",
                by.command
            );
        }
    }
    let message = format!(
        "`{}` has been running `launchpad {}` on this cluster since {}",
        by.owner, by.command, by.started_at
    );
    let hint = format!(
        "run `{}` again after that run has ended. If it was killed, its lock expires within a minute",
        hosts.run.config.command_line(Suggest::Status)
    );
    problems.prepend(CheckId::OtherRun.warning(None, message, hint));
}
