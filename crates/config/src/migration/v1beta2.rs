//! Migrates from Launchpad 0.12, in which the product was called UCP.

use super::draft::{Draft, syntactic};

/// Migrates to `v1beta3`.
pub(super) fn step(draft: &mut Draft) {
    draft.drop_null("spec.engine.installURL");
    let path = "spec.engine.installURL";
    if draft.given("spec.engine.installURLLinux").is_some() {
        draft.drop(path, syntactic("`installURLLinux` is also set"));
    } else {
        let why = "the Linux and Windows scripts now have separate keys";
        draft.rename(path, "installURLLinux", syntactic(why));
    }
    draft.version("launchpad.mirantis.com/v1beta3");
}
