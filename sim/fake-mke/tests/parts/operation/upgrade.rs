//! `upgrade` and `upgrade checks`.

use std::time::Duration;

use fake_mke::engine::{Config, Node, Payload};
use fake_mke::state::USER_CONFIG;

use crate::backup::example;
use crate::fake_engine::{FakeEngine, Run};

const LINE: &str = "upgrade --id cluster1 --force-recent-backup";

fn installed() -> FakeEngine {
    let mut engine = FakeEngine::manager();
    assert_eq!(engine.run("install", &[]).status, 0);
    engine.image = "mirantis/ucp:3.8.9".to_owned();
    engine
}

/// Installs `old` with the given MKE configuration, then upgrades to `new`.
fn upgrade(old: &str, new: &str, configuration: &str) -> Run {
    let mut engine = FakeEngine::manager();
    engine.view.configs.push(Config {
        name: USER_CONFIG.to_owned(),
        data: Payload(configuration.into()),
        ..Config::default()
    });
    engine.image = format!("mirantis/ucp:{old}");
    assert_eq!(engine.run("install --existing-config", &[]).status, 0);
    engine.image = format!("mirantis/ucp:{new}");
    engine.run(LINE, &[])
}

#[test]
fn rolls_the_agents() {
    let mut engine = installed();

    let run = engine.run(LINE, &[]);

    assert_eq!(run.status, 0, "{run:?}");
    let service = engine.view.service("ucp-agent").unwrap();
    assert_eq!(service.image, "mirantis/ucp-agent:3.8.9");
    let proxy = engine.view.container("ucp-proxy").unwrap();
    assert_eq!(proxy.image, "mirantis/ucp-proxy:3.8.9");
    assert!(run.says("Upgrade completed"));
}

#[test]
fn upgrade_requires_the_matching_cluster_id() {
    let mut engine = installed();

    let run = engine.run("upgrade --id other", &[]);
    assert!(run.fatal().contains("cluster1"), "{run:?}");
    let run = engine.run("upgrade", &[]);
    assert!(run.fatal().contains("--id cluster1"), "{run:?}");
}

#[test]
fn upgrade_fails_if_mke_is_not_installed() {
    let run = FakeEngine::manager().run("upgrade --id cluster1", &[]);

    assert!(run.fatal().contains("not installed"), "{run:?}");
}

#[test]
fn the_same_version_changes_nothing() {
    let mut engine = installed();
    engine.image = "docker.io/mirantis/ucp:3.8.8".to_owned();

    let run = engine.run("upgrade --id cluster1", &[]);

    assert_eq!((run.status, run.actions), (0, vec![]));
}

#[test]
fn paused_service_update_fails_the_upgrade() {
    let mut engine = installed();
    engine.update_ends = "paused";

    let run = engine.run(LINE, &[]);

    assert!(run.fatal().contains("has stopped"), "{run:?}");
}

#[test]
fn a_failed_upgrade_is_rolled_back() {
    let mut engine = installed();

    let run = engine.run(&format!("{LINE} --sim-at deployed --sim-fail broken"), &[]);

    assert_eq!((run.status, run.fatal()), (1, "broken"));
    assert!(run.says("rolling back to 3.8.8"), "{run:?}");
    let service = engine.view.service("ucp-agent").unwrap();
    assert_eq!(service.image, "mirantis/ucp-agent:3.8.8");
    let proxy = engine.view.container("ucp-proxy").unwrap();
    assert_eq!(proxy.image, "mirantis/ucp-proxy:3.8.8");
}

#[test]
fn downgrades_and_skipped_minor_versions_are_rejected() {
    for (old, new, wanted) in [
        ("3.8.8", "3.8.12", None),
        ("3.7.1", "3.8.8", None),
        ("3.8.11", "3.9.2", None),
        ("3.8.8", "latest", None),
        ("3.8.8", "3.7.1", Some("cannot go back")),
        ("3.8.8", "3.8.7", Some("cannot go back")),
        ("3.7.1", "3.9.2", Some("from one minor version to the next")),
        ("3.9.2", "4.2.0", Some("from one minor version to the next")),
        ("3.8.10", "3.9.2", Some("3.8.11 or later first")),
        ("3.4.12", "3.5.5", Some("3.5.6 or later")),
        ("3.4.11", "3.5.5", None),
        ("3.4.12", "3.5.6", None),
    ] {
        let run = upgrade(old, new, "");

        match wanted {
            Some(wanted) => assert!(run.fatal().contains(wanted), "{old} to {new}: {run:?}"),
            None => assert_eq!(run.status, 0, "{old} to {new}: {run:?}"),
        }
    }
    let metallb = "[cluster_config.metallb_config]\nenabled = true\n";
    let with_metallb = upgrade("3.8.11", "3.9.2", metallb);
    assert!(with_metallb.fatal().contains("3.8.12"), "{with_metallb:?}");
}

#[test]
fn mke_3_9_requires_a_minimum_engine_version() {
    let mut engine = installed();
    let service = engine.view.services.first_mut().unwrap();
    service.image = "mirantis/ucp-agent:3.8.12".to_owned();
    engine.image = "mirantis/ucp:3.9.2".to_owned();
    engine.view.engine_version = "25.0.11".to_owned();

    let run = engine.run(LINE, &[]);
    assert!(run.fatal().contains("25.0.11 is too old"), "{run:?}");

    engine.view.engine_version = "25.0.12".to_owned();
    assert_eq!(engine.run(LINE, &[]).status, 0);
}

#[test]
fn upgrade_without_a_recent_backup_requires_force() {
    let mut engine = installed();
    engine.view.time = Duration::from_secs(1_795_000_000);
    let line = "upgrade --id cluster1";

    let run = engine.run(line, &[]);
    assert!(run.fatal().contains("--force-recent-backup"), "{run:?}");
    assert_eq!(run.actions, []);

    let record = example(engine.view.time);
    engine.view.configs.push(Config {
        name: record.config(),
        data: record.payload(),
        ..Config::default()
    });
    assert_eq!(engine.run(line, &[]).status, 0);
}

#[test]
fn the_checks_change_nothing() {
    let mut engine = installed();

    let refused = engine.run("upgrade checks --force-minimums", &[]);
    let passed = engine.run("upgrade checks --force-recent-backup", &[]);

    assert_eq!((refused.status, refused.actions), (1, vec![]));
    assert_eq!((passed.status, passed.actions), (0, vec![]));
}

#[test]
fn workers_are_held_back_on_request() {
    let mut engine = installed();
    engine.view.nodes.push(Node {
        id: "node2".to_owned(),
        state: "ready".to_owned(),
        ..Node::default()
    });

    let run = engine.run(&format!("{LINE} --manual-worker-upgrade"), &[]);

    assert_eq!(run.status, 0, "{run:?}");
    assert!(engine.view.nodes[1].is_held() && !engine.view.nodes[0].is_held());
    let image = |name: &str| engine.view.service(name).unwrap().image.clone();
    assert_eq!(image("ucp-agent"), "mirantis/ucp-agent:3.8.9");
    assert_eq!(image("ucp-worker-agent-x"), "mirantis/ucp-agent:3.8.8");
    assert_eq!(image("ucp-worker-agent-y"), "mirantis/ucp-agent:3.8.9");
    engine.image = "mirantis/ucp:3.8.10".to_owned();
    let next = engine.run(LINE, &[]);
    assert!(next.fatal().contains("is not finished"), "{next:?}");
}
