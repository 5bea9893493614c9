//! A worker that a reboot leaves without its bind-mounted file systems stays drained.

use anyhow::Result;

use super::roll;
use crate::case::TestContext;

const MOUNT_BY_HAND: &str = "mkdir -p '/mnt/shared files' /mnt/logs /mnt/unused
    for point in '/mnt/shared files' /mnt/logs /mnt/unused; do mount -t tmpfs storage \"$point\"; done
    ln -s /mnt/logs /srv/logs
    docker run -d --name logs --restart always --stop-signal KILL \
        -v /srv/logs:/logs -v /:/host:ro mirantis/busybox:1 sleep 9999";

const CREATE: &str = "docker service create --quiet --name uploads --constraint node.role==worker --stop-signal KILL \
    --mount 'type=bind,src=/mnt/shared files,dst=/data' mirantis/busybox:1 sleep 9999";

const MOUNT_AT_BOOT: &str = r"printf 'storage %s tmpfs defaults 0 0\n' '/mnt/shared\040files' /mnt/logs >>/etc/fstab
    mount -a
    docker restart logs";

/// Mounts one file system as soon as the engine has started its containers, before any poll.
const MOUNT_LATE: &str = r"set -e
    sed -i '\|/mnt/logs|d' /etc/fstab
    printf '%s\n' '[Unit]' After=docker.service '[Service]' Type=oneshot \
        'ExecStart=/bin/mount -t tmpfs storage /mnt/logs' '[Install]' WantedBy=multi-user.target \
        >/etc/systemd/system/late.service
    systemctl enable late";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    let manager = test.lab.host("m1")?.clone();
    let worker = test.lab.host("w1")?.clone();
    worker.sh(MOUNT_BY_HAND).await?;
    manager.sh(CREATE).await?;

    for _ in 0..2 {
        let stopped = roll(
            test,
            &config,
            "--reboot --only worker --drain-timeout 20s",
            1,
        )
        .await?;
        test.check_contains(&stopped, "`/mnt/logs`, `/mnt/shared files` are not mounted");
        test.moment("run-failed").await?;
        let availability = manager
            .sh("docker node inspect --format '{{.Spec.Availability}}' w1")
            .await?;
        test.check_equal("the availability of w1", availability.text(), "drain");
    }

    worker.sh(MOUNT_AT_BOOT).await?;
    roll(test, &config, "--reboot --only worker", 0).await?;

    worker.sh(MOUNT_LATE).await?;
    let reboot = "--reboot --only worker --drain-timeout 20s";
    let stopped = roll(test, &config, reboot, 1).await?;
    test.check_contains(&stopped, "`logs` has started without `/mnt/logs`");
    worker.sh("docker restart logs").await?;
    test.expect(&config, &["apply"], 0).await?;
    test.expect(&config, &["plan"], 0).await.map(drop)
}
