//! `id`.

use crate::fake_engine::FakeEngine;

#[test]
fn prints_the_id_of_a_cluster() {
    let mut engine = FakeEngine::manager();
    assert!(engine.run("id", &[]).fatal().contains("not installed"));
    engine.run("install", &[]);

    assert_eq!(engine.run("id", &[]).data(), ["cluster1"]);
}
