//! Disasters of a plain swarm, and runs that are killed while they repair them.

use std::time::Instant;

use anyhow::{Context, Result};
use rustix::process::Signal;
use serde_json::json;

use super::stack;
use crate::case::interrupted::wait_for;
use crate::case::{TestContext, converged};
use crate::lab::launchpad::DEADLINE;
use crate::lab::{Config, Flavour, Host, Name};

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

/// Succeeds while a swarm is forced. The brackets keep the pattern from matching its own shell.
const FORCING: &str = "pgrep -f '[-]-force-new-cluster'";

/// Replaces the file of the node's certificate with an expired one. The running engine does not read it again.
/// The swarm issues none that expires within a test, so it gets a CA whose key is known.
const EXPIRE: &str = r"set -e
    cd /root
    openssl ecparam -name prime256v1 -genkey -noout -out ca.key
    openssl req -x509 -key ca.key -subj /CN=swarm-ca -days 3650 -addext keyUsage=critical,keyCertSign,cRLSign -out ca.crt
    docker swarm ca --rotate --quiet --ca-cert ca.crt --ca-key ca.key
    own=/var/lib/docker/swarm/certificates/swarm-node.crt
    cp $own valid.crt
    openssl x509 -in valid.crt -noout -pubkey >node.pub
    openssl x509 -in valid.crt -x509toreq -key ca.key -copy_extensions copy -out node.csr
    openssl x509 -req -in node.csr -copy_extensions copy -force_pubkey node.pub \
        -CA ca.crt -CAkey ca.key -set_serial 1 -days 0 -out expired.crt
    cp expired.crt $own";

/// Replaces all managers with bare hosts of a newer release, and then loses two of them.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    test.start_hosts(&["m1", "m2", "m3", "w1"], Flavour::Debian12)
        .await?;
    test.expect(&config(test), &["apply"], 0).await?;
    test.lab.host("m1")?.sh(&format!("{FILL}\n{PLANT}")).await?;
    check(test, "before-the-backup").await?;
    let backup = back_up(test, &config(test)).await?;

    lose(test, &["m1", "m2", "m3"]).await?;
    test.lab.forget_host_keys()?;
    add(test, &["m1", "m2", "m3"]).await?;
    test.lab.host("m1")?.sh(FILL).await?;
    test.expect(&config(test), &["restore", &backup, "--yes"], 0)
        .await?;
    test.moment("after-restore").await?;
    check(test, "after-the-restore").await?;

    let with_lost = config(test);
    let lost = lose(test, &["m2", "m3"]).await?;
    wait_for(test.lab.host("m1")?, "! docker node ls").await?;
    let recover = ["recover", "--lost", &lost, "--yes"];
    kill(test, &with_lost, &recover, test.lab.host("m1")?, FORCING).await?;
    test.expect(&with_lost, &recover, 0).await?;
    add(test, &["m4", "m5"]).await?;
    test.expect(&config(test), &["apply"], 0).await?;
    check(test, "after-the-recovery").await
}

/// Restores a single node from a backup whose certificate has expired. Each command is killed and repeated.
pub(crate) async fn single_node(test: &mut TestContext) -> Result<()> {
    test.start_hosts(&["m1"], Flavour::Debian12).await?;
    test.expect(&config(test), &["apply"], 0).await?;
    test.lab.host("m1")?.sh(&format!("{FILL}\n{PLANT}")).await?;
    check(test, "before-the-backup").await?;
    let manager = test.lab.host("m1")?.clone();
    manager
        .wrap("tar", r#"*" swarm "*) touch /run/copying; sleep 5 ;;"#)
        .await?;
    kill(
        test,
        &config(test),
        &["backup"],
        &manager,
        "test -e /run/copying",
    )
    .await?;
    manager.remove_wrapper("tar").await?;
    wait_for(&manager, "! pgrep -f '[t]ar -czf'").await?;
    let keys = manager.sh("find / -xdev -name swarm-node.key -o -name '*.wal' | grep -v ^/var/lib/docker/swarm/; true").await?;
    test.check_equal("the copies that a killed backup has left", keys.text(), "");
    test.moment("after-backup").await?;
    check(test, "after-the-killed-backup").await?;
    test.lab.host("m1")?.sh(EXPIRE).await?;
    let backup = back_up(test, &config(test)).await?;
    test.expect(&config(test), &["backup", "verify"], 0).await?;

    lose(test, &["m1"]).await?;
    test.lab.forget_host_keys()?;
    add(test, &["m1"]).await?;
    test.lab.host("m1")?.sh(FILL).await?;
    let restore = ["restore", &backup, "--yes"];
    let has_expired = "openssl x509 -checkend 0 -in /var/lib/docker/swarm/certificates/swarm-node.crt | grep 'will expire'";
    let is_unpacked =
        format!("test -e /var/lib/docker/swarm/launchpad-restore.json && {has_expired}");
    kill(
        test,
        &config(test),
        &restore,
        test.lab.host("m1")?,
        &is_unpacked,
    )
    .await?;
    test.expect(&config(test), &restore, 0).await?;
    check(test, "after-the-restore").await?;
    test.expect(&config(test), &["plan"], 0).await?;

    // The engine would not load a certificate that was not renewed.
    test.lab.host("m1")?.sh("systemctl restart docker").await?;
    wait_for(test.lab.host("m1")?, "docker node ls").await?;
    check(test, "after-a-restart").await
}

/// Returns the path of a new backup.
pub(crate) async fn back_up(test: &TestContext, config: &Config) -> Result<String> {
    let printed = test.expect(config, &["backup"], 0).await?;
    let path = printed.lines().find(|line| line.starts_with('/'));
    Ok(path.context("`backup` has printed no path")?.to_owned())
}

/// Starts a command, and kills it as soon as `seen` succeeds on `host`.
pub(super) async fn kill(
    test: &TestContext,
    config: &Config,
    words: &[&str],
    host: &Host,
    seen: &str,
) -> Result<()> {
    let script = format!("until {{ {seen}; }} >/dev/null 2>&1; do sleep 0.1; done");
    let watch = host.exec(["sh", "-c", &script]).within(DEADLINE);
    let mut running = test.start(config, words)?;
    running.until(async { watch.run().await.map(drop) }).await?;
    running.signal(Signal::KILL)?;
    running.finish(DEADLINE).await?;
    test.say(format!("{} was killed", words[0]));
    Ok(())
}

fn config(test: &TestContext) -> Config {
    let flags = json!([format!("--default-addr-pool={POOL}0.0/16")]);
    test.lab
        .swarm_config()
        .with("/spec/mcr/swarmInstallFlags", flags)
}

/// Destroys hosts, and returns their addresses as the value of `--lost`.
pub(crate) async fn lose(test: &mut TestContext, names: &[&str]) -> Result<String> {
    let mut addresses = Vec::new();
    for name in names {
        let host = test.lab.host(name)?.clone();
        test.lab.lose(&host).await?;
        addresses.push(host.ip.to_string());
    }
    Ok(addresses.join(","))
}

pub(crate) async fn add(test: &mut TestContext, names: &[&str]) -> Result<()> {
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
