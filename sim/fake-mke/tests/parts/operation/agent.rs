//! The agent of a node.

use fake_mke::engine::Action;
use fake_mke::state::{NAMES_LABEL, POD};

use crate::fake_engine::{FakeEngine, container};

fn names(engine: &FakeEngine) -> Vec<(&str, &str)> {
    let containers = engine.view.containers.iter();
    let of_mke = containers.filter(|one| !one.name.starts_with(POD));
    of_mke
        .map(|one| (one.name.as_str(), one.image.as_str()))
        .collect()
}

fn installed() -> FakeEngine {
    let mut engine = FakeEngine::manager();
    engine.run("install", &[]);
    engine.has_agents = false;
    engine.view.containers.clear();
    engine
}

#[test]
fn a_worker_has_a_proxy() {
    let mut engine = FakeEngine::worker();

    engine.rounds("agent", 2);

    assert_eq!(names(&engine), [("ucp-proxy", "mirantis/ucp-proxy:3.8.8")]);
    let again = engine.rounds("agent", 3);
    assert_eq!(again.actions, []);
    assert!(
        engine
            .view
            .container("k8s_POD_calico-node_kube-system_0")
            .is_some()
    );
}

#[test]
fn a_worker_with_windows_has_pods_only() {
    let mut engine = FakeEngine::worker();
    engine.image = "mirantis/ucp-agent-win:3.8.8".to_owned();

    engine.rounds("agent", 2);

    let found: Vec<&str> = engine
        .view
        .containers
        .iter()
        .map(|one| one.name.as_str())
        .collect();
    assert_eq!(found, ["k8s_POD_calico-node_kube-system_0"]);
    assert_eq!(engine.rounds("agent", 3).actions, []);
}

#[test]
fn a_manager_has_a_controller_too() {
    let mut engine = installed();

    engine.rounds("agent", 2);

    assert_eq!(
        names(&engine),
        [
            ("ucp-controller", "mirantis/ucp-controller:3.8.8"),
            ("ucp-proxy", "mirantis/ucp-proxy:3.8.8")
        ]
    );
    assert_eq!(engine.rounds("agent", 3).actions, []);
}

#[test]
fn manager_adds_its_hostname_to_the_san_label() {
    let mut engine = installed();
    let label = NAMES_LABEL.to_owned();
    engine.view.labels.insert(label, "mke.lab".to_owned());

    engine.rounds("agent", 2);

    assert_eq!(engine.view.labels[NAMES_LABEL], "mke.lab,m1");
    assert_eq!(engine.rounds("agent", 3).actions, []);
}

#[test]
fn new_san_restarts_the_controller_once() {
    let mut engine = installed();
    engine.rounds("agent", 2);
    let id = engine.view.configs[0].id.clone();
    engine.run("serve", &[("UCP_STATE", &id)]);
    assert_eq!(engine.rounds("agent", 3).actions, []);
    let names = "lb.lab,m1".to_owned();
    engine.view.labels.insert(NAMES_LABEL.to_owned(), names);

    let run = engine.rounds("agent", 3);

    let restart = Action::RestartContainer("ucp-controller".to_owned());
    assert_eq!(run.actions, [restart]);
    engine.run("serve", &[("UCP_STATE", &id)]);
    assert_eq!(engine.rounds("agent", 3).actions, []);
}

#[test]
fn agent_does_nothing_on_a_manager_without_cluster_state() {
    let mut engine = FakeEngine::manager();

    assert_eq!(engine.rounds("agent", 3).actions, []);
}

#[test]
fn outdated_and_exited_containers_are_replaced() {
    let mut engine = installed();
    engine.rounds("agent", 2);
    engine.image = "mirantis/ucp-agent:3.8.9".to_owned();
    engine.rounds("agent", 2);
    assert!(names(&engine).contains(&("ucp-proxy", "mirantis/ucp-proxy:3.8.9")));

    engine.view.configs[0].id = "another".to_owned();
    let run = engine.rounds("agent", 2);
    assert_eq!(run.actions.len(), 2, "{run:?}");

    engine.view.containers[0].state = "exited".to_owned();
    let run = engine.rounds("agent", 2);
    assert_eq!(run.actions.len(), 2, "{run:?}");
}

#[test]
fn a_manager_that_became_a_worker_loses_its_controller() {
    let mut engine = installed();
    engine.rounds("agent", 2);
    engine.view.swarm.is_manager = false;

    engine.rounds("agent", 2);

    assert_eq!(names(&engine), [("ucp-proxy", "mirantis/ucp-proxy:3.8.8")]);
}

#[test]
fn missing_image_is_pulled() {
    let mut engine = FakeEngine::worker();
    engine.needs_images = true;

    engine.rounds("agent", 2);

    assert!(engine.view.has_image("mirantis/ucp-proxy:3.8.8"));
    assert_eq!(names(&engine).len(), 1);
}

#[test]
fn failed_actions_are_retried() {
    let mut engine = FakeEngine::worker();
    engine.refuses = 3;

    let run = engine.rounds("agent", 6);

    assert_eq!(names(&engine).len(), 1, "{run:?}");
}

#[test]
fn unmanaged_containers_are_ignored() {
    let mut engine = FakeEngine::worker();
    engine
        .view
        .containers
        .push(container("ucp-of-somebody", "x"));

    engine.rounds("agent", 2);

    assert_eq!(names(&engine).len(), 2);
}
