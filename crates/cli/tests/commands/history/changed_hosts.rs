//! Tests which hosts count as changed when the leader updates the node of another host.

use crate::plain_swarm::installed;
use crate::site::{Site, assert_has};

const ROLL: &str = "roll --yes --only w1 -- true";

async fn with_drained_worker() -> Site {
    let site = installed(&["m1", "w1"], &[]).await;
    let drain = "docker node update --availability drain \
                 --label-add com.mirantis.launchpad.drained=true w1";
    site.on("m1", drain).await;
    site
}

#[tokio::test(start_paused = true)]
async fn the_leader_does_not_count_for_returning_another_node() {
    let site = with_drained_worker().await;

    let plan = site.expect(&ROLL.replace("--yes", "--dry-run"), 3).await;
    let ran = site.expect(ROLL, 0).await;

    assert_has(&plan.stdout, "return nodes to service: w1");
    assert_has(&plan.stdout, "1 host changes");
    assert_has(&ran.stderr, " steps on 1 host\n");
}

#[tokio::test(start_paused = true)]
async fn the_history_lists_the_returned_host_and_not_the_leader() {
    let site = with_drained_worker().await;
    let ran = site.expect(ROLL, 0).await;

    let runs = site.expect_after(ran, "runs --json", 0).await.stdout;

    let runs: serde_json::Value = runs.parse().unwrap();
    assert_eq!(runs[0]["hosts"], serde_json::json!(["w1"]));
}

#[tokio::test(start_paused = true)]
async fn the_history_names_a_reboot_whose_wait_has_failed() {
    let site = installed(&["m1", "w1"], &[]).await;
    // A container uses a file system that does not return after the reboot.
    let prepare = r"mkdir /mnt/shared && mount -t tmpfs storage:/shared /mnt/shared &&
        docker run -d --restart always -v /mnt/shared:/data nginx &&
        printf '%s\n' '[Service]' Type=oneshot 'ExecStart=/usr/bin/umount /mnt/shared' \
            '[Install]' WantedBy=multi-user.target >/etc/systemd/system/lose.service &&
        systemctl daemon-reload && systemctl enable lose";
    site.on("w1", prepare).await;
    let ran = site
        .expect("roll --yes --reboot --only w1 --drain-timeout 10s", 1)
        .await;
    assert_has(&ran.stderr, "[missing-mount]");

    let runs = site.expect_after(ran, "runs --json", 0).await.stdout;

    assert_has(&runs, "reboot of w1 (attempted)");
}
