//! Tests what `recover` requires before it forces a swarm, what it keeps, and the names that it accepts.

use std::time::Duration;

use fleet::access::AccessFault;
use fleet::fault::{Fault, Trigger};
use fleet::scenario::Scenario;

use crate::engine::turns::intercept;
use crate::recovery::restore::Backup;
use crate::site::{Site, assert_has, settle};

const RECOVER: &str = "recover --lost m2,m3 --yes";
const STATE: &str = "/var/lib/docker/swarm/docker-state.json";

async fn three_managers() -> Site {
    Site::installed(&["m1", "m2", "m3", "w1"], &["m4"]).await
}

async fn lose_majority(site: &Site) {
    for name in ["m2", "m3"] {
        site.fleet.power_off(site.id(name));
    }
    settle().await;
}

/// Records a listen address and a data path address for the node of `m1`.
async fn set_addresses(site: &Site, listen: &str, data_path: &str) {
    let edit = format!(
        r#"sed -i 's/0.0.0.0:/{listen}:/; s/"DataPathAddr":""/"DataPathAddr":"{data_path}"/' {STATE}"#
    );
    site.on("m1", &edit).await;
}

async fn assert_addresses(site: &Site, listen: &str, data_path: &str) {
    let wanted = format!(
        r#""ListenAddr":"{listen}:2377","AdvertiseAddr":"10.77.1.1:2377","DataPathAddr":"{data_path}""#
    );
    site.on("m1", &format!("grep -qF '{wanted}' {STATE}")).await;
}

#[tokio::test(start_paused = true)]
async fn waits_for_a_survivor_that_hangs_briefly() {
    let site = three_managers().await;
    lose_majority(&site).await;
    let hang = Fault::HangEngine(Some(Duration::from_secs(100)));
    site.fleet
        .schedule_fault(site.id("m1"), Trigger::At(site.fleet.elapsed()), hang);

    let plan = site.expect("recover --lost m2,m3 --dry-run", 3).await;

    assert_has(&plan.stdout, "make this host the only manager");
}

#[tokio::test(start_paused = true)]
async fn waits_for_a_survivor_that_restarts_its_manager() {
    let site = three_managers().await;
    lose_majority(&site).await;
    let once = r#"rm /usr/local/bin/curl; /usr/bin/curl "$@" | sed 's/"Error":"[^"]*/"Error":"the client connection is closing/; s/"ControlAvailable":true/"ControlAvailable":false/'; exit"#;
    intercept(&site, "m1", "curl", "*/info*", once).await;

    let plan = site.expect("recover --lost m2,m3 --dry-run", 3).await;

    assert_has(&plan.stdout, "make this host the only manager");
}

#[tokio::test(start_paused = true)]
async fn a_hanging_survivor_is_not_reported_as_lost() {
    let site = three_managers().await;
    lose_majority(&site).await;
    site.hang_engine("m1").await;

    let ran = site
        .expect_refusal(RECOVER, "run the same command again in a minute")
        .await;

    assert!(!ran.stderr.contains("restore a backup"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn refuses_if_a_worker_reaches_managers_that_reject_the_login() {
    let site = three_managers().await;
    let events = "events: [{do: part, host: m1, from: m2}, {do: part, host: m1, from: m3}]";
    Scenario::parse(events).unwrap().apply(&site.fleet).unwrap();
    for name in ["m2", "m3"] {
        site.fleet
            .set_access_fault(site.id(name), AccessFault::LoginRefused, true);
    }
    settle().await;

    let ran = site.refused(RECOVER).await;

    assert_has(&ran.stderr, "`m2` is not lost: w1 reached it on port 2377");
    assert_has(&ran.stderr, "`m3` is not lost");
}

#[tokio::test(start_paused = true)]
async fn one_host_must_be_able_to_probe() {
    let site = three_managers().await;
    lose_majority(&site).await;
    let remove_bash = "sed -i s,/bin/bash,/bin/sh, /etc/passwd; rm -f /bin/bash /usr/bin/bash";

    site.on("m1", remove_bash).await;
    site.expect("recover --lost m2,m3 --dry-run", 3).await;
    site.on("w1", remove_bash).await;
    site.expect_refusal(RECOVER, "no host could test").await;
}

#[tokio::test(start_paused = true)]
async fn autolock_is_announced_and_refused() {
    let site = three_managers().await;
    site.on("m1", "docker swarm update --autolock=true").await;

    let healthy = site.expect("status", 0).await;
    lose_majority(&site).await;
    let ran = site.expect_refusal(RECOVER, "autolock enabled").await;

    assert_has(&healthy.stdout, "cannot be recovered");
    assert_has(&ran.stderr, "`launchpad backup list`");
}

#[tokio::test(start_paused = true)]
async fn unloaded_state_is_not_an_empty_host() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    let fail = "docker swarm update --autolock=true && ! docker swarm init --force-new-cluster";
    site.on("m1", fail).await;

    for command in ["status", "apply", "recover --lost m2 --yes"] {
        let text = site.refused(command).await.transcript();

        assert_has(&text, "`systemctl restart docker`");
        for advice in ["swarm leave", "launchpad reset", "not in the swarm"] {
            assert!(!text.contains(advice), "{text}");
        }
    }
    site.expect("reset --force", 0).await;
    site.on("m1", "test ! -e /var/lib/docker/swarm/raft").await;
}

#[tokio::test(start_paused = true)]
async fn the_survivor_keeps_its_addresses() {
    let site = three_managers().await;
    set_addresses(&site, "10.77.1.1", "192.0.2.1").await;
    lose_majority(&site).await;

    site.expect(RECOVER, 0).await;

    assert_addresses(&site, "10.77.1.1", "192.0.2.1").await;
}

#[tokio::test(start_paused = true)]
async fn a_restored_manager_keeps_only_the_addresses_of_its_new_host() {
    for (listen, data_path, dropped, kept) in [
        (
            "192.0.2.1",
            "10.77.1.1",
            "--listen-addr",
            ("0.0.0.0", "10.77.1.1"),
        ),
        (
            "10.77.1.1",
            "192.0.2.1",
            "--data-path-addr",
            ("10.77.1.1", ""),
        ),
    ] {
        let site = Site::installed(&["m1"], &[]).await;
        set_addresses(&site, listen, data_path).await;
        let backup = Backup::of(&site, "backup --swarm --yes").await;
        site.wipe("m1").await;

        let ran = site.expect(&backup.restore("--swarm --yes"), 0).await;

        assert_has(&ran.stderr, &format!("used `{dropped} 192.0.2.1"));
        assert_addresses(&site, kept.0, kept.1).await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn lost_accepts_every_name_if_ssh_and_swarm_addresses_differ() {
    let mut site = three_managers().await;
    lose_majority(&site).await;
    site.edits = vec![
        ("name: m2, ", ""),
        ("name: m3, ", ""),
        ("address: 10.77.1.2,", "address: 10.77.1.102,"),
        ("address: 10.77.1.3,", "address: 10.77.1.103,"),
    ];
    let by_swarm = "recover --lost 10.77.1.2,10.77.1.3 --yes";

    for lost in [
        "10.77.1.102,10.77.1.103",
        "m2,m3",
        "m2,10.77.1.2,10.77.1.102,10.77.1.3",
    ] {
        let command = format!("recover --lost {lost} --dry-run");
        let ran = site.expect(&command, 3).await;
        assert!(!ran.stderr.contains("try 1 failed"), "{}", ran.stderr);
    }
    site.hosts.insert("m4", "");
    site.fleet.power_off(site.id("m4"));
    site.expect_refusal(by_swarm, "does not account for").await;
    site.hosts.remove("m4");
    site.expect(by_swarm, 0).await;
    site.expect(by_swarm, 0).await;
}
