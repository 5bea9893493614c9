//! Migrates from Launchpad 0.13 and 0.14, whose format is identical to `v1`.

use super::draft::Draft;

/// Migrates to `v1`.
pub(super) fn step(draft: &mut Draft) {
    draft.version("launchpad.mirantis.com/v1");
}
