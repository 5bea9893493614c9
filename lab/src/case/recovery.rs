//! Disasters: two of three managers are destroyed, and later all of them.

use anyhow::{Context, Result};

use super::interrupted::wait_for;
use super::{Scene, converged};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Flavour, Host, Name};
use crate::talk::seconds;

/// Creates a config, a secret, and a service that uses both. The registry of the lab has only images of MKE.
const PLANT: &str = "set -e
    echo alive | docker config create canary -
    echo hidden | docker secret create canary -
    docker service create --detach --name canary --config canary --secret canary \
        --constraint node.role==worker --env UCP_IMAGE=mirantis/ucp-agent:3.8.8 \
        mirantis/ucp-agent:3.8.8 proxy";

/// Prints the ids of the swarm and of the planted objects.
const IDS: &str = "docker info --format '{{.Swarm.Cluster.ID}}'
    for kind in config secret service; do docker $kind inspect --format '{{.ID}}' canary || true; done";

const RUNS: &str =
    "sleep 1; docker service ls --format '{{.Name}} {{.Replicas}}' | grep -qx 'canary 1/1'";

/// Runs the test case.
pub(crate) async fn run(scene: &mut Scene) -> Result<()> {
    scene.install().await?;
    let survivor = scene.lab.host("m1")?.clone();
    survivor.sh(PLANT).await?;
    wait_for(&survivor, RUNS).await?;
    let planted = survivor.sh(IDS).await?.stdout;

    // The configuration still has the lost managers.
    let config = scene.save(&scene.lab.config())?;
    let mut lost = Vec::new();
    for name in ["m2", "m3"] {
        let host = scene.lab.host(name)?.clone();
        scene.lab.lose(&host).await?;
        lost.push(host.ip.to_string());
    }
    let lost = lost.join(",");
    wait_for(&survivor, "! docker node ls").await?;
    launchpad(scene, &["recover", "--lost", &lost, "--yes", "-c", &config]).await?;
    let states = survivor.sh("docker node ls --format '{{.Status}}'").await?;
    let what = "the states of the survivor and the worker";
    scene.check_equal(what, states.stdout.trim(), "Ready\nReady");
    add_hosts(scene, &["m4", "m5"]).await?;
    let config = scene.save(&scene.lab.config())?;
    launchpad(scene, &["apply", "-c", &config]).await?;
    scene.moment("after-recover").await?;
    check(scene, &planted, "after recover").await?;

    let backup = launchpad(scene, &["backup", "--swarm", "--yes", "-c", &config]).await?;
    let backup = backup.lines().find(|line| line.starts_with('/'));
    let backup = backup.context("`backup` has printed no path")?;
    for host in Vec::from_iter(scene.lab.managers().into_iter().cloned()) {
        scene.lab.lose(&host).await?;
    }
    scene.lab.forget_host_keys()?;
    // Any of the followers may have been backed up.
    add_hosts(scene, &["m1", "m4", "m5"]).await?;
    let config = scene.save(&scene.lab.config())?;
    let restore = ["restore", backup, "--swarm", "--yes", "-c", &config];
    launchpad(scene, &restore).await?;
    check(scene, &planted, "after restore").await
}

/// Runs a command that must succeed, and returns its output.
async fn launchpad(scene: &Scene, words: &[&str]) -> Result<String> {
    let run = scene.launchpad()?.run(words).await?;
    let run = run.expect(0).with_context(|| words[0].to_owned())?;
    scene.say(format!("{} took {}", words[0], seconds(run.took)));
    Ok(run.text())
}

async fn add_hosts(scene: &mut Scene, names: &[&str]) -> Result<()> {
    let names = names.iter().map(|name| name.parse());
    let names = names.collect::<Result<Vec<Name>>>()?;
    scene.lab.add_hosts(&names, Flavour::Bare).await
}

/// Checks that the cluster is healthy, that every manager has the planted objects, and that the service runs.
async fn check(scene: &mut Scene, planted: &str, when: &str) -> Result<()> {
    converged::check(scene, MKE_VERSIONS[0]).await?;
    let managers: Vec<Host> = scene.lab.managers().into_iter().cloned().collect();
    for host in &managers {
        let what = format!("{when}, the swarm and its objects on {}", host.name);
        scene.check_equal(&what, host.sh(IDS).await?.stdout.as_str(), planted);
    }
    wait_for(&managers[0], RUNS).await
}
