//! An `apply` on a converged cluster changes nothing, and queries each host once.

use std::time::Instant;

use anyhow::Result;
use futures_util::future::try_join_all;

use super::TestContext;
use crate::lab::cluster;
use crate::lab::inventory::{Compare, VOLATILE, listed};
use crate::progress::seconds;

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.save(&test.lab.config())?;
    check(test, &config).await
}

/// Applies `config` to a cluster that already matches it, and checks that nothing changes.
pub(super) async fn check(test: &mut TestContext, config: &str) -> Result<()> {
    count_commands(test, config).await.map(drop)
}

/// Like [`check`], and returns the number of commands that `apply` has sent to each host.
pub(super) async fn count_commands(test: &mut TestContext, config: &str) -> Result<Vec<usize>> {
    let hosts = test.lab.hosts.clone();
    if let Some(manager) = hosts.first() {
        cluster::wait_named(manager).await?;
    }
    let before = try_join_all(hosts.iter().map(|host| host.inventory())).await?;
    let counted = try_join_all(hosts.iter().map(|host| host.ssh_count())).await?;

    let started = Instant::now();
    test.launchpad()?
        .run(&["apply", "-c", config])
        .await?
        .expect(0)?;
    let took = started.elapsed();
    test.moment("after-second-apply").await?;

    let counts = try_join_all(hosts.iter().map(|host| host.ssh_count())).await?;
    let after = try_join_all(hosts.iter().map(|host| host.inventory())).await?;
    let mut commands = Vec::new();
    for (index, host) in hosts.iter().enumerate() {
        let differences = before[index].differences(&after[index], Compare::Writes, &[VOLATILE]);
        test.check(differences.is_empty(), || {
            let list = listed(&differences).unwrap_or_default();
            format!("an apply with nothing to do changed {}:\n{list}", host.name)
        });
        commands.push(counts[index].since(counted[index]).commands);
    }
    let shown: Vec<String> = commands.iter().map(ToString::to_string).collect();
    test.say(format!(
        "an apply with nothing to do took {} and {} commands over ssh",
        seconds(took),
        shown.join(" ")
    ));
    // One script per host, plus at most one command to read the cluster's CA from a manager.
    let total: usize = commands.iter().sum();
    let most = commands.iter().copied().max().unwrap_or_default();
    test.check(most <= 2 && total <= hosts.len() + 1, || {
        format!(
            "an apply with nothing to do sent {} commands",
            shown.join(" ")
        )
    });
    test.check(commands.iter().all(|count| *count >= 1), || {
        format!("a host was not asked at all: {} commands", shown.join(" "))
    });
    let plan = test.launchpad()?.run(&["plan", "-c", config]).await?;
    test.check_equal("the exit status of a plan with nothing to do", plan.code, 0);
    Ok(commands)
}
