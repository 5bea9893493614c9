//! Reboots three managers that run a service with two replicas. One of them must answer at all times.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;

use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::lab::{Config, Host, traffic};

/// Starts both replicas on m1. Each has its own port, so that they can share a node.
const DEPLOY: &str = r#"
others() { for node in m2 m3; do docker node update --availability $1 $node; done; }
docker service rm web || true
others pause
docker service create --quiet --name web --replicas 2 --network host --env 'PORT=809{{.Task.Slot}}' \
    --mount type=bind,src=/srv,dst=/srv mirantis/busybox:1 \
    sh -c 'test ! -e /srv/broken || exit 1; trap "exit 0" TERM; hostname >/tmp/index.html; httpd -f -p $PORT -h /tmp & wait'
others active"#;

const PORTS: [u16; 2] = [8091, 8092];

const ROLL: &[&str] = &["roll", "--yes", "--reboot"];

const END: Duration = Duration::from_secs(60);

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    let manager = test.lab.host("m1")?.clone();

    manager.sh(DEPLOY).await?;
    test.moment("deployed").await?;
    // The leader goes last, so the other managers have the patch when its replicas move.
    let patch = [ROLL, &["--sudo", "--", "touch", "/srv/broken"]].concat();
    let text = while_serving(test, &config, &patch, 1)
        .await
        .context("a breaking patch")?;
    test.check_contains(&text, "the test with one replica");
    let status = test.expect(&config, &["status"], 0).await?;
    test.check_contains(&status, "`web`");

    let repair = [ROLL, &["--sudo", "--", "rm", "-f", "/srv/broken"]].concat();
    let text = while_serving(test, &config, &repair, 0)
        .await
        .context("a harmless patch")?;
    test.check_contains(&text, "one replica to work on another node");
    check_returned(&manager).await?;

    manager.sh(DEPLOY).await?;
    kill_while_paused(test, &config, &manager).await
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

/// Runs a command that must exit with `status`, while a client keeps asking the service. Returns its output.
async fn while_serving(
    test: &TestContext,
    config: &Config,
    words: &[&str],
    status: i32,
) -> Result<String> {
    let path = test.save(config)?;
    let words = [&[words[0], "-c", &path], &words[1..]].concat();
    let launchpad = test.launchpad()?;
    let addresses = traffic::addresses(&test.lab.hosts, &PORTS);
    let (run, traffic) = traffic::during(&addresses, launchpad.run(&words)).await;
    let run = run?;
    let text = run.text();
    let (requests, unanswered) = (traffic.requests(), traffic.unanswered);
    ensure!(
        unanswered == 0,
        "no replica has answered {unanswered} of {requests} requests:\n{text}"
    );
    test.say(format!("a replica has answered all {requests} requests"));
    run.expect(status)?;
    Ok(text)
}
