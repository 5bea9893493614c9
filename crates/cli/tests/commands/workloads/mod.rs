//! Tests that rollouts keep services and pods available. The judge fails any run that causes an
//! outage which its plan does not name, or that succeeds while a workload is down.

mod breaking;
mod bystanders;
mod canary;
mod containers;
mod dependencies;
mod disasters;
mod forecast;
mod history;
mod homes;
mod inventory;
mod managers;
mod moved;
mod pins;
mod relapses;
mod repeating;
mod returning;
mod stops;
mod storage;

use fake_mke::kubernetes::Operator;
use fleet::daemon::mke::kubernetes::{Kind, Workload};

use crate::maintenance::roll::{boot_ids, rebooted};
use crate::site::{Site, assert_has, settle};
use crate::*;

const ROLL: &str = "roll --yes --reboot --only worker";
const TWO: &[&str] = &["m1", "w1", "w2"];
const THREE: &[&str] = &["m1", "w1", "w2", "w3"];

/// Creates a service on the workers, whose tasks take four minutes to become healthy.
async fn serve(site: &Site, name: &str, flags: &str) {
    let command = format!(
        "docker service create --quiet --name {name} --constraint node.role==worker \
         --health-cmd true --health-interval 4m {flags} nginx"
    );
    site.on("m1", &command).await;
}

/// Lets `create` start two replicas of `web` on other workers, and adds the third on `node`.
///
/// The simulated swarm scales down by slot, whereas a real one first removes tasks that do not run.
async fn with_last_slot_on(site: &Site, node: &str, create: impl Future) {
    let set = |state| format!("docker node update --availability {state} {node}");
    site.on("m1", &set("pause")).await;
    create.await;
    site.on("m1", &set("active")).await;
    site.on("m1", "docker service scale web=3").await;
}

/// Creates a service whose tasks are ready at once, and exit with 0 on SIGTERM.
async fn create(site: &Site, name: &str, flags: &str) {
    site.on(
        "m1",
        &format!("docker service create --quiet --name {name} {flags} nginx"),
    )
    .await;
}

/// Starts pods on these nodes, which take four minutes to become ready.
async fn run_pods(site: &Site, workload: Workload, nodes: &[&str]) {
    let workload = Workload {
        replicas: nodes.len(),
        nodes: nodes.iter().map(ToString::to_string).collect(),
        starts_in: Duration::from_mins(4),
        ..workload
    };
    site.fleet
        .kubernetes(site.id("m1"), |kubernetes| kubernetes.run(workload));
    tokio::time::sleep(Duration::from_mins(5)).await;
}

fn deployment(name: &str) -> Workload {
    let mut workload = Workload::new(Kind::ReplicaSet, name);
    let hash = ("pod-template-hash".to_owned(), name.to_owned());
    workload.labels.extend([hash]);
    workload
}

fn outages(site: &Site) -> Vec<String> {
    site.fleet.world(|world| world.swarm(0).outages.clone())
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn slow_workloads_stay_up_at_any_concurrency() {
    let mut site = Site::installed(THREE, &[]).await;
    serve(&site, "web", "--replicas 2").await;
    run_pods(&site, deployment("shop"), &["w1", "w2", "w3"]).await;
    run_pods(&site, Workload::new(Kind::StatefulSet, "db"), &["w1", "w2"]).await;

    let rolled = site.expect(ROLL, 0).await;
    site.channel = "stable-26.1";
    site.expect("apply --concurrency 3", 0).await;

    assert_eq!(outages(&site), [""; 0]);
    assert_has(
        &rolled.stderr,
        "the service `web` has 1 of 2 replicas ready",
    );
    site.on("m1", "docker service ls | grep ' web .* 2/2 '")
        .await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_stateful_pod_stays_while_its_peer_terminates_on_another_node() {
    for operator in [None, Some(Operator::Cluster), Some(Operator::Proxy)] {
        let site = Site::installed(THREE, &[]).await;
        let db = Workload {
            operator,
            ends_in: Duration::from_secs(25),
            ..Workload::new(Kind::StatefulSet, "db")
        };
        run_pods(&site, db, &["w1", "w2"]).await;

        site.expect(&format!("{ROLL} --concurrency 2"), 0).await;

        assert_eq!(outages(&site), [""; 0], "{operator:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_task_moves_until_all_nodes_have_reported_to_a_new_leader() {
    let site = Site::installed(THREE, &[]).await;
    site.on("m1", "docker node update --availability pause w2")
        .await;
    serve(&site, "web", "--replicas 2").await;
    site.on("m1", "docker node update --availability active w2")
        .await;
    let later = site.fleet.elapsed() + Duration::from_secs(90);
    site.fleet.world(|world| {
        let mut nodes = world.swarm_mut(0).nodes.values_mut();
        let empty = nodes.find(|node| node.host_name == "w2").unwrap();
        empty.reports_at = later;
    });

    let ran = site.expect("roll --yes --reboot --only w1,w3", 0).await;

    assert_eq!(outages(&site), [""; 0]);
    assert_has(&ran.stderr, "w2 has not reported to the leader");
}

#[tokio::test(start_paused = true)]
async fn a_forced_drain_still_waits_for_the_other_workloads_that_it_moves() {
    let mut site = Site::installed(THREE, &[]).await;
    site.edits
        .push(("cluster:", "update: {drainPolicy: force}\n  cluster:"));
    run_pods(&site, deployment("shop"), &["w1", "w2"]).await;
    serve(&site, "web", "--replicas 3").await;
    let later = site.fleet.elapsed() + Duration::from_hours(1);
    site.fleet.world(|world| {
        let mut nodes = world.swarm_mut(0).nodes.values_mut();
        let silent = nodes.find(|node| node.host_name == "w3").unwrap();
        silent.reports_at = later;
    });

    let ran = site.expect("roll --yes --reboot --only w1", 0).await;

    assert_has(&ran.stderr, "has not reported to the leader");
    assert_has(&ran.stderr, "`default/shop` has 1 of 2 replicas ready");
}

#[tokio::test(start_paused = true)]
async fn gathered_pods_are_evicted_one_at_a_time() {
    let site = Site::installed(TWO, &[]).await;
    run_pods(&site, deployment("shop"), &["w1", "w1", "w1", "w2"]).await;

    let ran = site.expect(ROLL, 0).await;

    assert_eq!(outages(&site), [""; 0]);
    assert_has(&ran.stderr, "stays until another pod of its workload");
}

#[tokio::test(start_paused = true)]
async fn the_plan_names_what_cannot_stay_up_and_the_run_waits_for_its_return() {
    let site = Site::installed(TWO, &[]).await;
    serve(&site, "single", "").await;
    serve(
        &site,
        "pinned",
        "--replicas 2 --constraint node.hostname==w2",
    )
    .await;
    serve(&site, "pair", "--replicas 2 --restart-condition on-failure").await;
    serve(&site, "everywhere", "--mode global").await;
    run_pods(&site, deployment("shop"), &["w1"]).await;
    run_pods(&site, Workload::new(Kind::RunningJob, "batch"), &["w1"]).await;

    let plan = site.expect(&format!("{ROLL} --dry-run"), 3).await;
    let ran = site.expect(ROLL, 0).await;

    for notice in [
        "one replica are down while that replica moves: default/shop, single.",
        "only one node are down while it is drained: pinned.",
        "only two nodes end up on one of them, and are down when that node is drained: pair.",
    ] {
        assert_has(&plan.stdout, notice);
    }
    assert_has(&ran.stderr, "`pinned` has 0 of 2 replicas ready");
}

#[tokio::test(start_paused = true)]
async fn a_workload_that_does_not_recover_follows_the_drain_policy() {
    for (policy, status, hosts) in [
        ("update: {drainPolicy: stop}\n  cluster:", 1, 1),
        ("update: {drainPolicy: skip}\n  cluster:", 1, 1),
        ("update: {drainPolicy: force}\n  cluster:", 0, 2),
    ] {
        let mut site = Site::installed(TWO, &[]).await;
        site.edits.push(("cluster:", policy));
        run_pods(&site, deployment("shop"), &["w1", "w2"]).await;
        let before = boot_ids(&site);

        let ran = site
            .expect(&format!("{ROLL} --drain-timeout 30s"), status)
            .await;

        assert_has(&ran.stderr, "`default/shop` has 1 of 2 replicas ready");
        assert_eq!(rebooted(&site, &before).len(), hosts, "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn workloads_that_are_scaled_down_do_not_block() {
    let site = Site::installed(THREE, &[]).await;
    with_last_slot_on(&site, "w1", serve(&site, "web", "--replicas 2")).await;
    run_pods(&site, deployment("shop"), &["w1", "w2", "w3"]).await;
    let (fleet, manager) = (site.fleet.clone(), site.id("m1"));
    tokio::spawn(async move {
        while fleet
            .run_script(manager, "docker node ls | grep Drain")
            .await
            != 0
        {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        fleet
            .run_script(manager, "docker service scale --detach web=2")
            .await;
        fleet.kubernetes(manager, |kubernetes| {
            kubernetes.resize("default", "shop", 2)
        });
    });
    settle().await;

    let line = "roll --yes --reboot --only w1 --drain-timeout 30s";
    let ran = site.expect(line, 0).await;

    assert!(!ran.stderr.contains("WARN"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_new_run_waits_for_a_replica_that_is_still_starting() {
    let site = Site::installed(THREE, &[]).await;
    serve(&site, "web", "--replicas 2").await;
    run_pods(&site, deployment("shop"), &["w1", "w2"]).await;
    let line = "roll --yes --only worker --drain-timeout 30s -- true";
    site.expect(line, 1).await;

    let ran = site.expect("roll --yes --only w2,w3 -- true", 0).await;

    assert_has(&ran.stderr, "already lack replicas");
    assert_eq!(outages(&site), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_workload_is_named_and_only_its_ready_replicas_are_awaited() {
    let site = Site::installed(THREE, &[]).await;
    serve(&site, "web", "--replicas 3 --replicas-max-per-node 1").await;
    site.on("m1", "docker service scale --detach web=4").await;

    let ran = site.expect("roll --yes --only worker -- true", 0).await;

    assert_has(&ran.stderr, "already lack replicas");
    assert_has(&ran.stderr, "`web` has 2 of 3 replicas ready");
    assert!(!ran.stderr.contains("WARN"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_worker_is_not_drained_while_the_replica_on_a_manager_restarts() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    run_pods(&site, deployment("shop"), &["m1", "w1"]).await;

    site.expect("roll --yes --reboot", 0).await;

    assert_eq!(outages(&site), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_plan_names_services_that_lose_their_nodes_to_a_role_change_or_a_removal() {
    let mut site = Site::installed(TWO, &[]).await;
    serve(&site, "pair", "--replicas 2").await;
    serve(&site, "own", "--constraint node.hostname==w1").await;

    site.edits
        .push(("name: w1, role: worker", "name: w1, role: manager"));
    let promotion = site.expect("plan --change-roles", 3).await;
    site.edits.clear();
    site.hosts.remove("w1");
    (site.cluster, site.channel) = ("prune: true", "stable-26.1");
    let removal = site.expect("plan", 3).await;

    let text = |ran: &Ran| Vec::from_iter(ran.stdout.split_whitespace()).join(" ");
    assert_has(&text(&promotion), "nodes stop there: own.");
    assert_has(
        &text(&removal),
        "one node are down while it is drained: pair.",
    );
}

#[tokio::test(start_paused = true)]
async fn a_single_replica_that_becomes_ready_during_the_run_is_named() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    let create = "docker service create --detach --name web --constraint node.role==worker \
                  --health-cmd true --health-interval 20s nginx";
    site.on("m1", create).await;

    let ran = site.expect("roll --yes --reboot", 0).await;

    assert_eq!(outages(&site), ["web"]);
    assert_has(&ran.stderr, " web.");
}

#[tokio::test(start_paused = true)]
async fn an_untidy_cluster_gives_no_warning_and_no_advice_about_mke() {
    let site = Site::in_use(THREE, &[]).await;

    let ran = site
        .expect(
            "roll --yes --reboot --fail-on-warning --skip-check LP-C0084",
            0,
        )
        .await;
    let status = site.expect("status", 1).await.stdout;

    assert_has(&status, "no ready replica: looping (0/1) [");
    assert_snapshot!(ran.transcript());
    assert!(
        !status.contains("migration") && !status.contains("cleanup"),
        "{status}"
    );
}
