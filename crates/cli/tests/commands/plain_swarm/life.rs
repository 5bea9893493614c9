//! Tests the life of a plain swarm, from its install or adoption to its reset.

use insta::assert_snapshot;

use super::{bare, install_by_hand, installed, without_mke};
use crate::recovery::recover::{ALL_READY, CREATE, HAS_ALL};
use crate::sent;
use crate::site::{CHANNELS, Site, assert_has, settle};

const STARTED: &str = "systemctl show docker -p ExecMainStartTimestampMonotonic";

#[tokio::test(start_paused = true)]
async fn bare_hosts_become_a_swarm_and_a_second_apply_sends_one_query_each() {
    let site = bare("debian-13", &["m1", "m2", "m3", "w1"], &[]);

    let plan = site.expect("plan", 3).await;
    site.expect("apply", 0).await;
    settle().await;
    let status = site.expect("status", 0).await;
    site.expect("apply", 0).await;

    assert_eq!(sent(&site.fleet), (4, 0));
    assert_snapshot!(plan.transcript() + &status.transcript());
    site.assert_nodes("m1 m2 m3 w1").await;
}

#[tokio::test(start_paused = true)]
async fn one_small_host_with_a_proxy_on_port_443_needs_no_warning() {
    let site = without_mke(
        Site::describe(1, &["m1"], &[]).provision(&CHANNELS, |_, spec| {
            "debian-12".clone_into(&mut spec.profile);
            (spec.memory_kib, spec.disk) = (1 << 20, 8 << 30);
        }),
    );
    let _proxy = site.fleet.listen(site.id("m1"), "443/tcp".parse().unwrap());

    site.expect("apply --fail-on-warning", 0).await;

    site.expect("plan --fail-on-warning", 0).await;
}

#[tokio::test(start_paused = true)]
async fn adopting_a_swarm_restarts_nothing_and_keeps_its_settings() {
    let site = bare("debian-12", &["m1", "w1"], &[]);
    let settings = r#"{"log-driver": "local"}"#;
    for name in ["m1", "w1"] {
        let script = format!("mkdir -p /etc/docker && echo '{settings}' >/etc/docker/daemon.json");
        site.on(name, &script).await;
        install_by_hand(&site, name, "docker.io").await;
        site.on(
            name,
            &format!("docker run -d --name own nginx && {STARTED} >/root/started"),
        )
        .await;
    }
    site.on("m1", "docker swarm init").await;
    let token = site.fleet.world(|world| world.swarm(0).tokens.token(false));
    site.on(
        "w1",
        &format!("docker swarm join --token {token} 10.77.1.1:2377"),
    )
    .await;
    site.on("m1", "docker node update --availability drain m1")
        .await;
    settle().await;

    let written = site
        .expect("init --from-cluster lab@10.77.1.1 --out adopted.yaml", 0)
        .await;
    let applied = site
        .expect_after(written, "apply --config adopted.yaml", 0)
        .await;
    let status = site
        .expect_after(applied, "status --config adopted.yaml", 0)
        .await;

    assert!(
        !status.stdout.contains("node-inactive"),
        "{}",
        status.stdout
    );
    for name in ["m1", "w1"] {
        let script = format!(
            "test \"$({STARTED})\" = \"$(cat /root/started)\" && docker ps | grep own && \
             test \"$(cat /etc/docker/daemon.json)\" = '{settings}'"
        );
        site.on(name, &script).await;
    }
    site.on("m1", "docker node ls | grep m1 | grep Drain").await;
}

#[tokio::test(start_paused = true)]
async fn settings_labels_roles_and_removals_are_applied() {
    let mut site = installed(&["m1", "w1", "w2"], &["w3"]).await;
    site.hosts.insert("m1", "mcrConfig: {debug: true}");
    site.hosts.insert("w3", "labels: {zone: east}");
    site.hosts.remove("w2");
    site.cluster = "prune: true";
    site.edits
        .push(("name: w1, role: worker", "name: w1, role: manager"));

    site.expect("apply --change-roles --yes", 0).await;

    site.assert_nodes("m1 w1 w3").await;
    site.on("w1", "docker node inspect w3 | grep east").await;
    site.on("m1", "docker info --format '{{.Debug}}' | grep true")
        .await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_run_that_only_restores_a_label_is_listed_as_a_change() {
    let site = installed(&["m1"], &[]).await;
    site.on(
        "m1",
        "docker node update --label-rm com.mirantis.launchpad.cluster m1",
    )
    .await;

    let applied = site.expect("apply", 0).await;
    let runs = site.expect_after(applied, "runs", 0).await.stdout;

    assert!(
        runs.contains("apply") && !runs.contains("no change"),
        "{runs}"
    );
}

#[tokio::test(start_paused = true)]
async fn apply_runs_the_hooks_that_a_failed_roll_has_left() {
    let mut site = installed(&["m1", "w1"], &[]).await;
    let hooks = "hooks: {maintenance: {after: ['test -e /tmp/ready && touch /tmp/done']}}";
    site.hosts.insert("w1", hooks);
    site.expect("roll --only w1 --yes -- true", 1).await;
    site.on("w1", "touch /tmp/ready").await;

    site.expect("apply", 0).await;

    site.on("w1", "test -e /tmp/done").await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_quorum_is_recovered_and_apply_restores_three_managers() {
    let site = installed(&["m1", "m2", "m3", "w1"], &[]).await;
    site.on("m1", CREATE).await;
    for name in ["m2", "m3"] {
        site.fleet.power_off(site.id(name));
    }
    settle().await;

    site.expect("recover --lost m2,m3 --yes", 0).await;
    for name in ["m2", "m3"] {
        site.wipe(name).await;
    }
    site.expect("apply", 0).await;

    site.on("m3", &format!("{HAS_ALL} && {ALL_READY}")).await;
    assert_has(&site.expect("status", 0).await.stdout, "3 of 3 healthy");
}

#[tokio::test(start_paused = true)]
async fn reset_dissolves_the_swarm_and_keeps_everything_else() {
    let mut site = bare("debian-13", &["m1", "w1"], &[]);
    let own = "mcrConfig: {debug: true}, environment: {TEAM: shop}, files: [{dst: /etc/site, data: east}]";
    site.hosts.insert("w1", own);
    site.expect("apply", 0).await;
    site.on("w1", "docker run -d --name own -v data:/data nginx")
        .await;

    site.expect("reset --force", 0).await;

    let kept = "docker info --format '{{.Swarm.LocalNodeState}}' | grep -x inactive && docker volume inspect data && \
        docker ps | grep own && grep debug /etc/docker/daemon.json && grep east /etc/site && grep TEAM /etc/environment";
    site.on("w1", kept).await;
    site.expect("reset --dry-run", 0).await;
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_periodic_job_that_is_alone_on_its_node_does_not_stop_a_rollout() {
    let site = installed(&["m1", "w1", "w2"], &[]).await;
    let create = "docker service create --detach --name tidy --constraint node.role==worker busybox sleep 25";
    site.on("m1", &format!("{create}; sleep 190")).await;

    site.expect("roll --yes --reboot --only worker", 0).await;
}
