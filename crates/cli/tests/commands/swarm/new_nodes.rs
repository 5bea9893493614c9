//! Tests the network that the new nodes of a plain swarm get.

use crate::plain_swarm::without_mke;
use crate::site::{CHANNELS, Site, assert_has, settle};

/// Returns bare hosts that also have `NETWORK.N/24` on further interfaces, where N counts from 1.
/// With `is_public`, their first interface, which has the default route, is public.
fn attached(networks: &[&str], is_public: bool) -> Site {
    let site = Site::describe(1, &["m1", "w1"], &["w2"]);
    without_mke(site.provision(&CHANNELS, |id, spec| {
        "debian-13".clone_into(&mut spec.profile);
        let address = |network: &str| format!("{network}.{}", id.0 + 1).parse().unwrap();
        if is_public {
            spec.addresses[0].0 = "eth9".to_owned();
            spec.addresses
                .insert(0, ("eth0".to_owned(), address("203.0.113"), 24));
        }
        for (index, network) in networks.iter().enumerate() {
            spec.addresses
                .push((format!("eth{}", index + 1), address(network), 24));
        }
    }))
}

async fn assert_address(site: &Site, name: &str, address: &str) {
    let script = format!("docker info --format '{{{{.Swarm.NodeAddr}}}}' | grep -qx {address}");
    site.on(name, &script).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_swarm_uses_the_private_network_and_shows_no_drift() {
    let site = attached(&[], true);

    site.expect("apply --fail-on-warning", 0).await;
    settle().await;

    for name in ["m1", "w1"] {
        assert_address(&site, name, &site.address(name)).await;
    }
    site.expect("plan --fail-on-warning", 0).await;
    let hosts = site.expect("describe hosts", 0).await.stdout;
    assert!(!hosts.contains("203.0.113"), "{hosts}");
}

#[tokio::test(start_paused = true)]
async fn a_new_node_follows_the_existing_nodes() {
    let mut site = attached(&["192.168.7"], false);
    for name in ["m1", "w1"] {
        site.hosts.insert(name, "privateInterface: eth1");
    }
    site.expect("apply", 0).await;
    site.hosts.extend([("m1", ""), ("w1", ""), ("w2", "")]);

    site.expect("apply --fail-on-warning", 0).await;

    assert_address(&site, "w2", "192.168.7.3").await;
    site.expect("plan --fail-on-warning", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_public_address_is_a_warning_unless_it_is_configured() {
    let mut site = attached(&[], true);
    // The hosts are reached through a router, and share no private network.
    for name in ["m1", "w1"] {
        site.fleet.host(site.id(name), |host| {
            let private = host.interfaces.iter_mut().find(|it| it.name == "eth9");
            private.unwrap().name = "docker9".to_owned();
        });
    }

    let detected = site.expect("plan", 3).await;
    for name in ["m1", "w1"] {
        site.hosts.insert(name, "privateInterface: eth0");
    }
    let configured = site.expect("plan", 3).await;

    assert_has(
        &detected.stderr,
        "m1 (203.0.113.1), w1 (203.0.113.2) [swarm-address]",
    );
    assert!(
        !configured.stderr.contains("[swarm-address]"),
        "{}",
        configured.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn a_dns_name_as_the_swarm_address_is_refused_before_any_change() {
    let mut site = attached(&[], false);
    site.hosts.insert("w1", "swarmAddress: w1.example.com");

    site.expect_refusal("apply", "a node cannot advertise a DNS name")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_new_swarm_gets_the_smallest_mtu_of_its_network_and_keeps_it() {
    let mut site = attached(&["192.168.7"], false);
    site.on("m1", "echo 1000 >/sys/class/net/eth1/mtu").await;
    site.on("w1", "echo 1280 >/sys/class/net/eth0/mtu").await;

    site.expect("apply --fail-on-warning", 0).await;
    site.hosts.insert("w2", "");
    site.expect("apply --fail-on-warning", 0).await;

    for name in ["m1", "w1", "w2"] {
        site.on(
            name,
            r#"grep -q 'driver.mtu": *"1280"' /etc/docker/daemon.json"#,
        )
        .await;
    }
    site.expect("plan --fail-on-warning", 0).await;
}

#[tokio::test(start_paused = true)]
async fn an_engine_that_lacks_the_mtu_setting_does_not_get_it() {
    let site = Site::describe(1, &["m1"], &[]);
    let site = without_mke(site.provision(&CHANNELS, |_, spec| {
        "debian-12".clone_into(&mut spec.profile)
    }));
    site.on("m1", "echo 1280 >/sys/class/net/eth0/mtu").await;

    assert_has(&site.expect("apply", 0).await.stderr, "[small-mtu]");
}

#[tokio::test(start_paused = true)]
async fn a_new_swarm_for_mke_avoids_the_addresses_of_its_hosts() {
    let mut site = Site::describe(1, &["m1"], &[]).provision(&CHANNELS, |_, spec| {
        spec.addresses
            .push(("eth1".to_owned(), [10, 0, 0, 5].into(), 24));
    });
    site.hosts.insert("m1", "privateInterface: eth1");

    let plan = site.expect("plan", 3).await;

    assert_has(&plan.stdout, "with the address pool 10.128.0.0/9");
    assert!(!plan.stderr.contains("[address-pool]"), "{}", plan.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_small_mtu_of_a_new_node_is_a_warning_until_the_others_have_the_setting_of_the_hint() {
    let mut site = attached(&[], false);
    site.hosts.remove("w1");
    site.expect("apply", 0).await;
    site.hosts.insert("w1", "");
    site.on("w1", "echo 1280 >/sys/class/net/eth0/mtu").await;

    let warned = site.expect("plan", 3).await.stderr;
    let setting = warned
        .split('`')
        .find(|part| part.starts_with("default-network-opts"));
    let keys: &str = format!("mcrConfig: {{{}}}", setting.unwrap()).leak();
    site.hosts.insert("w1", keys);
    site.expect("plan --fail-on-warning", 1).await;
    site.hosts.insert("m1", keys);
    site.expect("apply --fail-on-warning", 0).await;

    assert_has(&warned, "`eth0` of w1 has an MTU of 1280");
    site.on(
        "m1",
        r#"grep -q 'driver.mtu": *"1280"' /etc/docker/daemon.json"#,
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_small_mtu_is_no_warning_without_new_nodes() {
    let site = crate::plain_swarm::installed(&["m1", "w1"], &[]).await;
    site.on("w1", "echo 1280 >/sys/class/net/eth0/mtu").await;

    site.expect("plan --fail-on-warning", 0).await;
}
