//! Tests `check ports`, and the port check that runs before hosts join.

use fleet::port::Firewall;

use crate::site::{Site, assert_has};
use crate::*;

/// Returns a bare manager and two bare workers, and their configuration.
fn three() -> (Fleet, String) {
    let hosts = bare();
    let mut spec = HostSpec::new("w2", [10, 77, 1, 12].into());
    spec.login = "lab".to_owned();
    hosts.add_host(&spec).unwrap();
    let (head, tail) = CONFIG.split_once("  mcr:").unwrap();
    let config = format!(
        "{head}  - role: worker\n    ssh: {{address: 10.77.1.12, user: lab}}\n  mcr:{tail}"
    );
    (hosts, config)
}

pub(crate) fn wall(text: &str, rejects: bool) -> Firewall {
    let ports = text.split(' ').map(|port| port.parse().unwrap()).collect();
    match rejects {
        true => Firewall {
            reject: ports,
            ..Firewall::default()
        },
        false => Firewall {
            drop: ports,
            ..Firewall::default()
        },
    }
}

fn json(ran: &Ran) -> serde_json::Value {
    serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}{}", ran.stdout, ran.stderr))
}

#[tokio::test(start_paused = true)]
async fn open_ports_pass_and_the_check_leaves_hosts_unchanged() {
    let (hosts, config) = three();
    let before = hosts.snapshots();

    let ran = run(&hosts, &config, "check ports").await;

    assert_eq!((ran.status, ran.stderr.as_str()), (0, ""), "{}", ran.stdout);
    assert_eq!(ran.stdout, "3 hosts: no required port was found closed\n");
    let changed = fleet::snapshot::differences(&before, &hosts.snapshots());
    assert_eq!(changed, [""; 0]);
    for host in 0..3 {
        let open = hosts.host(HostId(host), |host| host.ports.open_ports().count());
        assert_eq!(open, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn blocked_port_is_reported_with_the_affected_hosts() {
    let (hosts, config) = three();
    hosts.set_firewall(HostId(1), wall("4789/udp 7946/tcp", false));
    hosts.set_firewall(HostId(0), wall("2377/tcp", true));

    let table = run(&hosts, &config, "check ports").await;
    let ran = run(&hosts, &config, "check ports --output json").await;

    assert_snapshot!(table.transcript());
    let found = json(&ran);
    assert_eq!((&found["ok"], &found["failed"]), (&1.into(), &2.into()));
    let finding = &found["hosts"][1]["findings"][0];
    assert_eq!(finding["class"], "closed-ports");
    assert_eq!(
        finding["ports"],
        serde_json::json!(["4789/udp", "7946/tcp"])
    );
    assert_eq!(
        finding["from"],
        serde_json::json!(["10.77.1.1", "10.77.1.12"])
    );
}

#[tokio::test(start_paused = true)]
async fn port_in_use_is_not_reported_as_closed() {
    let (hosts, config) = three();
    let port = "4789/udp".parse().unwrap();
    let held = hosts.listen(HostId(1), port).unwrap();

    let ran = run(&hosts, &config, "check ports").await;

    assert_eq!(ran.status, 0, "{}{}", ran.stdout, ran.stderr);
    let said = "note: 10.77.1.11: 4789/udp not tested: Address already in use";
    assert!(ran.stdout.contains(said), "{}", ran.stdout);
    drop(held);
}

#[tokio::test(start_paused = true)]
async fn unreachable_host_does_not_prevent_checking_the_others() {
    let (hosts, config) = three();
    hosts.set_access_fault(HostId(2), fleet::access::AccessFault::Refused, true);
    hosts.set_firewall(HostId(1), wall("4789/udp", false));

    let ran = run(&hosts, &config, "check ports --output json").await;

    let found = json(&ran);
    assert_eq!(ran.status, 1);
    assert_eq!(found["hosts"][2]["findings"][0]["class"], "refused");
    assert_eq!(found["hosts"][1]["findings"][0]["class"], "closed-ports");
    assert_eq!(found["hosts"][0]["state"], "ok");
}

#[tokio::test(start_paused = true)]
async fn checks_the_ports_of_a_running_cluster() {
    let (hosts, config) = three();
    let applied = run(&hosts, &config, "apply").await;
    assert_eq!(applied.status, 0, "{}", applied.stderr);

    let good = run(&hosts, &config, "check ports").await;
    hosts.set_firewall(HostId(0), wall("2377/tcp", false));
    let bad = run(&hosts, &config, "check ports").await;

    assert_eq!(good.status, 0, "{}{}", good.stdout, good.stderr);
    assert_eq!(bad.status, 1, "{}{}", bad.stdout, bad.stderr);
    let said = "10.77.1.1: 2377/tcp is closed to 10.77.1.11 and 10.77.1.12";
    assert!(bad.stdout.contains(said), "{}", bad.stdout);
}

#[tokio::test(start_paused = true)]
async fn closed_port_stops_the_first_apply_before_engines_are_installed() {
    let (hosts, config) = three();
    hosts.set_firewall(HostId(1), wall("4789/udp", false));
    hosts.set_firewall(HostId(2), wall("4789/udp", false));

    let closed = run(&hosts, &config, "apply").await;
    let engines = hosts.running_engines();
    hosts.set_firewall(HostId(1), Firewall::default());
    hosts.set_firewall(HostId(2), Firewall::default());
    let open = run(&hosts, &config, "apply").await;
    let again = run(&hosts, &config, "plan").await;

    assert_eq!(closed.status, 1, "{}", closed.stderr);
    for host in ["10.77.1.11", "10.77.1.12"] {
        let said = format!("{host}: 4789/udp is closed to 10.77.1.1 and ");
        assert!(closed.stderr.contains(&said), "{}", closed.stderr);
    }
    assert_eq!(engines, [false; 3]);
    assert_eq!(open.status, 0, "{}", open.stderr);
    assert_eq!(again.status, 0, "{}{}", again.stdout, again.stderr);
}

#[tokio::test(start_paused = true)]
async fn metrics_ports_are_tested_between_hosts_but_local_ports_are_not() {
    let site = Site::bare(&["m1", "m2", "w1"], &[]);
    let local = "6444/tcp 9099/tcp 10248/tcp 12378/tcp 12389/tcp";
    site.fleet.set_firewall(site.id("w1"), wall(local, true));
    site.fleet
        .set_firewall(site.id("m2"), wall("9055/tcp 9094/tcp 9100/tcp", true));

    let ran = site.expect("check ports", 0).await;

    assert_has(&ran.stdout, "m2: 9055/tcp and 9100/tcp are closed to m1");
    assert!(!ran.stdout.contains("w1:"), "{}", ran.stdout);
}

#[tokio::test(start_paused = true)]
async fn listeners_on_the_ports_of_monitoring_and_msr_warn_before_an_install() {
    let mut site = Site::bare(&["m1", "r1", "w1"], &[]);
    site.edits.push((
        "msr: {",
        "msr: {installFlags: [--replica-https-port=8443], ",
    ));
    let _held = [
        ("w1", "9100/tcp"),
        ("w1", "80/tcp"),
        ("r1", "80/tcp"),
        ("r1", "443/tcp"),
        ("r1", "8443/tcp"),
    ]
    .map(|(name, port)| {
        site.fleet
            .listen(site.id(name), port.parse().unwrap())
            .unwrap()
    });

    let plan = site.expect("plan", 3).await.stderr;

    assert_has(&plan, "monitoring needs are already in use: 9100 [");
    assert_has(&plan, "MSR needs are already in use: 80, 8443 [");
    assert_eq!(plan.matches("[port-in-use]").count(), 2, "{plan}");
}

#[tokio::test(start_paused = true)]
async fn a_listener_warns_only_before_the_upgrade_that_starts_to_use_its_port() {
    let mut site = Site::bare(&["m1"], &[]);
    let _held = site
        .fleet
        .listen(site.id("m1"), "9100/tcp".parse().unwrap())
        .unwrap();
    for (release, warns) in [
        ("3.6.11", false),
        ("3.7.25", true),
        ("3.7.25", false),
        ("3.8.8", false),
    ] {
        site.mke = release;

        let log = site.expect("apply", 0).await.stderr;

        assert_eq!(log.contains("[port-in-use]"), warns, "{release}: {log}");
    }
}
