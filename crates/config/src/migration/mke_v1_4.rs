//! Migrates from Launchpad 1.3.0 to 1.5.7, in which the swarm settings were under `spec.mke`.

use super::draft::{Draft, syntactic};

/// Migrates to `mke/v1.5`.
pub(super) fn step(draft: &mut Draft) {
    draft.drop_null("spec.mcr");
    for key in ["swarmInstallFlags", "swarmUpdateCommands"] {
        let from = format!("spec.mke.{key}");
        draft.drop_null(&from);
        let why = "the engine creates the swarm";
        draft.move_value(&from, &format!("spec.mcr.{key}"), false, syntactic(why));
    }
    draft.version("launchpad.mirantis.com/mke/v1.5");
}
