//! Changes that would cost a cluster its data or its majority: launchpad repairs first, or refuses before any change.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;

use super::clients::Clients;
use super::{DISTURBED, REPLACEMENT, check_engines, wait_unreachable, with_new_engines};
use crate::case::refusal::{Baseline, ExpectedRefusal, refused};
use crate::case::{TestContext, converged};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, Host, cluster};
use crate::progress::seconds;

/// How long a run may take to refuse.
pub(super) const REFUSING: Duration = Duration::from_secs(40);

/// Adds `data-root` to the settings of every running engine, which is refused.
pub(super) async fn change_data_root(test: &mut TestContext) -> Result<()> {
    let mut config = test.lab.config();
    for host in &test.lab.hosts {
        config = config.with_host(host, "mcrConfig", json!({ "data-root": "/var/lib/moved" }));
    }
    let refusal = ExpectedRefusal {
        when: "with a changed data-root",
        within: REFUSING,
        says: &[
            "`data-root` would change from `/var/lib/docker` to `/var/lib/moved`",
            "move the data",
        ],
        never_says: &[],
    };
    cluster::wait_named(test.lab.managers()[0]).await?;
    check_refused(test, &config, &refusal).await
}

/// Runs a `roll --reboot` while the last host has a `data-root` that its engine has not read yet.
pub(super) async fn reboot_with_pending_data_root(
    test: &mut TestContext,
    words: &[&str],
) -> Result<()> {
    let host = test
        .lab
        .hosts
        .last()
        .context("the lab has no host")?
        .clone();
    host.sh(r#"cp -a /etc/docker /root/docker && echo '{"data-root": "/srv/docker"}' >/etc/docker/daemon.json"#).await?;
    let run = test.launchpad()?.run(words).await?;
    host.sh("rm /etc/docker/daemon.json && cp -a /root/docker /etc/")
        .await?;
    let is_refused = ["`data-root` would change", "nothing was changed"]
        .iter()
        .all(|part| run.text().contains(part));
    test.check(run.code == 1 && is_refused, || {
        format!(
            "a reboot with a pending data-root is not refused:\n{}",
            run.text()
        )
    });
    Ok(())
}

/// Stops the engine of a manager, and upgrades it and one other: a first plan starts it, and a second plan upgrades.
pub(super) async fn upgrade_with_stopped_manager(
    test: &mut TestContext,
    stopped: &Host,
    other: &Host,
) -> Result<()> {
    let what = "the upgrade with a stopped manager";
    let stop = "systemctl stop docker.socket docker.service";
    stopped.sh(stop).await?;
    wait_unreachable(other, stopped).await?;
    let path = test.save(&with_new_engines(test))?;
    let only = format!("{},{}", stopped.ip, other.ip);

    let clients = Clients::start(test, other).await?;
    test.moment("manager-stopped").await?;
    let command = ["apply", "--only", &only, "-c", &path];
    let run = test.launchpad()?.run(&command).await;
    clients.check(test, 0, what).await?;
    let run = run?.expect(0).context(what)?;
    test.say(format!("{what} took {}", seconds(run.took)));

    let text = run.text();
    let rest = text.split_once("Then plan again: the engine does not run on");
    let has_second_plan = rest.is_some_and(|(_, rest)| rest.contains("New plan: "));
    test.check(has_second_plan, || {
        format!("{what} does not announce and show a second plan:\n{text}")
    });
    let (all, upgraded) = (test.lab.hosts.clone(), [stopped.clone(), other.clone()]);
    converged::check_hosts(test, &all, "", MKE_VERSIONS[0]).await?;
    // A worker has no repository until its own upgrade: see `history`.
    converged::check_repositories(test, &upgraded, 1).await?;
    check_engines(test, &upgraded).await
}

/// Upgrades while a lost manager stays in the swarm, which is refused.
pub(super) async fn upgrade_without_prune(test: &mut TestContext, config: &Config) -> Result<()> {
    let refusal = ExpectedRefusal {
        when: "with a lost manager and without prune",
        within: REFUSING,
        says: &["a quorum needs", "`spec.cluster.remove`"],
        never_says: &[],
    };
    check_refused(test, config, &refusal).await
}

/// Upgrades with `prune`: the lost manager is removed, its replacement joins, and only then the outdated one restarts.
pub(super) async fn upgrade_with_replacement(
    test: &mut TestContext,
    config: &Config,
    lost: &Host,
    outdated: &Host,
) -> Result<()> {
    let what = "the upgrade with a lost manager";
    let path = test.save(config)?;
    let starts = outdated.engine_starts().await?;
    let clients = Clients::start(test, outdated).await?;
    let mut running = test.launchpad()?.start(&["apply", "-c", &path])?;
    let joined = async {
        let nodes = wait_for_replacement(outdated).await?;
        test.check(!nodes.contains(&lost.name.to_string()), || {
            format!(
                "{what}: {REPLACEMENT} joined before {} was removed",
                lost.name
            )
        });
        let restarts = outdated.engine_starts().await? - starts;
        let which = format!("{what}: engine starts on {} before the join", outdated.name);
        test.check_equal(&which, restarts, 0);
        Ok(())
    };
    let joined = tokio::time::timeout(DISTURBED, running.until(joined)).await;
    let run = running.finish(DISTURBED).await;
    clients.check(test, 1, what).await?;
    let run = run?.expect(0).context(what)?;
    test.say(format!("{what} took {}", seconds(run.took)));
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
    test: &mut TestContext,
    config: &Config,
    refusal: &ExpectedRefusal<'_>,
) -> Result<()> {
    let path = test.save(config)?;
    let before = Baseline::of(&test.lab.hosts).await?;
    refused(test, &["apply", "-c", &path], refusal).await?;
    before.check_unchanged(test, refusal.when).await
}
