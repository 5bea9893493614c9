//! Migrates from Launchpad 1.1, in which MCR was called `engine`.

use super::draft::{Draft, syntactic};

/// Migrates to `mke/v1.2`.
pub(super) fn step(draft: &mut Draft) {
    // The 1.1.0 release candidates still used the old kind.
    draft.kind_by_products(&["DockerEnterprise"]);
    let why = "Docker Engine is called MCR now";
    for host in draft.hosts() {
        let path = format!("{host}.engineConfig");
        draft.drop_null(&path);
        draft.rename(&path, "mcrConfig", syntactic(why));
    }
    draft.drop_null("spec.engine");
    draft.rename("spec.engine", "mcr", syntactic(why));
    draft.version("launchpad.mirantis.com/mke/v1.2");
}
