//! Migrates from the Launchpad 1.2 betas, in which `address` was outside the connection block.

use super::draft::{Draft, semantic, syntactic};

/// Migrates to `mke/v1.3`.
pub(super) fn step(draft: &mut Draft) {
    for host in draft.hosts() {
        connection(draft, &host);
    }
    draft.version("launchpad.mirantis.com/mke/v1.3");
}

fn connection(draft: &mut Draft, host: &str) {
    let at = |key: &str| format!("{host}.{key}");
    let (address, localhost) = (at("address"), at("localhost"));
    for key in ["address", "localhost", "ssh", "winRM"] {
        draft.drop_null(&at(key));
    }
    if draft.is_unexpanded(&localhost) {
        let why = "cannot tell whether this is the local machine until the variable is expanded";
        let hint = "write `localhost: {enabled: true}`, or a block with an address";
        return draft.leave(&localhost, semantic(why, hint));
    }
    match draft.boolean(&localhost) {
        Some(true) => {
            let why = "the host is the local machine: its other connection settings were ignored";
            for key in ["address", "ssh", "winRM"] {
                draft.drop(&at(key), syntactic(why));
            }
            draft.wrap(
                &localhost,
                "enabled",
                "true",
                syntactic("it is a block now"),
            );
        }
        Some(false) => draft.drop(
            &localhost,
            syntactic("it says that the host is not the local machine"),
        ),
        None => {}
    }
    let to = if draft.given(&at("winRM")).is_some() {
        at("winRM.address")
    } else {
        at("ssh.address")
    };
    let why = "the address belongs in the connection block";
    draft.move_value(&address, &to, true, syntactic(why));
}
