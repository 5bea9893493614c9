//! Engine and MKE upgrades while clients poll the cluster. The cluster is healthy, is degraded, or has a leader that
//! loses power.

pub(super) mod breaking;
mod canary;
mod clients;
mod damaged;
pub(super) mod database;
mod history;
pub(super) mod maintenance;
pub(super) mod repeated;
mod workloads;

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use self::canary::Canaries;
use self::clients::Clients;
use super::interrupted::wait_for;
use super::{TestContext, again, converged};
use crate::lab::config::NAME;
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, Flavour, Host, cluster};
use crate::progress::seconds;
use crate::recipe::packages::NEW_CHANNEL;

/// The host that replaces a lost manager.
const REPLACEMENT: &str = "m4";

/// How long a run may take in which a host loses its power.
const DISTURBED: Duration = Duration::from_secs(400);

/// How long a host may take to come back.
const BACK: Duration = Duration::from_secs(90);

/// Upgrades the engines of a cluster that has one manager down, and then MKE.
///
/// The lab has only two engine versions, so the two upgrades of engines share the hosts: the first one takes two
/// managers, and the second one the leader and the workers.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    install(test).await?;
    let canaries = Canaries::plant(test).await?;
    damaged::change_data_root(test).await?;
    test.moment("after-data-root").await?;
    canaries.check(test, "after a changed data-root").await?;
    history::second_source_and_hold(test).await?;

    let leader = leader(test).await?;
    let [stopped, lost] = followers(test, &leader)?;
    damaged::upgrade_with_stopped_manager(test, &stopped, &lost).await?;
    canaries.check(test, "after a stopped manager").await?;

    let config = replace(test, &lost).await?;
    damaged::upgrade_without_prune(test, &config).await?;
    let config = config.with("/spec/cluster/prune", json!(true));
    damaged::upgrade_with_replacement(test, &config, &lost, &leader).await?;
    test.moment("after-engines").await?;
    check_upgraded(test).await?;
    converged::check_name(test, Some(NAME)).await?;
    canaries.check(test, "after a lost manager").await?;

    let config = config.with("/spec/mke/version", json!(MKE_VERSIONS[1]));
    mke(test, &config).await?;
    canaries.check(test, "after the MKE upgrade").await
}

/// Upgrades the engines and MKE of a healthy cluster, and then replaces a lost manager.
pub(crate) async fn healthy(test: &mut TestContext) -> Result<()> {
    install(test).await?;
    let config = with_new_engines(test);
    engines(test, &config, 1).await?;
    let version = json!(MKE_VERSIONS[1]);
    mke(test, &config.with("/spec/mke/version", version.clone())).await?;

    let [lost, _] = followers(test, &leader(test).await?)?;
    let config = replace(test, &lost).await?;
    let config = config.with("/spec/mke/version", version);
    let config = config.with("/spec/cluster/prune", json!(true));
    let took = run_to_end(test, &config, "with a manager that is lost").await?;
    test.say(format!("{} was replaced in {}", lost.name, seconds(took)));
    converged::check(test, MKE_VERSIONS[1]).await.map(drop)
}

/// Upgrades the engines of more hosts, a quarter of the workers at a time.
pub(crate) async fn window(test: &mut TestContext) -> Result<()> {
    install(test).await?;
    let config = with_new_engines(test);
    let config = config.with("/spec/update", json!({ "maxUnavailable": "25%" }));
    let workers = test.lab.hosts.len() - test.lab.managers().len();
    engines(test, &config, workers / 4).await
}

/// Runs a command on every host and reboots it, while clients poll all hosts.
pub(crate) async fn roll(test: &mut TestContext) -> Result<()> {
    install(test).await?;
    let canaries = Canaries::plant(test).await?;
    let hosts = test.lab.hosts.clone();
    let boots = try_join_all(hosts.iter().map(Host::boot_id)).await?;
    let path = test.save(&test.lab.config())?;
    let patch = ["--sudo", "--", "sh", "-c", "echo patched >>/root/patched"];
    let words = [&["roll", "-c", &path, "--yes", "--reboot"], &patch[..]].concat();
    damaged::reboot_with_pending_data_root(test, &words).await?;

    let clients = Clients::start(test, test.lab.managers()[0]).await?;
    let run = test.launchpad()?.run(&words).await;
    clients.check(test, 1, "the roll").await?;
    let took = run?.expect(0).context("the roll")?.took;
    test.say(format!("all hosts were rolled in {}", seconds(took)));

    test.moment("after-roll").await?;
    for (host, boot) in hosts.iter().zip(boots) {
        let (name, is_new) = (host.name, host.boot_id().await? != boot);
        test.check(is_new, || format!("{name} has not rebooted"));
        let runs = host.sh("cat /root/patched").await?.stdout;
        test.check_equal(
            &format!("the runs of the command on {name}"),
            runs.as_str(),
            "patched\n",
        );
    }
    converged::check(test, MKE_VERSIONS[0]).await?;
    canaries.check(test, "after the roll").await
}

/// Runs an upgrade in which the leader loses its power.
pub(crate) async fn power_cut(test: &mut TestContext) -> Result<()> {
    install(test).await?;
    let new = with_new_engines(test);
    let path = test.save(&new)?;
    let leader = leader(test).await?;
    let mut running = test.launchpad()?.start(&["apply", "-c", &path])?;
    running
        .until(async {
            // The leader is the last manager: the others have new engines by then.
            wait_for(&leader, "pgrep -x apt-get >/dev/null").await?;
            leader.cut_power().await
        })
        .await?;
    let run = running.finish(DISTURBED).await?;
    let address = leader.ip.to_string();
    test.check(run.code == 1 && run.text().contains(&address), || {
        format!(
            "the run without a leader ended with {}:\n{}",
            run.code,
            run.text()
        )
    });
    leader.restore_power().await?;
    leader.wait_ssh(BACK).await?;
    // Until the other managers reach it again, a run refuses to restart one of them.
    let is_reachable = "sleep 1; docker node inspect self --format '{{.ManagerStatus.Reachability}}' | grep -x reachable";
    wait_for(&leader, is_reachable).await?;
    let took = run_to_end(test, &new, "the same command, with the power back").await?;
    test.say(format!("the cluster was whole {} later", seconds(took)));
    test.moment("after-power-cut").await?;
    check_upgraded(test).await
}

async fn install(test: &mut TestContext) -> Result<()> {
    test.install().await?;
    clients::serve(test).await
}

pub(super) fn with_new_engines(test: &TestContext) -> Config {
    let config = test.lab.config();
    config.with("/spec/mcr/channel", json!(NEW_CHANNEL))
}

async fn leader(test: &TestContext) -> Result<Host> {
    let nodes = cluster::nodes(test.lab.managers()[0]).await?;
    let leads = nodes.iter().find(|node| node.is_leader);
    let leads = leads.context("the swarm has no leader")?;
    Ok(test.lab.host(&leads.hostname)?.clone())
}

fn followers(test: &TestContext, leader: &Host) -> Result<[Host; 2]> {
    let mut managers = test.lab.managers();
    managers.retain(|host| host.name != leader.name);
    match managers[..] {
        [one, other] => Ok([one.clone(), other.clone()]),
        _ => anyhow::bail!("the cluster does not have three managers"),
    }
}

/// Destroys a manager and starts a bare host in its place; returns the configuration with new engines.
async fn replace(test: &mut TestContext, lost: &Host) -> Result<Config> {
    test.lab.lose(lost).await?;
    let names = [REPLACEMENT.parse()?];
    test.lab.add_hosts(&names, Flavour::Bare).await?;
    wait_unreachable(test.lab.managers()[0], lost).await?;
    Ok(with_new_engines(test))
}

/// Waits until a manager reports that it cannot reach another one.
async fn wait_unreachable(witness: &Host, manager: &Host) -> Result<()> {
    let list = "docker node ls --format '{{.Hostname}} {{.ManagerStatus}}'";
    let seen = format!(
        "sleep 0.5; {list} | grep -qx '{} Unreachable'",
        manager.name
    );
    wait_for(witness, &seen).await
}

async fn run_to_end(test: &TestContext, config: &Config, what: &str) -> Result<Duration> {
    let path = test.save(config)?;
    let run = test.launchpad()?.run(&["apply", "-c", &path]).await?;
    Ok(run.expect(0).with_context(|| what.to_owned())?.took)
}

/// Upgrades all engines while clients poll all hosts.
async fn engines(test: &mut TestContext, config: &Config, most: usize) -> Result<()> {
    let took = watched(test, config, most, "the upgrade of all engines").await?;
    test.say(format!("all engines were upgraded in {}", seconds(took)));
    test.moment("after-engines").await?;
    check_upgraded(test).await?;
    let path = test.save(config)?;
    again::check(test, &path).await
}

/// Checks that the cluster has converged, and that every engine is upgraded.
pub(super) async fn check_upgraded(test: &mut TestContext) -> Result<()> {
    converged::check(test, MKE_VERSIONS[0]).await?;
    check_engines(test, &test.lab.hosts.clone()).await
}

async fn check_engines(test: &mut TestContext, hosts: &[Host]) -> Result<()> {
    let wanted = NEW_CHANNEL.trim_start_matches("stable-");
    for host in hosts {
        let version = host.exec(["docker", "version", "--format", "{{.Server.Version}}"]);
        let version = version.run().await?;
        test.check(version.text().starts_with(wanted), || {
            format!("the engine of {} is {}", host.name, version.text())
        });
    }
    Ok(())
}

/// Upgrades MKE, which must not interrupt swarm services.
async fn mke(test: &mut TestContext, config: &Config) -> Result<()> {
    let took = watched(test, config, 0, "the MKE upgrade").await?;
    test.say(format!("MKE was upgraded in {}", seconds(took)));
    converged::check(test, MKE_VERSIONS[1]).await?;
    let path = test.save(config)?;
    again::check(test, &path).await
}

/// Applies `config` while clients poll all hosts. Up to `most` workers may be unresponsive at once.
async fn watched(
    test: &mut TestContext,
    config: &Config,
    most: usize,
    what: &str,
) -> Result<Duration> {
    let clients = Clients::start(test, test.lab.managers()[0]).await?;
    let took = run_to_end(test, config, what).await;
    clients.check(test, most, what).await?;
    took
}
