//! Maintenance of hosts that run workloads, among them a service that is slow to become healthy.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::clients::{self, Clients};
use super::{check_upgraded, with_new_engines, workloads};
use crate::case::{Scene, again};
use crate::lab::{Config, cluster};
use crate::talk::seconds;

const ROLL: &[&str] = &["roll", "--yes", "--reboot", "--only", "worker"];

/// Reboots three workers, and then the manager.
pub(crate) async fn reboot(scene: &mut Scene) -> Result<()> {
    let path = scene.save(&scene.lab.config())?;
    workloads::check_job(scene, &path).await?;
    workloads::create(scene).await?;
    clients::serve_slowly(scene, clients::HOST_PORT).await?;
    let roll = ["roll", "--yes", "--reboot", "-c", &path];
    workloads::check_plan(scene, &roll).await?;

    change_workers(scene, &roll, "the reboots").await?;
    workloads::change(scene, &roll, &["m1"]).await
}

/// Changes a setting of the workers without a drain, and then with one.
pub(crate) async fn settings(scene: &mut Scene) -> Result<()> {
    clients::serve_slowly(scene, clients::HOST_PORT).await?;
    for (drain, level) in [("upgrades", "warn"), ("always", "error")] {
        workloads::create(scene).await?;
        let config = scene
            .lab
            .config()
            .with("/spec/update", json!({ "drain": drain }));
        let path = scene.save(&on_workers(scene, config, &json!({ "log-level": level })))?;
        change_workers(scene, &["apply", "-c", &path], &format!("`drain: {drain}`")).await?;
    }
    Ok(())
}

/// Changes three workers, while one of them must always answer.
async fn change_workers(scene: &mut Scene, command: &[&str], what: &str) -> Result<()> {
    let clients = Clients::start(scene, scene.lab.managers()[0]).await?;
    scene.moment("clients-started").await?;
    let changed = workloads::change(scene, command, &["w1", "w2", "w3"]).await;
    clients.check(scene, 2, what).await?;
    changed.with_context(|| what.to_owned())
}

fn on_workers(scene: &Scene, config: Config, settings: &Value) -> Config {
    let workers = scene.lab.hosts.iter().filter(|one| !one.name.is_manager());
    workers.fold(config, |config, host| {
        config.with_host(host, "mcrConfig", settings.clone())
    })
}

/// Upgrades the engines, changes a setting, reboots two workers, and exchanges two roles.
pub(crate) async fn changes(scene: &mut Scene) -> Result<()> {
    scene.install().await?;
    clients::serve_slowly(scene, clients::SHARING).await?;
    let config = with_new_engines(scene).with("/spec/update", json!({ "drain": "always" }));
    keep_a_replica(scene, &config, &["apply"], "the upgrade").await?;
    check_upgraded(scene).await?;

    let config = on_workers(scene, config, &json!({ "debug": true }));
    keep_a_replica(scene, &config, &["apply"], "the new setting").await?;

    announce_on_two_workers(scene, &config).await?;
    // Health checks create temporary files, which would look like changes by the last `apply`.
    scene.lab.managers()[0].sh("docker service rm web").await?;
    exchange_roles(scene, config).await
}

/// Runs a command, during which one worker must always answer, and after which two must.
async fn keep_a_replica(
    scene: &mut Scene,
    config: &Config,
    command: &[&str],
    what: &str,
) -> Result<()> {
    let path = scene.save(config)?;
    let manager = scene.lab.managers()[0].clone();
    let workers = scene.lab.hosts.len() - scene.lab.managers().len();

    let clients = Clients::start(scene, &manager).await?;
    scene.moment("clients-started").await?;
    let words = [command, &["-c", &path]].concat();
    let run = scene.launchpad()?.run(&words).await;
    clients.check(scene, workers - 1, what).await?;
    let run = run?.expect(0).with_context(|| what.to_owned())?;

    scene.say(format!("{what} took {}", seconds(run.took)));
    let list = "docker service ls --filter name=web --format '{{.Replicas}}'";
    let replicas = manager.sh(list).await?;
    scene.check_equal(&format!("replicas after {what}"), replicas.text(), "2/2");
    scene.check(!announces_outage(&run.text()), || {
        format!("the plan of {what} announces an outage:\n{}", run.text())
    });
    Ok(())
}

/// Restricts the service to two workers. Both replicas would end up on one, so the plan must announce an outage.
async fn announce_on_two_workers(scene: &mut Scene, config: &Config) -> Result<()> {
    let manager = scene.lab.managers()[0].clone();
    let exclude = "docker service update --quiet --constraint-add node.hostname!=w3 web";
    manager.sh(exclude).await?;
    let path = scene.save(config)?;

    let words = [ROLL, &["--dry-run", "-c", &path]].concat();
    let text = scene.launchpad()?.run(&words).await?.expect(3)?.text();

    scene.check(announces_outage(&text), || {
        format!("the plan does not announce the outage on two workers:\n{text}")
    });
    Ok(())
}

/// Returns whether a plan lists the service in an outage. Its lines are wrapped.
fn announces_outage(output: &str) -> bool {
    output.split_whitespace().any(|word| word == "web.")
}

async fn exchange_roles(scene: &mut Scene, config: Config) -> Result<()> {
    let config = config
        .with_host(scene.lab.host("m3")?, "role", json!("worker"))
        .with_host(scene.lab.host("w3")?, "role", json!("manager"));
    let path = scene.save(&config)?;

    let words = ["apply", "--change-roles", "-c", &path];
    let run = scene.launchpad()?.run(&words).await?;
    run.expect(0).context("the exchange of roles")?;

    let mut nodes = cluster::nodes(scene.lab.managers()[0]).await?;
    nodes.retain(|node| node.role == "manager");
    let managers = Vec::from_iter(nodes.iter().map(|node| node.hostname.as_str()));
    scene.check_equal("the managers", managers, vec!["m1", "m2", "w3"]);
    again::check(scene, &path).await
}
