//! Derives host roles from inventory group names.

use std::collections::{BTreeMap, BTreeSet};

use super::groups::Groups;
use super::inventory_error;
use crate::model::host::Role;
use crate::schema::suggest::{MANAGERS, WORKERS};
use crate::writing::starter::StarterError;

/// Prefixes of cluster-related group names, as in `kube_control_plane` or `mke-workers`.
const CLUSTER_PREFIXES: &[&str] = &[
    "docker_swarm_",
    "k3s_",
    "k8s_",
    "kube_",
    "kubernetes_",
    "mke_",
    "rke2_",
    "swarm_",
    "ucp_",
];

const MSR: &[&str] = &["msr", "msrs", "dtr", "dtrs", "registry"];

/// Pairs of group names that imply the manager and worker roles only if both groups exist.
const PAIRS: &[(&str, &str)] = &[
    ("master", "node"),
    ("masters", "nodes"),
    ("server", "agent"),
    ("servers", "agents"),
];

/// Maps each group whose name implies a role to that role.
pub(super) fn of_groups(groups: &Groups) -> Result<BTreeMap<&str, Role>, StarterError> {
    let all: BTreeSet<String> = groups.names().map(normalize).collect();
    let roles = |prefixes: &[&str]| -> BTreeMap<&str, Role> {
        let role = |name| Some((name, of_name(&normalize(name), prefixes, &all)?));
        groups.names().filter_map(role).collect()
    };
    let known = roles(CLUSTER_PREFIXES);
    // Other software has such groups, too, for example `jenkins_master` and `jenkins_agents`.
    if known.values().any(|role| *role == Role::Manager) {
        return Ok(known);
    }
    match shared_prefixes(&all)[..] {
        [] => Ok(known),
        [prefix] => Ok(roles(&[prefix])),
        [first, second, ..] => Err(inventory_error(
            None,
            format!(
                "both `{first}` and `{second}` have groups of managers and workers: name those \
                 of this cluster `managers` and `workers`"
            ),
        )),
    }
}

/// Returns the prefixes that have both a group of managers and a group of workers.
fn shared_prefixes(all: &BTreeSet<String>) -> Vec<&str> {
    let mut found: BTreeMap<Role, BTreeSet<&str>> = BTreeMap::new();
    for name in all {
        for (at, _) in name.match_indices('_') {
            let prefix = &name[..=at];
            if let Some(role) = of_name(name, &[prefix], all) {
                found.entry(role).or_default().insert(prefix);
            }
        }
    }
    let mut take = |role| found.remove(&role).unwrap_or_default();
    let shared = &take(Role::Manager) & &take(Role::Worker);
    shared.into_iter().collect()
}

/// Returns the role with the higher precedence: MSR, then manager, then worker.
pub(super) fn stronger(one: Option<Role>, other: Option<Role>) -> Option<Role> {
    let rank = |role: &Role| match role {
        Role::Msr => 0,
        Role::Manager => 1,
        Role::Worker => 2,
    };
    one.into_iter().chain(other).min_by_key(rank)
}

fn of_name(name: &str, prefixes: &[&str], all: &BTreeSet<String>) -> Option<Role> {
    let inner = prefixes.iter().find_map(|start| name.strip_prefix(start));
    let rest = inner.unwrap_or(name);
    if MSR.contains(&name) {
        return Some(Role::Msr);
    }
    if rest == "control_plane" || MANAGERS.contains(&rest) {
        return Some(Role::Manager);
    }
    let is_node = inner.is_some() && ["node", "nodes"].contains(&rest);
    if is_node || WORKERS.contains(&rest) {
        return Some(Role::Worker);
    }
    let start = name.strip_suffix(rest).unwrap_or_default();
    let has = |other: &str| all.contains(&format!("{start}{other}"));
    PAIRS.iter().find_map(|(manager, worker)| {
        if rest == *manager && has(worker) {
            return Some(Role::Manager);
        }
        (rest == *worker && has(manager)).then_some(Role::Worker)
    })
}

/// Normalises the case and separators of a group name.
fn normalize(name: &str) -> String {
    name.to_lowercase().replace('-', "_")
}
