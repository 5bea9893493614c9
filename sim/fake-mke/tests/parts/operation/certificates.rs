//! `dump-certs`.

use crate::fake_engine::FakeEngine;

fn installed(line: &str) -> FakeEngine {
    let mut engine = FakeEngine::manager();
    engine
        .view
        .volumes
        .push("ucp-controller-server-certs".to_owned());
    assert_eq!(engine.run(line, &[]).status, 0);
    engine
        .files
        .insert("/certs/ca.pem".to_owned(), "USER CA\n".to_owned());
    engine
        .files
        .insert("/certs/cert.pem".to_owned(), "USER CERT\n".to_owned());
    engine
        .files
        .insert("/node/cert.pem".to_owned(), "NODE CERT\n".to_owned());
    engine
}

#[test]
fn prints_the_cluster_ca() {
    let mut engine = installed("install");
    engine.files.retain(|path, _| !path.starts_with("/certs/"));

    assert_eq!(engine.run("dump-certs --ca", &[]).data(), ["CLUSTER CA"]);
    assert_eq!(
        engine.run("dump-certs", &[]).data(),
        ["CLUSTER CA", "NODE CERT"]
    );
    assert_eq!(
        engine.run("dump-certs --cluster --ca", &[]).data(),
        ["CLUSTER CA"]
    );
}

#[test]
fn prints_user_provided_certificates() {
    let mut engine = installed("install --external-server-cert");

    assert_eq!(engine.run("dump-certs --ca", &[]).data(), ["USER CA"]);
    assert_eq!(
        engine.run("dump-certs", &[]).data(),
        ["USER CA", "USER CERT"]
    );
    assert_eq!(
        engine.run("dump-certs --cluster --ca", &[]).data(),
        ["CLUSTER CA"]
    );
}

#[test]
fn dump_certs_fails_if_mke_is_not_installed() {
    let run = FakeEngine::manager().run("dump-certs --ca", &[]);

    assert!(run.fatal().contains("not installed"), "{run:?}");
}
