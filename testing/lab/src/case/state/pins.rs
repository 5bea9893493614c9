//! Pins, blockers and the short pause depend on how an engine compares and schedules tasks, so each engine tries them.

use std::time::Duration;

use anyhow::{Context, Result};
use jiff::Timestamp;
use serde_json::json;

use super::hold_turn;
use super::site::{Site, api, hosts_where};
use crate::case::interrupted::wait_for;
use crate::case::{TestContext, current_engine};
use crate::lab::Config;
use crate::lab::database::Database;
use crate::lab::launchpad::DEADLINE;
use crate::recipe::packages::NEW_CHANNEL;

/// No task can start on the other nodes meanwhile. The pause lasts about a second on an idle machine.
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// Starts a replica on each worker. Each notes its starts in a volume that is named after its slot.
const SHARDS: &str = r#"set -e
docker stack rm site
docker node update --availability pause m1
docker service create --quiet --name shards --replicas 2 --stop-signal KILL \
    --mount 'type=volume,src=shard-{{.Task.Slot}},dst=/data' \
    busybox:1 sh -c 'echo started >>/data/history; exec sleep 99999'
docker node update --availability active m1"#;

/// Prints each volume of the shards with its content. A blocker has none.
const SHARD_DATA: &str = "for volume in $(docker volume ls --quiet --filter name=shard-); do
    echo $volume $(cat /var/lib/docker/volumes/$volume/_data/history)
done";

/// Starts two services with anonymous volumes. The one on w2 has only the files of its image.
const ANONYMOUS: &str = r#"set -e
docker service rm shards
create() { docker service create --quiet --stop-signal KILL "$@"; }
create --name notes --constraint node.hostname==w1 --mount type=volume,dst=/data \
    busybox:1 sh -c 'hostname >/data/note; exec sleep 99999'
create --name tools --constraint node.hostname==w2 --mount type=volume,dst=/bin busybox:1 sleep 99999"#;

const NOTE: &str = "docker exec $(docker ps -qf name=notes) cat /data/note";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    run_with(test, &config).await
}

pub(crate) async fn run_26(test: &mut TestContext) -> Result<()> {
    let config = with_channel(test, NEW_CHANNEL);
    run_with(test, &config).await
}

pub(crate) async fn run_current(test: &mut TestContext) -> Result<()> {
    let channel = current_engine::offer(test).await?;
    let config = with_channel(test, &channel);
    run_with(test, &config).await
}

fn with_channel(test: &TestContext, channel: &str) -> Config {
    let config = test.lab.signed(test.lab.swarm_config());
    config.with("/spec/mcr/channel", json!(channel))
}

async fn run_with(test: &mut TestContext, config: &Config) -> Result<()> {
    test.expect(config, &["apply"], 0).await?;
    // A rollback would remove the pin, and `start-first` would run two databases on one volume.
    let changes = json!({
        "environment": { "STOP_SECONDS": "2" },
        "deploy": { "update_config": { "failure_action": "rollback", "order": "start-first" } },
    });
    let mut site = Site::deploy_with(test, Database::StandIn, "w1", changes).await?;
    let version = site.manager.sh("dockerd --version").await?;
    test.say(version.text());

    let pinned = new_token(test, config, &mut site).await;
    pinned.context("a pin after a new token")?;
    let blocked = deployment(test, config, &mut site).await;
    blocked.context("a deployment during the turn")?;
    let spread = shards(test, config, &site).await;
    spread.context("two replicas with their own volumes")?;
    let skipped = anonymous(test, config, &site).await;
    skipped.context("anonymous volumes")
}

/// After a new token, the pin itself replaces the task, so the database stops twice.
async fn new_token(test: &mut TestContext, config: &Config, site: &mut Site) -> Result<()> {
    site.check_new_token(test).await?;
    let since = Timestamp::now();

    let only = format!("--only={}", site.home.ip);
    site.run(test, config, &["roll", "--yes", "--reboot", &only])
        .await?;

    site.may_be_forced = true;
    site.check(test, 2).await?;
    check_pauses(test, site, since).await
}

/// Checks that the other nodes were paused, and only briefly.
async fn check_pauses(test: &mut TestContext, site: &Site, since: Timestamp) -> Result<()> {
    for node in ["m1", "w2"] {
        let events = format!(
            "docker events --since {since} --until {} --filter type=node --format \
             '{{{{.TimeNano}}}} {{{{.Actor.Attributes}}}}' | grep 'availability.*:pause.* name:{node}' | \
             cut -d ' ' -f 1",
            Timestamp::now()
        );
        let times = site.manager.sh(&events).await?.stdout;
        let times: Vec<u64> = times.lines().map(str::parse).collect::<Result<_, _>>()?;
        let pauses: Vec<Duration> = times
            .as_chunks()
            .0
            .iter()
            .map(|[start, end]| Duration::from_nanos(end - start))
            .collect();
        test.say(format!("{node} was paused for {pauses:.1?}"));
        let is_short = pauses
            .iter()
            .max()
            .is_some_and(|pause| *pause < LONGEST_PAUSE);
        test.check(is_short, || {
            format!("the pauses of {node} are {pauses:.1?}")
        });
    }
    Ok(())
}

async fn deployment(test: &mut TestContext, config: &Config, site: &mut Site) -> Result<()> {
    let roll = hold_turn(test, site, config).await?;
    let deployment = site.deploy_into_blocker();
    site.writer.during(deployment).await?;
    site.home.sh("rm /srv/held").await?;
    let run = site.writer.during(roll.finish(DEADLINE)).await?;

    test.check_contains(&run.expect(1)?.text(), "deployment");
    site.check_new_token(test).await?;
    site.check_blocked(test, 3).await
}

/// The manager is free, so each replica would start there without its pin.
async fn shards(test: &mut TestContext, config: &Config, site: &Site) -> Result<()> {
    site.manager.sh(SHARDS).await?;
    let before = api(&site.manager, "GET /services/shards", "").await?;
    let volumes = read_shards(test).await?;

    test.expect(config, &["roll", "--yes", "--only=worker", "--", "true"], 0)
        .await?;

    let restarted = volumes.replace("started", "started started");
    test.check_equal(
        "the volumes of the shards",
        read_shards(test).await?,
        restarted,
    );
    let after = api(&site.manager, "GET /services/shards", "").await?;
    test.check_equal("the spec of `shards`", &after["Spec"], &before["Spec"]);
    site.check_nodes(test).await
}

async fn read_shards(test: &TestContext) -> Result<String> {
    let mut found = Vec::new();
    for host in &test.lab.hosts {
        found.push(format!(
            "{}: {}",
            host.name,
            host.sh(SHARD_DATA).await?.text()
        ));
    }
    Ok(found.join(", "))
}

/// Any new task would lose the written volume, so its host must be skipped.
async fn anonymous(test: &mut TestContext, config: &Config, site: &Site) -> Result<()> {
    site.manager.sh(ANONYMOUS).await?;
    wait_for(&site.home, NOTE).await?;
    let before = site.home.sh(NOTE).await?;

    let roll = [
        "roll",
        "--yes",
        "--only=worker",
        "--sudo",
        "--",
        "touch",
        "/srv/rolled",
    ];
    let text = test.expect(config, &roll, 1).await?;

    test.check_contains(&text, "notes");
    let rolled = hosts_where(test, "test -e /srv/rolled").await?;
    test.check_equal("the hosts that have run the command", &*rolled, "w2");
    let after = site.home.sh(NOTE).await?;
    test.check_equal(
        "the content of the anonymous volume",
        after.text(),
        before.text(),
    );
    Ok(())
}
