//! Tests that commands wait until MKE has a node ready, and that `status` reports its view.

use fake_mke::quirk::Quirk;
use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;
use tokio::time::Instant;

use crate::site::{Site, assert_has, settle};
use crate::*;

const MESSAGE: &str = "Calico-node pod is unhealthy";
const FALLBACK: &str = "so only the MKE containers on each host are checked";

async fn assert_kubelet(site: &Site, name: &str, version: &str) {
    let images = "docker ps -f name=ucp-kubelet --format '{{.Image}}'";
    site.on(name, &format!("{images} | grep -q ':{version}$'"))
        .await;
}

fn remove_credentials(site: &mut Site) {
    site.edits.push(("adminPassword: s3cret-of-admin, ", ""));
}

async fn answer_nodes(site: &Site, status: u16, text: &str) {
    let text = text.to_owned();
    let fault = Fault::ApiAnswers("/nodes".to_owned(), ApiResponse { status, text }, None);
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet.schedule_fault(site.id("m1"), now, fault);
    settle().await;
}

#[tokio::test(start_paused = true)]
async fn apply_ends_only_when_new_workers_are_ready() {
    let site = Site::bare(&["m1", "w1", "w2"], &[]);

    let ran = site.expect("apply", 0).await;

    assert!(!ran.stderr.contains(FALLBACK), "{}", ran.stderr);
    assert_kubelet(&site, "w1", "3.8.8").await;
    assert_has(&site.expect("status", 0).await.stdout, "3 of 3 ready");
}

#[tokio::test(start_paused = true)]
async fn msr_is_installed_and_joined_with_one_manager() {
    let mut site = Site::bare(&["m1", "r1"], &["r2"]);
    site.expect("apply", 0).await;
    site.hosts.insert("r2", "");

    site.expect("apply", 0).await;

    assert_has(&site.expect("status", 0).await.stdout, "2 of 2 healthy");
}

#[tokio::test(start_paused = true)]
async fn a_new_worker_that_stays_down_is_a_warning() {
    let site = Site::bare(&["m1", "w1"], &[]);
    site.fleet.set_down_in_mke(site.id("w1"), Some(MESSAGE));

    assert_has(&site.expect("apply", 0).await.stderr, MESSAGE);
}

#[tokio::test(start_paused = true)]
async fn nodes_health_retry_covers_a_worker_that_joins_alone() {
    let mut site = Site::installed(&["m1"], &["w1"]).await;
    site.edits.push(("mke: {", "mke: {nodesHealthRetry: 3, "));
    site.hosts.insert("w1", "");
    site.fleet.set_down_in_mke(site.id("w1"), Some(MESSAGE));

    let ran = site.expect("apply", 1).await;

    assert_has(&ran.stderr, "waited 30 s for every node to be ready");
}

#[tokio::test(start_paused = true)]
async fn the_installer_of_msr_does_not_start_on_a_node_that_is_down() {
    let mut site = Site::installed(&["m1"], &["r1", "r2"]).await;
    for name in ["r1", "r2"] {
        site.hosts.insert(name, "");
        site.fleet.set_down_in_mke(site.id(name), Some(MESSAGE));

        let ran = site.expect("apply", 1).await;

        assert_has(&ran.stderr, "waited 600 s for the node to be ready in MKE");
        assert!(!ran.log().contains("not found in UCP"), "{}", ran.log());
        site.fleet.set_down_in_mke(site.id(name), None);
        site.expect("apply", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn without_credentials_a_join_waits_for_the_containers() {
    let mut site = Site::installed(&["m1"], &["w1", "w2"]).await;
    site.hosts.extend([("w1", ""), ("w2", "")]);
    remove_credentials(&mut site);

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, FALLBACK);
    assert_eq!(ran.stderr.matches("cannot ask MKE").count(), 1);
    assert_kubelet(&site, "w1", "3.8.8").await;
}

#[tokio::test(start_paused = true)]
async fn an_unexpected_list_of_nodes_does_not_block_msr() {
    let mut site = Site::installed(&["m1"], &["r1"]).await;
    site.hosts.insert("r1", "");
    answer_nodes(&site, 404, "page not found").await;

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "status 404");
    assert_has(&ran.stderr, FALLBACK);
}

#[tokio::test(start_paused = true)]
async fn an_upgraded_worker_returns_with_its_new_kubelet() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.mke = "3.8.11";
    site.expect("apply", 0).await;
    assert_kubelet(&site, "w1", "3.8.11").await;
    remove_credentials(&mut site);
    site.mke = "3.8.12";

    site.expect("apply", 0).await;

    assert_kubelet(&site, "w1", "3.8.12").await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_worker_that_is_down_after_its_upgrade_stops_the_rollout() {
    for (mke, channel) in [("3.8.12", "stable-25.0"), ("3.8.8", "stable-26.1")] {
        let mut site = Site::installed(&["m1", "w1"], &[]).await;
        (site.mke, site.channel) = (mke, channel);
        site.fleet.forget_counts();
        let fail_after_planning = async {
            while sent(&site.fleet).1 == 0 {
                tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            }
            site.fleet.set_down_in_mke(site.id("w1"), Some(MESSAGE));
        };

        let (ran, ()) = tokio::join!(site.expect("apply", 1), fail_after_planning);

        assert_has(&ran.stderr, MESSAGE);
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn other_layouts_of_mke_are_installed_upgraded_and_removed() {
    for quirk in [Quirk::NoKubeletContainer, Quirk::SeparateWorkerAgent] {
        let mut site = Site::bare(&["m1", "w1"], &[]);
        site.fleet.set_quirk(quirk, true);
        site.expect("apply", 0).await;
        site.mke = "3.8.12";

        site.expect("apply", 0).await;

        assert_has(&site.expect("status", 0).await.stdout, "MKE 3.8.12");
        site.expect("reset --force", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn status_shows_the_message_of_a_node_that_is_down_in_mke() {
    for names in [["m1", "w1"], ["m1", "r1"]] {
        let site = Site::installed(&names, &[]).await;
        site.fleet.set_down_in_mke(site.id(names[1]), Some(MESSAGE));

        let ran = site.expect("status", 1).await;

        let problem = format!("{}: MKE reports the node as down: {MESSAGE}", names[1]);
        assert_has(&ran.stdout, &problem);
        assert_has(&ran.stdout, "1 of 2 ready");
    }
}

#[tokio::test(start_paused = true)]
async fn status_does_not_take_an_unexpected_list_of_nodes_as_healthy() {
    for (status, text, problem) in [
        (500, "no", "the state of the nodes in MKE is unknown"),
        (200, "{}", "the state of the nodes in MKE is unknown"),
        (200, "[]", "MKE does not list the node"),
    ] {
        let site = Site::installed(&["m1"], &[]).await;
        answer_nodes(&site, status, text).await;

        assert_has(&site.expect("status", 1).await.stdout, problem);
    }
}

#[tokio::test(start_paused = true)]
async fn status_says_that_it_cannot_ask_mke_without_credentials() {
    let mut site = Site::installed(&["m1"], &[]).await;
    remove_credentials(&mut site);

    let ran = site.expect("status", 0).await;

    assert_has(&ran.stdout, "MKE was not queried for node status");
}

#[tokio::test(start_paused = true)]
async fn status_names_its_own_timeout_as_a_cause() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    let hang = fleet::fault::CommandFault::Hang;
    site.fleet.forget_counts();
    site.fleet.schedule_command_fault(site.id("w1"), 1, hang);
    let started = Instant::now();

    let ran = site.expect("status", 1).await;

    assert!(started.elapsed() <= Duration::from_secs(15));
    assert_has(&ran.stdout, "no answer within the `status` timeout");
    assert_has(&ran.stdout, "raise `--timeout`");
}

#[tokio::test(start_paused = true)]
async fn polls_share_a_connection_unless_it_occupies_a_session() {
    let dials = async |forwards| {
        let mut site = Site::installed(&["m1"], &["w1"]).await;
        let manager = site.id("m1");
        site.fleet.host(manager, |host| host.forwards = forwards);
        site.fleet.set_down_in_mke(site.id("w1"), Some(MESSAGE));
        site.hosts.insert("w1", "");
        assert_has(&site.expect("apply", 0).await.stderr, MESSAGE);
        site.fleet.world(|world| world.traffic[&manager].dials)
    };

    let (forwarded, relayed) = (dials(true).await, dials(false).await);

    assert!(forwarded < 10 && relayed > 30, "{forwarded}, {relayed}");
}
