//! Changes that would cost a cluster its data or its majority: launchpad repairs first, or refuses before any change.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;

use super::clients::Clients;
use super::{DISTURBED, REPLACEMENT, check_engines, wait_unreachable, with_new_engines};
use crate::case::refusal::{Before, Refusal, refused};
use crate::case::{Scene, converged};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, Host, cluster};
use crate::talk::seconds;

/// How long a run may take to refuse.
pub(super) const REFUSING: Duration = Duration::from_secs(40);

/// Adds `data-root` to the settings of every running engine, which is refused.
pub(super) async fn change_data_root(scene: &mut Scene) -> Result<()> {
    let mut config = scene.lab.config();
    for host in &scene.lab.hosts {
        config = config.with_host(host, "mcrConfig", json!({ "data-root": "/var/lib/moved" }));
    }
    let refusal = Refusal {
        when: "with a changed data-root",
        within: REFUSING,
        says: &[
            "`data-root` would change from `/var/lib/docker` to `/var/lib/moved`",
            "move the data",
        ],
        never_says: &[],
    };
    cluster::wait_named(scene.lab.managers()[0]).await?;
    check_refused(scene, &config, &refusal).await
}

/// Runs a `roll --reboot` while the last host has a `data-root` that its engine has not read yet.
pub(super) async fn reboot_with_pending_data_root(scene: &mut Scene, words: &[&str]) -> Result<()> {
    let host = scene
        .lab
        .hosts
        .last()
        .context("the lab has no host")?
        .clone();
    host.sh(r#"cp -a /etc/docker /root/docker && echo '{"data-root": "/srv/docker"}' >/etc/docker/daemon.json"#).await?;
    let run = scene.launchpad()?.run(words).await?;
    host.sh("rm /etc/docker/daemon.json && cp -a /root/docker /etc/")
        .await?;
    let is_refused = ["`data-root` would change", "nothing was changed"]
        .iter()
        .all(|part| run.text().contains(part));
    scene.check(run.code == 1 && is_refused, || {
        format!(
            "a reboot with a pending data-root is not refused:\n{}",
            run.text()
        )
    });
    Ok(())
}

/// Stops the engine of a manager, and upgrades it and one other: a first plan starts it, and a second plan upgrades.
pub(super) async fn upgrade_with_stopped_manager(
    scene: &mut Scene,
    stopped: &Host,
    other: &Host,
) -> Result<()> {
    let what = "the upgrade with a stopped manager";
    let stop = "systemctl stop docker.socket docker.service";
    stopped.sh(stop).await?;
    wait_unreachable(other, stopped).await?;
    let path = scene.save(&with_new_engines(scene))?;
    let only = format!("{},{}", stopped.ip, other.ip);

    let clients = Clients::start(scene, other).await?;
    scene.moment("manager-stopped").await?;
    let command = ["apply", "--only", &only, "-c", &path];
    let run = scene.launchpad()?.run(&command).await;
    clients.check(scene, 0, what).await?;
    let run = run?.expect(0).context(what)?;
    scene.say(format!("{what} took {}", seconds(run.took)));

    let text = run.text();
    let rest = text.split_once("Then plan again: the engine does not run on");
    let has_second_plan = rest.is_some_and(|(_, rest)| rest.contains("New plan: "));
    scene.check(has_second_plan, || {
        format!("{what} does not announce and show a second plan:\n{text}")
    });
    let (all, upgraded) = (scene.lab.hosts.clone(), [stopped.clone(), other.clone()]);
    converged::check_hosts(scene, &all, "", MKE_VERSIONS[0]).await?;
    // A worker has no repository until its own upgrade: see `history`.
    converged::check_repositories(scene, &upgraded, 1).await?;
    check_engines(scene, &upgraded).await
}

/// Upgrades while a lost manager stays in the swarm, which is refused.
pub(super) async fn upgrade_without_prune(scene: &mut Scene, config: &Config) -> Result<()> {
    let refusal = Refusal {
        when: "with a lost manager and without prune",
        within: REFUSING,
        says: &["a quorum needs", "`spec.cluster.prune: true`"],
        never_says: &[],
    };
    check_refused(scene, config, &refusal).await
}

/// Upgrades with `prune`: the lost manager is removed, its replacement joins, and only then the outdated one restarts.
pub(super) async fn upgrade_with_replacement(
    scene: &mut Scene,
    config: &Config,
    lost: &Host,
    outdated: &Host,
) -> Result<()> {
    let what = "the upgrade with a lost manager";
    let path = scene.save(config)?;
    let starts = outdated.engine_starts().await?;
    let clients = Clients::start(scene, outdated).await?;
    let mut running = scene.launchpad()?.start(&["apply", "-c", &path])?;
    let joined = async {
        let nodes = wait_for_replacement(outdated).await?;
        scene.check(!nodes.contains(&lost.name.to_string()), || {
            format!(
                "{what}: {REPLACEMENT} joined before {} was removed",
                lost.name
            )
        });
        let restarts = outdated.engine_starts().await? - starts;
        let which = format!("{what}: engine starts on {} before the join", outdated.name);
        scene.check_equal(&which, restarts, 0);
        Ok(())
    };
    let joined = tokio::time::timeout(DISTURBED, running.until(joined)).await;
    let run = running.finish(DISTURBED).await;
    clients.check(scene, 1, what).await?;
    let run = run?.expect(0).context(what)?;
    scene.say(format!("{what} took {}", seconds(run.took)));
    joined.with_context(|| format!("{what}: {REPLACEMENT} has not joined"))?
}

/// Returns the names of the swarm's nodes at the first moment at which the replacement is among them.
async fn wait_for_replacement(manager: &Host) -> Result<Vec<String>> {
    loop {
        let list = manager.exec(["docker", "node", "ls", "--format", "{{.Hostname}}"]);
        let list = list.finish().await?;
        if list.stdout.lines().any(|name| name == REPLACEMENT) {
            return Ok(list.stdout.lines().map(str::to_owned).collect());
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Applies a configuration that has to be refused, and checks that no host has changed.
pub(super) async fn check_refused(
    scene: &mut Scene,
    config: &Config,
    refusal: &Refusal<'_>,
) -> Result<()> {
    let path = scene.save(config)?;
    let before = Before::of(&scene.lab.hosts).await?;
    refused(scene, &["apply", "-c", &path], refusal).await?;
    before.check_unchanged(scene, refusal.when).await
}
