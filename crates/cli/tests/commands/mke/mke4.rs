//! Tests that hosts with k0s are left alone.

use crate::site::{Site, assert_has};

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
        "recover --lost m2 --yes",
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

#[tokio::test(start_paused = true)]
async fn commands_that_find_no_mke_3_name_mke_4() {
    let site = Site::bare(&["m1", "w1"], &[]);
    site.on("m1", ENABLE_K0S).await;

    for (line, status) in [
        ("backup", 1),
        ("client-config", 1),
        ("describe mke", 0),
        ("plan --path 3.9.2", 1),
    ] {
        assert_has(&site.expect(line, status).await.stderr, "moved to MKE 4");
    }
    site.fleet.power_off(site.id("w1"));
    let status = site.expect("status", 1).await.stdout;
    assert_has(&status, "[host-lost]");
    assert!(!status.contains("quorum"), "{status}");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_restore_leads_back_after_all_hosts_have_left_the_swarm() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    let backup = site.expect("backup --backup-dir backups", 0).await;
    let uninstall = format!(
        "docker run --rm -v /var/run/docker.sock:/var/run/docker.sock mirantis/ucp:{} uninstall-ucp",
        site.mke
    );
    site.on(
        "m1",
        &(uninstall + " --id $(docker info --format '{{.Swarm.Cluster.ID}}')"),
    )
    .await;
    for name in ["w1", "m1"] {
        site.on(name, &format!("docker swarm leave --force && {ENABLE_K0S}"))
            .await;
    }

    site.expect(
        &format!(
            "restore {} --swarm --skip-check mke4 --yes",
            backup.stdout.trim()
        ),
        0,
    )
    .await;
    for name in ["w1", "m1"] {
        site.on(name, "systemctl disable k0sworker").await;
    }
    site.cluster = "prune: true";
    site.expect("apply", 0).await;
    site.expect("status", 0).await;
}
