//! Tests that the recorded cluster name prevents a configuration from destroying the wrong cluster.

use insta::assert_snapshot;

use crate::site::{Site, settle};

const LABEL: &str = "com.mirantis.launchpad.cluster";

async fn assert_name(site: &Site, manager: &str, name: &str) {
    let labels = "docker node inspect --format '{{json .Spec.Labels}}' self";
    let script = format!("{labels} | grep -qF '\"{LABEL}\":\"{name}\"'");
    site.on(manager, &script).await;
}

#[tokio::test(start_paused = true)]
async fn name_mismatch_blocks_destructive_commands() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    (site.name, site.cluster) = ("other", "prune: true");
    site.hosts.remove("w1");

    let mut transcripts = Vec::new();
    for command in ["apply", "apply --rename", "reset --force"] {
        let refused = site.refused(command).await;

        transcripts.push(refused.transcript());
    }
    assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn name_mismatch_is_refused_until_the_cluster_is_renamed() {
    let mut site = Site::installed(&["m1"], &["m2"]).await;
    site.name = "other";
    site.hosts.insert("m2", "");

    site.expect_refusal("apply", "[cluster-name]").await;

    site.expect("apply --rename", 0).await;
    for manager in ["m1", "m2"] {
        assert_name(&site, manager, "other").await;
    }
    site.expect("plan --rename", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_protected_cluster_with_another_name_is_not_upgraded() {
    let mut site = Site::bare(&["m1", "r1"], &[]);
    site.msr = "2.9.26";
    site.expect("apply", 0).await;
    settle().await;
    let installed = (site.mke, site.channel, site.msr);

    for versions in [
        ("3.8.17", installed.1, installed.2),
        (installed.0, "stable-26.1", installed.2),
        (installed.0, installed.1, "2.9.27"),
    ] {
        (site.mke, site.channel, site.msr) = versions;
        (site.name, site.cluster) = ("other", "protect: true");
        site.expect_refusal("apply --rename", "refusing to upgrade")
            .await;
        site.cluster = "";
        site.expect("plan --rename", 3).await;
        (site.name, site.cluster) = ("toy", "protect: true");
        site.expect("plan", 3).await;
    }
}

#[tokio::test(start_paused = true)]
async fn missing_cluster_name_is_recorded_on_the_next_change() {
    let mut site = Site::installed(&["m1"], &[]).await;
    // Releases that record no name record no settings either.
    let settings = "com.mirantis.launchpad.installed.mke-flags";
    let remove = format!("docker node update --label-rm {LABEL} --label-rm {settings} m1");
    site.on("m1", &remove).await;

    site.expect("plan", 0).await;
    site.hosts.insert("m1", "environment: {SITE: east}");
    site.expect("apply", 0).await;

    assert_name(&site, "m1", "toy").await;
}

#[tokio::test(start_paused = true)]
async fn an_install_that_was_interrupted_before_its_name_is_completed() {
    let site = Site::installed(&["m1"], &[]).await;
    let remove = format!("docker node update --label-rm {LABEL} m1");
    site.on("m1", &remove).await;

    site.expect("apply", 0).await;

    assert_name(&site, "m1", "toy").await;
}
