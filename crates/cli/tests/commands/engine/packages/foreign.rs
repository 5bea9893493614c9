//! Tests hosts whose engine is not MCR.

use crate::engine::turns::intercept;
use crate::site::{CHANNELS, Site, assert_has};

/// Copies the client of an engine to /opt/bin, and leaves no package behind.
const PROGRAMS: &str = "set -e
    curl -fsS https://repos.mirantis.com/ubuntu/gpg -o /tmp/key.asc
    list=/etc/apt/sources.list.d/once.list
    echo 'deb [signed-by=/tmp/key.asc] https://repos.mirantis.com/ubuntu jammy stable-25.0' >$list
    apt-get update -q
    apt-get install -y -q docker-ee-cli
    mkdir -p /opt/bin
    cp /usr/bin/docker /opt/bin/
    apt-get purge -y -q docker-ee-cli
    rm $list /tmp/key.asc";

const CLIENT_IN_PATH: &str = "ln -s /opt/bin/docker /usr/local/bin/docker";
const SNAP_DATA: &str = "/var/snap/docker/common/var-lib-docker";

/// Returns a cluster whose new host w1 already runs an engine as the service `unit`.
async fn with_engine(unit: &str, data: &str) -> Site {
    let mut site = Site::installed(&["m1"], &["w1"]).await;
    site.hosts.insert("w1", "");
    let script = format!(
        "{PROGRAMS}
         printf '[Service]\nExecStart=/opt/bin/dockerd --data-root={data}\n' >/etc/systemd/system/{unit}.service
         systemctl daemon-reload
         systemctl start {unit}"
    );
    site.on("w1", &script).await;
    site
}

#[tokio::test(start_paused = true)]
async fn a_foreign_engine_is_refused_even_if_root_has_no_client() {
    for (unit, data, hint) in [
        ("snap.docker.dockerd", SNAP_DATA, "`snap remove docker`"),
        ("own-engine", "/var/lib/docker", "grep docker.sock`"),
    ] {
        let site = with_engine(unit, data).await;

        site.expect_refusal("apply", hint).await;
        site.on("w1", CLIENT_IN_PATH).await;
        let ran = site.expect_refusal("apply", hint).await;

        assert_has(&ran.stderr, "--skip-check foreign-engine");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stopped_engine_from_an_archive_is_refused_until_it_is_removed() {
    let site = Site::bare(&["m1"], &[]);
    site.on("m1", "cp /bin/false /usr/local/bin/dockerd").await;
    let removal = "rm /usr/local/bin/dockerd";

    site.expect_refusal("apply", removal).await;

    site.on("m1", removal).await;
    site.expect("plan", 3).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_with_a_foreign_engine_blocks_only_its_upgrade_and_keeps_it_in_a_reset() {
    let mut site = with_engine("snap.docker.dockerd", SNAP_DATA).await;
    site.on("w1", CLIENT_IN_PATH).await;
    site.expect("apply --skip-check foreign-engine", 0).await;
    let message = "the snap `docker`, not MCR";

    let plan = site.expect("plan", 0).await;
    let status = site.expect("status", 0).await;
    site.hosts.insert("w1", "environment: {TEAM: shop}");
    site.expect("apply", 0).await;
    site.channel = CHANNELS[1];
    site.expect_refusal("apply", message).await;
    site.expect("plan --only m1", 3).await;
    site.on("w1", "docker volume create own").await;
    site.edits.push(("mcr: {", "mcr: {prune: true, "));
    let reset = site.expect("reset --force", 0).await;

    assert!(!plan.stderr.contains(message), "{}", plan.stderr);
    assert_has(&status.stdout, message);
    assert!(!plan.stderr.contains("engine-outdated"), "{}", plan.stderr);
    assert!(!status.stdout.contains("MCR is "), "{}", status.stdout);
    assert_has(&reset.stderr, "so the reset keeps it and its data");
    site.on("w1", "docker volume inspect own").await;
}

#[tokio::test(start_paused = true)]
async fn a_known_package_is_named_with_the_command_that_removes_it() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    let rename = r#"/usr/bin/dpkg-query "$@" | sed s/docker-ee/docker-ce/; exit"#;
    intercept(&site, "w1", "dpkg-query", "*", rename).await;
    site.hosts.insert("w1", "environment: {TEAM: shop}");

    site.expect_refusal("apply", "`apt-get remove docker-ce`")
        .await;
}
