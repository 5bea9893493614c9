//! Tests the choice of the swarm address on hosts with several addresses.

use crate::*;

/// Adds an address to a host's `eth0`, before or after the existing addresses.
fn add_address(hosts: &Fleet, host: usize, address: &str, prefix: u8, is_first: bool) {
    hosts.host(HostId(host), |host| {
        let mut interfaces = host.interfaces.iter_mut();
        let interface = interfaces.find(|one| one.name == "eth0").unwrap();
        let at = if is_first {
            0
        } else {
            interface.addresses.len()
        };
        let address = (address.parse().unwrap(), prefix);
        interface.addresses.insert(at, address);
    });
}

/// Returns the swarm address of a host.
async fn node_address(hosts: &Fleet, host: &str) -> String {
    let words = [
        "exec",
        "--target",
        host,
        "--sudo",
        "docker",
        "info",
        "--format",
        "{{.Swarm.NodeAddr}}",
    ];
    let ran = run_words(hosts, CONFIG, &words, Given::default()).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    ran.stdout.trim().to_owned()
}

#[tokio::test(start_paused = true)]
async fn virtual_ip_is_not_used_as_the_node_address() {
    for is_first in [false, true] {
        let hosts = bare();
        add_address(&hosts, 0, "10.77.1.100", 32, is_first);

        let ran = run(&hosts, CONFIG, "apply").await;

        assert_eq!(ran.status, 0, "{}", ran.stderr);
        assert_eq!(node_address(&hosts, "10.77.1.1").await, "10.77.1.1");
    }
}

#[tokio::test(start_paused = true)]
async fn nodes_prefer_ipv4_over_ipv6_and_dns_names() {
    let hosts = bare();
    for (host, last) in [(0, "1"), (1, "11")] {
        add_address(&hosts, host, &format!("fd00:77::{last}"), 64, true);
    }
    hosts.world(|world| world.network.has_dns = true);
    let named = CONFIG.replace("address: 10.77.1.11", "address: w1");

    let ran = run(&hosts, &named, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(node_address(&hosts, "10.77.1.1").await, "10.77.1.1");
    assert_eq!(node_address(&hosts, "10.77.1.11").await, "10.77.1.11");
}

#[tokio::test(start_paused = true)]
async fn ipv6_swarm_addresses_are_bracketed() {
    let hosts = bare();
    let mut config = CONFIG.to_owned();
    for (host, last) in [(0, "1"), (1, "11")] {
        add_address(&hosts, host, &format!("fd00:77::{last}"), 64, false);
        let address = format!("{{address: 10.77.1.{last}, user: lab}}\n");
        let both = format!("{address}    swarmAddress: fd00:77::{last}\n");
        config = config.replace(&address, &both);
    }

    let plan = run(&hosts, &config, "plan").await;
    let ran = run(&hosts, &config, "apply").await;

    assert!(plan.stdout.contains("[fd00:77::1]:2377"), "{}", plan.stdout);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(node_address(&hosts, "10.77.1.11").await, "fd00:77::11");
}
