//! Workloads that do not simply return after a downtime, and the comparison of the containers on
//! the hosts before and after a run.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};

use super::clients::PERL;
use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::lab::Host;

/// A server that exits with 0 on SIGTERM, as many do. With `BROKEN`, it fails at once.
const SERVER: &str =
    "mirantis/ucp-agent:3.8.8 -e 'die if $ENV{BROKEN}; $SIG{TERM} = sub { exit }; sleep'";

/// The name of each service, its constraint, and its other flags.
const SERVICES: &[(&str, &str, &str)] = &[
    (
        "fragile",
        WORKERS,
        "--replicas 2 --restart-condition on-failure",
    ),
    (
        "agent",
        "node.platform.os==linux",
        "--mode global --restart-condition on-failure",
    ),
    (
        "keeper",
        "node.role==manager",
        "--restart-condition on-failure",
    ),
    (
        "once",
        "node.hostname!=w3",
        "--replicas 2 --restart-max-attempts 1 --constraint node.role==worker",
    ),
    (NEVER, "node.hostname==w3", "--restart-condition none"),
    ("spread", WORKERS, "--replicas 3 --replicas-max-per-node 1"),
    ("lone", "node.labels.zone==a", "--mode global"),
    (
        "ledger",
        WORKERS,
        "--mount type=volume,src=ledger,dst=/data",
    ),
    (
        "paused",
        "node.hostname==w1",
        "--replicas 2 --restart-delay 20s --update-delay 30s",
    ),
    ("crashing", WORKERS, "--env BROKEN=1 --restart-delay 1m"),
];

const WORKERS: &str = "node.role==worker";

/// The only service that a successful run may leave down.
const NEVER: &str = "never";

/// The containers of w1, and their flags.
const CONTAINERS: &[(&str, &str)] = &[
    ("plain", "--restart unless-stopped"),
    ("attached", "--restart always --network mesh"),
];

/// Succeeds once no task is starting. A run that fails does not wait for such tasks.
const NO_TASK_STARTS: &str = "sleep 1; ! docker service ps --format '{{.Name}} {{.DesiredState}} {{.CurrentState}}' \
    $(docker service ls --quiet) | grep -Ev '^(crashing|paused|ucp-)| Shutdown | Running Running '";

/// Exceeds the startup time of the slow service. The broken update runs into this timeout.
const TIMEOUT: &str = "--drain-timeout=90s";

/// Replaces the workloads, and waits until they run.
pub(super) async fn create(test: &TestContext) -> Result<()> {
    let (manager, worker) = (test.lab.host("m1")?, test.lab.host("w1")?);
    let network =
        "docker network inspect mesh || docker network create --driver overlay --attachable mesh";
    manager.sh(network).await?;
    manager.update_node("w2", "--label-add zone=a").await?;
    for (name, constraint, flags) in SERVICES {
        create_service(manager, name, &format!("--constraint {constraint} {flags}")).await?;
    }
    for (name, flags) in CONTAINERS {
        let run = format!(
            "docker rm --force {name}; docker run --detach --name {name} {flags} {PERL} {SERVER}"
        );
        worker.sh(&run).await?;
    }
    let all_run = r"sleep 1; ! docker service ls --format '{{.Name}} {{.Replicas}}' | grep -Ev '^(crashing|ucp-)| ([1-9])/\2'";
    wait_for(manager, all_run).await?;
    manager
        .sh("docker service update --detach --env-add BROKEN=1 paused")
        .await?;
    let is_paused =
        "sleep 1; docker service inspect --format '{{.UpdateStatus.State}}' paused | grep paused";
    wait_for(manager, is_paused).await
}

async fn create_service(manager: &Host, name: &str, flags: &str) -> Result<()> {
    let create = format!(
        "docker service rm {name}; docker service create --detach --name {name} {flags} {PERL} {SERVER}"
    );
    manager.sh(&create).await.map(drop)
}

/// Checks that a running job is named in the plan, and in the hint of the drain that it blocks.
pub(super) async fn check_job(test: &mut TestContext, path: &str) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    create_service(
        &manager,
        "batch",
        "--mode replicated-job --constraint node.hostname==w1",
    )
    .await?;
    wait_for(&manager, "sleep 1; docker service ps batch | grep Running").await?;

    let only = only(test, &["w1"])?;
    let roll = [
        "roll",
        "--yes",
        "--reboot",
        &only,
        "--drain-timeout=8s",
        "-c",
        path,
    ];
    let text = test.launchpad()?.run(&roll).await?.expect(1)?.text();

    check_says(test, &text, &["batch [running-job]", "wait until the job"]);
    manager.sh("docker service rm batch").await.map(drop)
}

/// Checks that the plan of a roll names each risk.
pub(super) async fn check_plan(test: &mut TestContext, roll: &[&str]) -> Result<()> {
    let words = [roll, &["--dry-run"]].concat();
    let text = test.launchpad()?.run(&words).await?.expect(3)?.text();
    let risks = [
        "never [will-not-return]",
        "once [may-not-return]",
        "paused [paused-update]",
        "ledger",
        "lone",
    ];
    check_says(test, &text, &risks);
    test.check(!text.contains(" web"), || {
        format!("the plan names `web`, which can stay up:\n{text}")
    });
    Ok(())
}

fn check_says(test: &mut TestContext, text: &str, parts: &[&str]) {
    let unwrapped = Vec::from_iter(text.split_whitespace()).join(" ");
    for part in parts {
        test.check(unwrapped.contains(part), || {
            format!("`{part}` is missing:\n{text}")
        });
    }
}

/// Runs a command until it has restarted the engines of these hosts. After each run, a workload is
/// back, was announced as lost, or has stopped the run. The commands in the hints must restore it.
pub(super) async fn change(test: &mut TestContext, command: &[&str], hosts: &[&str]) -> Result<()> {
    let mut left = hosts.to_vec();
    while !left.is_empty() {
        let (before, earlier) = (running(test).await?, engine_starts(test).await?);
        let only = only(test, &left)?;
        let words = [command, &[TIMEOUT, "--concurrency=1", &only]].concat();
        let run = test.launchpad()?.run(&words).await?;
        test.moment("hosts-changed").await?;
        if run.code != 0 {
            wait_for(test.lab.host("m1")?, NO_TASK_STARTS).await?;
        }

        let (text, lost) = (run.text(), missing(test, &before).await?);
        let restarted = &engine_starts(test).await? - &earlier;
        let (_, last) = restarted
            .last()
            .with_context(|| format!("no host was changed:\n{text}"))?;
        test.say(format!("status {} after {last}; down: {lost:?}", run.code));
        let must_stop = lost.iter().any(|name| name != NEVER);
        test.check(run.code == i32::from(must_stop), || {
            format!("status {} with {lost:?} down:\n{text}", run.code)
        });
        for name in &lost {
            let is_named = text.contains(&format!("`{name}`"));
            ensure!(
                is_named,
                "`{name}` is down, and the run does not say so:\n{text}"
            );
            if name == NEVER {
                check_says(test, &text, &["never [will-not-return]"]);
            } else {
                check_lost_only_on(test, name, last).await?;
            }
        }
        check_status_names(test, command, &lost).await?;
        paste_cures(test, &text).await?;
        let lost = missing(test, &before).await?;
        ensure!(
            lost.is_empty(),
            "the cures did not bring back {lost:?}:\n{text}"
        );
        left.retain(|name| restarted.iter().all(|(_, host)| host != name));
    }
    Ok(())
}

/// Returns the flag that selects these hosts. The configuration knows them by their addresses.
fn only(test: &TestContext, names: &[&str]) -> Result<String> {
    let addresses = names
        .iter()
        .map(|name| Ok(test.lab.host(name)?.ip.to_string()));
    Ok(format!(
        "--only={}",
        addresses.collect::<Result<Vec<_>>>()?.join(",")
    ))
}

/// Checks that the run has stopped after the first host on which a service lost a task for good.
async fn check_lost_only_on(test: &mut TestContext, service: &str, last: &str) -> Result<()> {
    // The first row of each slot is its newest task. That has no node during a part of its restart delay.
    let list = format!(
        "docker service ps {service} --format '{{{{.Name}}}},{{{{.Node}}}},{{{{.CurrentState}}}}' | \
         awk -F, '$2 != \"\" && !seen[$1]++ && $3 !~ /^Running/ {{ print $2 }}' | sort -u"
    );
    let nodes = test.lab.host("m1")?.sh(&list).await?;
    test.check_equal(
        &format!("the hosts that lost `{service}`"),
        nodes.text(),
        last,
    );
    Ok(())
}

/// Checks that `status` warns of the services that are `lost`. `command` names the configuration.
async fn check_status_names(
    test: &mut TestContext,
    command: &[&str],
    lost: &[String],
) -> Result<()> {
    if lost.is_empty() {
        return Ok(());
    }
    let mut words = vec!["status", "--json", "--timeout=90s"];
    words.extend(command.iter().skip_while(|word| **word != "-c").take(2));
    let text = test.launchpad()?.run(&words).await?.text();
    for name in lost {
        check_says(test, &text, &[&format!("{name} (")]);
    }
    Ok(())
}

/// Runs the commands that the output offers for single services. They wait for the new tasks.
async fn paste_cures(test: &TestContext, text: &str) -> Result<()> {
    let is_cure = |part: &&str| part.starts_with("docker service ") && !part.contains("NAME");
    for cure in BTreeSet::from_iter(text.split('`').filter(is_cure)) {
        test.lab.host("m1")?.sh(cure).await?;
    }
    Ok(())
}

/// Returns the workloads that have fewer containers than `before`.
async fn missing(test: &TestContext, before: &BTreeMap<String, usize>) -> Result<Vec<String>> {
    let now = running(test).await?;
    let fewer = before
        .iter()
        .filter(|(name, count)| now.get(*name) < Some(count));
    Ok(fewer.map(|(name, _)| name.clone()).collect())
}

/// Counts the containers of each workload on all hosts, except those that are about to crash, and
/// that of the removed job, which the swarm leaves running.
async fn running(test: &TestContext) -> Result<BTreeMap<String, usize>> {
    let list = "docker inspect --format '{{.Name}} {{.Config.Env}}' $(docker ps --quiet) | \
                grep -Ev '^/(ucp-|k8s_|batch)|BROKEN' | tr './' '  ' | awk '{ print $1 }'";
    let mut counts = BTreeMap::new();
    for host in &test.lab.hosts {
        for name in host.sh(list).await?.text().lines() {
            *counts.entry(name.to_owned()).or_default() += 1;
        }
    }
    Ok(counts)
}

/// Returns when the engine of each host was started, with the name of the host.
async fn engine_starts(test: &TestContext) -> Result<BTreeSet<(u64, String)>> {
    let mut starts = BTreeSet::new();
    for host in &test.lab.hosts {
        let time = host
            .sh("stat -c %Y /run/docker.pid")
            .await?
            .text()
            .parse()?;
        starts.insert((time, host.name.to_string()));
    }
    Ok(starts)
}
