//! Tests that a node whose overlay network is dead is reported, and stops a rollout.

use super::roll::{boot_ids, rebooted};
use crate::site::kind::Kind;
use crate::site::{Site, assert_has, settle};

const BLOCK: &str = "iptables -I INPUT -p udp --dport 4789 -j DROP";
const UNBLOCK: &str = "iptables -F INPUT";
const ISOLATED: &str = "the node does not reach other nodes through the overlay network";
const HOOK: (&str, &str) = (
    "  hosts:",
    "  hostDefaults: {all: {hooks: {maintenance: {after: ['touch /tmp/hooked']}}}}\n  hosts:",
);

async fn swarm(names: &[&'static str]) -> Site {
    let site = Site::installed_as(Kind::Debian12, names, &["w3"], &[]).await;
    settle().await;
    site
}

fn roll(flags: &str, command: &str) -> String {
    format!("roll --yes --sudo {flags} -- {command}")
}

fn blocked(site: &Site) -> Vec<&'static str> {
    let is_open = |name: &str| {
        let id = site.id(name);
        site.fleet
            .host(id, |host| host.ports.firewall.drop.is_empty())
    };
    let names = site.hosts.keys().copied();
    names.filter(|name| !is_open(name)).collect()
}

async fn assert_availability(site: &Site, name: &str, wanted: &str) {
    let read = "docker node inspect --format '{{.Spec.Availability}}'";
    let test = format!("test $({read} {name}) = {wanted}");
    site.on("m1", &test).await;
}

async fn assert_no_record(site: &Site) {
    let test = "! docker node inspect $(docker node ls -q) | grep launchpad.network";
    site.on("m1", test).await;
}

/// Waits until the network of a node has passed the test of its turn.
async fn await_test(site: &Site, name: &str) {
    let is_open = format!("docker node inspect {name} | grep -q launchpad.network");
    let script =
        format!("until {is_open}; do sleep 0.2; done; while {is_open}; do sleep 0.2; done");
    site.on("m1", &script).await;
}

#[tokio::test(start_paused = true)]
async fn status_fails_only_if_a_service_uses_an_overlay_network() {
    let site = swarm(&["m1", "w1", "w2"]).await;
    let create = "docker service create --quiet --network";
    site.on("m1", &format!("{create} host --name agent nginx"))
        .await;
    site.on("w1", BLOCK).await;

    let unused = site.expect("status", 0).await;
    site.on("m1", "docker network create -d overlay back").await;
    site.on("m1", &format!("{create} back --name api nginx"))
        .await;
    let used = site.expect("status", 1).await;
    site.expect("status --skip-check overlay-network", 0).await;

    assert_has(&unused.stdout, &format!("w1: {ISOLATED}"));
    insta::assert_snapshot!(used.transcript());
}

#[tokio::test(start_paused = true)]
async fn status_does_not_report_a_fault_that_passes() {
    let site = swarm(&["m1", "w1", "w2"]).await;
    site.on("w1", BLOCK).await;
    let later = format!("sleep 4; {UNBLOCK}");

    let (ran, ()) = tokio::join!(site.expect("status", 0), site.on("w1", &later));

    assert!(!ran.stdout.contains("overlay"), "{}", ran.stdout);
}

#[tokio::test(start_paused = true)]
async fn check_ports_tests_the_data_path_of_a_running_swarm() {
    let site = swarm(&["m1", "w1", "w2"]).await;

    let open = site.expect("check ports", 0).await;
    site.on("w2", BLOCK).await;
    let closed = site.expect("check ports", 1).await;

    assert!(!open.stdout.contains("4789"), "{}", open.stdout);
    insta::assert_snapshot!(closed.transcript());
}

#[tokio::test(start_paused = true)]
async fn the_only_manager_may_need_a_minute_despite_a_short_timeout() {
    let site = swarm(&["m1", "w1"]).await;
    let line = roll("--only m1 --drain-timeout 20s", BLOCK);
    let later = format!("sleep 80; {UNBLOCK}");

    tokio::join!(site.expect(&line, 0), site.on("m1", &later));
}

#[tokio::test(start_paused = true)]
async fn status_says_how_to_abandon_a_roll_that_was_undone() {
    let site = swarm(&["m1", "w1", "w2"]).await;
    site.expect(&roll("--only worker", BLOCK), 1).await;
    site.expect(&roll("--only w1", UNBLOCK), 0).await;

    let status = site.expect("status --output json", 0).await.stdout;
    let (_, hint) = status
        .split_once("undo its changes, and run `launchpad ")
        .unwrap();
    let (line, _) = hint.split_once('`').unwrap();
    site.expect(&line.replacen("roll", "roll --yes", 1), 0)
        .await;

    assert!(blocked(&site).is_empty());
    site.expect("status --fail-on-warning --skip-check backup-age", 0)
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_roll_stops_at_the_first_host_until_the_change_is_undone() {
    let mut site = swarm(&["m1", "w1", "w2"]).await;
    site.edits.push(HOOK);

    let first = site.expect(&roll("--only worker", BLOCK), 1).await;
    for flags in ["--only worker", "--only worker --resume", "--only m1,w2"] {
        site.expect(&roll(flags, BLOCK), 1).await;
    }
    let apply = site.expect("apply", 1).await;
    let status = site.expect("status", 0).await;

    assert_eq!(blocked(&site), ["w1"]);
    assert_availability(&site, "w1", "drain").await;
    site.on("w1", "test ! -e /tmp/hooked").await;
    insta::assert_snapshot!(
        [first, apply, status]
            .map(|ran| ran.transcript())
            .join("\n")
    );

    site.expect(&roll("--only manager,worker", UNBLOCK), 0)
        .await;
    assert_availability(&site, "w1", "active").await;
    site.on("w1", "test -e /tmp/hooked").await;
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn an_undrained_manager_holds_back_the_other_hosts_until_it_is_repaired() {
    let site = swarm(&["m1", "w1"]).await;

    for flags in ["--only m1,w1", "--resume", "--only w1"] {
        site.expect(&roll(flags, BLOCK), 1).await;
    }
    let status = site.expect("status", 0).await;

    assert_eq!(blocked(&site), ["m1"]);
    assert_has(&status.stdout, &format!("m1: {ISOLATED}"));
    site.on("m1", UNBLOCK).await;
    site.expect("apply", 0).await;
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_resumed_roll_does_not_finish_an_undrained_host_whose_network_is_dead() {
    let site = swarm(&["m1", "w1"]).await;
    site.expect(&roll("--only m1,w1", BLOCK), 1).await;

    let resumed = site.expect(&roll("--resume", BLOCK), 1).await;

    assert_has(&resumed.stderr, "The roll is unfinished on m1, w1.");
    site.on("m1", UNBLOCK).await;
    site.expect(&roll("--resume --only m1", BLOCK), 0).await;
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn an_update_that_cuts_the_network_stops_each_patch_at_its_host() {
    let site = swarm(&["m1", "w1", "w2"]).await;
    site.fleet.offer_update("libc6", BLOCK);

    for _ in 0..2 {
        assert_has(&site.expect("patch --yes", 1).await.stderr, ISOLATED);
        assert_eq!(blocked(&site), ["m1"]);
    }

    site.fleet.offer_update("libc6", UNBLOCK);
    site.expect("patch --yes", 0).await;
    assert_availability(&site, "m1", "active").await;
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_network_that_breaks_after_its_test_fails_this_run_and_the_next() {
    for (host, reached) in [("m1", "m1"), ("w2", "m1 w1 w2")] {
        let site = swarm(&["m1", "w1", "w2"]).await;
        let service = "docker service create --name agent --mode global busybox sleep 86400";
        site.on("m1", service).await;
        settle().await;
        site.fleet.offer_update("tzdata", "touch /root/updated");
        let cut = async {
            await_test(&site, host).await;
            site.on(host, BLOCK).await;
        };

        let (ran, ()) = tokio::join!(site.expect("patch --yes", 1), cut);

        assert_has(
            &ran.stderr,
            &format!("the network of {host} has not worked"),
        );
        for name in ["m1", "w1", "w2"] {
            let not = |wanted: bool| if wanted { "" } else { "!" };
            let updated = format!("{} test -e /root/updated", not(reached.contains(name)));
            site.on(name, &updated).await;
            let label = format!("docker node inspect {name} | grep launchpad.network");
            let blamed = format!("{} {label}", not(name == host));
            site.on("m1", &blamed).await;
        }
        site.expect("patch --yes", 1).await;
        site.on(host, UNBLOCK).await;
        site.expect("patch --yes", 0).await;
        assert_no_record(&site).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_changed_host_that_is_lost_after_its_test_fails_the_run() {
    for (lost, status) in [("w1", 1), ("w3", 0)] {
        let site = Site::installed_as(Kind::Debian12, &["m1", "w1", "w2", "w3"], &[], &[]).await;
        settle().await;
        let lose = async {
            await_test(&site, "w1").await;
            site.fleet.power_off(site.id(lost));
        };
        let line = roll("--only w1,w2", "true");

        let (ran, ()) = tokio::join!(site.expect(&line, status), lose);

        let is_named = ran
            .stderr
            .contains("w1: the host is unreachable since its maintenance");
        assert_eq!(is_named, lost == "w1", "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn a_late_fault_that_passes_does_not_fail_the_run() {
    let site = swarm(&["m1", "w1", "w2"]).await;
    let cut = async {
        await_test(&site, "w1").await;
        site.on("w1", &format!("{BLOCK}; sleep 60; {UNBLOCK}"))
            .await;
    };
    let line = roll("--only worker", "true");

    tokio::join!(site.expect(&line, 0), cut);

    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_patch_names_a_roll_that_is_unfinished() {
    let site = swarm(&["m1", "w1", "w2"]).await;
    site.expect(&roll("--only worker", BLOCK), 1).await;
    site.expect(&roll("--only w1", UNBLOCK), 0).await;

    let ran = site.expect("patch --yes", 0).await;

    assert_has(&ran.stderr, "[unfinished-roll]");
}

#[tokio::test(start_paused = true)]
async fn a_restart_that_cuts_the_network_stops_each_apply_at_its_host() {
    let mut site = swarm(&["m1", "w1", "w2"]).await;
    for name in ["w1", "w2"] {
        site.hosts.insert(name, "mcrConfig: {debug: true}");
    }
    let has_setting = "grep -qs debug /etc/docker/daemon.json";
    let cut = format!("until {has_setting}; do sleep 1; done; {BLOCK}");

    let (first, ()) = tokio::join!(site.expect("apply", 1), site.on("w1", &cut));
    let second = site.expect("apply", 1).await;

    assert_has(&first.stderr, ISOLATED);
    assert_has(&second.stderr, ISOLATED);
    site.on("w2", &format!("! {has_setting}")).await;
}

#[tokio::test(start_paused = true)]
async fn skipping_the_check_accepts_the_fault() {
    let site = swarm(&["m1", "w1", "w2"]).await;
    site.expect(&roll("--only w1", BLOCK), 1).await;

    let ran = site.expect("apply --skip-check overlay-network", 0).await;

    assert_has(&ran.stderr, ISOLATED);
    assert_availability(&site, "w1", "active").await;
    assert_no_record(&site).await;
    site.expect("roll --yes --reboot", 0).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_fault_that_existed_before_never_stops_a_run() {
    for dead in [&["m1"][..], &["w2"], &["m1", "w1", "w2"]] {
        let site = swarm(&["m1", "w1", "w2"]).await;
        for name in dead {
            site.on(name, BLOCK).await;
        }
        let before = boot_ids(&site);

        site.expect("roll --yes --reboot --concurrency 2", 0).await;

        assert_eq!(rebooted(&site, &before), ["m1", "w1", "w2"]);
        site.fleet.offer_update("libc6", "");
        site.expect("patch --yes", 0).await;
        assert_no_record(&site).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_fault_blocks_neither_a_join_nor_the_removal_of_its_node() {
    let mut site = swarm(&["m1", "w1", "w2"]).await;
    site.expect(&roll("--only w1", BLOCK), 1).await;

    site.hosts.insert("w3", "");
    site.hosts.insert("w2", "mcrConfig: {debug: true}");
    site.expect("apply", 1).await;
    site.assert_nodes("m1 w1 w2 w3").await;
    site.on("w2", "! grep debug /etc/docker/daemon.json").await;

    site.permit_removal(&["w1"]);
    site.hosts.remove("w1");
    site.expect("apply --yes", 0).await;
    site.assert_nodes("m1 w2 w3").await;
}

#[tokio::test(start_paused = true)]
async fn a_new_node_that_reaches_no_other_stays_drained_until_it_does() {
    let mut site = swarm(&["m1", "w1"]).await;
    let firewall = crate::host::ports::wall("4789/udp", false);
    site.fleet.set_firewall(site.id("w3"), firewall);
    site.hosts.insert("w3", "");

    let joined = site.expect("apply --skip-check closed-port", 1).await;
    site.expect("apply", 1).await;

    assert_has(&joined.stderr, "passes no traffic between m1 and w3");
    assert_availability(&site, "w3", "drain").await;
    site.fleet.set_firewall(site.id("w3"), Default::default());
    site.expect("apply", 0).await;
    assert_availability(&site, "w3", "active").await;
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn the_stored_record_keeps_a_node_drained() {
    let site = swarm(&["m1", "w1"]).await;
    let update = r#"docker node update --availability drain --label-add com.mirantis.launchpad.drained=true \
        --label-add 'com.mirantis.launchpad.network={"peers":true,"large_packets":true,"balancer":false}' w1"#;
    site.on("m1", update).await;
    site.on("w1", BLOCK).await;

    site.expect("apply", 1).await;
    assert_availability(&site, "w1", "drain").await;
    site.on("w1", UNBLOCK).await;
    site.expect("apply", 0).await;

    assert_availability(&site, "w1", "active").await;
    assert_no_record(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_cut_between_two_workers_stops_the_roll_at_the_first() {
    let site = swarm(&["m1", "m2", "m3", "w1", "w2"]).await;
    let line = roll("--only worker", "sleep 60");
    let cut = async {
        site.on("m1", "sleep 30").await;
        let (one, other) = (site.id("w1"), site.id("w2"));
        site.fleet
            .world(|world| world.network.set_cut(one, other, true));
    };

    let (ran, ()) = tokio::join!(site.expect(&line, 1), cut);

    assert_has(&ran.stderr, "passes no traffic between w1 and w2");
    assert_availability(&site, "w1", "drain").await;
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_goes_down_during_a_turn_is_not_required() {
    let site = swarm(&["m1", "m2", "m3", "w1"]).await;
    site.make_leader("m1");
    let line = roll("--only w1", "sleep 60");

    tokio::join!(
        site.expect(&line, 0),
        site.on("m3", "sleep 30; systemctl stop docker.socket docker")
    );
}

#[tokio::test(start_paused = true)]
async fn a_failed_query_of_the_only_peer_hides_no_fault() {
    let site = swarm(&["m1", "w1"]).await;
    let wrapper = r#"test -e /tmp/once && exec /usr/bin/nsenter "$@"; : >/tmp/once; sleep 60"#;
    let script =
        format!("echo '{wrapper}' >/usr/local/bin/nsenter; chmod +x /usr/local/bin/nsenter");
    site.on("m1", &script).await;

    let ran = site.expect(&roll("--only w1", BLOCK), 1).await;

    site.on("m1", "test -e /tmp/once").await;
    assert_has(&ran.stderr, ISOLATED);
}
