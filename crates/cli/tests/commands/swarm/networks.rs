//! Tests the address pool and the data path of a swarm.

use fleet::port::Firewall;

use crate::site::{CHANNELS, Site, assert_has};
use crate::{run, sent};

const PLAIN: [(&str, &str); 2] = [("kind: mke", "kind: swarm"), ("  mke: {", "  # mke: {")];

const INTERFACE: &str = "privateInterface: eth0";

/// Returns bare hosts. The worker is also attached to the network of `address`.
fn attached_to(address: [u8; 4], prefix: u8) -> Site {
    let mut site = Site::describe(1, &["m1", "w1"], &[]).provision(&CHANNELS, |_, spec| {
        if spec.name == "w1" {
            spec.addresses.push(("eth1".into(), address.into(), prefix));
        }
    });
    site.hosts.insert("w1", INTERFACE);
    site
}

fn set_flags(site: &mut Site, flags: &str) {
    let mcr = format!("mcr: {{swarmInstallFlags: [{flags}], ");
    site.edits.push(("mcr: {", &*mcr.leak()));
}

async fn warns(site: &Site, id: &str) -> bool {
    let plan = site.expect("plan", 3).await;
    plan.stderr.contains(&format!("[{id}]"))
}

#[tokio::test(start_paused = true)]
async fn a_plain_swarm_gets_a_pool_beside_its_hosts() {
    let mut site = attached_to([10, 0, 0, 21], 24);
    site.edits.extend(PLAIN);

    let ran = site.expect("apply", 0).await;

    assert!(!ran.stderr.contains("[address-pool]"), "{}", ran.stderr);
    site.on("m1", "docker info | grep 'Address Pool: 10.128.0.0/9'")
        .await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_pool_of_a_plain_swarm_changes_only_if_its_first_networks_are_taken() {
    let bip = "mcrConfig: {bip: 10.0.0.1/24}";
    let pools = "mcrConfig: {default-address-pools: [{base: 10.0.0.0/8, size: 24}]}";
    for (address, prefix, settings, pool) in [
        ([10, 1, 0, 21], 24, "", None),
        ([10, 0, 200, 21], 24, "", Some("10.128.0.0/9")),
        ([10, 1, 0, 21], 15, "", Some("10.128.0.0/9")),
        ([10, 200, 0, 21], 24, bip, Some("10.128.0.0/10")),
        // No part of the default pool is free of such networks, so only their used parts count.
        ([10, 1, 0, 21], 24, pools, Some("10.128.0.0/9")),
    ] {
        let mut site = attached_to(address, prefix);
        site.edits.extend(PLAIN);
        site.hosts.insert("m1", settings);

        let plan = site.expect("plan", 3).await;

        assert!(!plan.stderr.contains("[address-pool]"), "{}", plan.stderr);
        match pool {
            Some(pool) => assert_has(&plan.stdout, &format!("address pool {pool}")),
            None => assert!(!plan.stdout.contains("address pool"), "{}", plan.stdout),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_configured_pool_is_kept_and_warns_only_about_its_first_networks() {
    for (flags, is_covered) in [
        ("--default-addr-pool=10.20.0.0/16", true),
        ("--default-addr-pool=10.16.0.0/12", false),
        (
            "--default-addr-pool=10.16.0.0/12, --default-addr-pool-mask-length=16",
            true,
        ),
    ] {
        let mut site = attached_to([10, 20, 3, 21], 24);
        site.edits.extend(PLAIN);
        set_flags(&mut site, flags);

        let plan = site.expect("plan", 3).await;

        assert_eq!(
            plan.stderr.contains("[address-pool]"),
            is_covered,
            "{flags}"
        );
        assert!(!plan.stdout.contains("with the address pool"), "{flags}");
    }
}

#[tokio::test(start_paused = true)]
async fn with_mke_only_the_plan_that_creates_the_swarm_warns_about_the_pool() {
    let mut site = attached_to([10, 0, 0, 21], 24);

    let created = site.expect("apply", 0).await;
    site.hosts.insert("m1", "labels: {zone: east}");

    assert_has(&created.stderr, "overlaps the address 10.0.0.21 of w1");
    assert_has(&created.stderr, "for example 10.128.0.0/9");
    site.on("m1", "docker info | grep 'Address Pool: 10.0.0.0/8'")
        .await;
    assert!(!warns(&site, "address-pool").await);
}

#[tokio::test(start_paused = true)]
async fn a_bridge_inside_the_first_networks_warns() {
    for (settings, is_covered) in [
        ("mcrConfig: {bip: 10.0.0.1/24}", true),
        (
            "mcrConfig: {default-address-pools: [{base: 10.0.0.0/12, size: 24}]}",
            true,
        ),
        ("mcrConfig: {bip: 10.9.0.1/24}", false),
    ] {
        let mut site = Site::bare(&["m1"], &[]);
        site.hosts.insert("m1", settings);

        assert_eq!(warns(&site, "address-pool").await, is_covered, "{settings}");
    }
}

#[tokio::test(start_paused = true)]
async fn flags_that_reach_only_the_first_manager_warn() {
    let both = &["m1", "w1"][..];
    for (names, flag, expected) in [
        (both, "--data-path-addr=eth0", true),
        (both, "--advertise-addr eth0", true),
        (both, "--listen-addr=eth0:2377", true),
        (both, "--availability=drain", true),
        (both, "--availability=active", false),
        (both, "--data-path-port=7789", false),
        (&both[..1], "--data-path-addr=eth0", false),
    ] {
        let mut site = Site::bare(names, &[]);
        site.edits.extend(PLAIN);
        set_flags(&mut site, flag);

        assert_eq!(warns(&site, "swarm-flags").await, expected, "{flag}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_manager_that_would_start_drained_warns_with_mke() {
    let mut site = Site::bare(&["m1"], &[]);
    set_flags(&mut site, "--availability=drain");

    assert!(warns(&site, "manager-inactive").await);
}

/// Returns a swarm on m1 with the data path port 7789, and a configuration that adds w1 and has no flags.
async fn with_moved_data_path(kind: &[(&'static str, &'static str)]) -> Site {
    let mut site = Site::bare(&["m1"], &["w1"]);
    site.edits.extend(kind);
    set_flags(&mut site, "--data-path-port=7789, --data-path-addr=eth0");
    site.expect("apply", 0).await;
    site.edits.pop();
    site.hosts.insert("w1", "");
    site
}

#[tokio::test(start_paused = true)]
async fn port_tests_use_the_data_path_port_of_the_running_swarm() {
    let site = with_moved_data_path(&PLAIN).await;
    let close = |port: &str| {
        let firewall = Firewall {
            drop: [port.parse().unwrap()].into_iter().collect(),
            ..Firewall::default()
        };
        site.fleet.set_firewall(site.id("w1"), firewall);
    };

    close("4789/udp");
    site.expect("check ports", 0).await;
    close("7789/udp");
    let checked = site.expect("check ports", 1).await;

    assert_has(&format!("{}{}", checked.stdout, checked.stderr), "7789/udp");
}

#[tokio::test(start_paused = true)]
async fn an_existing_swarm_has_no_warning_about_the_flags_of_its_creation() {
    let mut site = with_moved_data_path(&PLAIN).await;
    set_flags(&mut site, "--data-path-port=7789, --data-path-addr=eth0");

    assert!(!warns(&site, "swarm-flags").await);
}

#[tokio::test(start_paused = true)]
async fn adoption_writes_the_data_path_port() {
    for kind in [&PLAIN[..], &[]] {
        let site = with_moved_data_path(kind).await;
        site.fleet.forget_counts();

        let ran = run(&site.fleet, "", "init --from-cluster lab@10.77.1.1").await;

        assert_eq!((ran.status, sent(&site.fleet).1), (0, 0), "{}", ran.stderr);
        assert_has(&ran.stdout, "--data-path-port=7789");
        assert_eq!(run(&site.fleet, &ran.stdout, "validate").await.status, 0);
    }
}
