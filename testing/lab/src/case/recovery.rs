//! Disasters: two of three managers are destroyed, and later all of them.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::interrupted::wait_for;
use super::{TestContext, converged};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, Flavour, Host, Name};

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

/// Prints the settings of the swarm that [`configure`] changes.
const SETTINGS: &str = "docker info --format '{{with .Swarm.Cluster}}{{.DefaultAddrPool}} {{.SubnetSize}} \
    {{.DataPathPort}} {{.Spec.CAConfig.NodeCertExpiry}}{{end}}'";

/// The engine's record of the addresses of its node.
const NODE_STATE: &str = "/var/lib/docker/swarm/docker-state.json";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = configure(test)?;
    test.expect(&config, &["apply"], 0).await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    let survivor = test.lab.host("m1")?.clone();
    survivor.sh(PLANT).await?;
    wait_for(&survivor, RUNS).await?;
    let planted = survivor.sh(IDS).await?.stdout;

    // The configuration still has the lost managers.
    let mut lost = Vec::new();
    for name in ["m2", "m3"] {
        let host = test.lab.host(name)?.clone();
        test.lab.lose(&host).await?;
        lost.push(host.ip.to_string());
    }
    let lost = lost.join(",");
    wait_for(&survivor, "! docker node ls").await?;
    test.expect(&config, &["recover", "--lost", &lost, "--yes"], 0)
        .await?;
    let states = survivor.sh("docker node ls --format '{{.Status}}'").await?;
    let what = "the states of the survivor and the worker";
    test.check_equal(what, states.stdout.trim(), "Ready\nReady");
    add_hosts(test, &["m4", "m5"]).await?;
    let config = configure(test)?;
    test.expect(&config, &["apply"], 0).await?;
    test.moment("after-recover").await?;
    check(test, &planted, "after recover").await?;

    // Any follower may be backed up, and launchpad joins nodes with the default addresses.
    for name in ["m4", "m5"] {
        let host = test.lab.host(name)?;
        let ip = host.ip;
        let edit = format!(r#"s/0.0.0.0:/{ip}:/; s/"DataPathAddr":""/"DataPathAddr":"{ip}"/"#);
        host.sh(&format!("sed -i '{edit}' {NODE_STATE}")).await?;
    }
    let backup = test
        .expect(&config, &["backup", "--swarm", "--yes"], 0)
        .await?;
    let backup = backup.lines().find(|line| line.starts_with('/'));
    let backup = backup.context("`backup` has printed no path")?;
    for host in Vec::from_iter(test.lab.managers().into_iter().cloned()) {
        test.lab.lose(&host).await?;
    }
    test.lab.forget_host_keys()?;
    // Any of the followers may have been backed up.
    add_hosts(test, &["m1", "m4", "m5"]).await?;
    let config = configure(test)?;
    let restore = ["restore", backup, "--swarm", "--yes"];
    test.expect(&config, &restore, 0).await?;
    check(test, &planted, "after restore").await
}

/// Returns a configuration in which the swarm and the node of `m1` have non-default settings.
fn configure(test: &TestContext) -> Result<Config> {
    let ip = test.lab.host("m1")?.ip;
    let flags = json!([
        "--default-addr-pool=10.200.0.0/16",
        "--default-addr-pool-mask-length=25",
        "--data-path-port=4790",
        "--cert-expiry=1000h",
        format!("--data-path-addr={ip}"),
        format!("--listen-addr={ip}:2377"),
    ]);
    let config = test.lab.config();
    Ok(config.with("/spec/mcr/swarmInstallFlags", flags))
}

async fn add_hosts(test: &mut TestContext, names: &[&str]) -> Result<()> {
    let names = names.iter().map(|name| name.parse());
    let names = names.collect::<Result<Vec<Name>>>()?;
    test.lab.add_hosts(&names, Flavour::Bare).await
}

/// Checks that the cluster is healthy, that every manager has the planted objects and the settings,
/// and that the service runs.
async fn check(test: &mut TestContext, planted: &str, when: &str) -> Result<()> {
    converged::check(test, MKE_VERSIONS[0]).await?;
    let managers: Vec<Host> = test.lab.managers().into_iter().cloned().collect();
    let mut with_addresses = 0;
    for host in &managers {
        let what = format!("{when}, the swarm and its objects on {}", host.name);
        test.check_equal(&what, host.sh(IDS).await?.stdout.as_str(), planted);
        let what = format!("{when}, the settings of the swarm on {}", host.name);
        let wanted = "[10.200.0.0/16] 25 4790 1000h0m0s";
        test.check_equal(&what, host.sh(SETTINGS).await?.text(), wanted);
        with_addresses += usize::from(has_own_addresses(host).await?);
    }
    // The other managers have joined since.
    let what = format!("{when}, the managers that have kept their addresses");
    test.check_equal(&what, with_addresses, 1);
    wait_for(&managers[0], RUNS).await
}

/// Returns whether a node has the address of its host as its listen, advertise and data path address.
async fn has_own_addresses(host: &Host) -> Result<bool> {
    let state = host.sh(&format!("cat {NODE_STATE}")).await?;
    let state: Value = serde_json::from_str(state.text())?;
    let with_port = format!("{}:2377", host.ip);
    Ok(state["ListenAddr"] == with_port
        && state["AdvertiseAddr"] == with_port
        && state["DataPathAddr"] == host.ip.to_string())
}
