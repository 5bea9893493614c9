//! Without a channel, `reset` dissolves the swarm, and keeps the engine with its settings and its data.

use anyhow::Result;
use futures_util::future::try_join_all;

use crate::case::{TestContext, converged};
use crate::lab::Config;

/// Creates a volume with data that no container uses, and a standalone container.
const PLANT: &str = "set -e
    docker run --rm -v precious:/data mirantis/busybox:1 sh -c 'hostname >/data/file'
    docker run --detach --name kept mirantis/busybox:1 sleep 86400";

/// Prints everything that must stay as it is.
const KEPT: &str = "exec 2>&1
    dpkg-query -W docker.io containerd runc
    systemctl is-enabled docker.service
    systemctl show docker.service -p ActiveState -p MainPID
    cat /etc/docker/daemon.json
    docker image inspect --format '{{.Id}}' mirantis/busybox:1
    docker inspect --format '{{.State.Status}} {{.State.StartedAt}}' kept
    cat \"$(docker volume inspect --format '{{.Mountpoint}}' precious)/file\" || :";

/// Resets the swarm of all hosts, and compares the hosts before and after.
pub(super) async fn check(test: &mut TestContext, config: &Config) -> Result<()> {
    let hosts = test.lab.hosts.clone();
    try_join_all(hosts.iter().map(|host| host.sh(PLANT))).await?;
    let before = try_join_all(hosts.iter().map(|host| host.sh(KEPT))).await?;

    test.expect(config, &["reset", "--force"], 0).await?;
    test.moment("after-reset").await?;

    for (host, before) in hosts.iter().zip(before) {
        let what = format!("after a reset, the engine and the data of {}", host.name);
        test.check_equal(&what, host.sh(KEPT).await?.stdout, before.stdout);
        let state = host
            .sh("docker info --format '{{.Swarm.LocalNodeState}}'")
            .await?;
        let what = format!("after a reset, the swarm of {}", host.name);
        test.check_equal(&what, state.text(), "inactive");
    }
    converged::check_clean(test, "after a reset").await
}
