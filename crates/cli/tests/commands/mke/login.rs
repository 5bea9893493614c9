//! Tests the login to MKE: the check before the first change, and the session of a run.

use std::time::Duration;

use fleet::HostId;
use fleet::daemon::mke::https::sessions;
use fleet::daemon::mke::kubernetes::{Budget, Kind, Limit, Workload};
use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;

use crate::site::{Site, assert_has, settle};
use crate::{CONFIG, PASSWORD, bare, run};

const MANAGER: HostId = HostId(0);
const DENIED: &str = "MKE does not accept the password of `admin`";
const NO_LOGIN: (&str, &str) = ("adminPassword: s3cret-of-admin, ", "");

/// Returns the number of open and of ended sessions.
fn count_sessions(site: &Site) -> (usize, usize) {
    let sessions = sessions(&site.fleet, MANAGER).unwrap();
    (sessions.open(), sessions.ended())
}

/// Starts a pod on `w1`. Its budget requires `least` healthy pods.
async fn run_pod(site: &Site, least: usize) {
    let workload = Workload {
        nodes: vec!["w1".to_owned()],
        ..Workload::new(Kind::ReplicaSet, "web")
    };
    let budget = Budget::new("web", Limit::MinAvailable(least));
    site.fleet.kubernetes(MANAGER, |_| ());
    site.fleet.run_pods(&workload, Some(&budget));
    settle().await;
}

fn prune(site: &mut Site, name: &str) {
    site.hosts.remove(name);
    site.cluster = "prune: true";
}

#[tokio::test(start_paused = true)]
async fn wrong_password_is_refused_only_if_a_step_needs_it() {
    let mut site = Site::installed(&["m1", "w1"], &["w2"]).await;
    site.edits.push((PASSWORD, "another-password"));

    site.expect("apply", 0).await;
    assert_eq!(crate::sent(&site.fleet), (2, 0));
    site.hosts.insert("w2", "");
    site.expect("apply", 0).await;

    site.mke = "3.8.12";
    site.expect_refusal("apply", DENIED).await;
    site.mke = "3.8.8";
    site.channel = "stable-26.1";
    site.expect_refusal("plan", DENIED).await;
    site.expect_refusal("apply", DENIED).await;
    site.channel = "stable-25.0";
    prune(&mut site, "w2");
    site.expect_refusal("apply", DENIED).await;
}

#[tokio::test(start_paused = true)]
async fn wrong_password_for_msr_is_refused_before_any_change() {
    let mut site = Site::installed(&["m1"], &["r1"]).await;
    site.hosts.insert("r1", "");
    let flags = "msr: {installFlags: [--ucp-password=another-password], ";
    site.edits.push(("msr: {", flags));

    let ran = site.expect_refusal("apply", DENIED).await;

    assert_has(&ran.stderr, "`--ucp-password`");
}

#[tokio::test(start_paused = true)]
async fn login_check_never_pulls_the_installer() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.on("m1", "docker rmi mirantis/ucp:3.8.8").await;
    site.mke = "3.8.12";

    let plan = site.expect("plan", 3).await;

    assert!(!plan.stderr.contains("cannot check"), "{}", plan.stderr);
    assert_eq!(crate::sent(&site.fleet).1, 0);
}

#[tokio::test(start_paused = true)]
async fn a_run_logs_in_once_and_logs_out() {
    let mut site = Site::installed(&["m1", "w1", "w2", "w3"], &[]).await;
    prune(&mut site, "w2");
    prune(&mut site, "w3");
    let checks_nodes = "nodesHealthRetry: 3, adminUsername";
    site.edits.push(("adminUsername", checks_nodes));

    site.expect("plan", 3).await;
    // The installation has had the first session.
    assert_eq!(count_sessions(&site), (0, 2));
    site.expect("apply", 0).await;
    assert_eq!(count_sessions(&site), (0, 3));
    site.expect("client-config", 0).await;
    assert_eq!(count_sessions(&site), (0, 4));
}

#[tokio::test(start_paused = true)]
async fn a_failed_run_logs_out() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    run_pod(&site, 1).await;
    prune(&mut site, "w1");

    site.expect("apply --drain-timeout 1m", 1).await;

    assert_eq!(count_sessions(&site), (0, 2));
}

#[tokio::test(start_paused = true)]
async fn a_drain_logs_in_again_if_its_session_was_deleted() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    run_pod(&site, 1).await;
    prune(&mut site, "w1");
    let fleet = site.fleet.clone();
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(60)).await;
        // Parallel requests, so that the run's session is the least recently used one.
        let login = format!(r#"{{"username":"admin","password":"{PASSWORD}"}}"#);
        let curl = format!("curl -ks -d '{login}' https://127.0.0.1/auth/login &\n");
        fleet.run_script(MANAGER, &(curl.repeat(20) + "wait")).await;
        let relaxed = Budget::new("web", Limit::MinAvailable(0));
        fleet.kubernetes(MANAGER, |kubernetes| kubernetes.protect(relaxed));
    });

    site.expect("apply", 0).await;

    let (open, ended) = count_sessions(&site);
    assert_eq!(open + ended, 23);
}

/// Makes the controller's port answer 404 for the paths of Kubernetes.
async fn hide_kubernetes(site: &Site) {
    for path in ["/api/v1", "/api/v1/nodes", "/api/v1/nodes/w1"] {
        let text = "404 page not found".to_owned();
        let fault = Fault::ApiAnswers(path.to_owned(), ApiResponse { status: 404, text }, None);
        let now = Trigger::At(site.fleet.elapsed());
        site.fleet.schedule_fault(MANAGER, now, fault);
    }
    settle().await;
}

#[tokio::test(start_paused = true)]
async fn kubernetes_is_reached_on_its_own_port_if_the_controller_does_not_serve_it() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    run_pod(&site, 1).await;
    hide_kubernetes(&site).await;
    prune(&mut site, "w1");

    let ran = site.expect("apply --drain-timeout 1m", 1).await;

    assert_has(&ran.stderr, "The disruption budget web needs 1");
}

#[tokio::test(start_paused = true)]
async fn missing_kubernetes_is_refused_unless_the_cluster_is_swarm_only() {
    let hosts = bare();
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    let swarm_only = CONFIG.replace("--force-minimums", "--force-minimums, --swarm-only");
    assert_eq!(run(&hosts, &swarm_only, "apply").await.status, 0);
    hosts.forget_counts();
    let upgrade = |config: &str| config.replace("stable-20.10", "stable-25.0");

    let refused = run(&hosts, &upgrade(CONFIG), "apply").await;
    let changes = crate::sent(&hosts).1;
    let upgraded = run(&hosts, &upgrade(&swarm_only), "apply").await;

    assert_eq!(changes, 0, "{}", refused.stderr);
    insta::assert_snapshot!(refused.transcript());
    assert_eq!(upgraded.status, 0, "{}", upgraded.stderr);
}

#[tokio::test(start_paused = true)]
async fn pruning_a_running_node_without_a_login_must_be_forced() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.edits.push(NO_LOGIN);
    prune(&mut site, "w1");

    site.expect_refusal("apply", "`--force-drain`").await;
    let forced = site.expect("apply --force-drain", 0).await;

    assert_has(&forced.stderr, "pods cannot be moved off the node `w1`");
    site.assert_nodes("m1").await;
}

#[tokio::test(start_paused = true)]
async fn upgrade_without_a_login_only_warns() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.edits.push(NO_LOGIN);
    site.channel = "stable-26.1";

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "pods are restarted in place");
}
