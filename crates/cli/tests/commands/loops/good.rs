//! Helpers that assert that a command succeeds and uses only features that the simulator supports.

use fleet::traffic::Kind;

use crate::harness::trace::Trace;
use crate::loops::layout::{Layout, Machine};
use crate::site::{Site, settle};

/// Runs a command, and asserts that it succeeds without using unsupported simulator features.
pub(crate) async fn good(cluster: &Site, words: &[&str]) -> Trace {
    let ran = cluster.run(words, None).await.unwrap();
    assert_eq!(ran.status, 0, "{words:?}: {}", ran.printed);
    let unknown = cluster.fleet.not_simulated();
    assert!(unknown.is_empty(), "{unknown:?}");
    let violations = cluster.fleet.violations();
    assert!(violations.is_empty(), "{violations:#?}");
    ran
}

/// Installs a cluster on the given machines, and waits for it to settle.
pub(crate) async fn installed(machines: [Machine; 4]) -> Site {
    let cluster = Layout::with(machines).build();
    good(&cluster, &["apply"]).await;
    settle().await;
    cluster
}

/// Runs `apply` again, and returns the number of mutating commands that it sent.
pub(crate) async fn changes_on_reapply(cluster: &Site) -> usize {
    cluster.fleet.forget_counts();
    good(cluster, &["apply"]).await;
    let sent = cluster.fleet.sent();
    sent.iter().filter(|one| one.kind == Kind::Change).count()
}
