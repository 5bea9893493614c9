//! Migrates from Launchpad 0.5.0: no `apiVersion`; top-level `hosts`, `engine`, `ucp` and `name`.

use super::draft::{Draft, syntactic};

/// Migrates to `v1beta1`.
pub(super) fn step(draft: &mut Draft) {
    let why = "the cluster's settings belong under `spec`";
    for (from, to) in [
        ("hosts", "spec.hosts"),
        ("engine", "spec.engine"),
        ("ucp", "spec.ucp"),
    ] {
        draft.move_value(from, to, false, syntactic(why));
    }
    let why = "the cluster name belongs under `metadata`";
    draft.move_value("name", "metadata.name", false, syntactic(why));
    draft.version("launchpad.mirantis.com/v1beta1");
    draft.kind("UCP");
}
