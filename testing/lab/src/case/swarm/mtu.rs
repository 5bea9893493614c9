//! The hint of the warning `small-mtu` cures a path that loses large packets, and a new swarm needs no cure.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::stack;
use crate::case::TestContext;
use crate::lab::{Config, Host};

/// A ping with this much data fits into an overlay network, but its VXLAN packet does not fit into [`MTU`].
const LARGE: u16 = 1400;
const SMALL: u16 = 56;

const MTU: u16 = 1400;

/// Timeout for the nodes to learn about each other's addresses.
const READY: Duration = Duration::from_secs(60);

/// Scripts that print the path of a host's namespace in each overlay network.
const NETWORKS: [(&str, &str); 2] = [
    ("ingress", "echo /run/docker/netns/ingress_sbox"),
    (
        "the stack's network",
        "docker inspect -f '{{.NetworkSettings.SandboxKey}}' $(docker ps -q -f name=shop_back)",
    ),
];

/// A host with a small MTU joins a swarm that runs services. The same hosts then get a new swarm.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let narrow = test.lab.host("w2")?.clone();
    narrow.set_mtu(MTU).await?;
    let others = Config::swarm(&test.lab.hosts[..2], &test.lab.key());
    test.expect(&others, &["apply"], 0).await?;
    stack::start(test).await?;

    let config = test.lab.swarm_config();
    let warned = test.expect(&config, &["apply"], 0).await?;
    test.check_contains(&warned, "[small-mtu]");
    stack::check(test).await;
    let manager = test.lab.host("m1")?.clone();
    for (name, namespace) in NETWORKS {
        let small = arrives(&manager, &narrow, namespace, SMALL, READY).await?;
        let large = arrives(&manager, &narrow, namespace, LARGE, Duration::ZERO).await?;
        let what = format!("before the cure, whether small and large packets arrive in {name}");
        test.check_equal(&what, (small, large), (true, false));
    }

    let setting = hinted(&warned).with_context(|| format!("no hint in:\n{warned}"))?;
    let config = config.with("/spec/hostDefaults/all/mcrConfig", setting);
    test.expect(&config, &["apply"], 0).await?;
    test.moment("after-cure").await?;
    stack::check(test).await;
    check_large_packets(test, "in the running swarm").await?;

    test.expect(&config, &["reset", "--force"], 0).await?;
    let config = test.lab.swarm_config();
    let printed = test.expect(&config, &["apply"], 0).await?;
    test.check(!printed.contains("small-mtu"), || {
        format!("the warning remains:\n{printed}")
    });
    stack::deploy(test).await?;
    check_large_packets(test, "in a new swarm").await
}

/// Returns the setting that the hint gives in YAML, as in ``add `a: {b: {c: "d"}}` to …``.
fn hinted(output: &str) -> Option<Value> {
    let output = Vec::from_iter(output.split_whitespace()).join(" ");
    let (before, _) = output.split_once("` to `spec.hostDefaults.all.mcrConfig`")?;
    let (_, setting) = before.rsplit_once('`')?;
    let mut parts = setting.rsplit(": ").map(|it| it.trim_matches(['{', '}']));
    let value = serde_json::from_str(parts.next()?).ok()?;
    Some(parts.fold(value, |value: Value, key| json!({ key: value })))
}

async fn check_large_packets(test: &TestContext, place: &str) -> Result<()> {
    let hosts = &test.lab.hosts;
    for (name, namespace) in NETWORKS {
        for (from, to) in hosts.iter().zip(hosts.iter().cycle().skip(1)) {
            let is_cured = arrives(from, to, namespace, LARGE, READY).await?;
            let (from, to) = (from.name, to.name);
            ensure!(
                is_cured,
                "{place}, {name} loses large packets between {from} and {to}"
            );
        }
    }
    Ok(())
}

/// Returns whether a ping is answered, and tries again until `patience` is up. With TCP, this machine would pass on
/// segments of any size, because it leaves their division to a network card.
async fn arrives(
    from: &Host,
    to: &Host,
    namespace: &str,
    size: u16,
    patience: Duration,
) -> Result<bool> {
    let inside = format!("nsenter --net=$({namespace})");
    let address =
        format!("{inside} ip -4 -o address show eth0 | awk -F'[ /]+' 'NR == 1 {{print $4}}'");
    let started = Instant::now();
    loop {
        let address = to.sh(&address).await?;
        let ping = format!("{inside} ping -c 1 -w 5 -s {size} {}", address.text());
        let is_answered = from.exec(["sh", "-c", &ping]).succeeds().await;
        if is_answered || started.elapsed() > patience {
            return Ok(is_answered);
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
