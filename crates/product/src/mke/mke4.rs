//! Recognises a cluster that has moved to MKE 4.

use std::collections::BTreeSet;

use phase::Finding;

use crate::check_id::CheckId;
use crate::run::Hosts;

pub(crate) const HINT: &str = "manage it with `mkectl` (see docs/mke4.md). If a host belongs to another cluster, remove it from `spec.hosts`";

/// Reports hosts that run k0s. All other findings would take their cluster for a broken MKE 3.
pub(crate) fn finding(hosts: &Hosts) -> Option<Finding> {
    let found = hosts
        .facts()
        .filter_map(|(id, facts)| Some((hosts.run.name(id), facts.system.k0s_unit.as_ref()?)));
    let (names, units): (Vec<_>, BTreeSet<_>) = found
        .map(|(name, unit)| (name, format!("`{unit}`")))
        .unzip();
    let message = format!(
        "the cluster seems to have moved to MKE 4: {} is active or enabled on {}",
        Vec::from_iter(units).join(" or "),
        phase::fold::some(&names)
    );

    (!names.is_empty()).then(|| CheckId::Mke4.error(None, message, HINT))
}
