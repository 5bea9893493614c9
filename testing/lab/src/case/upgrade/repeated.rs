//! Repeats a run whose setting breaks a service, beside services that are idle or broken by themselves.

use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Signal;
use serde_json::json;

use super::clients::PERL;
use super::maintenance::on_workers;
use crate::case::TestContext;
use crate::case::interrupted::wait_for;

/// Creates a service in a crash loop, and one that crashes at once with 1000 file descriptors, and after
/// 15 s with 1001. The arguments run perl.
const SERVICES: &str = r#"
docker service create --detach --name looping --constraint node.role==worker --restart-delay 1s \
  "$@" 'sleep 4; exit 3'
docker service create --quiet --name db --replicas 3 --replicas-max-per-node 1 --constraint node.role==worker \
  --restart-delay 3s "$@" \
  'open F, "/proc/self/limits"; ($files) = map /open files +(\d+)/, <F>; exit 78 if $files == 1000;
   $SIG{TERM} = sub { exit }; sleep($files == 1001 ? 15 : 1e6); exit 78'
timeout 100 sh -c 'until [ $(docker service ps looping | grep -c Failed) -ge 3 ]; do sleep 1; done'
"#;

/// Creates a migration and a scheduled service, which complete once a file exists on the manager.
const ONE_TIME: &str = r#"
for flags in 'migration --restart-condition on-failure' 'cleanup --restart-delay 24h'; do
  docker service create --quiet --name $flags --constraint node.role==manager --mount type=bind,src=/srv,dst=/srv,ro \
    "$@" 'sleep 1 until -e "/srv/done"'
done
"#;

/// Starts a container on an overlay network, one that crashes once a file exists, and one that never runs.
const CONTAINERS: &str = r#"
docker run --detach --name meshed --restart always --network mesh "$@" '$SIG{TERM} = sub { exit }; sleep'
docker run --detach --name sick --restart unless-stopped --mount type=bind,src=/srv,dst=/srv "$@" \
  '$SIG{TERM} = sub { exit }; sleep 1 until -e "/srv/sick"; exit 1'
docker run --detach --name never --restart always --entrypoint /no/such mirantis/ucp-agent:3.8.8 || true
"#;

const END: Duration = Duration::from_secs(300);

/// Prints the lowest of several counts, because a task that crashes runs for a moment.
const REPLICAS: &str = "for _ in 1 2 3 4; do \
    docker service ls --filter name=db --format '{{.Replicas}}'; sleep 1; done | sort | head -c 3";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let manager = test.lab.managers()[0].clone();
    manager
        .sh(&format!(
            "set -e -- {PERL} mirantis/ucp-agent:3.8.8 -e{ONE_TIME}{SERVICES}"
        ))
        .await?;
    let path = test.save(&test.lab.config())?;
    let roll = [
        "roll",
        "-c",
        &path,
        "--yes",
        "--only",
        "manager",
        "--sudo",
        "--",
        "touch",
        "/srv/done",
    ];
    let rolled = test.launchpad()?.run(&roll).await?;
    rolled
        .expect(0)
        .context("the roll during which tasks complete")?;

    repeat_failed_run(test).await?;
    cure(test).await?;
    repeat_after_late_crash(test).await?;
    cure(test).await?;
    check_containers(test).await
}

/// Saves a configuration that limits the file descriptors of containers on the workers, without a drain.
pub(super) fn with_limit(test: &mut TestContext, files: u32) -> Result<String> {
    let limit = json!({ "nofile": { "Name": "nofile", "Soft": files, "Hard": files } });
    test.save(&on_workers(
        test,
        test.lab.config().undrained(),
        &json!({ "default-ulimits": limit }),
    ))
}

async fn repeat_failed_run(test: &mut TestContext) -> Result<()> {
    let (manager, path) = (test.lab.host("m1")?.clone(), with_limit(test, 1000)?);
    for attempt in 1..=3 {
        let apply = ["apply", "-c", &path, "--drain-timeout", "30s"];
        let text = test.launchpad()?.run(&apply).await?.expect(1)?.text();
        let blames_db = text.contains("exit (78)") && !text.contains("`looping` has");
        test.check(blames_db, || {
            format!("run {attempt} does not name only `db` and its error:\n{text}")
        });
        test.moment("run-failed").await?;
        let replicas = manager.sh(REPLICAS).await?;
        test.check_equal(
            &format!("replicas after run {attempt}"),
            replicas.text(),
            "2/3",
        );
    }
    Ok(())
}

async fn repeat_after_late_crash(test: &mut TestContext) -> Result<()> {
    let path = with_limit(test, 1001)?;
    for attempt in 1..=2 {
        let apply = ["apply", "-c", &path, "--drain-timeout", "30s"];
        let text = test.launchpad()?.run(&apply).await?.expect(1)?.text();
        test.check(text.contains("exit (78)"), || {
            format!("run {attempt} does not name the late crash:\n{text}")
        });
    }
    Ok(())
}

async fn cure(test: &mut TestContext) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    let path = test.save(&test.lab.config().undrained())?;
    let cured = test.launchpad()?.run(&["apply", "-c", &path]).await?;
    cured.expect(0).context("reverting the setting")?;
    test.check_equal(
        "replicas after the cure",
        manager.sh(REPLICAS).await?.text(),
        "3/3",
    );
    let nodes = manager
        .sh("docker node inspect $(docker node ls -q)")
        .await?;
    test.check(!nodes.text().contains("launchpad.downtime"), || {
        "a record is still open".to_owned()
    });
    Ok(())
}

/// Kills a run that has restarted a drained engine. The next one must start the overlay container, and
/// leave alone the one that the operator stops meanwhile.
async fn check_containers(test: &mut TestContext) -> Result<()> {
    let (manager, worker) = (test.lab.host("m1")?.clone(), test.lab.host("w1")?.clone());
    manager
        .sh("docker network create --driver overlay --attachable mesh")
        .await?;
    worker
        .sh(&format!(
            "set -e -- {PERL} mirantis/ucp-agent:3.8.8 -e{CONTAINERS}"
        ))
        .await?;
    let path = test.save(&test.lab.config())?;
    let work = "systemctl restart docker; touch /srv/sick; sleep 60";
    let mut roll = test.launchpad()?.start(&[
        "roll",
        "-c",
        &path,
        "--yes",
        "--only",
        "10.77.1.11",
        "--sudo",
        "--",
        "sh",
        "-c",
        work,
    ])?;
    roll.until(wait_for(&worker, "sleep 1; test -e /srv/sick"))
        .await?;
    roll.signal(Signal::KILL)?;
    roll.finish(END).await?;

    // The result of the killed command is unknown, so its host would otherwise stay drained.
    let accepting = ["apply", "-c", &path, "--skip-check", "failed-command"];
    let mut apply = test.launchpad()?.start(&accepting)?;
    apply
        .until(wait_for(&worker, "sleep 1; docker ps | grep -w meshed"))
        .await?;
    worker.sh("docker stop sick").await?;
    apply
        .finish(END)
        .await?
        .expect(0)
        .context("the run after the killed one")?;
    let running = worker
        .sh("docker ps --format '{{.Names}}' | grep -E '^(meshed|sick|never)$'")
        .await?;
    test.check_equal("running containers", running.text(), "meshed");
    Ok(())
}
