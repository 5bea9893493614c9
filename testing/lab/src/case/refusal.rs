//! Assertions for runs that must refuse: they fail in time, explain why, and leave the hosts unchanged.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::try_join_all;

use super::TestContext;
use crate::lab::Host;
use crate::lab::inventory::{Compare, IgnoreRule, Inventory, VOLATILE, listed};
use crate::lab::launchpad::Run;

/// The expectations for a run that must refuse.
pub(crate) struct ExpectedRefusal<'a> {
    /// Describes the situation in failure messages.
    pub(crate) when: &'a str,
    /// The maximum duration of the run.
    pub(crate) within: Duration,
    /// Text that the output must contain, such as the host, the remote error and the hint.
    pub(crate) says: &'a [&'a str],
    /// Misleading text that the output must not contain.
    pub(crate) never_says: &'a [&'a str],
}

/// Runs launchpad, and records a problem for each unmet expectation.
pub(crate) async fn refused(
    test: &mut TestContext,
    command: &[&str],
    refusal: &ExpectedRefusal<'_>,
) -> Result<Run> {
    let run = test.launchpad()?.run(command).await?;
    let when = refusal.when;
    test.check_equal(&format!("the exit status {when}"), run.code, 1);
    let text = run.text();
    for words in refusal.says {
        test.check(text.contains(words), || {
            format!("{when}, launchpad does not say `{words}`:\n{text}")
        });
    }
    for words in refusal.never_says {
        test.check(!text.contains(words), || {
            format!("{when}, launchpad says `{words}`:\n{text}")
        });
    }
    let hints = text.matches("hint: ").count();
    test.check(hints > 0, || {
        format!("{when}, launchpad names no next move:\n{text}")
    });
    test.check(run.took <= refusal.within, || {
        format!(
            "{when}, launchpad took {:.1} s to say so, and may take {} s",
            run.took.as_secs_f64(),
            refusal.within.as_secs()
        )
    });
    Ok(run)
}

/// The inventories of hosts before a run.
pub(crate) struct Baseline {
    hosts: Vec<Host>,
    inventories: Vec<Inventory>,
    allowed: &'static [IgnoreRule],
}

impl Baseline {
    /// Takes the inventory of each host.
    pub(crate) async fn of(hosts: &[Host]) -> Result<Self> {
        let inventories = try_join_all(hosts.iter().map(Host::inventory)).await?;
        Ok(Self {
            hosts: hosts.to_vec(),
            inventories,
            allowed: &[],
        })
    }

    /// Ignores changes that the test situation causes independently of launchpad.
    pub(crate) fn but(mut self, allowed: &'static [IgnoreRule]) -> Self {
        self.allowed = allowed;
        self
    }

    /// Records a problem for each host that has changed.
    pub(crate) async fn check_unchanged(&self, test: &mut TestContext, when: &str) -> Result<()> {
        let after = try_join_all(self.hosts.iter().map(Host::inventory)).await?;
        for (index, host) in self.hosts.iter().enumerate() {
            let allowed = [VOLATILE, self.allowed];
            let differences =
                self.inventories[index].differences(&after[index], Compare::Writes, &allowed);
            test.check(differences.is_empty(), || {
                let list = listed(&differences).unwrap_or_default();
                format!("{when}, launchpad has changed {}:\n{list}", host.name)
            });
        }
        Ok(())
    }
}
