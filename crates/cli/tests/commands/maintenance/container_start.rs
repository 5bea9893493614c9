//! Tests that a change which keeps containers from starting stops at the first host, even an empty one.

use super::patch::updated;
use crate::site::kind::Kind;
use crate::site::{Site, assert_has};

const HOSTS: &[&str] = &["m1", "w1", "w2"];

const IMPOSSIBLE_LIMIT: (&str, &str) = (
    "  hosts:",
    "  hostDefaults: {worker: {mcrConfig: {default-ulimits: {nofile: {Name: nofile, Soft: 9999999, \
     Hard: 9999999}}}}}\n  hosts:",
);

#[tokio::test(start_paused = true)]
async fn a_bad_setting_stops_each_run_at_the_first_host_until_it_is_reverted() {
    for kind in [Kind::Debian13, Kind::Channel] {
        let mut site = Site::installed_as(kind, HOSTS, &[], &[]).await;
        site.edits.push(IMPOSSIBLE_LIMIT);

        let first = site.expect("apply --yes", 1).await;
        site.expect("apply --yes", 1).await;
        site.on("w2", "! grep -s ulimits /etc/docker/daemon.json")
            .await;
        site.on("m1", "docker node ls | grep 'w1 .*Drain'").await;
        site.edits.clear();
        site.expect("apply --yes", 0).await;

        assert_has(&first.stderr, "w1: the host cannot start containers");
        assert_has(&first.stderr, "error setting rlimits");
        site.on("m1", "! docker node ls | grep Drain").await;
        site.on("w1", "! docker images | grep launchpad").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_command_that_breaks_the_runtime_of_undrained_managers_reaches_only_one() {
    let site = Site::installed_as(Kind::Debian13, &["m1", "m2", "m3"], &[], &[]).await;

    let line = "roll --yes --sudo -- rm -f /usr/bin/runc /usr/sbin/runc";
    let ran = site.expect(line, 1).await;

    assert_has(&ran.stderr, "unable to retrieve OCI runtime error");
    let mut intact = 0;
    for name in site.hosts.keys() {
        let status = site.fleet.run_script(site.id(name), "command -v runc");
        intact += usize::from(status.await == 0);
    }
    assert_eq!(intact, 2);
}

#[tokio::test(start_paused = true)]
async fn each_host_of_a_patch_is_first_tested_during_the_turn_before() {
    let site = Site::installed_as(Kind::Debian13, HOSTS, &[], &[]).await;
    site.fleet.offer_update("tzdata", "");

    let trace = site.run(&["patch", "--yes"], None).await.unwrap();

    let order = trace.events().filter_map(|event| {
        let host = event["host"].as_str()?;
        match event["command"].as_str()? {
            "test the start of a container" => Some(format!("test {host}")),
            "start the install" => Some(format!("install {host}")),
            "look for an earlier command or install" => Some(format!("admit {host}")),
            _ => None,
        }
    });
    assert_eq!(
        order.collect::<Vec<_>>().join(", "),
        "admit m1, test m1, install m1, test m1, test w1, admit w1, install w1, test w1, test w2, \
         admit w2, install w2, test w2, test m1, test w1, test w2"
    );
}

#[tokio::test(start_paused = true)]
async fn an_update_that_breaks_the_runtime_of_a_later_host_stops_there() {
    let site = Site::installed_as(Kind::Debian13, HOSTS, &[], &[]).await;
    let script = "touch /root/updated; [ $(hostname) != w1 ] || rm -f /usr/bin/runc /usr/sbin/runc";
    site.fleet.offer_update("tzdata", script);

    let ran = site.expect("patch --yes", 1).await;

    assert_has(&ran.stderr, "w1: the host cannot start containers");
    assert_eq!(updated(&site), ["m1", "w1"]);
}

#[tokio::test(start_paused = true)]
async fn a_success_before_a_late_restart_of_the_engine_confirms_nothing() {
    let site = Site::installed_as(Kind::Debian13, &["m1", "m2", "m3"], &[], &[]).await;
    let harm = "sleep 3; rm -f /usr/bin/runc /usr/sbin/runc; systemctl restart docker";
    let script = format!(
        "touch /root/updated; systemctl restart docker
         setsid sh -c '{harm}' >/dev/null 2>&1 </dev/null &"
    );
    site.fleet.offer_update("tzdata", &script);

    let ran = site.expect("patch --yes", 1).await;

    assert_has(&ran.stderr, "the host cannot start containers");
    assert_eq!(updated(&site).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_runtime_that_breaks_while_the_tasks_settle_fails_this_run_and_the_next() {
    for (host, reached) in [("m1", &HOSTS[..1]), ("w2", HOSTS)] {
        let site = Site::installed_as(Kind::Debian13, HOSTS, &[], &[]).await;
        let service = "docker service create --name agent --mode global busybox sleep 86400";
        site.on("m1", service).await;
        crate::site::settle().await;
        let script = format!(
            "touch /root/updated
             [ $(hostname) != {host} ] ||
                 setsid sh -c 'sleep 4; mv /usr/sbin/runc /srv' >/dev/null 2>&1 </dev/null &"
        );
        site.fleet.offer_update("tzdata", &script);

        let ran = site.expect("patch --yes", 1).await;

        assert_has(
            &ran.stderr,
            &format!("{host}: the host cannot start containers"),
        );
        assert_eq!(updated(&site), reached);
        site.expect("patch --yes", 1).await;
        site.on(host, "mv /srv/runc /usr/sbin").await;
        site.expect("patch --yes", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn hooks_may_keep_containers_from_starting_during_the_turn() {
    let mut site = Site::installed_as(Kind::Debian13, HOSTS, &[], &[]).await;
    site.hosts.insert(
        "w1",
        "hooks: {maintenance: {before: [sudo mv /usr/sbin/runc /srv], after: [sudo mv /srv/runc /usr/sbin]}}",
    );
    site.fleet.offer_update("tzdata", "touch /root/updated");

    site.expect("patch --yes", 0).await;

    assert_eq!(updated(&site), HOSTS);
}

#[tokio::test(start_paused = true)]
async fn a_host_that_could_not_start_containers_before_stops_no_run() {
    let site = Site::installed_as(Kind::Debian13, HOSTS, &[], &[]).await;
    site.on("w1", "rm -f /usr/bin/runc /usr/sbin/runc").await;

    site.expect("roll --yes --only worker -- true", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_repair_of_a_manager_of_mke_ends_its_pause() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    let create = "docker service create --quiet --name db --stop-grace-period 60s \
                  --constraint node.hostname==m2 nginx";
    site.on("m1", create).await;
    site.hosts.insert(
        "m2",
        "mcrConfig: {default-ulimits: {nofile: {Name: nofile, Soft: 9999999, Hard: 9999999}}}",
    );
    site.expect("apply --yes", 1).await;
    site.hosts.insert("m2", "");

    site.expect("apply --yes", 0).await;

    site.on(
        "m2",
        "! docker node ls | grep Pause && docker ps | grep ' db[.]1[.]'",
    )
    .await;
}
