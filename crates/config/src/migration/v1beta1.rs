//! Migrates from Launchpad 0.6 to 0.11, in which SSH settings were set directly on the host.

use super::draft::{Draft, semantic, syntactic};

/// Migrates to `v1beta2`.
pub(super) fn step(draft: &mut Draft) {
    for host in draft.hosts() {
        let at = |key: &str| format!("{host}.{key}");
        draft.drop_unread(&at("ssh"));
        let why = "connection settings now have their own block";
        for (from, to) in [
            ("user", "ssh.user"),
            ("sshPort", "ssh.port"),
            ("sshKeyPath", "ssh.keyPath"),
        ] {
            draft.drop_null(&at(from));
            draft.move_value(&at(from), &at(to), false, syntactic(why));
        }
        let why = "`extraArgs` never had an effect";
        draft.drop(&at("extraArgs"), semantic(why, "remove it"));
    }
    // Old releases accepted two spellings of this key, because the code and the docs disagreed.
    let why = "the key now follows the usual spelling";
    draft.rename("spec.engine.repoUrl", "repoURL", syntactic(why));
    draft.version("launchpad.mirantis.com/v1beta2");
}
