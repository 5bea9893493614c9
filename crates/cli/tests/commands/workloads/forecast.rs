//! Tests that the plan names each risk to a workload, and that the drains which it allows finish.

use fleet::daemon::mke::kubernetes::{Budget, Limit};
use serde_json::{Value, json};

use super::*;

const VOLUME: &str = "--mount type=volume,src=data,dst=/data --constraint node.role==worker";
const JOB: &str = "--mode replicated-job --constraint node.hostname==w1";

#[tokio::test(start_paused = true)]
async fn the_plan_names_each_risk_with_the_way_to_avoid_it() {
    let site = Site::installed(THREE, &[]).await;
    for (name, flags) in [
        ("ledger", VOLUME),
        ("batch", JOB),
        ("lone", "--mode global --constraint node.hostname==w2"),
        (
            "never",
            "--restart-condition none --constraint node.role==manager",
        ),
        ("fragile", "--replicas 4 --restart-condition on-failure"),
        ("subnet", "--replicas 4 --constraint node.ip!=192.0.2.0/24"),
        ("fine", "--replicas 4 --constraint node.platform.os==linux"),
    ] {
        create(&site, name, flags).await;
    }
    run_pods(
        &site,
        Workload {
            has_empty_dir: true,
            ..deployment("cache")
        },
        &["w1", "w2"],
    )
    .await;
    let budget = Budget::new("gateway", Limit::MinAvailable(2));
    site.fleet
        .kubernetes(site.id("m1"), |kubernetes| kubernetes.protect(budget));
    run_pods(&site, deployment("gateway"), &["w1", "w2"]).await;

    let plan = site.expect("roll --reboot --dry-run", 3).await;

    assert_snapshot!(plan.stdout);
}

#[tokio::test(start_paused = true)]
async fn many_services_share_one_line_and_json_lists_them_all() {
    let site = Site::installed(TWO, &[]).await;
    for number in 10..50 {
        create(&site, &format!("db{number}"), &format!("--detach {VOLUME}")).await;
    }
    settle().await;

    let text = site.expect(&format!("{ROLL} --dry-run"), 3).await;
    let data = site
        .expect(&format!("{ROLL} --dry-run --output json"), 3)
        .await;

    assert_has(&text.stdout, "db19 (volume data on w1), and 30 more.");
    let plan: Value = serde_json::from_str(&data.stdout).unwrap();
    let last = json!({ "workload": "db49", "cause": "local-storage", "id": "pin", "detail": "volume data on w1" });
    assert_eq!((&plan["risks"][39], &plan["losses"]), (&last, &json!([])));
}

#[tokio::test(start_paused = true)]
async fn protect_allows_a_rollout_that_keeps_all_data() {
    let mut site = Site::installed(TWO, &[]).await;
    site.cluster = "protect: true";
    create(
        &site,
        "pinned",
        &format!("{VOLUME} --constraint node.hostname==w1"),
    )
    .await;
    create(
        &site,
        "full",
        &format!("{VOLUME} --replicas 2 --replicas-max-per-node 1"),
    )
    .await;
    create(&site, "global", &format!("{VOLUME} --mode global")).await;
    create(&site, "kept", VOLUME).await;
    create(&site, "ledger", &format!("{VOLUME} --replicas 2")).await;
    let before = boot_ids(&site);

    site.expect(ROLL, 0).await;

    assert_eq!(rebooted(&site, &before), ["w1", "w2"]);
}

#[tokio::test(start_paused = true)]
async fn the_hint_for_volumes_on_several_nodes_keeps_each_replica_with_its_data() {
    let site = Site::installed(&["m1", "w1", "w2", "w3"], &[]).await;
    let on_two = "--replicas 2 --constraint node.hostname!=w3";
    create(&site, "web", &format!("{VOLUME} {on_two}")).await;

    let warned = site.expect("status", 0).await.stdout;
    let follow = "docker node update --label-add data=web w1 && docker node update --label-add data=web w2 && docker service rm web";
    site.on("m1", follow).await;
    let kept = "--replicas 2 --constraint node.labels.data==web --replicas-max-per-node 1";
    create(&site, "web", &format!("{VOLUME} {kept}")).await;
    let followed = site.expect(&format!("{ROLL} --dry-run"), 3).await.stdout;

    assert_has(&warned, "give the nodes of its replicas a label");
    assert!(!warned.contains("node.hostname=="), "{warned}");
    assert!(!followed.contains("Pin:"), "{followed}");
}

#[tokio::test(start_paused = true)]
async fn a_removal_names_what_stays_on_the_node() {
    let mut site = Site::installed(TWO, &[]).await;
    create(&site, "ledger", &format!("{VOLUME} --replicas 2")).await;
    site.on("w1", "docker run --detach --name cache nginx")
        .await;
    site.on("w2", "docker run --detach --name db nginx").await;
    site.cluster = "prune: true";
    site.hosts.remove("w2");

    let ran = site.expect("plan", 3).await;
    let ignored = site.expect("plan --ignore-workload db", 3).await;
    site.on("w2", "systemctl stop docker.socket docker").await;
    let silent = site.expect("plan", 3).await;

    assert_has(&ran.stderr, "their node: db (w2) [will-not-return]");
    assert_has(&ran.stderr, "copy the data to a host that stays");
    assert!(!ran.stderr.contains("--constraint-add"), "{}", ran.stderr);
    assert!(!ignored.stderr.contains("db (w2)"), "{}", ignored.stderr);
    assert_has(&silent.stdout, "Unknown: the plain containers on w2");
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_is_refused_if_it_would_now_cause_an_outage() {
    let mut site = Site::installed(TWO, &[]).await;
    site.hosts.insert("w1", "mcrConfig: {debug: true}");
    let plan = site.expect("plan --out plan.json", 3).await;
    create(&site, "ledger", "--constraint node.hostname==w1").await;

    let refused = site.expect_after(plan, "apply --plan plan.json", 1).await;

    assert_has(&refused.stderr, "outages that the saved plan did not show");
    assert_has(&refused.stderr, "ledger");
    site.on("w1", "! grep debug /etc/docker/daemon.json").await;
    let plan = site.expect("plan --out plan.json", 3).await;
    site.expect_after(plan, "apply --plan plan.json", 0).await;
}

#[tokio::test(start_paused = true)]
async fn replicas_with_a_host_port_stay_up_on_two_nodes() {
    let site = Site::installed(TWO, &[]).await;
    serve(
        &site,
        "edge",
        "--replicas 2 --publish mode=host,published=8080,target=80",
    )
    .await;

    let ran = site.expect(ROLL, 0).await;

    assert_eq!(outages(&site), [""; 0]);
    assert!(!ran.stderr.contains("Outage"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn the_labels_of_engines_limit_where_a_service_can_run() {
    let mut site = Site::installed(TWO, &[]).await;
    site.hosts.insert("w1", "mcrConfig: {labels: [disk=ssd]}");
    site.expect("apply", 0).await;
    create(
        &site,
        "db",
        "--replicas 2 --constraint engine.labels.disk==ssd",
    )
    .await;

    let ran = site.expect(ROLL, 0).await;

    assert_has(
        &ran.stderr,
        "only one node are down while it is drained: db.",
    );
}

#[tokio::test(start_paused = true)]
async fn the_hint_of_a_blocked_drain_names_the_job() {
    let site = Site::installed(TWO, &[]).await;
    create(&site, "batch", JOB).await;

    let ran = site.expect(&format!("{ROLL} --drain-timeout 1m"), 1).await;

    assert_has(&ran.stderr, "the task batch.1 still runs");
    assert_has(&ran.stderr, "wait until the job has completed");
}

#[tokio::test(start_paused = true)]
async fn pods_that_share_a_volume_are_evicted_together() {
    let site = Site::installed(TWO, &[]).await;
    run_pods(
        &site,
        Workload {
            shares_volume: true,
            ..deployment("wiki")
        },
        &["w1", "w1"],
    )
    .await;

    let ran = site.expect(ROLL, 0).await;

    assert_has(&ran.stderr, "move together: default/wiki.");
}

#[tokio::test(start_paused = true)]
async fn a_volume_is_local_unless_each_eligible_node_has_it_on_shared_storage() {
    let site = Site::installed(TWO, &[]).await;
    let volume = "docker volume create --opt type=nfs --opt o=addr=nas --opt device=:/data data";
    site.on("w1", volume).await;
    site.on("m1", "docker node update --availability pause w2")
        .await;
    create(
        &site,
        "db",
        "--constraint node.role==worker --mount type=volume,src=data,dst=/data",
    )
    .await;
    site.on("m1", "docker node update --availability active w2")
        .await;
    let plan = format!("{ROLL} --dry-run");
    assert_has(
        &site.expect(&plan, 3).await.stdout,
        "db (volume data on w1)",
    );

    site.on("w2", volume).await;

    assert!(!site.expect(&plan, 3).await.stdout.contains("volume data"));
}

#[tokio::test(start_paused = true)]
async fn a_pinned_service_does_not_move_and_one_with_a_volume_gets_no_second_replica() {
    let site = Site::installed(TWO, &[]).await;
    let pin = "--constraint node.hostname==w1";
    create(&site, "db", &format!("{VOLUME} {pin}")).await;
    create(&site, "cache", pin).await;
    create(&site, "files", VOLUME).await;

    let plan = site.expect(&format!("{ROLL} --dry-run"), 3).await.stdout;

    assert_has(
        &plan,
        "of their data are down while it is drained: db, files.",
    );
    assert_has(&plan, "only one node are down while it is drained: cache.");
    assert_has(&plan, "token has changed: files (volume data on w2).");
    assert!(!plan.contains("add a replica"), "{plan}");
}
