//! Reboots three managers that run a service with two replicas. One of them must answer at all times.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;

use super::serving::{web, while_serving};
use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::lab::{Config, Host};

const ROLL: &[&str] = &["roll", "--yes", "--reboot"];

const END: Duration = Duration::from_secs(60);

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    let manager = test.lab.host("m1")?.clone();

    deploy(&manager).await?;
    test.moment("deployed").await?;
    // The leader goes last, so the other managers have the patch when its replicas move.
    let patch = [ROLL, &["--sudo", "--", "touch", "/srv/broken"]].concat();
    let text = while_serving(test, &config, &patch, 1)
        .await
        .context("a breaking patch")?;
    test.check_contains(&text, "the test with one replica");
    // One replica still answers, which is a warning.
    let status = test.expect(&config, &["status"], 0).await?;
    test.check_contains(&status, "`web`");

    let repair = [ROLL, &["--sudo", "--", "rm", "-f", "/srv/broken"]].concat();
    let text = while_serving(test, &config, &repair, 0)
        .await
        .context("a harmless patch")?;
    test.check_contains(&text, "one replica to work on another node");
    check_returned(&manager).await?;

    deploy(&manager).await?;
    kill_while_paused(test, &config, &manager).await
}

/// Starts both replicas on m1.
async fn deploy(manager: &Host) -> Result<()> {
    let web = web("test ! -e /srv/broken");
    let script = format!(
        "others() {{ for node in m2 m3; do docker node update --availability $1 $node; done; }}
        docker service rm web || true
        others pause
        docker service create --quiet --replicas 2 --mount type=bind,src=/srv,dst=/srv,ro {web}
        others active"
    );
    manager.sh(&script).await.map(drop)
}

async fn kill_while_paused(test: &TestContext, config: &Config, manager: &Host) -> Result<()> {
    let only = format!("--only={}", manager.ip);
    let mut roll = test.start(config, &[ROLL, &[&only]].concat())?;
    roll.until(wait_for(manager, "sleep 1; docker node ls | grep Pause"))
        .await?;
    roll.signal(Signal::KILL)?;
    roll.finish(END).await?;

    while_serving(test, config, &["apply"], 0)
        .await
        .context("the run after the killed one")?;
    check_returned(manager).await
}

async fn check_returned(manager: &Host) -> Result<()> {
    let specs = manager
        .sh("docker node inspect --format '{{json .Spec}}' m1 m2 m3")
        .await?;
    let specs = specs.text();
    let is_marked = ["pause", "drain", "downtime"]
        .iter()
        .any(|word| specs.contains(word));
    ensure!(!is_marked, "a node has not returned to service:\n{specs}");
    Ok(())
}
