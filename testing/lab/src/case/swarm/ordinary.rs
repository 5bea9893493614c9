//! Harmless rollouts finish on a swarm with a registry, a log collector, a periodic job, a plain container and
//! local volumes.

use anyhow::{Context, Result};
use serde_json::json;

use super::roll;
use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::lab::Config;

/// Pins a registry and a log collector to w2, and starts their clients on w2 and w3, so that w1 lacks the image.
/// The registry forwards to that of the lab, so slowly that no pull finishes while a drain stops it. The argument is
/// the address of w2.
const SERVERS_AND_CLIENTS: &str = r#"
create() { docker service create --quiet --no-resolve-image --network host --stop-signal KILL --restart-delay 1s "$@"; }
create --name registry --constraint node.hostname==w2 busybox:1 nc -ll -p 5000 -e sh -c 'sleep 3; exec nc registry.lab 443'
create --name collector --constraint node.hostname==w2 busybox:1 nc -ll -p 5140 -e cat
docker node update --availability pause w1
create --name pulling --replicas 2 --constraint node.role==worker "$1:5000/library/busybox:1" sleep 9999
create --name logging --replicas 2 --constraint node.role==worker \
  --log-driver syslog --log-opt "syslog-address=tcp://$1:5140" busybox:1 sleep 9999
docker node update --availability active w1"#;

const PERIODIC_JOB: &str = "docker service create --detach --name tidy --constraint node.hostname==w1 \
    --restart-delay 3s --stop-grace-period 1s busybox:1 sleep 15";

const JOB_STATES: &str =
    "sleep 0.5; docker service ps tidy --format '{{.CurrentState}}' | cut -d' ' -f1 | xargs";

const PROXY: &str = r#"docker run --detach --name proxy --restart on-failure busybox:1 \
    sh -c 'trap "exit 0" TERM; sleep 9999 & wait'"#;

const UPLOADS: &str = "docker service create --quiet --name uploads --replicas 2 --constraint node.role==worker \
    --mount type=volume,src=uploads,dst=/data --stop-signal KILL busybox:1 sleep 9999";

const NODES_OF_UPLOADS: &str =
    "docker service ps uploads --filter desired-state=running --format '{{.Node}}' | sort";

/// Starts both replicas on w1.
const QUEUE: &str = "set -e
    others() { for node in w2 w3; do docker node update --availability $1 $node; done; }
    others pause
    docker service create --quiet --name queue --replicas 2 --constraint node.role==worker \
        --mount type=volume,src=queue,dst=/data --stop-signal KILL busybox:1 sleep 9999
    others active";

/// Includes the nodes of past tasks.
const NODES_OF_QUEUE: &str = "docker service ps queue --format '{{.Node}}' | sort -u";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let insecure = [format!("{}:5000", test.lab.host("w2")?.ip)];
    let defaults = json!({ "all": { "mcrConfig": { "insecure-registries": insecure } } });
    let config = test.lab.swarm_config().with("/spec/hostDefaults", defaults);
    test.expect(&config, &["apply"], 0).await?;

    drain_servers(test, &config)
        .await
        .context("a registry and a log collector")?;
    reboot_after_interrupted_job(test, &config)
        .await
        .context("an interrupted job")?;
    keep_spread_replicas(test, &config)
        .await
        .context("replicas with local volumes")?;
    keep_replicas_with_volume(test, &config)
        .await
        .context("replicas that share a local volume")?;
    test.expect(&config, &["plan"], 0).await.map(drop)
}

async fn drain_servers(test: &mut TestContext, config: &Config) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    let servers = test.lab.host("w2")?.ip;
    manager
        .sh(&format!("set -e -- {servers}{SERVERS_AND_CLIENTS}"))
        .await?;

    // The command lasts long enough for the clients to miss their servers.
    roll(test, config, "--only worker -- sleep 5", 0).await?;

    test.moment("workers-changed").await?;
    for (service, error) in [
        ("pulling", "No such image"),
        ("logging", "failed to initialize logging driver"),
    ] {
        let tasks = format!("docker service ps --no-trunc {service}");
        test.check_contains(manager.sh(&tasks).await?.text(), error);
        let list =
            format!("docker service ls --filter name={service} --format '{{{{.Replicas}}}}'");
        let replicas = manager.sh(&list).await?;
        let what = format!("the replicas of `{service}`");
        test.check_equal(&what, replicas.text(), "2/2");
    }
    let remove = "docker service rm pulling logging registry collector";
    manager.sh(remove).await.map(drop)
}

async fn reboot_after_interrupted_job(test: &mut TestContext, config: &Config) -> Result<()> {
    let (manager, worker) = (test.lab.host("m1")?.clone(), test.lab.host("w1")?.clone());
    let job_reaches = async |states: &str| {
        wait_for(&manager, &format!("{JOB_STATES} | grep '{states}'"))
            .await
            .with_context(|| format!("the job has not reached `{states}`"))
    };
    worker.sh(PROXY).await?;
    manager.sh(PERIODIC_JOB).await?;
    job_reaches("^Running Complete Complete").await?;
    manager.update_node("w1", "--availability drain").await?;
    job_reaches("Shutdown").await?;
    manager.update_node("w1", "--availability active").await?;
    job_reaches("^Running Shutdown").await?;

    let arguments = format!("--reboot --only {} --drain-timeout 60s", worker.ip);
    roll(test, config, &arguments, 0).await?;

    // The container has exited with 0, so the engine does not start it again.
    let state = "docker inspect --format '{{.State.Status}}' proxy";
    test.check_equal("`proxy`", worker.sh(state).await?.text(), "running");
    manager.sh("docker service rm tidy").await.map(drop)
}

/// Each replica has a volume on its own node, so neither may move to the third worker.
async fn keep_spread_replicas(test: &mut TestContext, config: &Config) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    manager.sh(UPLOADS).await?;
    let before = manager.sh(NODES_OF_UPLOADS).await?;

    roll(test, config, "--only worker -- true", 0).await?;

    let after = manager.sh(NODES_OF_UPLOADS).await?;
    test.check_equal("the nodes of `uploads`", after.text(), before.text());
    Ok(())
}

/// Both replicas use the volume of w1, so they must wait for that node.
async fn keep_replicas_with_volume(test: &mut TestContext, config: &Config) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    manager.sh(QUEUE).await?;

    let only = test.lab.host("w1")?.ip;
    roll(test, config, &format!("--only {only} -- true"), 0).await?;

    let nodes = manager.sh(NODES_OF_QUEUE).await?;
    test.check_equal("the nodes of `queue`", nodes.text(), "w1");
    Ok(())
}
