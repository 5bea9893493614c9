//! Test cases for images, containers, registries and the swarm.

use configurer::diagnostics::Parts;
use configurer::docker::RegistryLogin;
use product::discovery::read_membership;
use product::facts::Facts;
use serde_json::json;

use crate::powershell::simulated::{MANAGER, PASSWORD, REGISTRY, WORKER};
use crate::powershell::worker::Worker;

const AGENT: &str = "mirantis/ucp-agent-win:3.8.8";
const INFO: &str = "mirantis/ucp-dsinfo-win:3.8.8";

/// Creates a container with a volume for each name.
async fn create(worker: &Worker, names: &[&str]) {
    for name in names {
        let line = format!("create -q --name {name} -v {name}:C:/data {AGENT}");
        worker.docker(&line).await;
    }
}

/// Runs a docker command and returns its output lines, sorted.
async fn list(worker: &Worker, line: &str) -> Vec<String> {
    let listed = worker.docker(line).await;
    let mut names: Vec<String> = listed.lines().map(str::to_owned).collect();
    names.sort();
    names
}

/// Returns the names of the entries in a support bundle.
pub(crate) async fn parts(worker: &Worker) -> Vec<String> {
    let output = worker.ok(worker.platform.show_state("PART", 10)).await;
    let mut reader = Parts::default();
    let lines = output.lines();
    let mut parts: Vec<_> = lines.filter_map(|line| reader.take("PART", line)).collect();
    parts.extend(reader.end());
    parts.into_iter().map(|part| part.name).collect()
}

pub(crate) async fn images_are_pulled_and_tagged(worker: &Worker) {
    let pull = |images: &[&str]| {
        let images: Vec<String> = images.iter().map(|image| (*image).to_owned()).collect();
        worker.platform.pull(None, &images)
    };
    let tag = |pairs: &[(&str, &str)]| {
        let pairs = pairs
            .iter()
            .map(|(image, name)| ((*image).to_owned(), (*name).to_owned()));
        worker.platform.tag(&pairs.collect::<Vec<_>>())
    };

    for images in [&[][..], &[AGENT], &[AGENT, INFO]] {
        worker.ok(pull(images)).await;
    }
    for pairs in [&[][..], &[(AGENT, "a:1")], &[(AGENT, "b:1"), (INFO, "c:1")]] {
        worker.ok(tag(pairs)).await;
    }

    let images = list(worker, "images --format {{.Repository}}:{{.Tag}}").await;
    assert_eq!(images, ["a:1", "b:1", "c:1", AGENT, INFO]);
    let missing = "mirantis/ucp-agent-win:none";
    worker.fails(pull(&[missing]), 1, missing).await;
    // This failure is retried.
    worker
        .fails(pull(&["unknown.invalid/a:1"]), 1, "unknown.invalid/a:1: ")
        .await;
    worker
        .fails(tag(&[(missing, "d:1")]), 1, "No such image")
        .await;
}

pub(crate) async fn a_registry_login_lasts_for_one_run(worker: &Worker) {
    let log_in = |password: &str| {
        let login = RegistryLogin {
            server: REGISTRY.to_owned(),
            username: "robot$ci".to_owned(),
            password: password.into(),
        };
        worker.platform.log_in("1", &login)
    };
    let images = [format!("{REGISTRY}/team/app-win:1")];
    worker.fails(log_in("wrong"), 1, "nauthorized").await;

    worker.ok(log_in(PASSWORD)).await;

    worker
        .fails(worker.platform.pull(None, &images), 1, &images[0])
        .await;
    worker.ok(worker.platform.pull(Some("1"), &images)).await;
    assert_eq!(worker.facts().await.files.leftovers.len(), 1);
    worker.ok(worker.platform.log_out("1")).await;
    assert_eq!(worker.facts().await.files.leftovers.len(), 0);
}

pub(crate) async fn a_worker_joins_and_leaves_the_swarm(worker: &Worker) {
    let platform = &*worker.platform;
    let join = |token: &str| {
        let request = json!({
            "ListenAddr": "0.0.0.0:2377", "AdvertiseAddr": WORKER,
            "RemoteAddrs": [format!("{MANAGER}:2377")], "JoinToken": token,
        });
        platform.join_swarm(request.to_string())
    };
    let mut facts = Facts::default();
    worker.fails(join("wrong"), 1, "the engine refused").await;

    if let Err(error) = worker.host.run(join(&worker.join_token)).await {
        assert!(
            matches!(error, rig::CommandError::Connection { .. }),
            "{error:?}"
        );
    }

    read_membership(&worker.host, platform, &mut facts)
        .await
        .unwrap();
    assert!(facts.swarm.is_member() && !facts.swarm.is_manager);
    assert!(facts.node_id().is_some());
    for _ in 0..2 {
        worker.ok(platform.leave_swarm()).await;
    }
    read_membership(&worker.host, platform, &mut facts)
        .await
        .unwrap();
    assert!(!facts.swarm.is_member());
}

pub(crate) async fn only_mke_containers_and_volumes_are_removed(worker: &Worker) {
    create(worker, &["my-ucp-tool", "shop"]).await;
    for names in [&[][..], &["ucp-proxy"], &["ucp-proxy", "ucp-kubelet"]] {
        create(worker, names).await;

        worker.ok(worker.platform.remove_mke()).await;

        for line in ["ps -a --format {{.Names}}", "volume ls -q"] {
            assert_eq!(
                list(worker, line).await,
                ["my-ucp-tool", "shop"],
                "{names:?}"
            );
        }
    }
}

pub(crate) async fn prune_removes_all_containers(worker: &Worker) {
    for names in [&[][..], &["one"], &["one", "two"]] {
        for name in names {
            // `system prune` alone would not remove running containers.
            let line = format!("run -q -d --name {name} team/app-win:1");
            worker.docker(&line).await;
        }

        worker.ok(worker.prune()).await;

        assert_eq!(worker.docker("ps -aq").await, "", "{names:?}");
    }
}

pub(crate) async fn diagnostics_include_mke_container_logs(worker: &Worker) {
    for (new, logs) in [("ucpx", 0), ("ucp-proxy", 1), ("k8s_ucp-pod", 2)] {
        create(worker, &[new]).await;

        let parts = parts(worker).await;

        assert_eq!(parts.len(), 4 + logs, "{parts:?}");
        assert_eq!(parts.contains(&format!("containers/{new}.log")), logs > 0);
    }
}
