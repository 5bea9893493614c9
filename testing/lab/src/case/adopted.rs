//! Takes over a cluster installed by the Go Launchpad, which has none of launchpad's recorded state.

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use super::{TestContext, again, converged};
use crate::lab::Host;
use crate::lab::cluster;
use crate::lab::config::{ADMIN, ADMIN_PASSWORD, NAME};
use crate::lab::services::MKE_VERSIONS;
use crate::recipe::packages::OLD_CHANNEL;

/// Installs the engine with the files that the Go Launchpad writes (1.5, `ubuntu.go`).
const ENGINE: &str = r#"
    set -e
    export DEBIAN_FRONTEND=noninteractive
    keyring=/usr/share/keyrings/mirantis-archive-keyring.gpg
    curl -fsSL https://repos.mirantis.com/ubuntu/gpg | gpg --batch --yes --output "$keyring" --dearmor
    umask 077
    cat >/etc/apt/sources.list.d/mirantis.sources <<END
Types: deb
URIs: https://repos.mirantis.com/ubuntu
Suites: jammy
Architectures: amd64
Components: CHANNEL
Signed-by: $keyring
END
    umask 022
    mkdir -p /etc/docker
    echo '{"log-opts":{"max-size":"10m"}}' >/etc/docker/daemon.json
    apt-get update -q
    apt-get install -y -q curl apt-utils socat iputils-ping
    apt-get install -y -q containerd.io
    apt-get install -y -q docker-ee
    systemctl enable --now docker
"#;

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    install(test).await.context("cannot install the cluster")?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    let config = test.lab.config();
    let path = test.save(&config)?;
    test.moment("before-plan").await?;
    let plan = test.launchpad()?.run(&["plan", "-c", &path]).await?;
    test.check_equal("the exit status of a plan for it", plan.code, 0);
    again::check(test, &path).await?;
    converged::check_name(test, None).await?;

    let worker = test.lab.host("w1")?.clone();
    let changed = config
        .clone()
        .with_host(&worker, "mcrConfig", json!({ "debug": true }));
    let path = test.save(&changed)?;
    let run = test.launchpad()?.run(&["apply", "-c", &path]).await?;
    run.expect(0)?;
    // The first change records the cluster name.
    converged::check_name(test, Some(NAME)).await?;
    let settings = worker.sh("cat /etc/docker/daemon.json").await?.stdout;
    for key in ["max-size", "debug"] {
        test.check(settings.contains(key), || {
            format!("the settings of the engine lack `{key}` after a change: {settings}")
        });
    }

    for (prune, wanted) in [(false, "there"), (true, "gone")] {
        let path = test.save(&config.clone().with("/spec/mcr/prune", json!(prune)))?;
        let launchpad = test.launchpad()?;
        let reset = launchpad.run(&["reset", "--force", "-c", &path]).await?;
        reset.expect(0)?;
        for host in test.lab.hosts.clone() {
            let script = "if [ -e /var/lib/containerd ] || dpkg-query -W -f '${db:Status-Abbrev}' \
                          containerd.io 2>/dev/null | grep -q ^ii; then echo there; else echo gone; fi";
            let found = host.sh(script).await?;
            let what = format!("containerd of {} after a reset, prune: {prune}", host.name);
            test.check_equal(&what, found.text(), wanted);
        }
    }

    let path = test.save(&config)?;
    let run = test.launchpad()?.run(&["apply", "-c", &path]).await?;
    run.expect(0)?;
    converged::check(test, MKE_VERSIONS[0]).await.map(drop)
}

/// Installs the cluster with the commands of the Go Launchpad, joining one host at a time.
pub(super) async fn install(test: &TestContext) -> Result<()> {
    let hosts = test.lab.hosts.clone();
    let engine = ENGINE.replace("CHANNEL", OLD_CHANNEL);
    try_join_all(hosts.iter().map(|host| host.sh(&engine))).await?;
    let leader = test.lab.host("m1")?;
    let sans = hosts.iter().filter(|host| host.name.is_manager());
    let sans: Vec<String> = sans.map(|host| host.ip.to_string()).collect();
    let flags: String = sans.iter().map(|name| format!(" --san={name}")).collect();
    let ip = leader.ip;
    let image = format!("mirantis/ucp:{}", MKE_VERSIONS[0]);
    let script = format!(
        "set -e; docker swarm init --advertise-addr={ip} >/dev/null; docker run --rm -i --name ucp -v \
         /var/run/docker.sock:/var/run/docker.sock {image} install --admin-username {ADMIN} \
         --admin-password {ADMIN_PASSWORD}{flags}"
    );
    leader.sh(&script).await?;
    for host in &hosts {
        join(leader, host).await?;
    }
    cluster::wait_ready(leader, hosts.len()).await?;
    for host in &hosts {
        let mut labels = "--label-add com.mirantis.launchpad.managed=true".to_owned();
        if host.name.is_manager() {
            labels.push_str(&format!(
                " --label-add com.docker.ucp.SANs={}",
                sans.join(",")
            ));
        }
        leader.update_node(host.name, &labels).await?;
    }
    Ok(())
}

async fn join(leader: &Host, host: &Host) -> Result<()> {
    if host.name == leader.name {
        return Ok(());
    }
    let role = if host.name.is_manager() {
        "manager"
    } else {
        "worker"
    };
    let token = leader.exec(["docker", "swarm", "join-token", "-q", role]);
    let token = token.run().await?;
    let script = format!(
        "docker swarm join --advertise-addr={} --token {} {}:2377",
        host.ip,
        token.text(),
        leader.ip
    );
    host.sh(&script).await.map(drop)
}
