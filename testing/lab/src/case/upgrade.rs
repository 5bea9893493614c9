//! Engine and MKE upgrades while clients poll the cluster. The cluster is healthy, is degraded, or has a leader that
//! loses power.

mod canary;
mod clients;
mod damaged;
mod history;
pub(super) mod maintenance;
mod workloads;

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use self::canary::Canaries;
use self::clients::Clients;
use super::interrupted::wait_for;
use super::{Scene, again, converged};
use crate::lab::config::NAME;
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, Flavour, Host, cluster};
use crate::recipe::packages::NEW_CHANNEL;
use crate::talk::seconds;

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
pub(crate) async fn run(scene: &mut Scene) -> Result<()> {
    install(scene).await?;
    let canaries = Canaries::plant(scene).await?;
    damaged::change_data_root(scene).await?;
    scene.moment("after-data-root").await?;
    canaries.check(scene, "after a changed data-root").await?;
    history::second_source_and_hold(scene).await?;

    let leader = leader(scene).await?;
    let [stopped, lost] = followers(scene, &leader)?;
    damaged::upgrade_with_stopped_manager(scene, &stopped, &lost).await?;
    canaries.check(scene, "after a stopped manager").await?;

    let config = replace(scene, &lost).await?;
    damaged::upgrade_without_prune(scene, &config).await?;
    let config = config.with("/spec/cluster/prune", json!(true));
    damaged::upgrade_with_replacement(scene, &config, &lost, &leader).await?;
    scene.moment("after-engines").await?;
    check_upgraded(scene).await?;
    converged::check_name(scene, Some(NAME)).await?;
    canaries.check(scene, "after a lost manager").await?;

    let config = config.with("/spec/mke/version", json!(MKE_VERSIONS[1]));
    mke(scene, &config).await?;
    canaries.check(scene, "after the upgrade of MKE").await
}

/// Upgrades the engines and MKE of a healthy cluster, and then replaces a lost manager.
pub(crate) async fn healthy(scene: &mut Scene) -> Result<()> {
    install(scene).await?;
    let config = with_new_engines(scene);
    engines(scene, &config, 1).await?;
    let version = json!(MKE_VERSIONS[1]);
    mke(scene, &config.with("/spec/mke/version", version.clone())).await?;

    let [lost, _] = followers(scene, &leader(scene).await?)?;
    let config = replace(scene, &lost).await?;
    let config = config.with("/spec/mke/version", version);
    let config = config.with("/spec/cluster/prune", json!(true));
    let took = run_to_end(scene, &config, "with a manager that is lost").await?;
    scene.say(format!("{} was replaced in {}", lost.name, seconds(took)));
    converged::check(scene, MKE_VERSIONS[1]).await.map(drop)
}

/// Upgrades the engines of more hosts, a quarter of the workers at a time.
pub(crate) async fn window(scene: &mut Scene) -> Result<()> {
    install(scene).await?;
    let config = with_new_engines(scene);
    let config = config.with("/spec/update", json!({ "maxUnavailable": "25%" }));
    let workers = scene.lab.hosts.len() - scene.lab.managers().len();
    engines(scene, &config, workers / 4).await
}

/// Runs a command on every host and reboots it, while clients poll all hosts.
pub(crate) async fn roll(scene: &mut Scene) -> Result<()> {
    install(scene).await?;
    let canaries = Canaries::plant(scene).await?;
    let hosts = scene.lab.hosts.clone();
    let boots = try_join_all(hosts.iter().map(Host::boot_id)).await?;
    let path = scene.save(&scene.lab.config())?;
    let patch = ["--sudo", "--", "sh", "-c", "echo patched >>/root/patched"];
    let words = [&["roll", "-c", &path, "--yes", "--reboot"], &patch[..]].concat();
    damaged::reboot_with_pending_data_root(scene, &words).await?;

    let clients = Clients::start(scene, scene.lab.managers()[0]).await?;
    let run = scene.launchpad()?.run(&words).await;
    clients.check(scene, 1, "the roll").await?;
    let took = run?.expect(0).context("the roll")?.took;
    scene.say(format!("all hosts were rolled in {}", seconds(took)));

    scene.moment("after-roll").await?;
    for (host, boot) in hosts.iter().zip(boots) {
        let (name, is_new) = (host.name, host.boot_id().await? != boot);
        scene.check(is_new, || format!("{name} has not rebooted"));
        let runs = host.sh("cat /root/patched").await?.stdout;
        scene.check_equal(
            &format!("the runs of the command on {name}"),
            runs.as_str(),
            "patched\n",
        );
    }
    converged::check(scene, MKE_VERSIONS[0]).await?;
    canaries.check(scene, "after the roll").await
}

/// Runs an upgrade in which the leader loses its power.
pub(crate) async fn power_cut(scene: &mut Scene) -> Result<()> {
    install(scene).await?;
    let new = with_new_engines(scene);
    let path = scene.save(&new)?;
    let leader = leader(scene).await?;
    let mut running = scene.launchpad()?.start(&["apply", "-c", &path])?;
    running
        .until(async {
            // The leader is the last manager: the others have new engines by then.
            wait_for(&leader, "pgrep -x apt-get >/dev/null").await?;
            leader.cut_power().await
        })
        .await?;
    let run = running.finish(DISTURBED).await?;
    let address = leader.ip.to_string();
    scene.check(run.code == 1 && run.text().contains(&address), || {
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
    let took = run_to_end(scene, &new, "the same command, with the power back").await?;
    scene.say(format!("the cluster was whole {} later", seconds(took)));
    scene.moment("after-power-cut").await?;
    check_upgraded(scene).await
}

async fn install(scene: &mut Scene) -> Result<()> {
    scene.install().await?;
    clients::serve(scene).await
}

fn with_new_engines(scene: &Scene) -> Config {
    let config = scene.lab.config();
    config.with("/spec/mcr/channel", json!(NEW_CHANNEL))
}

async fn leader(scene: &Scene) -> Result<Host> {
    let nodes = cluster::nodes(scene.lab.managers()[0]).await?;
    let leads = nodes.iter().find(|node| node.is_leader);
    let leads = leads.context("nobody leads the swarm")?;
    Ok(scene.lab.host(&leads.hostname)?.clone())
}

fn followers(scene: &Scene, leader: &Host) -> Result<[Host; 2]> {
    let mut managers = scene.lab.managers();
    managers.retain(|host| host.name != leader.name);
    match managers[..] {
        [one, other] => Ok([one.clone(), other.clone()]),
        _ => anyhow::bail!("the cluster does not have three managers"),
    }
}

/// Destroys a manager and starts a bare host in its place; returns the configuration with new engines.
async fn replace(scene: &mut Scene, lost: &Host) -> Result<Config> {
    scene.lab.lose(lost).await?;
    let names = [REPLACEMENT.parse()?];
    scene.lab.add_hosts(&names, Flavour::Bare).await?;
    wait_unreachable(scene.lab.managers()[0], lost).await?;
    Ok(with_new_engines(scene))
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

async fn run_to_end(scene: &Scene, config: &Config, what: &str) -> Result<Duration> {
    let path = scene.save(config)?;
    let run = scene.launchpad()?.run(&["apply", "-c", &path]).await?;
    Ok(run.expect(0).with_context(|| what.to_owned())?.took)
}

/// Upgrades all engines while clients poll all hosts.
async fn engines(scene: &mut Scene, config: &Config, most: usize) -> Result<()> {
    let took = watched(scene, config, most, "the upgrade of all engines").await?;
    scene.say(format!("all engines were upgraded in {}", seconds(took)));
    scene.moment("after-engines").await?;
    check_upgraded(scene).await?;
    let path = scene.save(config)?;
    again::check(scene, &path).await
}

/// Checks that the cluster has converged, and that every engine is upgraded.
async fn check_upgraded(scene: &mut Scene) -> Result<()> {
    converged::check(scene, MKE_VERSIONS[0]).await?;
    check_engines(scene, &scene.lab.hosts.clone()).await
}

async fn check_engines(scene: &mut Scene, hosts: &[Host]) -> Result<()> {
    let wanted = NEW_CHANNEL.trim_start_matches("stable-");
    for host in hosts {
        let version = host.exec(["docker", "version", "--format", "{{.Server.Version}}"]);
        let version = version.run().await?;
        scene.check(version.text().starts_with(wanted), || {
            format!("the engine of {} is {}", host.name, version.text())
        });
    }
    Ok(())
}

/// Upgrades MKE, which must not interrupt swarm services.
async fn mke(scene: &mut Scene, config: &Config) -> Result<()> {
    let took = watched(scene, config, 0, "the upgrade of MKE").await?;
    scene.say(format!("MKE was upgraded in {}", seconds(took)));
    converged::check(scene, MKE_VERSIONS[1]).await?;
    let path = scene.save(config)?;
    again::check(scene, &path).await
}

/// Applies `config` while clients poll all hosts. Up to `most` workers may be unresponsive at once.
async fn watched(scene: &mut Scene, config: &Config, most: usize, what: &str) -> Result<Duration> {
    let clients = Clients::start(scene, scene.lab.managers()[0]).await?;
    let took = run_to_end(scene, config, what).await;
    clients.check(scene, most, what).await?;
    took
}
