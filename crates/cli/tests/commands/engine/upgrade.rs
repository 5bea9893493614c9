//! Tests engine upgrades and node removal.

use fleet::daemon::mke::kubernetes::{Budget, Kind as Owner, Limit, Workload};

use crate::*;

const REPOSITORY: &str = "https://repos.mirantis.com";
const WORKERS: u8 = 4;

/// Returns an installed cluster of one manager and several workers, and its configuration.
async fn cluster(profile: &str) -> (Fleet, String) {
    cluster_of(profile, "stable-20.10").await
}

/// Like [`cluster`], with engines from the given channel.
async fn cluster_of(profile: &str, channel: &str) -> (Fleet, String) {
    shared_with((profile, channel), async || {
        let fleet = empty_fleet();
        let mut hosts = String::new();
        for last in 1..=WORKERS + 1 {
            let (role, name) = match last {
                1 => ("manager", "m1".to_owned()),
                _ => ("worker", format!("w{}", last - 1)),
            };
            let mut spec = HostSpec::new(&name, [10, 77, 1, last].into());
            spec.login = "lab".to_owned();
            profile.clone_into(&mut spec.profile);
            fleet.add_host(&spec).unwrap();
            hosts +=
                &format!("  - {{role: {role}, ssh: {{address: 10.77.1.{last}, user: lab}}}}\n");
        }
        fleet.add_archive();
        for channel in [channel, "stable-25.0"] {
            fleet.add_engine_repository(REPOSITORY, channel);
        }
        fleet.add_registry("docker.io");
        let (start, rest) = CONFIG.split_once("  - role: manager").unwrap();
        let (_, end) = rest.split_once("  mcr:").unwrap();
        let config = format!("{start}{hosts}  mcr:{end}").replace("stable-20.10", channel);
        let ran = run(&fleet, &config, "apply").await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        // Wait until MKE stops updating the new node objects, to avoid update conflicts.
        tokio::time::sleep(Duration::from_secs(60)).await;
        fleet.forget_counts();
        (fleet, config)
    })
}

async fn on_manager(hosts: &Fleet, script: &str) -> u8 {
    hosts.run_script(HostId(0), script).await
}

const ALL_ACTIVE: &str = "! docker node ls --format '{{.Availability}}' | grep -vx Active";

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn engines_are_upgraded_to_the_configured_channel() {
    for profile in ["ubuntu-22.04", "rocky-9", "sles-15.5"] {
        let (hosts, config) = cluster(profile).await;
        let config = config.replace("stable-20.10", "stable-25.0");
        let service = "docker service create --detach --name web --replicas 4 nginx";
        assert_eq!(on_manager(&hosts, service).await, 0);

        let plan = run(&hosts, &config, "plan").await;
        let upgraded = run(&hosts, &config, "apply").await;
        let again = run(&hosts, &config, "apply").await;

        let shown = "upgrade MCR 20.10.24 → 25.0.14";
        assert!(plan.stdout.contains(shown), "{profile}: {}", plan.stdout);
        assert_eq!(upgraded.status, 0, "{profile}: {}", upgraded.stderr);
        for host in 0..=usize::from(WORKERS) {
            let is_new = "docker version --format '{{.Server.Version}}' | grep -q '^25\\.0\\.'";
            assert_eq!(
                hosts.run_script(HostId(host), is_new).await,
                0,
                "{profile} {host}"
            );
        }
        assert_eq!(on_manager(&hosts, ALL_ACTIVE).await, 0, "{profile}");
        assert_eq!(again.status, 0, "{}", again.stderr);
        assert!(
            again.stderr.contains("nothing"),
            "{profile}: {}",
            again.stderr
        );
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn newer_engines_in_the_channel_are_reported_and_installed_on_request() {
    for profile in ["ubuntu-22.04", "rocky-9"] {
        let (hosts, config) = cluster_of(profile, "stable-25.0.8").await;
        let config = config.replace("stable-25.0.8", "stable-25.0");
        let newest = config.replace("  mcr:", "  update: {mcr: newest}\n  mcr:");

        let plan = run(&hosts, &config, "plan").await;
        let idle = run(&hosts, &config, "apply").await;
        let forced = run(&hosts, &config, "plan --force-upgrade").await;
        let upgraded = run(&hosts, &newest, "apply").await;
        hosts.forget_counts();
        let again = run(&hosts, &newest, "apply").await;

        assert_eq!(plan.status, 0, "{profile}: {}", plan.stdout);
        let named = "has MCR 25.0.14, and 5 hosts have older ones";
        assert!(plan.stderr.contains(named), "{profile}: {}", plan.stderr);
        assert!(
            idle.stderr.contains("nothing"),
            "{profile}: {}",
            idle.stderr
        );
        let shown = "upgrade MCR 25.0.8 → 25.0.14";
        assert!(
            forced.stdout.contains(shown),
            "{profile}: {}",
            forced.stdout
        );
        assert_eq!(upgraded.status, 0, "{profile}: {}", upgraded.stderr);
        let is_new = "docker version --format '{{.Server.Version}}' | grep -qx 25.0.14";
        assert_eq!(hosts.run_script(HostId(2), is_new).await, 0, "{profile}");
        assert_eq!((again.status, sent(&hosts).1), (0, 0), "{}", again.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_cannot_be_drained_can_be_skipped() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let budget = Budget::new("web", Limit::MinAvailable(2));
    hosts.run_pods(&web(), Some(&budget));
    tokio::time::sleep(Duration::from_secs(60)).await;
    let config = config.replace("stable-20.10", "stable-25.0");
    let update = "  update: {drainPolicy: skip, drainTimeout: 2m}\n  mcr:";
    let config = config.replace("  mcr:", update);

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    for (host, version) in [(1, "20.10."), (2, "20.10."), (3, "25.0."), (4, "25.0.")] {
        let has_it =
            format!("docker version --format '{{{{.Server.Version}}}}' | grep -q '^{version}'");
        assert_eq!(
            hosts.run_script(HostId(host), &has_it).await,
            0,
            "{host}: {}",
            ran.stderr
        );
    }
    assert_eq!(on_manager(&hosts, ALL_ACTIVE).await, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn mcrupgradeskip_excludes_a_host_from_upgrades() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let own = "address: 10.77.1.3, user: lab}";
    let config = config
        .replace("stable-20.10", "stable-25.0")
        .replace(own, &format!("{own}, mcrupgradeskip: true"));

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(ran.stderr.contains("`mcrupgradeskip`"), "{}", ran.stderr);
    for (host, version) in [(HostId(1), "25.0."), (HostId(2), "20.10.")] {
        let has_it =
            format!("docker version --format '{{{{.Server.Version}}}}' | grep -q '^{version}'");
        assert_eq!(hosts.run_script(host, &has_it).await, 0, "{host:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn engine_downgrade_is_refused() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let newer = config.replace("stable-20.10", "stable-25.0");
    let upgraded = run(&hosts, &newer, "apply").await;
    assert_eq!(upgraded.status, 0, "{}", upgraded.stderr);
    hosts.forget_counts();

    let refused = run(&hosts, &config, "apply").await;

    assert_eq!(refused.status, 1, "{}", refused.stderr);
    assert!(
        refused.stderr.contains("cannot be downgraded"),
        "{}",
        refused.stderr
    );
    assert_eq!(sent(&hosts).1, 0, "{}", refused.stderr);
}

#[tokio::test(start_paused = true)]
async fn manually_drained_node_stays_drained() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let drain = "docker node update --availability drain w2 >/dev/null";
    assert_eq!(on_manager(&hosts, drain).await, 0);

    let ran = run(
        &hosts,
        &config.replace("stable-20.10", "stable-25.0"),
        "apply",
    )
    .await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let only_w2_drained = "test \"$(docker node ls --filter role=worker --format '{{.Hostname}} {{.Availability}}' \
                    | grep -v Active)\" = 'w2 Drain'";
    assert_eq!(on_manager(&hosts, only_w2_drained).await, 0);
}

#[tokio::test(start_paused = true)]
async fn unlisted_nodes_are_removed_only_with_prune() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let gone = "  - {role: worker, ssh: {address: 10.77.1.4, user: lab}}\n";
    let config = config.replace(gone, "");
    let pruned = config.replace("  mcr:", "  cluster: {prune: true}\n  mcr:");

    let warned = run(&hosts, &config, "apply").await;
    let plan = run(&hosts, &pruned, "plan").await;
    let removed = run(&hosts, &pruned, "apply").await;
    let again = run(&hosts, &pruned, "apply").await;

    assert_snapshot!(warned.transcript());
    assert_snapshot!(plan.transcript());
    assert_snapshot!(removed.transcript());
    let is_gone = "! docker node ls | grep -q w3 && docker node ls | grep -q w4";
    assert_eq!(on_manager(&hosts, is_gone).await, 0);
    assert!(again.stderr.contains("nothing"), "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
async fn recently_failed_node_is_removed_promptly() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let gone = "  - {role: worker, ssh: {address: 10.77.1.4, user: lab}}\n";
    let config = config
        .replace(gone, "")
        .replace("  mcr:", "  cluster: {prune: true}\n  mcr:");
    // The managers have not yet noticed the failure when the run starts.
    hosts.power_off(HostId(3));

    let started = hosts.elapsed();
    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!((hosts.elapsed() - started).as_secs() < 60, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn nodes_not_added_by_launchpad_are_never_removed() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let theirs = "docker node update --label-rm com.mirantis.launchpad.managed w3 >/dev/null";
    assert_eq!(on_manager(&hosts, theirs).await, 0);
    let gone = "  - {role: worker, ssh: {address: 10.77.1.4, user: lab}}\n";
    let config = config
        .replace(gone, "")
        .replace("  mcr:", "  cluster: {prune: true}\n  mcr:");

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(ran.stderr.contains("did not add it"), "{}", ran.stderr);
    assert_eq!(on_manager(&hosts, "docker node ls | grep -q w3").await, 0);
}

/// Returns a workload of two web server pods on the first two workers.
fn web() -> Workload {
    Workload {
        replicas: 2,
        nodes: vec!["w1".to_owned(), "w2".to_owned()],
        ..Workload::new(Owner::ReplicaSet, "web")
    }
}

#[tokio::test(start_paused = true)]
async fn pods_are_evicted_before_the_engine_upgrade() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let budget = Budget::new("web", Limit::MinAvailable(1));
    hosts.run_pods(&web(), Some(&budget));
    tokio::time::sleep(Duration::from_secs(60)).await;

    let config = config.replace("stable-20.10", "stable-25.0");
    let ran = run(&hosts, &config, "apply --concurrency 1").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let is_cordoned = |host| hosts.snapshot(HostId(host)).contains_key("kubernetes");
    assert!(!(0..=usize::from(WORKERS)).any(is_cordoned));
    let pods = hosts.kubernetes(HostId(0), |kubernetes| {
        let on = |node: u8| kubernetes.pods_on(&format!("w{node}"));
        let web = |name: &String| name.contains("web");
        (1..=WORKERS).flat_map(on).filter(web).count()
    });
    assert_eq!(pods, Some(2));
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn disruption_budget_blocks_the_upgrade_unless_forced() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let budget = Budget::new("web", Limit::MinAvailable(2));
    hosts.run_pods(&web(), Some(&budget));
    tokio::time::sleep(Duration::from_secs(60)).await;
    let config = config.replace("stable-20.10", "stable-25.0");

    let stopped = run(&hosts, &config, "apply --concurrency 1").await;
    let all_active_status = on_manager(&hosts, ALL_ACTIVE).await;
    let is_cordoned = |host| hosts.snapshot(HostId(host)).contains_key("kubernetes");
    let left = (0..=usize::from(WORKERS)).any(is_cordoned);
    let forced = run(&hosts, &config, "apply --force-drain --drain-timeout 1m").await;

    assert_snapshot!(stopped.transcript());
    assert_eq!((all_active_status, left), (0, false), "{}", stopped.stderr);
    assert_eq!(forced.status, 0, "{}", forced.stderr);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn nodes_drained_by_a_killed_run_are_restored_first() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let budget = Budget::new("web", Limit::MinAvailable(2));
    hosts.run_pods(&web(), Some(&budget));
    tokio::time::sleep(Duration::from_secs(60)).await;
    let config = config.replace("stable-20.10", "stable-25.0");

    let line = "apply --concurrency 2 --drain-timeout 2h";
    let killed = tokio::time::timeout(Duration::from_secs(900), run(&hosts, &config, line)).await;
    assert!(killed.is_err());
    assert_ne!(on_manager(&hosts, ALL_ACTIVE).await, 0);
    let plan = run(&hosts, &config, "plan").await;
    let line = "apply --force-drain --drain-timeout 1m";
    let ran = run(&hosts, &config, line).await;

    // w1 and w2 hold all pods, so they were not drained together.
    let back = "return nodes to service: w1 (host 10.77.1.2)\n";
    let place = plan.stdout.find(back);
    let upgrade = plan.stdout.find("upgrade MCR");
    assert!(place.is_some() && place < upgrade, "{}", plan.stdout);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(on_manager(&hosts, ALL_ACTIVE).await, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn adding_a_worker_sends_one_command_to_each_existing_worker() {
    let (hosts, config) = cluster("ubuntu-22.04").await;
    let mut spec = HostSpec::new("w5", [10, 77, 1, 9].into());
    spec.login = "lab".to_owned();
    hosts.add_host(&spec).unwrap();
    let new = "  - {role: worker, ssh: {address: 10.77.1.9, user: lab}}\n  mcr:";

    let ran = run(&hosts, &config.replace("  mcr:", new), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let sent = hosts.sent();
    let to = |host: usize| sent.iter().filter(|one| one.host == HostId(host)).count();
    let old: Vec<usize> = (1..=usize::from(WORKERS)).map(to).collect();
    assert_eq!(old, [1; WORKERS as usize], "{}", ran.stderr);
}
