//! Migrates from Launchpad 1.0 and the 1.1 release candidates, in which MKE was called UCP and MSR
//! was called DTR. Launchpad 1.0 did not expand variables.

use super::draft::{Draft, semantic, syntactic};
use super::{Purpose, flag};
use crate::text::node::{Kind, item_path};

/// Migrates to `v1.1`.
pub(super) fn step(draft: &mut Draft) {
    if draft.purpose == Purpose::Rewrite {
        escape(draft);
    }
    interface(draft);
    draft.version("launchpad.mirantis.com/v1.1");
}

/// Migrates to `mke/v1.1`.
pub(super) fn rename_products(draft: &mut Draft) {
    for host in draft.hosts() {
        let role = format!("{host}.role");
        if draft.text(&role) == Some("dtr") {
            let span = draft.value_span(&role);
            draft.set(
                &role,
                "msr",
                span,
                syntactic("Docker Trusted Registry is called MSR now"),
            );
        }
        draft.drop_null(&format!("{host}.environment"));
    }
    draft.drop_null("spec.ucp");
    draft.drop_null("spec.dtr");
    credentials(draft);
    draft.rename(
        "spec.ucp",
        "mke",
        syntactic("Universal Control Plane is called MKE now"),
    );
    registry(draft);
    // Releases before 0.13 used the kind `UCP`.
    draft.kind_by_products(&["DockerEnterprise", "UCP"]);
    draft.version("launchpad.mirantis.com/mke/v1.1");
}

/// Adds a note that `privateInterface` no longer defaults to `eth0`, as it did up to 1.0.
fn interface(draft: &mut Draft) {
    let missing = |host: &String| draft.given(&format!("{host}.privateInterface")).is_none();
    let Some(host) = draft.hosts().into_iter().find(missing) else {
        return;
    };
    let why = "`privateInterface` used to default to `eth0`; it is now detected on the host";
    draft.note(&host, syntactic(why));
}

/// Escapes each literal `$`, because later API versions would treat it as a variable reference.
fn escape(draft: &mut Draft) {
    for path in draft.texts("") {
        if draft.text(&path).is_some_and(|text| text.contains('$')) {
            draft.escape(
                &path,
                syntactic("`$` now starts a variable; write `$$` for a dollar sign"),
            );
        }
    }
}

/// Moves the admin user name and password from flags to keys.
fn credentials(draft: &mut Draft) {
    for (name, key) in [
        ("--admin-username", "spec.ucp.adminUsername"),
        ("--admin-password", "spec.ucp.adminPassword"),
    ] {
        let found = flags(draft, "spec.ucp.installFlags", name);
        // The last occurrence wins.
        let Some((last, value)) = found.last().cloned() else {
            continue;
        };
        let span = draft.value_span(&last);
        for (path, _) in found.iter().rev() {
            draft.drop(path, syntactic("it is now a separate key"));
        }
        draft.set(key, value, span, syntactic("it was a flag"));
    }
    drop_if_empty(draft, "spec.ucp.installFlags");
}

/// Renames `dtr` to `msr` and replaces its credential flags with the MKE admin credentials.
fn registry(draft: &mut Draft) {
    if !draft.is_mapping("spec.dtr") {
        return;
    }
    for (name, key) in [
        ("--ucp-username", "spec.mke.adminUsername"),
        ("--ucp-password", "spec.mke.adminPassword"),
    ] {
        for (path, value) in flags(draft, "spec.dtr.installFlags", name)
            .into_iter()
            .rev()
        {
            let span = draft.value_span(&path);
            match draft.non_empty_text(key) {
                Some(same) if same == value => {
                    draft.drop(&path, syntactic("it is the MKE administrator"));
                }
                Some(_) => {
                    let why = format!("`{name}` is not the MKE administrator");
                    draft.leave(
                        &path,
                        semantic(why, "the flag is kept; check that it is intended"),
                    );
                }
                None => {
                    draft.drop(&path, syntactic("the MKE administrator is used"));
                    draft.set(key, value, span, syntactic("it was a flag of the registry"));
                }
            }
        }
    }
    drop_if_empty(draft, "spec.dtr.installFlags");
    draft.drop_null("spec.dtr.replicaConfig");
    draft.rename(
        "spec.dtr.replicaConfig",
        "replicaIDs",
        syntactic("it was renamed"),
    );
    draft.rename(
        "spec.dtr",
        "msr",
        syntactic("Docker Trusted Registry is called MSR now"),
    );
}

/// Returns the path and value of each item in `list` that sets the flag `name`.
fn flags(draft: &Draft, list: &str, name: &str) -> Vec<(String, String)> {
    let count = match draft.value(list).map(|list| &list.kind) {
        Some(Kind::List(items)) => items.len(),
        _ => 0,
    };
    let item = |index| {
        let path = item_path(list, index);
        let value = flag::value(draft.text(&path)?, name)?;
        Some((path, value))
    };
    (0..count).filter_map(item).collect()
}

fn drop_if_empty(draft: &mut Draft, list: &str) {
    let is_empty = matches!(draft.value(list).map(|list| &list.kind), Some(Kind::List(items)) if items.is_empty());
    if is_empty {
        draft.drop(list, syntactic("it is now empty"));
    }
}
