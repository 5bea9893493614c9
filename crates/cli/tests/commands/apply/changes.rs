//! Tests `apply` on clusters whose state or configuration has changed since the last run.

use std::time::Duration;

use fleet::access::AccessFault;
use fleet::build::HostSpec;
use fleet::fault::{Fault, Trigger};
use fleet::{Fleet, HostId};
use insta::assert_snapshot;
use rehearsal::Watch;

use crate::{CONFIG, EPOCH, bare, installed, run, sent};

/// Returns a configuration with two managers, the given workers and a private registry.
fn config(workers: &[u8]) -> String {
    let host = |role: &str, last: u8| {
        format!("  - {{role: {role}, ssh: {{address: 10.77.1.{last}, user: ubuntu}}}}\n")
    };
    let mut hosts = host("manager", 1) + &host("manager", 2);
    hosts.extend(workers.iter().map(|last| host("worker", *last)));
    format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nmetadata: {{name: own}}\n\
         spec:\n  hosts:\n{hosts}  mcr: {{channel: stable-25.0}}\n  mke:\n    version: 3.8.8\n    \
         imageRepo: registry.example.com/mke\n    adminUsername: admin\n    \
         adminPassword: correct-horse-battery\n    installFlags: [--san=mke.example.com]\n"
    )
}

fn hosts() -> Fleet {
    let fleet = hosts::fleet(1, EPOCH);
    for (name, last) in [("m1", 1), ("m2", 2), ("w1", 11), ("w2", 12), ("w3", 13)] {
        let spec = HostSpec::new(name, [10, 77, 1, last].into());
        fleet.add_host(&spec).unwrap();
    }
    fleet.add_archive();
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    fleet.add_registry("registry.example.com");
    fleet
}

#[tokio::test(start_paused = true)]
async fn new_worker_gets_images_even_if_an_engine_was_stopped() {
    let fleet = hosts();
    let ran = run(&fleet, &config(&[]), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    fleet
        .run_script(HostId(1), "systemctl stop docker.socket docker")
        .await;

    let ran = run(&fleet, &config(&[11]), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let has_images = "docker image inspect mirantis/ucp-agent:3.8.8 >/dev/null";
    assert_eq!(fleet.run_script(HostId(2), has_images).await, 0);
}

#[tokio::test(start_paused = true)]
async fn adding_a_san_restarts_one_manager_at_a_time() {
    let fleet = hosts();
    let ran = run(&fleet, &config(&[]), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    tokio::time::sleep(Duration::from_secs(120)).await;
    let watch = Watch::start(&fleet, 443);
    let more = config(&[]).replace(
        "--san=mke.example.com",
        "--san=mke.example.com, --san=lb.example.com",
    );

    let ran = run(&fleet, &more, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let outages = watch.outages();
    let mut silent: Vec<_> = outages.iter().map(|outage| outage.host).collect();
    silent.sort();
    // An outage with no host id would mean that all managers were down at once.
    assert_eq!(silent, [Some(HostId(0)), Some(HostId(1))], "{outages:?}");
}

#[tokio::test(start_paused = true)]
async fn apply_is_refused_if_unreachable_workers_exhaust_the_concurrency_limit() {
    let fleet = hosts();
    let ran = run(&fleet, &config(&[11, 12, 13]), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    fleet.set_access_fault(HostId(3), AccessFault::Refused, true);
    let changed = config(&[11, 12, 13]).replace(
        "user: ubuntu}}",
        "user: ubuntu}, mcrConfig: {log-opts: {max-size: 10m}}}",
    );
    let apply = |concurrency| format!("apply --allow-unreachable 1 --concurrency {concurrency}");

    let refused = run(&fleet, &changed, &apply("40%")).await;

    assert_snapshot!(refused.transcript());
    let unchanged = "! grep -q max-size /etc/docker/daemon.json";
    assert_eq!(fleet.run_script(HostId(2), unchanged).await, 0);

    let ran = run(&fleet, &changed, &apply("2")).await;

    assert_eq!(ran.status, 1, "a host was left out: {}", ran.stderr);
    let has_changed = "docker info | grep -q Server && grep -q max-size /etc/docker/daemon.json";
    assert_eq!(fleet.run_script(HostId(2), has_changed).await, 0);
}

#[tokio::test(start_paused = true)]
async fn partial_plan_covers_reachable_hosts_and_reports_missing_hosts() {
    let fleet = hosts();
    let ran = run(&fleet, &config(&[11, 12]), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    fleet.set_access_fault(HostId(3), AccessFault::Refused, true);
    let changed = config(&[11, 12, 13]);

    let plan = run(&fleet, &changed, "plan").await;
    let apply = run(&fleet, &changed, "apply --dry-run").await;
    let reset = run(&fleet, &changed, "reset --dry-run").await;

    assert_snapshot!(plan.transcript());
    assert_eq!(apply.stdout, plan.stdout);
    for ran in [apply, reset] {
        assert_eq!(ran.status, 1, "{}", ran.stderr);
        assert_eq!(ran.stderr.lines().last(), plan.stderr.lines().last());
    }

    let allowed = run(&fleet, &changed, "plan --allow-unreachable 1").await;
    assert!(allowed.stderr.contains("this plan is partial"));
    assert!(!allowed.stderr.contains("unless you"), "{}", allowed.stderr);

    // The cluster state is unknown if a manager is unreachable.
    fleet.set_access_fault(HostId(0), AccessFault::Refused, true);
    let ran = run(&fleet, &changed, "plan").await;
    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn warns_about_nodes_missing_from_the_configuration() {
    let fleet = hosts();
    let ran = run(&fleet, &config(&[11, 12]), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let told = "the node `w2` (10.77.1.12) is in the cluster but not in the configuration";

    for line in ["plan", "apply", "describe hosts", "describe mke"] {
        let ran = run(&fleet, &config(&[11]), line).await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        assert!(ran.stderr.contains(told), "{line}: {}", ran.stderr);

        let ran = run(&fleet, &config(&[11, 12]), line).await;
        assert!(
            !ran.stderr.contains("not in the configuration"),
            "{line}: {}",
            ran.stderr
        );
    }
}

/// Returns hosts with root as the login user, on a network that has a proxy.
fn hosts_of_root() -> Fleet {
    let fleet = hosts();
    fleet.world(|world| {
        for host in &mut world.hosts {
            "root".clone_into(&mut host.login);
        }
    });
    fleet.add_proxy("proxy.example.com");
    fleet
}

/// Returns the configuration with extra keys for each host.
fn with(more: &str) -> String {
    config(&[]).replace("user: ubuntu}}", &format!("user: root}}, {more}}}"))
}

const PROXY: &str = "environment: {HTTPS_PROXY: \"http://proxy.example.com:3128\"}";

#[tokio::test(start_paused = true)]
async fn new_proxy_takes_effect_in_the_same_run() {
    let fleet = hosts_of_root();
    let ran = run(&fleet, &with("sudodocker: false"), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    fleet.world(|world| {
        let hosts = [HostId(0), HostId(1)];
        world.network.without_outside.extend(hosts);
    });
    let fetch = "curl -fsS -m 9 -o /dev/null https://repos.mirantis.com/ubuntu/gpg";
    let hooks = format!("hooks: {{apply: {{after: [\"{fetch}\"]}}}}");

    let ran = run(&fleet, &with(&format!("{PROXY}, {hooks}")), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn proxy_removal_takes_effect_in_the_same_run() {
    let fetch = "curl -fsS -m 9 -o /dev/null https://repos.mirantis.com/ubuntu/gpg";
    let hooks = format!("hooks: {{apply: {{before: [\"{fetch}\"], after: [\"{fetch}\"]}}}}");
    let other = "environment: {HTTP_PROXY: \"http://proxy.example.com:3128\"}";
    for (login, old, new) in [
        ("root", PROXY, "sudodocker: false"),
        ("ubuntu", PROXY, "sudodocker: false"),
        ("root", PROXY.replace("HTTPS", "ALL").as_str(), other),
        (
            "ubuntu",
            PROXY.replace("HTTPS_PROXY", "https_proxy").as_str(),
            other,
        ),
    ] {
        let fleet = hosts_of_root();
        fleet.world(|world| {
            let hosts = world.hosts.iter_mut();
            hosts.for_each(|host| login.clone_into(&mut host.login));
        });
        let with = |more: &str| with(more).replace("user: root", &format!("user: {login}"));
        let ran = run(&fleet, &with(old), "apply").await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        // Shut down the old proxy.
        fleet.world(|world| world.network.proxies.clear());

        let ran = run(&fleet, &with(&format!("{new}, {hooks}")), "apply").await;

        assert_eq!(ran.status, 0, "{login} {old}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn requests_to_managers_bypass_the_proxy() {
    let fleet = hosts_of_root();

    let ran = run(&fleet, &with(PROXY), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let again = run(&fleet, &with(PROXY), "plan").await;
    assert_eq!(again.status, 0, "{}{}", again.stdout, again.stderr);
}

#[tokio::test(start_paused = true)]
async fn live_restore_stops_the_run_before_any_change() {
    let fleet = hosts();
    let file = "mkdir -p /etc/docker; echo '{\"live-restore\": true}' >/etc/docker/daemon.json";
    fleet.run_script(HostId(1), file).await;

    let ran = run(&fleet, &config(&[]), "apply").await;

    assert_snapshot!(ran.transcript());
    let untouched = "! command -v docker && [ ! -e /var/lib/launchpad ]";
    assert_eq!(fleet.run_script(HostId(0), untouched).await, 0);
}

#[tokio::test(start_paused = true)]
async fn new_swarm_address_pool_avoids_the_pod_cidr() {
    let fleet = hosts();
    let pods = config(&[]).replace("[--san", "[--pod-cidr=10.1.0.0/16, --san");

    let plan = run(&fleet, &pods, "plan").await;
    let ran = run(&fleet, &pods, "apply").await;

    let told = "with the address pool 10.128.0.0/9, beside the network of pods";
    crate::site::assert_has(&plan.stdout, told);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let pool =
        "docker info --format '{{json .Swarm.Cluster.DefaultAddrPool}}' | grep -F 10.128.0.0/9";
    assert_eq!(fleet.run_script(HostId(0), pool).await, 0);
    let again = run(&fleet, &pods, "plan").await;
    assert_eq!(again.status, 0, "{}{}", again.stdout, again.stderr);
}

#[tokio::test(start_paused = true)]
async fn new_swarm_address_pool_avoids_worker_addresses() {
    let fleet = bare();
    let mut worker = HostSpec::new("w2", [10, 200, 0, 1].into());
    worker.login = "lab".to_owned();
    fleet.add_host(&worker).unwrap();
    let config = CONFIG
        .replace("10.77.1.11", "10.200.0.1")
        .replace("[--san", "[--pod-cidr=10.1.0.0/16, --san");

    let plan = run(&fleet, &config, "plan").await;

    let expected = "with the address pool 10.128.0.0/10,";
    crate::site::assert_has(&plan.stdout, expected);
}

#[tokio::test(start_paused = true)]
async fn overlapping_networks_fail_only_a_new_cluster() {
    let fleet = hosts();
    let overlapping = config(&[]).replace("[--san", "[--pod-cidr=10.0.0.0/8, --san");

    let refused = run(&fleet, &overlapping, "apply").await;

    assert_snapshot!(refused.transcript());

    let ran = run(&fleet, &config(&[]), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let ran = run(&fleet, &overlapping, "apply").await;

    assert_snapshot!(ran.transcript());
}

/// Returns hosts and their configuration, with the managers listed first.
fn many(seed: u64, managers: usize, workers: usize) -> (Fleet, String) {
    let fleet = hosts::fleet(seed, EPOCH);
    let mut hosts = String::new();
    for number in 1..=managers + workers {
        let last = u8::try_from(number).unwrap();
        let spec = HostSpec::new(&format!("h{number}"), [10, 77, 1, last].into());
        fleet.add_host(&spec).unwrap();
        let role = if number <= managers {
            "manager"
        } else {
            "worker"
        };
        hosts.push_str(&format!(
            "  - {{role: {role}, ssh: {{address: 10.77.1.{last}, user: ubuntu}}}}\n"
        ));
    }
    fleet.add_archive();
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    fleet.add_registry("registry.example.com");
    let config = config(&[]);
    let (before, rest) = config.split_once("  hosts:\n").unwrap();
    let (_, after) = rest.split_once("  mcr:").unwrap();
    (fleet, format!("{before}  hosts:\n{hosts}  mcr:{after}"))
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn thirty_hosts_converge_on_the_first_attempt() {
    let mut said = String::new();
    for seed in 0..3 {
        let (fleet, config) = many(seed, 3, 27);
        let is_late = |line: &&str| line.contains("role: worker") && line.contains("10.77.1.2");
        let early: Vec<&str> = config.lines().filter(|line| !is_late(line)).collect();

        let labelled = config.replace("{role: worker,", "{role: worker, labels: {zone: a},");
        for config in [&early.join("\n"), &config, &labelled] {
            // Managers keep updating a node for some seconds after it has become ready.
            let now = fleet.elapsed();
            fleet.world(|world| {
                let swarms = world.engines.swarms.iter_mut();
                for node in swarms.flat_map(|swarm| swarm.nodes.values_mut()) {
                    node.ready_at = now;
                }
            });

            let ran = run(&fleet, config, "apply").await;

            assert_eq!(ran.status, 0, "seed {seed}: {}", ran.stderr);
            said.push_str(&ran.log());
        }
        let again = run(&fleet, &labelled, "plan").await;
        assert_eq!(again.status, 0, "{}", again.stdout);
    }
    // The runs must have triggered both races: a manager updating a node concurrently, and a join
    // continuing in the background after its request timed out.
    assert!(said.contains("update out of sequence"));
    assert!(said.contains("is still trying to reach"));
}

#[tokio::test(start_paused = true)]
async fn sans_added_by_mke_are_preserved() {
    let hosts = installed().await;
    tokio::time::sleep(Duration::from_secs(60)).await;
    let label = "docker node inspect m1 --format '{{index .Spec.Labels \"com.docker.ucp.SANs\"}}'";
    let has = |names: &str| format!("[ \"$({label})\" = {names} ]");
    let script = has("10.77.1.1,10.77.1.2,m1");
    assert_eq!(hosts.run_script(HostId(0), &script).await, 0);

    let same = run(&hosts, CONFIG, "plan").await;
    assert_eq!(same.status, 0, "{}", same.stdout);

    let more = CONFIG.replace("--san=10.77.1.2", "--san=mke.lab");
    let ran = run(&hosts, &more, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let script = has("10.77.1.1,10.77.1.2,m1,mke.lab");
    assert_eq!(hosts.run_script(HostId(0), &script).await, 0);
}

#[tokio::test(start_paused = true)]
async fn plan_shows_current_node_labels() {
    let hosts = installed().await;
    tokio::time::sleep(Duration::from_secs(60)).await;
    let more = CONFIG.replace("--san=10.77.1.2", "--san=mke.lab");
    let label = "labels_set.com.docker.ucp.SANs";
    let old = "10.77.1.1,10.77.1.2,m1";

    let plan = run(&hosts, &more, "plan").await;
    let told = format!("~ com.docker.ucp.SANs: {old} → {old},mke.lab");
    crate::site::assert_has(&plan.stdout, &told);

    let plan = run(&hosts, &more, "plan --output json").await;
    let plan: serde_json::Value = serde_json::from_str(&plan.stdout).unwrap();
    let shown = &plan["steps"][0]["predicts"][0];
    assert_eq!(
        (&shown["fact"], &shown["from"]),
        (&label.into(), &old.into())
    );

    for (change, told) in [
        (
            "--label-rm com.docker.ucp.SANs",
            "+ com.docker.ucp.SANs: 10.77.1.1",
        ),
        (
            "--label-add com.mirantis.launchpad.managed=no",
            "managed: no → true",
        ),
    ] {
        let update = format!("docker node update {change} m1");
        assert_eq!(hosts.run_script(HostId(0), &update).await, 0);
        let plan = run(&hosts, CONFIG, "plan").await;
        assert!(plan.stdout.contains(told), "{told}: {}", plan.stdout);
    }
}

#[tokio::test(start_paused = true)]
async fn detects_the_mke_version_after_its_image_is_retagged() {
    let hosts = installed().await;
    let moved = "docker image tag mirantis/ucp-agent:3.8.8 mirantis/ucp-proxy:3.8.8 &&
        docker ps --format '{{.Names}} {{.Image}}' | grep -q 'ucp-proxy [0-9a-f]*$'";
    // Workers pull their images after the run has ended.
    tokio::time::sleep(Duration::from_secs(120)).await;
    for host in [0, 1] {
        assert_eq!(hosts.run_script(HostId(host), moved).await, 0);
    }

    let ran = run(&hosts, CONFIG, "plan").await;

    assert_eq!(ran.status, 0, "{}{}", ran.stdout, ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn reaches_the_mke_api_without_ssh_port_forwarding() {
    let hosts = bare();
    for host in [0, 1] {
        hosts.set_access_fault(HostId(host), AccessFault::NoForwarding, true);
    }

    let ran = run(&hosts, CONFIG, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn run_survives_a_lost_connection() {
    for command in [4, 6, 8, 10, 12] {
        let hosts = bare();
        for host in [0, 1] {
            hosts.schedule_fault(
                HostId(host),
                Trigger::Command(HostId(host), command),
                Fault::Cut,
            );
        }

        let ran = run(&hosts, CONFIG, "apply").await;

        assert_eq!(ran.status, 0, "command {command}: {}", ran.stderr);
        let again = run(&hosts, CONFIG, "plan").await;
        assert_eq!(again.status, 0, "{}", again.stdout);
    }
}

#[tokio::test(start_paused = true)]
async fn unresponsive_manager_is_reported_within_a_minute() {
    let (fleet, config) = many(5, 2, 1);
    assert_eq!(run(&fleet, &config, "apply").await.status, 0);
    tokio::time::sleep(Duration::from_secs(3600)).await;
    let pause = "docker pause ucp-controller";
    assert_eq!(fleet.run_script(HostId(1), pause).await, 0);
    let started = fleet.elapsed();

    let ran = run(&fleet, &config, "apply").await;

    assert_snapshot!(ran.transcript());
    let took = fleet.elapsed() - started;
    assert!(took < Duration::from_secs(60), "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn unreadable_ownership_record_stops_the_run_before_any_change() {
    let hosts = installed().await;
    let mut transcripts = Vec::new();
    for text in ["{\"files\": ", "{\"format\": 2}"] {
        let write = format!("echo '{text}' > /var/lib/launchpad/owned.json");
        assert_eq!(hosts.run_script(HostId(1), &write).await, 0);
        hosts.forget_counts();

        let ran = run(&hosts, CONFIG, "apply").await;

        transcripts.push(ran.transcript());
        assert_eq!(sent(&hosts).1, 0);
    }
    assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn retry_hint_repeats_the_original_arguments() {
    let hosts = installed().await;
    hosts.schedule_fault(
        HostId(0),
        Trigger::At(hosts.elapsed()),
        Fault::HangEngine(None),
    );
    tokio::time::sleep(Duration::from_secs(1)).await;

    for (typed, repeated) in [
        (
            "apply --dry-run --timeout 30s",
            Some("apply --dry-run --timeout 30s"),
        ),
        ("plan --parallel-hosts 1", Some("plan --parallel-hosts 1")),
        ("client-config --password hunter2", None),
    ] {
        let ran = run(&hosts, CONFIG, typed).await;

        let line = ran
            .stderr
            .lines()
            .find_map(|line| line.split_once("repeat with: launchpad "));
        assert_eq!(line.map(|(_, rest)| rest), repeated, "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn node_readiness_timeout_is_10_seconds_per_retry() {
    let hosts = installed().await;
    hosts.set_access_fault(HostId(1), AccessFault::Refused, true);
    hosts.power_off(HostId(1));
    let changed = CONFIG
        .replace(
            "role: manager\n",
            "role: manager\n    mcrConfig: {debug: true}\n",
        )
        .replace("  mke:\n", "  mke:\n    nodesHealthRetry: 30\n");
    let started = tokio::time::Instant::now();

    let ran = run(&hosts, &changed, "apply --allow-unreachable 1").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    let told = "MKE reports the node as down";
    assert!(ran.stderr.contains(told), "{}", ran.stderr);
    let seconds = started.elapsed().as_secs();
    assert!((300..600).contains(&seconds), "{seconds}: {}", ran.stderr);
}
