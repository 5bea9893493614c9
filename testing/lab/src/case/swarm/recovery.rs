//! Disasters of a plain swarm: all managers are replaced by bare hosts with a newer release, and then two are lost.

use std::time::Instant;

use anyhow::{Context, Result};
use serde_json::json;

use super::stack;
use crate::case::interrupted::wait_for;
use crate::case::{TestContext, converged};
use crate::lab::{Config, Flavour, Name};

/// Creates a service on `m1` that answers with a secret, a config, and a file of its volume.
const PLANT: &str = "set -e
    echo secret | docker secret create token -
    echo config | docker config create settings -
    docker network create --driver overlay inner
    docker service create --detach --name data --constraint node.hostname==m1 --network inner \
        --secret token --config settings --mount source=data,target=/data --stop-signal SIGKILL \
        --endpoint-mode dnsrr --publish mode=host,target=8080,published=8080 \
        mirantis/busybox:1 nc -ll -p 8080 -e cat /run/secrets/token /settings /data/file";

/// Puts the data of the volume in its place. The manual promises that this works before there is an engine.
const FILL: &str = "mkdir -p /var/lib/docker/volumes/data/_data && echo volume >/var/lib/docker/volumes/data/_data/file";

/// The first two bytes of the swarm's address pool.
const POOL: &str = "10.200.";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    test.start_hosts(&["m1", "m2", "m3", "w1"], Flavour::Debian12)
        .await?;
    test.expect(&config(test), &["apply"], 0).await?;
    test.lab.host("m1")?.sh(&format!("{FILL}\n{PLANT}")).await?;
    check(test, "before-the-backup").await?;
    let backup = test.expect(&config(test), &["backup", "--yes"], 0).await?;
    let backup = backup.lines().find(|line| line.starts_with('/'));
    let backup = backup.context("`backup` has printed no path")?;

    lose(test, &["m1", "m2", "m3"]).await?;
    test.lab.forget_host_keys()?;
    add(test, &["m1", "m2", "m3"]).await?;
    test.lab.host("m1")?.sh(FILL).await?;
    test.expect(&config(test), &["restore", backup, "--yes"], 0)
        .await?;
    test.moment("after-restore").await?;
    check(test, "after-the-restore").await?;

    let with_lost = config(test);
    let lost = lose(test, &["m2", "m3"]).await?;
    wait_for(test.lab.host("m1")?, "! docker node ls").await?;
    test.expect(&with_lost, &["recover", "--lost", &lost, "--yes"], 0)
        .await?;
    add(test, &["m4", "m5"]).await?;
    test.expect(&config(test), &["apply"], 0).await?;
    check(test, "after-the-recovery").await
}

fn config(test: &TestContext) -> Config {
    let flags = json!([format!("--default-addr-pool={POOL}0.0/16")]);
    test.lab
        .swarm_config()
        .with("/spec/mcr/swarmInstallFlags", flags)
}

/// Destroys hosts, and returns their addresses as the value of `--lost`.
async fn lose(test: &mut TestContext, names: &[&str]) -> Result<String> {
    let mut addresses = Vec::new();
    for name in names {
        let host = test.lab.host(name)?.clone();
        test.lab.lose(&host).await?;
        addresses.push(host.ip.to_string());
    }
    Ok(addresses.join(","))
}

async fn add(test: &mut TestContext, names: &[&str]) -> Result<()> {
    let names = names.iter().map(|name| name.parse());
    let names = names.collect::<Result<Vec<Name>>>()?;
    test.lab.add_hosts(&names, Flavour::Debian13).await
}

/// Checks the nodes and the service, and that a new overlay network called `when` is in the pool.
async fn check(test: &mut TestContext, when: &str) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    let hosts = test.lab.hosts.clone();
    converged::check_members(test, &hosts, "", &manager).await?;
    let wanted = "secret config volume";
    let answer = stack::wait_answer(&manager, wanted, Instant::now()).await;
    test.check_equal(
        &format!("{when}, the answer of the service"),
        answer.as_str(),
        wanted,
    );

    // `docker info` may show the pool although the swarm allocates from the default one.
    manager
        .sh(&format!("docker network create --driver overlay {when}"))
        .await?;
    let subnet =
        format!("docker network inspect -f '{{{{(index .IPAM.Config 0).Subnet}}}}' {when}");
    wait_for(&manager, &subnet).await?;
    let subnet = manager.sh(&subnet).await?;
    test.check(subnet.text().starts_with(POOL), || {
        format!(
            "{when}, a new network is outside the pool: {}",
            subnet.text()
        )
    });
    Ok(())
}
