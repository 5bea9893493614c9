//! `id`.

use crate::rehearsal::Rehearsal;

#[test]
fn prints_the_id_of_a_cluster() {
    let mut engine = Rehearsal::manager();
    assert!(engine.run("id", &[]).fatal().contains("not installed"));
    engine.run("install", &[]);

    assert_eq!(engine.run("id", &[]).data(), ["cluster1"]);
}
