//! `reset` undoes an `apply`, is idempotent, and leaves hosts on which a cluster can be installed again.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use super::refusal::{Baseline, ExpectedRefusal, refused};
use super::{TestContext, converged};
use crate::lab::inventory::{
    AFTER_RESET, Compare, IgnoreRule, Inventory, VOLATILE, ignored, listed,
};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, cluster};

/// How long a reset may take to refuse.
const REFUSING: Duration = Duration::from_secs(40);

/// The engine's data and settings, which are kept without `prune`.
const DATA: &[IgnoreRule] = &[
    ignored(
        "file",
        "/var/lib/docker",
        "engine data goes only with prune",
    ),
    ignored(
        "file",
        "/var/lib/containerd",
        "engine data goes only with prune",
    ),
    ignored("file", "/etc/docker*", "engine settings go only with prune"),
    ignored(
        "package",
        "docker-ee",
        "its configuration files go only with prune",
    ),
];

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let before = inventories(test).await?;
    for prune in [false, true] {
        let config = test.lab.config().with("/spec/mcr/prune", json!(prune));
        cycle(test, &config, prune, &before).await?;
    }
    wrong_files(test).await
}

/// Checks that `reset` refuses a configuration that has another cluster name, or omits a running manager.
async fn wrong_files(test: &mut TestContext) -> Result<()> {
    let renamed = test.lab.config().with("/metadata/name", json!("other"));
    let mut hosts = test.lab.hosts.clone();
    hosts.retain(|host| host.name.to_string() != "m3");
    let partial = test.lab.signed(Config::of(&hosts, &test.lab.key()));
    cluster::wait_named(test.lab.managers()[0]).await?;
    let before = Baseline::of(&test.lab.hosts).await?;
    for (config, when, says) in [
        (
            renamed,
            "with another name",
            ["belong to the cluster `lab`", "`metadata.name`"],
        ),
        (
            partial,
            "without m3 in the file",
            ["`m3`", "is a running manager"],
        ),
    ] {
        let refusal = ExpectedRefusal {
            when,
            within: REFUSING,
            says: &says,
            never_says: &[],
        };
        let path = test.save(&config)?;
        refused(test, &["reset", "--force", "-c", &path], &refusal).await?;
    }
    before.check_unchanged(test, "in a refused reset").await
}

/// Applies, resets twice, and applies again after the last reset.
async fn cycle(
    test: &mut TestContext,
    config: &Config,
    prune: bool,
    before: &[Inventory],
) -> Result<()> {
    let path = test.save(config)?;
    let title = if prune { "with prune" } else { "without prune" };
    apply(test, &path)
        .await
        .with_context(|| format!("before a reset {title}"))?;
    test.launchpad()?
        .run(&["reset", "--force", "-c", &path])
        .await?
        .expect(0)?;
    test.moment(if prune { "after-prune" } else { "after-reset" })
        .await?;
    compare(test, before, prune, title).await?;
    converged::check_clean(test, &format!("after a reset {title}")).await?;
    test.launchpad()?
        .run(&["reset", "--force", "-c", &path])
        .await?
        .expect(0)?;
    compare(test, before, prune, &format!("a second time {title}")).await?;
    apply(test, &path)
        .await
        .with_context(|| format!("after a reset {title}"))
}

async fn apply(test: &mut TestContext, path: &str) -> Result<()> {
    test.launchpad()?
        .run(&["apply", "-c", path])
        .await?
        .expect(0)?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    Ok(())
}

async fn inventories(test: &TestContext) -> Result<Vec<Inventory>> {
    try_join_all(test.lab.hosts.iter().map(|host| host.inventory())).await
}

async fn compare(
    test: &mut TestContext,
    before: &[Inventory],
    prune: bool,
    title: &str,
) -> Result<()> {
    let after = inventories(test).await?;
    let data = if prune { &[] } else { DATA };
    let hosts = test.lab.hosts.clone();
    for (host, (before, after)) in hosts.iter().zip(before.iter().zip(&after)) {
        let allowed = [VOLATILE, AFTER_RESET, data];
        let differences = before.differences(after, Compare::Content, &allowed);
        test.check(differences.is_empty(), || {
            let list = listed(&differences).unwrap_or_default();
            format!("a reset {title} left on {}:\n{list}", host.name)
        });
    }
    Ok(())
}
