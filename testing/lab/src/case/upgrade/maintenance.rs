//! Maintenance of hosts that run workloads, among them a service that is slow to become healthy.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::clients::{self, Clients};
use super::{check_upgraded, with_new_engines, workloads};
use crate::case::{TestContext, again};
use crate::lab::{Config, cluster};
use crate::progress::seconds;

const ROLL: &[&str] = &["roll", "--yes", "--reboot", "--only", "worker"];

/// Reboots three workers, and then the manager.
pub(crate) async fn reboot(test: &mut TestContext) -> Result<()> {
    let path = test.save(&test.lab.config())?;
    workloads::check_job(test, &path).await?;
    workloads::create(test).await?;
    clients::serve_slowly(test, clients::HOST_PORT).await?;
    let roll = ["roll", "--yes", "--reboot", "-c", &path];
    workloads::check_plan(test, &roll).await?;

    change_workers(test, &roll, "the reboots").await?;
    workloads::change(test, &roll, &["m1"]).await
}

/// Changes a setting of the workers without a drain, and then with one.
pub(crate) async fn settings(test: &mut TestContext) -> Result<()> {
    clients::serve_slowly(test, clients::HOST_PORT).await?;
    for (drain, level) in [("upgrades", "warn"), ("always", "error")] {
        workloads::create(test).await?;
        let config = test
            .lab
            .config()
            .with("/spec/update", json!({ "drain": drain }));
        let path = test.save(&on_workers(test, config, &json!({ "log-level": level })))?;
        change_workers(test, &["apply", "-c", &path], &format!("`drain: {drain}`")).await?;
    }
    Ok(())
}

/// Changes three workers, while one of them must always answer.
async fn change_workers(test: &mut TestContext, command: &[&str], what: &str) -> Result<()> {
    let clients = Clients::start(test, test.lab.managers()[0]).await?;
    test.moment("clients-started").await?;
    let changed = workloads::change(test, command, &["w1", "w2", "w3"]).await;
    clients.check(test, 2, what).await?;
    changed.with_context(|| what.to_owned())
}

pub(super) fn on_workers(test: &TestContext, config: Config, settings: &Value) -> Config {
    let workers = test.lab.hosts.iter().filter(|one| !one.name.is_manager());
    workers.fold(config, |config, host| {
        config.with_host(host, "mcrConfig", settings.clone())
    })
}

/// Upgrades the engines, changes a setting, reboots two workers, and exchanges two roles.
pub(crate) async fn changes(test: &mut TestContext) -> Result<()> {
    test.install().await?;
    clients::serve_slowly(test, clients::SHARING).await?;
    let config = with_new_engines(test);
    keep_a_replica(test, &config, &["apply"], "the upgrade").await?;
    check_upgraded(test).await?;

    let config = on_workers(test, config, &json!({ "debug": true }));
    keep_a_replica(test, &config, &["apply"], "the new setting").await?;

    // On two workers, both replicas end up on one of them.
    let exclude = "docker service update --quiet --constraint-add node.hostname!=w3 web";
    test.lab.managers()[0].sh(exclude).await?;
    keep_a_replica(test, &config, ROLL, "the reboots with two workers").await?;

    // Health checks create temporary files, which would look like changes by the last `apply`.
    test.lab.managers()[0].sh("docker service rm web").await?;
    exchange_roles(test, config).await
}

/// Runs a command, during which one worker must always answer, and after which two must.
async fn keep_a_replica(
    test: &mut TestContext,
    config: &Config,
    command: &[&str],
    what: &str,
) -> Result<()> {
    let path = test.save(config)?;
    let manager = test.lab.managers()[0].clone();
    let workers = test.lab.hosts.len() - test.lab.managers().len();

    let clients = Clients::start(test, &manager).await?;
    test.moment("clients-started").await?;
    let words = [command, &["-c", &path]].concat();
    let run = test.launchpad()?.run(&words).await;
    clients.check(test, workers - 1, what).await?;
    let run = run?.expect(0).with_context(|| what.to_owned())?;

    test.say(format!("{what} took {}", seconds(run.took)));
    let list = "docker service ls --filter name=web --format '{{.Replicas}}'";
    let replicas = manager.sh(list).await?;
    test.check_equal(&format!("replicas after {what}"), replicas.text(), "2/2");
    test.check(!announces_outage(&run.text()), || {
        format!("the plan of {what} announces an outage:\n{}", run.text())
    });
    Ok(())
}

/// Returns whether a plan lists the service in an outage. Its lines are wrapped.
fn announces_outage(output: &str) -> bool {
    output.split_whitespace().any(|word| word == "web.")
}

async fn exchange_roles(test: &mut TestContext, config: Config) -> Result<()> {
    let config = config
        .with_host(test.lab.host("m3")?, "role", json!("worker"))
        .with_host(test.lab.host("w3")?, "role", json!("manager"));
    let path = test.save(&config)?;

    let words = ["apply", "--change-roles", "-c", &path];
    let run = test.launchpad()?.run(&words).await?;
    run.expect(0).context("the exchange of roles")?;

    let mut nodes = cluster::nodes(test.lab.managers()[0]).await?;
    nodes.retain(|node| node.role == "manager");
    let managers = Vec::from_iter(nodes.iter().map(|node| node.hostname.as_str()));
    test.check_equal("the managers", managers, vec!["m1", "m2", "w3"]);
    again::check(test, &path).await
}
