//! Helpers that assert that a command succeeds and uses only features that the simulator supports.

use fleet::traffic::Kind;

use crate::loops::cluster::{Cluster, Machine, ORDER, Ran, settle};

/// Runs a command, and asserts that it succeeds without using unsupported simulator features.
pub(crate) async fn good(cluster: &Cluster, words: &[&str]) -> Ran {
    let ran = cluster.run(words, None).await.unwrap();
    assert_eq!(ran.status, 0, "{words:?}: {}", ran.printed);
    let unknown = cluster.fleet.not_simulated();
    assert!(unknown.is_empty(), "{unknown:?}");
    let violations = cluster.fleet.violations();
    assert!(violations.is_empty(), "{violations:#?}");
    ran
}

/// Installs a cluster on the given machines, and waits for it to settle.
pub(crate) async fn installed(machines: [Machine; 4]) -> Cluster {
    let cluster = Cluster::with(1, &ORDER, machines);
    good(&cluster, &["apply"]).await;
    settle().await;
    cluster
}

/// Runs `apply` again, and returns the number of mutating commands that it sent.
pub(crate) async fn changes_on_reapply(cluster: &Cluster) -> usize {
    cluster.fleet.forget_counts();
    good(cluster, &["apply"]).await;
    let sent = cluster.fleet.sent();
    sent.iter().filter(|one| one.kind == Kind::Change).count()
}
