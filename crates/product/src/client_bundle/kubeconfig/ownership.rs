//! Decides which entries of a kubeconfig a merge may replace.
//!
//! launchpad marks its entries with an extension that holds the id of the cluster. `kubectl` keeps
//! extensions when it rewrites a file. Earlier releases wrote no marks.

use config::yaml::{Kind, Node};

use crate::client_bundle::kubeconfig::Access;
use crate::client_bundle::kubeconfig::merge::{entries, named};

const EXTENSION: &str = "launchpad";
const CLUSTER_ID: &str = "cluster-id";

/// The prefix of the id of a simulated cluster.
pub(super) const SIMULATED: &str = "simulated-";

/// Keys of a user that launchpad never writes.
const OTHER_LOGINS: [&str; 5] = ["token", "tokenFile", "password", "exec", "auth-provider"];

/// The relation of an existing entry to the entry of the same name that a merge would write.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    /// It is marked with the id of this cluster.
    Marked,
    /// An earlier release wrote it, or it is for a simulated cluster or an earlier one at the same address.
    Presumed,
    Foreign,
}

/// Adds the mark to the body of an entry, and keeps its other extensions.
pub(super) fn mark(mut body: Node, id: &str) -> Node {
    let mut extensions = entries(&body, "extensions").to_vec();
    extensions.retain(|one| one.text_at("name") != Some(EXTENSION));
    let extension = Node::map([(CLUSTER_ID, Node::text(id))]);
    extensions.push(Node::map([
        ("extension", extension),
        ("name", Node::text(EXTENSION)),
    ]));
    body.set("extensions", Node::synthetic(Kind::List(extensions)));
    body
}

pub(super) fn marked_id(body: &Node) -> Option<&str> {
    named(body, "extensions", EXTENSION)?
        .at("extension")?
        .text_at(CLUSTER_ID)
}

/// Returns the existing entries that a merge would replace: their kind, the entry, and its owner.
pub(super) fn replaced<'n>(
    root: &'n Node,
    access: &Access,
) -> Vec<(&'static str, &'n Node, Owner)> {
    let name = Some(access.name.as_str());
    let cluster = named(root, "clusters", &access.name);
    let is_same = |key| {
        let found = cluster.and_then(|entry| entry.at("cluster")?.text_at(key));
        found.is_some() && found == access.cluster.text_at(key)
    };
    let contexts = entries(root, "contexts")
        .iter()
        .filter_map(|entry| entry.at("context"));
    let context = named(root, "contexts", &access.name);
    let suffix = format!("@{}", access.name);
    let has_our_names = context
        .and_then(|entry| entry.at("context"))
        .is_none_or(|body| {
            body.text_at("cluster") == name
                && body
                    .text_at("user")
                    .is_some_and(|user| user.ends_with(&suffix))
        });
    let is_our_cluster = match cluster.and_then(|entry| marked_id(entry.at("cluster")?)) {
        Some(id) if id.starts_with(SIMULATED) => true,
        // Up to 0.4.0, the id of a simulated cluster had no prefix.
        Some(id) if access.id.strip_prefix(SIMULATED) == Some(id) => true,
        // A simulated cluster may have the address and the CA of the real one.
        Some(_) | None if access.id.starts_with(SIMULATED) => false,
        Some(id) => id == access.id || is_same("server"),
        None => is_same("certificate-authority-data"),
    };
    let mut with_user = contexts.filter(|body| body.text_at("user") == Some(&access.user));
    let is_used_only_here = with_user.all(|body| body.text_at("cluster") == name);
    let user = named(root, "users", &access.user);
    let has_own_login = user
        .and_then(|entry| entry.at("user"))
        .is_some_and(|body| OTHER_LOGINS.iter().any(|key| body.at(key).is_some()));
    let all = [
        ("cluster", cluster, true),
        ("context", context, has_our_names),
        ("user", user, is_used_only_here && !has_own_login),
    ];
    let judge = |(kind, entry, fits): (_, Option<&'n Node>, bool)| {
        let owner = match entry?.at(kind).and_then(marked_id) {
            Some(id) if id == access.id => Owner::Marked,
            Some(_) | None if is_our_cluster && fits => Owner::Presumed,
            Some(_) | None => Owner::Foreign,
        };
        Some((kind, entry?, owner))
    };
    all.into_iter().filter_map(judge).collect()
}
