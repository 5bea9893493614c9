//! `install`.

use fake_mke::engine::{Config, Container, Payload, Service};
use fake_mke::state::{AGENT_SERVICE, ClusterState, SERVER_CERTS, USER_CONFIG};

use crate::fake_engine::FakeEngine;

#[test]
fn installs_mke_on_a_bare_swarm() {
    let mut engine = FakeEngine::manager();

    let run = engine.run("install --san a,b --san=c --controller-port 8443", &[]);

    assert_eq!(run.status, 0, "{run:?}");
    let (_, state) = ClusterState::of(&engine.view).unwrap();
    assert_eq!(state.sans, ["a", "b", "c"]);
    assert_eq!(state.port, 8443);
    assert!(!state.uses_external_cert && !state.is_swarm_only);
    let service = engine.view.service(AGENT_SERVICE).unwrap();
    assert_eq!(service.image, "mirantis/ucp-agent:3.8.8");
    assert!(run.says("All Installation Steps Completed"));
}

#[test]
fn install_rejects_an_outdated_engine() {
    for (engine, line, status) in [
        ("20.10.24", "install", 1),
        ("23.0.0", "install", 1),
        ("23.0.1", "install", 0),
        ("20.10.24", "install --force-minimums", 0),
        ("20.10.24+dfsg1", "install", 0),
    ] {
        let mut rehearsal = FakeEngine::manager();
        engine.clone_into(&mut rehearsal.view.engine_version);

        let run = rehearsal.run(line, &[]);

        assert_eq!(run.status, status, "{engine} {line}: {run:?}");
        assert_eq!(run.says("is too old"), status == 1, "{run:?}");
    }
}

#[test]
fn admin_credentials_come_from_flags_or_the_environment() {
    let environment = [("UCP_ADMIN_USER", "root"), ("UCP_ADMIN_PASSWORD", "orca'9")];
    for (line, environment) in [
        (
            "install --admin-username root --admin-password orca'9",
            &[][..],
        ),
        ("install", &environment[..]),
    ] {
        let mut engine = FakeEngine::manager();

        let run = engine.run(line, environment);

        let (_, state) = ClusterState::of(&engine.view).unwrap();
        assert_eq!(state.username, "root");
        assert!(state.password.fits("orca'9"));
        assert!(!run.says("Generated random admin password"), "{run:?}");
    }
}

#[test]
fn password_never_appears_in_output() {
    let password = r#"orca'9 "$x\`pw&*"#;
    let environment = [("UCP_ADMIN_PASSWORD", password)];
    let mut engine = FakeEngine::manager();

    let run = engine.run("install --debug", &environment);

    assert_eq!(run.status, 0);
    let emitted = run.everything();
    let json = serde_json::Value::from(password).to_string();
    for form in [password, json.trim_matches('"'), "b3JjYSc5"] {
        assert!(!emitted.contains(form), "{form} is in {emitted}");
    }
}

#[test]
fn password_is_generated_by_default() {
    let mut engine = FakeEngine::manager();

    let run = engine.run("install", &[]);

    let line = run.line("Generated random admin password: ");
    let password = line.rsplit(' ').next().unwrap();
    let (_, state) = ClusterState::of(&engine.view).unwrap();
    assert!(state.password.fits(password));
    assert_eq!(state.username, "admin");
}

#[test]
fn a_second_install_is_refused() {
    let mut engine = FakeEngine::manager();
    engine.run("install", &[]);

    let run = engine.run("install", &[]);

    assert_eq!(run.status, 1);
    assert!(run.fatal().contains("already installed"), "{run:?}");
    assert_eq!(run.actions, []);
}

#[test]
fn leftover_mke_component_blocks_install() {
    let container = Container {
        name: "ucp-proxy".to_owned(),
        ..Container::default()
    };
    let service = Service {
        name: AGENT_SERVICE.to_owned(),
        ..Service::default()
    };
    let mut with_container = FakeEngine::manager();
    with_container.view.containers.push(container);
    let mut with_service = FakeEngine::manager();
    with_service.view.services.push(service);

    for mut engine in [with_container, with_service] {
        assert_eq!(engine.run("install", &[]).status, 1);
    }
}

#[test]
fn a_worker_or_a_swarm_without_quorum_is_refused() {
    let mut worker = FakeEngine::manager();
    worker.view.swarm.is_manager = false;
    let mut lost = FakeEngine::manager();
    lost.view.swarm.error = Some("no leader".to_owned());

    assert!(worker.run("install", &[]).fatal().contains("manager"));
    assert!(lost.run("install", &[]).fatal().contains("no leader"));
}

#[test]
fn config_and_volume_required_by_flags_must_exist() {
    let mut engine = FakeEngine::manager();

    let run = engine.run("install --existing-config", &[]);
    assert!(run.fatal().contains(USER_CONFIG), "{run:?}");
    let run = engine.run("install --external-server-cert", &[]);
    assert!(run.fatal().contains(SERVER_CERTS), "{run:?}");

    engine.view.configs.push(Config {
        name: USER_CONFIG.to_owned(),
        ..Config::default()
    });
    engine.view.volumes.push(SERVER_CERTS.to_owned());
    let run = engine.run("install --existing-config --external-server-cert", &[]);
    assert_eq!(run.status, 0, "{run:?}");
    let (_, state) = ClusterState::of(&engine.view).unwrap();
    assert!(state.uses_external_cert);
}

#[test]
fn metallb_setting_is_read_from_the_configuration() {
    for (text, wanted) in [
        ("[cluster_config.metallb_config]\n  enabled = true\n", true),
        (
            "[cluster_config.metallb_config]\n[x]\nenabled = true\n",
            false,
        ),
        ("", false),
    ] {
        let mut engine = FakeEngine::manager();
        engine.view.configs.push(Config {
            name: USER_CONFIG.to_owned(),
            data: Payload(text.into()),
            ..Config::default()
        });

        engine.run("install --existing-config", &[]);

        let (_, state) = ClusterState::of(&engine.view).unwrap();
        assert_eq!(state.uses_metallb, wanted, "{text}");
    }
}

#[test]
fn invalid_port_is_rejected() {
    let run = FakeEngine::manager().run("install --controller-port x", &[]);

    assert!(run.fatal().contains("--controller-port x"), "{run:?}");
}

#[test]
fn images_are_pulled_from_the_bootstrapper_registry() {
    let mut engine = FakeEngine::manager();
    engine.image = "registry.lab:5000/foo/ucp:3.9.0".to_owned();

    engine.run("install --registry-username u --registry-password p", &[]);

    let service = engine.view.service(AGENT_SERVICE).unwrap();
    assert_eq!(service.image, "registry.lab:5000/foo/ucp-agent:3.9.0");
    assert!(
        engine
            .view
            .has_image("registry.lab:5000/foo/ucp-proxy:3.9.0")
    );
}

#[test]
fn pull_never_fails_on_a_missing_image() {
    let mut engine = FakeEngine::manager();

    let run = engine.run("install --pull never", &[]);

    assert!(run.fatal().contains("mirantis/ucp-agent:3.8.8"), "{run:?}");
}

#[test]
fn install_times_out_if_a_node_never_becomes_ready() {
    let mut engine = FakeEngine::manager();
    engine.has_agents = false;

    let run = engine.run("install", &[]);

    assert_eq!(run.status, 1);
    assert!(run.fatal().contains("timed out"), "{run:?}");
    assert!((120..130).contains(&run.took.as_secs()), "{:?}", run.took);
}

#[test]
fn install_succeeds_if_the_node_becomes_ready_during_a_pause() {
    let mut engine = FakeEngine::manager();
    engine.pause_at_look = Some(std::time::Duration::from_secs(3600));

    assert_eq!(engine.run("install", &[]).status, 0);
}
