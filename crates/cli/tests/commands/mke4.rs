//! Tests that hosts with k0s are left alone.

use super::site::{Site, assert_has};

pub(crate) const ENABLE_K0S: &str = r"printf '[Service]\nExecStart=/bin/sleep 100000\n[Install]\nWantedBy=multi-user.target\n' \
    >/etc/systemd/system/k0sworker.service && systemctl daemon-reload && systemctl enable k0sworker";

#[tokio::test(start_paused = true)]
async fn commands_that_change_the_cluster_refuse_also_for_a_host_that_is_not_selected() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("w1", ENABLE_K0S).await;

    for line in [
        "apply --only m1",
        "apply --multi-hop",
        "roll --reboot --only m1 --yes",
        "reset --force",
        "backup --swarm --yes",
        "recover --yes",
    ] {
        site.expect_refusal(line, "--skip-check mke4").await;
    }
    assert_has(&site.expect("status", 1).await.stdout, "moved to MKE 4");
    for line in ["backup", "exec --target w1 true", "apply --skip-check mke4"] {
        site.expect(line, 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_active_unit_counts_but_leftover_files_do_not() {
    let site = Site::installed(&["m1"], &[]).await;
    site.on("m1", ENABLE_K0S).await;

    site.on(
        "m1",
        "systemctl disable k0sworker && mkdir -p /run/k0s /var/lib/k0s",
    )
    .await;
    site.expect("plan", 0).await;
    site.on("m1", "systemctl start k0sworker").await;
    site.expect_refusal("plan", "[mke4]").await;
}
