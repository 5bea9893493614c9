//! Maintenance with default settings keeps a real PostgreSQL with its data, and gives back what it took.

pub(super) mod container_start;
pub(super) mod copies;
pub(super) mod disaster;
pub(super) mod homes;
pub(super) mod pins;
pub(super) mod site;

use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Signal;
use serde_json::json;

use self::site::{DATA, Site, api, hosts_where};
use super::interrupted::wait_for;
use super::{TestContext, current_engine, upgrade};
use crate::lab::Config;
use crate::lab::database::Database;
use crate::lab::launchpad::{DEADLINE, Running};
use crate::recipe::packages::NEW_CHANNEL;

const REBOOT: &[&str] = &["roll", "--yes", "--reboot"];

const END: Duration = Duration::from_secs(60);

/// Keeps a turn open until the test case removes the file.
const HOLD: &str = "touch /srv/held; while [ -e /srv/held ]; do sleep 0.1; done";

/// Reboots a swarm, kills a run, and adds a service that cannot be pinned.
pub(crate) async fn swarm(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    let mut site = set_up(test, &config, "w1").await?;

    site.run(test, &config, REBOOT).await?;
    site.check(test, 1).await.context("after the reboots")?;

    let config = config.with_host(&site.home, "mcrConfig", json!({ "debug": true }));
    kill_while_stopping(test, &mut site, &config).await?;
    site.may_be_forced = true;
    // The repetition returns the node before it drains it again, and the database may start in between.
    let starts = site
        .home
        .sh(&format!("grep -c started {DATA}/history"))
        .await?;
    let stops = if starts.text() == "4" { 3 } else { 2 };
    site.check(test, stops)
        .await
        .context("after a killed run")?;

    without_placement(test, &mut site, &config).await?;
    site.check(test, stops + 1)
        .await
        .context("after a skipped host")
}

/// Deploys the stack again during the turn of the database's node, which removes the pins.
pub(crate) async fn deployment(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    let mut site = set_up(test, &config, "w1").await?;

    // No other node takes tasks, so the deployment does no harm.
    let roll = hold_turn(test, &mut site, &config).await?;
    site.set_other_nodes(test, "pause").await?;
    site.deploy_stack().await?;
    site.home.sh("rm /srv/held").await?;
    site.writer.during(roll.finish(DEADLINE)).await?.expect(0)?;
    site.set_other_nodes(test, "active").await?;
    site.check(test, 1)
        .await
        .context("after a harmless deployment")?;

    // A node that already has the volume gets no blocker.
    site.manager.sh("docker volume create site_data").await?;
    // The client pauses, because nothing can save the rows that an empty database acknowledges.
    let roll = hold_turn(test, &mut site, &config).await?;
    site.deploy_stack().await?;
    wait_for(&site.manager, &format!("sleep 0.2; test -s {DATA}/history")).await?;
    site.home.sh("rm /srv/held").await?;
    let text = roll.finish(DEADLINE).await?.expect(1)?.text();
    let (stray, home) = (site.manager.ip, site.home.ip);
    let error = format!("has run on {stray}, but its data is on {home} [local-volume]");
    test.check_contains(&text, &error);
    test.expect(&config, &["apply"], 0).await?;
    let volumes = hosts_where(test, &format!("test -s {DATA}/history")).await?;
    test.check_equal("the hosts that have kept their volume", &*volumes, "m1 w1");
    site.check_returned(test, 2)
        .await
        .context("after a task has run elsewhere")
}

/// Changes a setting of a swarm of one node, and reboots it.
pub(crate) async fn single_node(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    let mut site = set_up(test, &config, "m1").await?;

    let config = config.with_host(&site.home, "mcrConfig", json!({ "debug": true }));
    site.run(test, &config, &["apply"]).await?;
    site.check(test, 1).await.context("after a new setting")?;

    site.run(test, &config, REBOOT).await?;
    site.check(test, 2).await.context("after the reboot")
}

/// Upgrades the engines of MKE from 20.10 to 26.1. The database is on a manager, which is not drained.
pub(crate) async fn mke(test: &mut TestContext) -> Result<()> {
    let mut site = Site::deploy(test, Database::Postgres, "m2").await?;

    let config = upgrade::with_new_engines(test);
    site.run(test, &config, &["apply"]).await?;

    site.check(test, 1).await?;
    upgrade::check_upgraded(test).await
}

/// Takes the database's node down with engine 26.1, for the upgrade to the current engine, and with that one.
pub(crate) async fn engines(test: &mut TestContext) -> Result<()> {
    let current = current_engine::offer(test).await?;
    let config = test.lab.signed(test.lab.swarm_config());
    let config = config.with("/spec/mcr/channel", json!(NEW_CHANNEL));
    let mut site = set_up(test, &config, "w1").await?;

    let config = config.with_host(&site.home, "mcrConfig", json!({ "debug": true }));
    site.run(test, &config, &["apply"]).await?;
    site.check(test, 1).await.context("with engine 26.1")?;

    let config = config.with("/spec/mcr/channel", json!(current));
    site.run(test, &config, &["apply"]).await?;
    site.check(test, 2).await.context("after the upgrade")?;

    site.run(test, &config, &[REBOOT, &["--only=worker"]].concat())
        .await?;
    site.check(test, 3).await.context("with the current engine")
}

async fn set_up(test: &TestContext, config: &Config, home: &str) -> Result<Site> {
    test.expect(config, &["apply"], 0).await?;
    Site::deploy(test, Database::Postgres, home).await
}

/// Kills an `apply` while the database shuts down, and repeats it from an empty home directory.
async fn kill_while_stopping(
    test: &mut TestContext,
    site: &mut Site,
    config: &Config,
) -> Result<()> {
    let is_stopping = format!("sleep 0.2; tail -n 1 {DATA}/history | grep stopping");
    let mut apply = test.start(config, &["apply"])?;
    let stopping = apply.until(wait_for(&site.home, &is_stopping));
    site.writer.during(stopping).await?;
    apply.signal(Signal::KILL)?;
    apply.finish(END).await?;
    crate::cache::remove(&test.lab.home().join(".mirantis-launchpad"))?;

    site.run(test, config, &["apply"]).await?;

    let debug = site.home.sh("docker info --format '{{.Debug}}'").await?;
    test.check_equal("the new setting", debug.text(), "true");
    Ok(())
}

/// Starts a roll, and returns while its command runs on the database's node.
async fn hold_turn(test: &TestContext, site: &mut Site, config: &Config) -> Result<Running> {
    let only = format!("--only={}", site.home.ip);
    let words = ["roll", "--yes", &only, "--sudo", "--", "sh", "-c", HOLD];
    let mut roll = test.start(config, &words)?;
    let held = roll.until(wait_for(&site.home, "sleep 0.2; test -e /srv/held"));
    site.writer.during(held).await?;
    Ok(roll)
}

/// A pin on a service without `Placement` can crash all managers, so a roll must skip that service's host.
async fn without_placement(test: &mut TestContext, site: &mut Site, config: &Config) -> Result<()> {
    let spec = json!({
        "Name": "ledger",
        "TaskTemplate": { "ContainerSpec": {
            "Image": "busybox:1",
            "Command": ["sleep", "99999"],
            "StopSignal": "SIGKILL",
            "Mounts": [{ "Type": "volume", "Source": "ledger", "Target": "/data" }],
        } },
    });
    let manager = site.manager.clone();
    site.set_other_nodes(test, "pause").await?;
    api(&manager, "POST /services/create", &spec.to_string()).await?;
    wait_for(
        &manager,
        "sleep 0.5; docker service ls | grep ' ledger .* 1/1 '",
    )
    .await?;
    site.set_other_nodes(test, "active").await?;
    let before = api(&manager, "GET /services/ledger", "").await?;
    let placement = before.pointer("/Spec/TaskTemplate/Placement");
    test.check_equal("the placement of `ledger`", placement, None);
    let starts = manager.engine_starts().await?;

    let roll = ["roll", "--yes", "--sudo", "--", "touch", "/srv/rolled"];
    let text = site.writer.during(test.expect(config, &roll, 1)).await?;

    test.check_contains(&text, "local-volume");
    test.check_contains(&text, "ledger");
    let rolled = hosts_where(test, "test -e /srv/rolled").await?;
    test.check_equal("the hosts that have run the command", &*rolled, "m1");
    let after = api(&manager, "GET /services/ledger", "").await?;
    test.check_equal("the service `ledger`", after, before);
    let now = manager.engine_starts().await?;
    test.check_equal("the starts of the manager's engine", now, starts);

    // The roll is unfinished until the skipped host has had its turn.
    manager.sh("docker service rm ledger").await?;
    site.run(test, config, &[&["roll", "--resume"], &roll[1..]].concat())
        .await
}
