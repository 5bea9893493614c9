//! A setting breaks a service while other workloads are down, too. Their outages must not excuse it.

use anyhow::{Context, Result};
use serde_json::json;

use super::serving::{web, while_serving};
use crate::case::TestContext;
use crate::lab::Config;

/// Starts a replica on each worker. Each exits at once on a host with the breaking setting.
const DEPLOY: &str = r"
docker service rm web || true
docker service create --quiet --replicas 3 --constraint node.role==worker --restart-delay 1s";

const WORKS: &str = "! grep -q broken /etc/resolv.conf";

const EXPORTER: &str =
    "docker run --detach --name exporter --restart always --stop-signal KILL busybox:1 sleep 9999";

/// Without the longer heartbeat, a replica would leave a slowly restarting engine without testing its change.
const TOOLS: &str = r"
docker swarm update --dispatcher-heartbeat 20s
for node in w1 w2; do
  docker service create --quiet --name tool-$node --constraint node.hostname==$node --stop-signal KILL \
    busybox:1 sleep 9999
done";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    for name in ["w1", "w2", "w3"] {
        test.lab.host(name)?.sh(EXPORTER).await?;
    }

    break_and_revert(test, &config, &["apply"])
        .await
        .context("with a monitoring container on each worker")?;

    // Each engine restart now stops the only replica of a service, so the failures of `web` are inconclusive.
    test.lab.host("m1")?.sh(TOOLS).await?;
    let only = format!(
        "--only={},{}",
        test.lab.host("w1")?.ip,
        test.lab.host("w2")?.ip
    );
    let text = break_and_revert(test, &config.undrained(), &["apply", &only])
        .await
        .context("with a pinned service on two workers")?;
    test.check_contains(&text, "cannot tell");
    Ok(())
}

/// Applies the breaking setting, which must fail while a replica keeps answering. Returns the output of that run.
async fn break_and_revert(
    test: &mut TestContext,
    config: &Config,
    apply: &[&str],
) -> Result<String> {
    let manager = test.lab.host("m1")?.clone();
    manager.sh(&format!("{DEPLOY} {}", web(WORKS))).await?;
    test.moment("deployed").await?;

    let setting = json!({ "worker": { "mcrConfig": { "dns-search": ["broken.lab"] } } });
    let breaking = config.clone().with("/spec/hostDefaults", setting);
    let words = [apply, &["--drain-timeout=60s"]].concat();
    let text = while_serving(test, &breaking, &words, 1).await?;
    test.check_contains(&text, "workload-down");
    let status = test.expect(&breaking, &["status"], 0).await?;
    test.check_contains(&status, "`web`");

    while_serving(test, config, &["apply"], 0)
        .await
        .context("reverting the setting")?;
    let list = "docker service ls --filter name=web --format '{{.Replicas}}'";
    let replicas = manager.sh(list).await?;
    test.check_equal("the replicas after the revert", replicas.text(), "3/3");
    Ok(text)
}
