//! Neither slow engines nor a setting that prevents the start take down more than one host.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use super::TestContext;
use super::interrupted::wait_for;
use crate::lab::cluster;

const SERVICE: &str = "docker service create --quiet --name web --mode global \
    --constraint node.role==worker --network host mirantis/busybox:1 httpd -f -p 8099 -h /etc";

/// Stands in for stalled storage: the engine hangs, and its containers keep serving.
const STALL: &str =
    "pkill -STOP -x containerd; systemd-run sh -c 'sleep 30; pkill -CONT -x containerd'";

const REBOOT_TIMEOUT: Duration = Duration::from_secs(180);

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    slow_engines(test).await?;
    bad_setting(test).await
}

async fn slow_engines(test: &mut TestContext) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    let workers = [test.lab.host("w1")?.clone(), test.lab.host("w2")?.clone()];
    manager.sh(SERVICE).await?;
    let requests = workers
        .each_ref()
        .map(|host| format!("curl -fsm 5 -o /dev/null http://{}:8099/hostname", host.ip));
    wait_for(&manager, &requests.join(" && ")).await?;
    let client = format!(
        "while sleep 0.2; do {} && echo up || echo down; done >/srv/samples",
        requests.join(" || ")
    );
    manager
        .sh(&format!("systemd-run --unit client sh -c '{client}'"))
        .await?;
    let path = test.save(&test.lab.config())?;
    try_join_all(workers.iter().map(|host| host.sh(STALL))).await?;

    let run = test.launchpad()?.run(&["apply", "-c", &path]).await?;

    let text = run.expect(0).context("with slow engines")?.text();
    test.check(text.contains("[engine-down]"), || {
        format!("the run does not warn of the slow engines:\n{text}")
    });
    let samples = manager
        .sh("systemctl stop client; sort -u /srv/samples")
        .await?;
    test.check_equal("the states of the service", samples.text(), "up");
    manager.sh("docker service rm web").await?;
    Ok(())
}

async fn bad_setting(test: &mut TestContext) -> Result<()> {
    // Each host gets its own value. Old engines would try a shared one on a single host anyway.
    let hosts = test.lab.hosts.clone();
    let mut config = test.lab.config();
    for (byte, host) in (26..).zip(&hosts) {
        config = config.with_host(
            host,
            "mcrConfig",
            json!({ "bip": format!("172.{byte}.0.0/16") }),
        );
    }
    let path = test.save(&config)?;

    let run = test.launchpad()?.run(&["apply", "-c", &path]).await?;

    let text = run.expect(1).context("with a bad `bip`")?.text();
    test.check(text.contains("running with the previous"), || {
        format!("the run does not restore the first host:\n{text}")
    });
    test.moment("run-failed").await?;
    for host in &hosts {
        host.cut_power().await?;
        host.restore_power().await?;
        host.wait_ssh(REBOOT_TIMEOUT).await?;
        wait_for(host, "timeout 10 docker version")
            .await
            .with_context(|| format!("the engine of {} does not survive a reboot", host.name))?;
    }
    cluster::wait_ready(test.lab.host("m1")?, hosts.len()).await
}
