//! Changes that break a service in ways that the swarm hides: its tasks end as `Complete`, move to the
//! unchanged worker, or belong to a service that was deployed again.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};

use super::repeated::with_limit;
use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::lab::Host;

/// Succeeds in a container, unless its host has the breaking setting or file.
const WORKS: &str = "[ $(ulimit -n) != 900 ] && [ ! -e /srv/broken ]";

/// Exits with 0 on SIGTERM, as most servers do.
const SERVE: &str = r#"trap "exit 0" TERM; sleep 9999 & wait"#;

/// Counts the containers that are ready in two samples, because one that crashes runs for a moment.
const READY: &str = "list() { docker ps --filter label=com.docker.swarm.service.name=web \
    --filter health=healthy --filter health=none --quiet; }; { list; sleep 2; list; } | sort | uniq -d | wc -l";

/// Long enough for the five failures after which the swarm avoids a node.
const TIMEOUT: &str = "--drain-timeout=25s";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    fail_health_check(test)
        .await
        .context("a failing health check")?;
    gather_without_drain(test)
        .await
        .context("no limit per node, without a drain")?;
    gather_with_drain(test)
        .await
        .context("no limit per node, with a drain")
}

async fn fail_health_check(test: &mut TestContext) -> Result<()> {
    let flags = format!(
        "--replicas-max-per-node 1 --health-cmd '{WORKS}' --health-interval 1s --health-retries 2"
    );
    deploy(test, &flags, SERVE, 2).await?;
    let path = with_limit(test, 900)?;
    let apply = ["apply", "-c", &path, TIMEOUT];
    insist(test, &apply).await?;

    deploy(test, &flags, SERVE, 1).await?;
    let text = attempt(test, &apply).await?;
    ensure!(
        text.contains("workload-down"),
        "the new service did not stop the run:\n{text}"
    );

    let path = test.save(&test.lab.config().undrained())?;
    cure(test, &["apply", "-c", &path]).await
}

async fn gather_without_drain(test: &mut TestContext) -> Result<()> {
    // After three missed heartbeats, the replica would leave a slowly restarting engine without testing its change.
    let patient = "docker swarm update --dispatcher-heartbeat 20s";
    test.lab.host("m1")?.sh(patient).await?;
    deploy(test, "", &format!("{WORKS} || exit 1; {SERVE}"), 2).await?;
    let path = with_limit(test, 900)?;
    insist(test, &["apply", "-c", &path, TIMEOUT]).await?;

    let path = test.save(&test.lab.config().undrained())?;
    cure(test, &["apply", "-c", &path]).await
}

async fn gather_with_drain(test: &mut TestContext) -> Result<()> {
    deploy(test, "", &format!("{WORKS} || exit 1; {SERVE}"), 2).await?;
    let path = test.save(&test.lab.config())?;
    let roll = ["roll", "-c", &path, "--yes", "--only=worker", "--sudo"];
    insist(
        test,
        &[&roll[..], &[TIMEOUT, "--", "touch", "/srv/broken"]].concat(),
    )
    .await?;

    cure(
        test,
        &[&roll[..], &["--", "rm", "-f", "/srv/broken"]].concat(),
    )
    .await
}

/// Replaces the service, and waits until `ready` of its two replicas are.
async fn deploy(test: &TestContext, flags: &str, script: &str, ready: usize) -> Result<()> {
    let manager = test.lab.host("m1")?;
    let create = format!(
        "docker service rm web; docker service create --detach --name web --replicas 2 --restart-delay 1s \
         --constraint node.role==worker --mount type=bind,src=/srv,dst=/srv,ro {flags} mirantis/busybox:1 sh -c '{script}'"
    );
    manager.sh(&create).await?;
    wait_for(
        manager,
        &format!("sleep 1; docker service ls | grep ' web .* {ready}/2'"),
    )
    .await
}

/// Runs a breaking command, each other command that it prints, and the first one again.
async fn insist(test: &mut TestContext, words: &[&str]) -> Result<()> {
    let mut text = attempt(test, words).await?;
    let printed = text.lines().filter_map(|line| {
        line.trim()
            .trim_start_matches("next: ")
            .strip_prefix("launchpad ")
    });
    let printed = printed.filter(|line| line.starts_with("roll ") || line.starts_with("apply "));
    for line in BTreeSet::from_iter(printed) {
        test.say(format!("pasting `{line}`"));
        // It may succeed, for example if it only returns a node to service.
        spare_second_worker(test, &Vec::from_iter(line.split(' '))).await?;
    }
    text += &attempt(test, words).await?;
    ensure!(
        text.contains("workload-down"),
        "the service did not stop the runs:\n{text}"
    );
    Ok(())
}

/// Runs a command that must fail, and returns its output.
async fn attempt(test: &mut TestContext, words: &[&str]) -> Result<String> {
    let (status, text) = spare_second_worker(test, words).await?;
    ensure!(status == 1, "{words:?} has exited with {status}:\n{text}");
    Ok(text)
}

/// Runs a command that must leave a worker unchanged, and with a ready replica. Returns its status and output.
async fn spare_second_worker(test: &mut TestContext, words: &[&str]) -> Result<(i32, String)> {
    let run = test.launchpad()?.run(words).await?;
    test.say(format!(
        "`{}` has exited with {} after {} s",
        words[0],
        run.code,
        run.took.as_secs()
    ));
    test.moment("run-failed").await?;
    let text = run.text();
    let worker = intact_workers(test)
        .await?
        .pop()
        .with_context(|| format!("{words:?} has broken the second worker:\n{text}"))?;
    // After a drain that was undone, the replicas have yet to return.
    let returns = format!("for _ in $(seq 15); do [ $({READY}) = 0 ] || exit 0; done; exit 1");
    worker
        .sh(&returns)
        .await
        .with_context(|| format!("no replica is ready after {words:?}:\n{text}"))?;
    Ok((run.code, text))
}

/// Returns the workers on which a new container works. Either of them may go first in a run.
async fn intact_workers(test: &TestContext) -> Result<Vec<&Host>> {
    let probe = format!(
        "docker run --rm --network none --volume /srv:/srv mirantis/busybox:1 sh -c '{WORKS}; echo $?'"
    );
    let mut intact = Vec::new();
    for name in ["w1", "w2"] {
        let worker = test.lab.host(name)?;
        if worker.sh(&probe).await?.text() == "0" {
            intact.push(worker);
        }
    }
    Ok(intact)
}

async fn cure(test: &mut TestContext, words: &[&str]) -> Result<()> {
    test.launchpad()?
        .run(words)
        .await?
        .expect(0)
        .context("the cure")?;
    ensure!(
        intact_workers(test).await?.len() == 2,
        "a worker is still broken"
    );
    let mut ready = 0;
    for name in ["w1", "w2"] {
        ready += test
            .lab
            .host(name)?
            .sh(READY)
            .await?
            .text()
            .parse::<usize>()?;
    }
    ensure!(ready == 2, "{ready} replicas are ready after the cure");
    Ok(())
}
