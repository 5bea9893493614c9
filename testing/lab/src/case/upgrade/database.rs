//! Harmless changes of three workers, whose clients exit until a pinned, slow database is back.

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::maintenance::on_workers;
use super::{check_upgraded, with_new_engines};
use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::lab::Config;
use crate::progress::seconds;

const ROLL: &[&str] = &["roll", "--yes", "--reboot", "--only=worker"];

const CREATE: &str = "docker service create --detach --constraint node.role==worker";

/// Starts so slowly that a client fails five times, after which the swarm avoids its node.
const DATABASE: &str = r#"--name db --network host --mount type=volume,src=data,dst=/data \
    --health-cmd 'test -e /data/index.html' --health-interval 2s --health-start-period 5m mirantis/busybox:1 \
    sh -c 'trap "exit 0" TERM; rm -f /data/index.html; sleep 40; httpd -f -p 8098 -h /data & echo up >/data/index.html; wait'"#;

const SERVE: &str = r#"trap "exit 0" TERM; sleep 9999 & wait"#;

const IS_COMPLETE: &str =
    "[ $(docker service ls | grep -cE ' (db .* 1/1|(api|agent) .* 3/3) ') = 3 ]";

/// Changes the workers while the database is on `worker`.
pub(crate) async fn run(test: &mut TestContext, worker: &str) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    manager
        .sh(&format!(
            "{CREATE} --constraint node.hostname=={worker} {DATABASE}"
        ))
        .await?;
    manager
        .sh(&format!(
            "{CREATE} --name agent --mode global mirantis/busybox:1 sh -c '{SERVE}'"
        ))
        .await?;
    wait_for(&manager, "sleep 1; docker service ls | grep ' db .* 1/1 '").await?;

    let settings = json!({ "max-concurrent-downloads": 5 });
    let config = on_workers(test, test.lab.config().undrained(), &settings);
    change(test, worker, &config, &["apply"], "the new setting").await?;
    change(test, worker, &config, ROLL, "the reboots").await?;
    if worker == "w1" {
        let in_pairs = [ROLL, &["--concurrency=2"]].concat();
        change(test, worker, &config, &in_pairs, "the concurrent reboots").await?;
    }
    let config = on_workers(test, with_new_engines(test), &settings);
    change(test, worker, &config, &["apply"], "the upgrade").await?;
    check_upgraded(test).await
}

/// Starts a client on each worker, and runs a command that must succeed although clients fail meanwhile.
async fn change(
    test: &mut TestContext,
    worker: &str,
    config: &Config,
    command: &[&str],
    what: &str,
) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    let connect = format!("wget -q -O- http://{}:8098/", test.lab.host(worker)?.ip);
    // Each drain leaves the replicas unevenly spread, so each command gets new ones.
    let deploy = format!(
        "docker service rm api; {CREATE} --name api --replicas 3 --network host mirantis/busybox:1 \
         sh -c 'timeout 3 {connect} || exit 1; {SERVE}'"
    );
    manager.sh(&deploy).await?;
    wait_for(&manager, &format!("sleep 1; {IS_COMPLETE}")).await?;
    let path = test.save(config)?;

    let words = [command, &["-c", &path]].concat();
    let run = test.launchpad()?.run(&words).await?;

    let run = run.expect(0).with_context(|| what.to_owned())?;
    test.say(format!("{what} took {}", seconds(run.took)));
    test.moment("workers-changed").await?;
    manager
        .sh(IS_COMPLETE)
        .await
        .with_context(|| format!("replicas are missing after {what}"))?;
    let tasks = manager.sh("docker service ps --no-trunc api").await?;
    ensure!(
        tasks.text().contains("non-zero exit (1)"),
        "no client has missed the database during {what}"
    );
    let nodes = manager.sh("docker node inspect w1 w2 w3").await?;
    ensure!(
        !nodes.text().contains("launchpad.downtime"),
        "a record is left after {what}:\n{}",
        run.text()
    );
    Ok(())
}
