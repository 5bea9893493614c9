//! Tests states that look like others, and the preconditions of roles and of steps that reach all nodes.

use fleet::access::AccessFault;
use fleet::fault::Fault;
use serde_json::Value;

use crate::site::{Site, assert_has, settle};
use crate::status::describe::inject;

const THREE: &[&str] = &["m1", "m2", "m3", "w1"];
const PAIR: &[&str] = &["m1", "w1"];

/// Returns the document of a `status` that finds an error.
async fn unhealthy(site: &Site) -> Value {
    serde_json::from_str(&site.expect("status --output json", 1).await.stdout).unwrap()
}

fn ids(status: &Value) -> Vec<&str> {
    let problems = status["problems"].as_array().unwrap().iter();
    let errors = problems.filter(|one| one["level"] == "error");
    errors.map(|one| one["id"].as_str().unwrap()).collect()
}

/// Takes a worker out of the configuration, as if an autoscaler had joined it.
async fn disown(site: &mut Site, name: &'static str) {
    site.hosts.remove(name);
    site.on(
        "m1",
        &format!("docker node update --label-rm com.mirantis.launchpad.managed {name}"),
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_refused_login_is_reported_once_and_leaves_the_cluster_unknown() {
    let site = Site::installed(THREE, &[]).await;
    for name in &THREE[..3] {
        inject(
            &site.fleet,
            site.id(name).0,
            Fault::Access(AccessFault::LoginRefused, None),
        )
        .await;
    }

    let status = unhealthy(&site).await;

    assert_eq!(ids(&status), ["host-not-read", "cluster-unknown"]);
    assert_has(status["problems"][0]["hint"].as_str().unwrap(), "`keyPath`");
    assert_eq!(status["managers"]["unknown"], 3);
    assert_has(
        &site.expect("status", 1).await.stdout,
        "Managers      unknown",
    );
}

#[tokio::test(start_paused = true)]
async fn managers_are_lost_only_if_another_host_answers() {
    let site = Site::installed(PAIR, &[]).await;
    site.fleet.power_off(site.id("m1"));
    assert_eq!(ids(&unhealthy(&site).await), ["managers-lost", "host-lost"]);

    site.fleet.power_off(site.id("w1"));
    let status = unhealthy(&site).await;

    assert_eq!(ids(&status), ["cluster-unknown", "host-lost"]);
    assert_has(
        status["problems"][0]["hint"].as_str().unwrap(),
        "Only if all are lost for good",
    );
    assert!(!status.to_string().contains("spec.cluster"), "{status}");
}

#[tokio::test(start_paused = true)]
async fn a_manager_that_is_cut_off_counts_as_down_but_can_be_rebooted() {
    let site = Site::installed(THREE, &[]).await;
    let victim = site.id("m3");
    for other in ["m1", "m2"] {
        inject(
            &site.fleet,
            victim.0,
            Fault::Partition(victim, site.id(other), None),
        )
        .await;
    }
    settle().await;

    let plan = site.expect("plan", 0).await;

    assert_has(
        &plan.stderr,
        "m3: the manager has no contact with the leader",
    );
    assert!(!ids(&unhealthy(&site).await).contains(&"host-lost"));
    site.expect_refusal("roll --yes --reboot --only m1", "(down: m3)")
        .await;
    site.expect("roll --dry-run --reboot --only m3", 3).await;
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_is_cut_off_is_not_told_to_start() {
    let site = Site::installed(PAIR, &[]).await;
    let victim = site.id("w1");
    inject(
        &site.fleet,
        victim.0,
        Fault::Partition(victim, site.id("m1"), None),
    )
    .await;
    settle().await;

    let status = unhealthy(&site).await.to_string();

    assert_has(&status, "launchpad check ports");
    assert!(!status.contains("start its host"), "{status}");
}

#[tokio::test(start_paused = true)]
async fn a_failed_promotion_is_not_taken_for_a_forced_swarm() {
    let mut site = Site::installed(PAIR, &[]).await;
    site.fleet.host(site.id("w1"), |host| {
        host.ports.firewall.drop.push("2377".parse().unwrap())
    });
    site.on(
        "m1",
        "docker node promote w1 && docker pause ucp-controller",
    )
    .await;
    site.hosts.remove("w1");
    settle().await;

    let status = unhealthy(&site).await.to_string();

    assert_has(&status, "a failed join or promotion leaves such a node");
    assert!(!status.contains("swarm was forced"), "{status}");
    site.expect("roll --reboot --dry-run", 3).await;
}

#[tokio::test(start_paused = true)]
async fn a_promotion_has_the_checks_of_a_new_manager() {
    let mut site = Site::installed(PAIR, &[]).await;
    site.edits.push(("role: worker", "role: manager"));
    let worker = site.id("w1");
    site.fleet.host(worker, |host| {
        host.hardware.memory_kib = 4 << 20;
        host.ports.firewall.drop.push("2377".parse().unwrap());
    });

    let ran = site.expect("apply --change-roles", 1).await;

    assert_has(&ran.stderr, "2377/tcp is closed");
    assert_has(&ran.stderr, "a manager needs 7.5 GB of memory");
    site.on(
        "m1",
        "docker node inspect --format '{{.Spec.Role}}' w1 | grep worker",
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn pruning_a_manager_waits_for_mke_unless_it_is_down_there() {
    for (damage, waits) in [("true", true), ("docker pause ucp-controller", false)] {
        let mut site = Site::installed(&["m1", "m2", "m3", "m4"], &[]).await;
        site.on("m4", damage).await;
        site.hosts.remove("m4");
        site.cluster = "prune: true";

        site.expect("apply", 0).await;

        site.assert_nodes("m1 m2 m3").await;
        if waits {
            site.on("m4", "! docker ps | grep ucp-controller").await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_engines_of_unlisted_nodes_are_checked_unless_they_are_down() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    disown(&mut site, "w2").await;
    site.fleet.power_off(site.id("w2"));
    site.fleet.world(|world| {
        let mut nodes = world.swarm_mut(0).nodes.values_mut();
        nodes
            .find(|node| node.host_name == "w2")
            .unwrap()
            .engine_version = "19.03.5".to_owned();
    });
    site.mke = "3.8.12";

    // The managers have not noticed yet that the node is down.
    site.expect_refusal("plan", "its engine 19.03.5 is too old")
        .await;
    settle().await;
    let plan = site.expect("plan", 3).await;

    assert_has(&plan.stderr, "its engine 19.03.5 is too old");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_launchpad_did_not_add_is_left_out_and_removed_by_its_id() {
    let mut site = Site::installed(PAIR, &[]).await;
    disown(&mut site, "w1").await;
    assert_has(
        &site.expect("roll --reboot --dry-run", 3).await.stderr,
        "are left out: w1",
    );
    site.fleet.power_off(site.id("w1"));
    settle().await;

    let status = unhealthy(&site).await;

    assert!(
        !status.to_string().contains("spec.cluster.prune"),
        "{status}"
    );
    let hint = status["problems"][0]["hint"].as_str().unwrap();
    let (_, entry) = hint.split_once("`- ").unwrap();
    let (id, _) = entry.split_once(" # w1`").unwrap();
    site.cluster = format!("protect: true, remove: [{id}]").leak();
    site.expect("apply", 0).await;
    site.expect("status", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_removed_worker_can_join_again_while_the_cluster_is_protected() {
    let mut site = Site::installed(PAIR, &[]).await;
    site.hosts.remove("w1");
    site.cluster = "prune: true";
    site.expect("apply", 0).await;
    site.hosts.insert("w1", "");
    site.cluster = "protect: true";
    let leave = "docker swarm leave --force";

    site.expect_refusal("apply", leave).await;

    site.on("w1", leave).await;
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn protect_refuses_an_empty_mke_in_place_of_one_with_backups() {
    let mut site = Site::installed(PAIR, &[]).await;
    site.cluster = "protect: true";
    let backup = site.expect("backup", 0).await;
    let uninstall = "docker run --rm -v /var/run/docker.sock:/var/run/docker.sock mirantis/ucp:3.8.8 \
                     uninstall-ucp --id $(docker info --format '{{.Swarm.Cluster.ID}}')";
    site.on("m1", uninstall).await;

    let refused = site.expect_after(backup, "apply", 1).await;

    assert_has(&refused.stderr, "[empty-install]");
    assert_has(&refused.stderr, "`launchpad restore ");
    site.expect_after(refused, "apply --skip-check empty-install", 0)
        .await;
}

#[tokio::test(start_paused = true)]
async fn managers_whose_login_shell_fails_are_not_lost() {
    let site = Site::installed(PAIR, &[]).await;
    let fault = Fault::Access(AccessFault::ShellEnds, None);
    inject(&site.fleet, site.id("m1").0, fault).await;

    let status = unhealthy(&site).await;

    assert_eq!(ids(&status), ["host-not-read", "cluster-unknown"]);
}

#[tokio::test(start_paused = true)]
async fn a_worker_with_its_own_swarm_does_not_count_as_a_manager() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("w1", "docker swarm leave && docker swarm init")
        .await;

    assert_has(&site.expect("status", 1).await.stdout, "1 of 1 healthy");
}
