//! The known failures. Each must still fail, so the change that fixes one also removes it here.

use fleet::world::World;

use crate::cluster::Site;
use crate::event::{Event, Fault};
use crate::hops;

pub(crate) struct Known {
    pub(crate) cause: &'static str,
    /// Texts that the report of the failure contains.
    symptoms: &'static [&'static str],
    /// A scenario that random trials can draw, too.
    trial: fn() -> Result<(), String>,
}

const KNOWN: &[Known] = &[Known {
    cause: "an upgrade whose installer was killed between two agents cannot continue",
    symptoms: &["[mke-upgrade-checks]", "several services ucp-worker-agent"],
    trial: kill_installer_between_agents,
}];

fn kill_installer_between_agents() -> Result<(), String> {
    let has_second_agent =
        |world: &World| world.swarm(0).find_service("ucp-worker-agent-y").is_ok();
    let event = Event::parse("host: m1, do: kill-engine");
    hops::trial(&Site::PLAIN, Fault::When(has_second_agent, event))
}

impl Known {
    fn explains(&self, report: &str) -> bool {
        self.symptoms.iter().all(|text| report.contains(text))
    }

    fn must_fail(&self, result: &Result<(), String>) -> Result<(), String> {
        match result {
            Ok(()) => Err(format!(
                "it passes: remove it from known.rs ({})",
                self.cause
            )),
            Err(report) if self.explains(report) => Ok(()),
            Err(report) => Err(format!("it fails without {:?}: {report}", self.symptoms)),
        }
    }
}

/// Returns the known failure that a random trial has reported, if any.
pub(crate) fn of_trial(report: &str) -> Option<&'static Known> {
    KNOWN.iter().find(|one| one.explains(report))
}

#[test]
fn known_failures_of_trials_still_fail() {
    for known in KNOWN {
        let result = known.must_fail(&(known.trial)());
        result.unwrap_or_else(|why| panic!("{why}"));
    }
}
