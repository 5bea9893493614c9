//! Tests where the engines of a plain swarm come from.

use super::{bare, install_by_hand, installed};
use crate::site::{CHANNELS, assert_has, settle};

const DOCKER_CE: (&str, &str) = (
    "mcr: {}",
    "mcr: {packages: [docker-ce, docker-ce-cli, containerd.io]}",
);

#[tokio::test(start_paused = true)]
async fn other_systems_need_packages() {
    let mut site = bare("rocky-9", &["m1"], &[]);
    site.fleet.offer_engine(&["docker-ce"]);

    site.expect_refusal("apply", "`spec.mcr.packages: [docker-ce,")
        .await;
    site.edits.push(DOCKER_CE);
    site.expect("apply", 0).await;

    // SELinux is enforcing, but only MCR gets default settings.
    site.on(
        "m1",
        "rpm -q docker-ce && ! test -e /etc/docker/daemon.json",
    )
    .await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_default_is_not_installed_beside_another_engine() {
    let mut site = bare("ubuntu-24.04", &["m1", "w1"], &[]);
    site.fleet.offer_engine(&["docker-ce"]);
    install_by_hand(&site, "m1", "docker-ce").await;

    site.expect_refusal("apply", "but m1 has another one").await;
    site.edits.push(DOCKER_CE);
    site.expect("apply", 0).await;

    site.on("w1", "dpkg-query -W docker-ce").await;
}

#[tokio::test(start_paused = true)]
async fn a_channel_installs_and_upgrades_mcr_but_not_on_debian() {
    let sites = ["ubuntu-22.04", "debian-12"].map(|profile| bare(profile, &["m1", "w1"], &[]));
    let [mut ubuntu, debian] = sites.map(|mut site| {
        site.edits.pop();
        site
    });

    debian
        .expect_refusal("apply", "is not supported by MCR")
        .await;
    ubuntu.expect("apply", 0).await;
    settle().await;
    ubuntu.channel = CHANNELS[1];
    ubuntu.expect("apply", 0).await;

    ubuntu.on("w1", "dpkg-query -W docker-ee | grep 26.1").await;
    ubuntu.expect("reset --force", 0).await;
    ubuntu.on("w1", "! command -v dockerd").await;
}

#[tokio::test(start_paused = true)]
async fn an_engine_is_upgraded_only_with_the_operating_system() {
    let site = installed(&["m1", "w1"], &[]).await;
    site.fleet.offer_engine(&["docker.io=27.5.1+dfsg1-1"]);

    site.expect("plan", 0).await;
    install_by_hand(&site, "w1", "docker.io").await;
    let stale = site.expect("status", 0).await;
    site.expect("roll --only w1 --reboot --yes", 0).await;
    let current = site.expect("status", 0).await;

    assert_has(&stale.stdout, "but 27.5.1+dfsg1 is installed");
    assert_has(&stale.stdout, "`launchpad roll --only w1 --reboot`");
    assert!(
        !current.stdout.contains("is installed"),
        "{}",
        current.stdout
    );
}

#[tokio::test(start_paused = true)]
async fn a_roll_warns_once_of_a_new_major_version_and_names_the_users_of_the_socket() {
    let site = installed(&["m1", "w1", "w2"], &[]).await;
    let create = "docker service create --detach --replicas 0 --name proxy \
        --mount type=bind,src=/var/run/docker.sock,dst=/var/run/docker.sock nginx";
    site.on("m1", create).await;
    for name in ["w1", "w2"] {
        let upgrade = "echo 'apt-get update && apt-get -y upgrade' >/root/patch";
        site.on(name, upgrade).await;
    }
    let roll = "roll --yes --only worker --reboot --sudo -- sh /root/patch";

    let unchanged = site.expect(roll, 0).await;
    site.fleet.offer_engine(&["docker.io=27.5.1+dfsg1-1"]);
    let upgraded = site.expect(roll, 0).await;

    assert!(!unchanged.stderr.contains("WARN"), "{}", unchanged.stderr);
    assert_has(&upgraded.stderr, "these services mount its socket: proxy");
    assert_eq!(upgraded.stderr.matches("[engine-major]").count(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_engine_that_cannot_join_a_swarm_is_refused_before_any_change() {
    let live_restore =
        r#"echo '{"live-restore": true}' >/etc/docker/daemon.json && systemctl restart docker"#;
    let flag = "mkdir /etc/systemd/system/docker.service.d && printf '[Service]\nExecStart=\nExecStart=/usr/sbin/dockerd \
        --live-restore\n' >/etc/systemd/system/docker.service.d/own.conf && systemctl daemon-reload && systemctl restart docker";
    for (script, reason) in [
        (live_restore, "live-restore"),
        (flag, "live-restore"),
        ("rm /usr/bin/docker", "not the program `docker`"),
    ] {
        let site = bare("debian-13", &["m1"], &[]);
        install_by_hand(&site, "m1", "docker.io docker-cli").await;
        site.on("m1", script).await;

        site.expect_refusal("apply", reason).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_snap_is_refused() {
    let site = bare("debian-13", &["m1"], &[]);
    site.on("m1", "mkdir -p /snap/docker/current").await;

    site.expect_refusal("apply", "`snap remove docker`").await;
}
