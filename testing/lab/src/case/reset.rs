//! `reset` undoes an `apply`, is idempotent, and leaves hosts on which a cluster can be installed again.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use super::refusal::{Before, Refusal, refused};
use super::{Scene, converged};
use crate::lab::inventory::{AFTER_RESET, BY_ITSELF, Compare, Ignored, Inventory, ignored, listed};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, cluster};

/// How long a reset may take to refuse.
const REFUSING: Duration = Duration::from_secs(40);

/// The engine's data and settings, which are kept without `prune`.
const DATA: &[Ignored] = &[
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

pub(crate) async fn run(scene: &mut Scene) -> Result<()> {
    let before = inventories(scene).await?;
    for prune in [false, true] {
        let config = scene.lab.config().with("/spec/mcr/prune", json!(prune));
        cycle(scene, &config, prune, &before).await?;
    }
    wrong_files(scene).await
}

/// Checks that `reset` refuses a configuration that has another cluster name, or omits a running manager.
async fn wrong_files(scene: &mut Scene) -> Result<()> {
    let renamed = scene.lab.config().with("/metadata/name", json!("other"));
    let mut hosts = scene.lab.hosts.clone();
    hosts.retain(|host| host.name.to_string() != "m3");
    let partial = scene.lab.signed(Config::of(&hosts, &scene.lab.key()));
    cluster::wait_named(scene.lab.managers()[0]).await?;
    let before = Before::of(&scene.lab.hosts).await?;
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
        let refusal = Refusal {
            when,
            within: REFUSING,
            says: &says,
            never_says: &[],
        };
        let path = scene.save(&config)?;
        refused(scene, &["reset", "--force", "-c", &path], &refusal).await?;
    }
    before.check_unchanged(scene, "in a refused reset").await
}

/// Applies, resets twice, and applies again after the last reset.
async fn cycle(
    scene: &mut Scene,
    config: &Config,
    prune: bool,
    before: &[Inventory],
) -> Result<()> {
    let path = scene.save(config)?;
    let title = if prune { "with prune" } else { "without prune" };
    apply(scene, &path)
        .await
        .with_context(|| format!("before a reset {title}"))?;
    scene
        .launchpad()?
        .run(&["reset", "--force", "-c", &path])
        .await?
        .expect(0)?;
    scene
        .moment(if prune { "after-prune" } else { "after-reset" })
        .await?;
    compare(scene, before, prune, title).await?;
    converged::check_clean(scene, &format!("after a reset {title}")).await?;
    scene
        .launchpad()?
        .run(&["reset", "--force", "-c", &path])
        .await?
        .expect(0)?;
    compare(scene, before, prune, &format!("a second time {title}")).await?;
    apply(scene, &path)
        .await
        .with_context(|| format!("after a reset {title}"))
}

async fn apply(scene: &mut Scene, path: &str) -> Result<()> {
    scene
        .launchpad()?
        .run(&["apply", "-c", path])
        .await?
        .expect(0)?;
    converged::check(scene, MKE_VERSIONS[0]).await?;
    Ok(())
}

async fn inventories(scene: &Scene) -> Result<Vec<Inventory>> {
    try_join_all(scene.lab.hosts.iter().map(|host| host.inventory())).await
}

async fn compare(scene: &mut Scene, before: &[Inventory], prune: bool, title: &str) -> Result<()> {
    let after = inventories(scene).await?;
    let data = if prune { &[] } else { DATA };
    let hosts = scene.lab.hosts.clone();
    for (host, (before, after)) in hosts.iter().zip(before.iter().zip(&after)) {
        let allowed = [BY_ITSELF, AFTER_RESET, data];
        let differences = before.differences(after, Compare::Content, &allowed);
        scene.check(differences.is_empty(), || {
            let list = listed(&differences).unwrap_or_default();
            format!("a reset {title} left on {}:\n{list}", host.name)
        });
    }
    Ok(())
}
