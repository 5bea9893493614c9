//! The start of a controller.

use fake_mke::state::NAMES_LABEL;

use crate::fake_engine::{FakeEngine, Run};

fn installed(line: &str) -> FakeEngine {
    let mut engine = FakeEngine::manager();
    engine
        .view
        .volumes
        .push("ucp-controller-server-certs".to_owned());
    engine.run(line, &[]);
    engine
}

fn serve(engine: &mut FakeEngine) -> Run {
    let id = engine.view.configs[0].id.clone();
    engine.run("serve", &[("UCP_STATE", &id)])
}

#[test]
fn serves_with_a_certificate_for_the_node() {
    let mut engine = installed("install --san mke.lab");

    let site = serve(&mut engine).site.unwrap();

    assert_eq!(site.ca, "CLUSTER CA\n");
    assert_eq!(
        site.server.certificate,
        "ucp-controller for 10.0.0.1,127.0.0.1,localhost,m1,mke.lab"
    );
    assert_eq!(engine.files["/node/cert.pem"], site.server.certificate);
}

#[test]
fn new_san_in_the_label_reissues_the_certificate() {
    let mut engine = installed("install --san mke.lab");
    serve(&mut engine);
    let names = "mke.lab, lb.lab".to_owned();
    engine.view.labels.insert(NAMES_LABEL.to_owned(), names);

    let site = serve(&mut engine).site.unwrap();

    assert_eq!(
        site.server.certificate,
        "ucp-controller for 10.0.0.1,127.0.0.1,lb.lab,localhost,m1,mke.lab"
    );
}

#[test]
fn restart_without_other_managers_reuses_the_certificate() {
    let mut engine = installed("install");
    let first = serve(&mut engine).site.unwrap();
    engine.refuses = usize::MAX;

    let run = serve(&mut engine);

    assert_eq!(run.site.unwrap().server, first.server);
}

#[test]
fn changed_cluster_state_reissues_the_certificate() {
    let mut engine = installed("install");
    serve(&mut engine);
    engine.view.configs[0].id = "another".to_owned();

    let run = serve(&mut engine);

    assert!(!run.actions.is_empty(), "{run:?}");
}

#[test]
fn waits_for_the_state() {
    let mut engine = installed("install");
    engine.refuses = 3;

    let run = serve(&mut engine);

    assert!(run.site.is_some());
    assert!(run.took.as_secs() >= 2, "{:?}", run.took);
}

#[test]
fn user_provided_certificate_takes_precedence() {
    let mut engine = installed("install --external-server-cert");
    for name in ["ca", "cert", "key"] {
        let content = format!("USER {name}");
        engine.files.insert(format!("/certs/{name}.pem"), content);
    }

    let site = serve(&mut engine).site.unwrap();
    assert_eq!(
        (site.server.certificate.as_str(), site.ca.as_str()),
        ("USER cert", "USER ca")
    );

    engine.files.remove("/certs/key.pem");
    let run = serve(&mut engine);
    assert!(run.says("lacks a file"), "{run:?}");
    assert_eq!(run.site.unwrap().ca, "CLUSTER CA\n");
}
