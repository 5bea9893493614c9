//! `plan` changes nothing, and `apply` installs a cluster on bare hosts.

use std::time::Instant;

use anyhow::Result;
use futures_util::future::try_join_all;

use super::{TestContext, converged};
use crate::lab::config::NAME;
use crate::lab::inventory::{Compare, VOLATILE, listed};
use crate::lab::services::MKE_VERSIONS;
use crate::progress::seconds;

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.save(&test.lab.config())?;
    plan(test, &config).await?;
    let started = Instant::now();
    test.launchpad()?
        .run(&["apply", "-c", &config])
        .await?
        .expect(0)?;
    test.say(format!("a fresh apply took {}", seconds(started.elapsed())));
    test.moment("after-apply").await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    converged::check_name(test, Some(NAME)).await?;
    converged::check_clean(test, "after an apply").await
}

/// Compares the inventory of every host before and after a `plan`.
async fn plan(test: &mut TestContext, config: &str) -> Result<()> {
    let hosts = test.lab.hosts.clone();
    let before = try_join_all(hosts.iter().map(|host| host.inventory())).await?;
    let run = test.launchpad()?.run(&["plan", "-c", config]).await?;
    test.check_equal("the exit status of a plan for bare hosts", run.code, 3);
    test.moment("after-plan").await?;
    let after = try_join_all(hosts.iter().map(|host| host.inventory())).await?;
    for (host, (before, after)) in hosts.iter().zip(before.iter().zip(&after)) {
        let differences = before.differences(after, Compare::Writes, &[VOLATILE]);
        test.check(differences.is_empty(), || {
            let list = listed(&differences).unwrap_or_default();
            format!("a plan changed {}:\n{list}", host.name)
        });
    }
    Ok(())
}
