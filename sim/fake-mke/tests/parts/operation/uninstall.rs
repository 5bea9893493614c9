//! `uninstall-ucp` and its per-node agent.

use fake_mke::engine::{Config, Node};
use fake_mke::state::{NODE_CERTS, STATE, UNINSTALL_SERVICE, USER_CONFIG};

use crate::fake_engine::{FakeEngine, container};

const LINE: &str = "uninstall-ucp --id cluster1";

fn installed() -> FakeEngine {
    let mut engine = FakeEngine::manager();
    assert_eq!(engine.run("install", &[]).status, 0);
    engine
}

#[test]
fn removes_services_and_state() {
    let mut engine = installed();

    let run = engine.run(LINE, &[]);

    assert_eq!(run.status, 0, "{run:?}");
    assert_eq!(engine.view.services, []);
    assert_eq!(engine.view.config(STATE), None);
    assert!(run.says("has been removed"));
}

#[test]
fn user_configuration_is_removed_only_with_purge_config() {
    for (line, is_left) in [
        (LINE.to_owned(), true),
        (format!("{LINE} --purge-config"), false),
    ] {
        let mut engine = installed();
        engine.view.configs.push(Config {
            name: USER_CONFIG.to_owned(),
            ..Config::default()
        });

        engine.run(&line, &[]);

        assert_eq!(engine.view.config(USER_CONFIG).is_some(), is_left, "{line}");
    }
}

#[test]
fn uninstall_times_out_if_a_node_is_down() {
    let mut engine = installed();
    engine.view.nodes.push(Node {
        id: "lost".to_owned(),
        state: "down".to_owned(),
        ..Node::default()
    });

    let run = engine.run(LINE, &[]);

    assert_eq!(run.status, 1);
    assert!(run.fatal().contains("Uninstalling UCP took too long"));
    assert!((120..130).contains(&run.took.as_secs()), "{:?}", run.took);
    assert!(engine.view.service(UNINSTALL_SERVICE).is_some());
}

#[test]
fn uninstall_requires_the_matching_cluster_id() {
    let mut engine = installed();

    let run = engine.run("uninstall-ucp --id other", &[]);

    assert_eq!((run.status, run.actions), (1, vec![]));
}

#[test]
fn uninstall_agent_removes_mke_containers_and_volumes() {
    let mut engine = FakeEngine::worker();
    let names = [
        "ucp",
        "ucp-proxy",
        "ucp-agent.n1.t1",
        "ucp-uninstall-agent.n1.t2",
    ];
    engine.view.containers = names.map(|name| container(name, "x")).to_vec();
    engine.view.volumes = vec![
        NODE_CERTS.to_owned(),
        "ucp-controller-server-certs".to_owned(),
    ];

    let run = engine.run("uninstall-agent", &[]);

    assert_eq!(run.status, 0);
    let left: Vec<&str> = engine
        .view
        .containers
        .iter()
        .map(|container| container.name.as_str())
        .collect();
    assert_eq!(left, ["ucp", "ucp-uninstall-agent.n1.t2"]);
    assert_eq!(engine.view.volumes, ["ucp-controller-server-certs"]);
}
