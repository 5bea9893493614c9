//! Compares the hosts with each other: names, addresses and clocks.

use std::collections::BTreeMap;

use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::Hosts;

/// Maximum clock skew between two hosts, in seconds. A larger skew disrupts certificates and raft.
const MAX_SKEW: f64 = 5.0;

/// Reports duplicate host names and internal addresses.
pub(crate) fn duplicates(hosts: &Hosts) -> Vec<Finding> {
    let mut found = Vec::new();
    for (what, hint, value) in [
        (
            "host name",
            "give every host a unique name (`hostnamectl set-hostname`, on Windows \
             `Rename-Computer`)",
            // Kubernetes treats `Node1` and `node1` as the same name.
            (|facts: &Facts| facts.system.hostname.to_lowercase()) as fn(&Facts) -> String,
        ),
        (
            "internal address",
            "set `privateInterface` so that every host has a unique address",
            |facts: &Facts| facts.network.internal_address.clone(),
        ),
    ] {
        let mut seen: BTreeMap<String, Vec<HostId>> = BTreeMap::new();
        for (id, facts) in hosts.facts() {
            seen.entry(value(facts)).or_default().push(id);
        }
        for (value, ids) in seen.into_iter().filter(|(_, ids)| ids.len() > 1) {
            for &id in &ids {
                let others: Vec<&str> = ids
                    .iter()
                    .filter(|other| **other != id)
                    .map(|other| hosts.run.name(*other))
                    .collect();
                let message = format!("the {what} `{value}` is also used by {}", others.join(", "));
                found.push(CheckId::DuplicateHost.error(id, message, hint));
            }
        }
    }
    found
}

/// Reports clock skew between hosts. The local clock is only used as a common baseline.
pub(crate) fn clocks(hosts: &Hosts) -> Vec<Finding> {
    let facts: Vec<(HostId, &Facts)> = hosts.facts().collect();
    let skews: Vec<f64> = facts
        .iter()
        .map(|(_, it)| it.system.clock_skew_seconds)
        .collect();
    let Some(right) = reference_clock(&skews) else {
        return Vec::new();
    };
    let (right, of_right) = facts[right];
    let whose = match facts.len() {
        2 => format!("that of {}", hosts.run.name(right)),
        _ => "those of the other hosts".to_owned(),
    };
    let wrong = facts.iter().filter_map(|(id, facts)| {
        let apart = facts.system.clock_skew_seconds - of_right.system.clock_skew_seconds;
        let clock_margin = facts.system.clock_margin_seconds + of_right.system.clock_margin_seconds;
        let is_wrong = apart.abs() - clock_margin > MAX_SKEW;
        is_wrong.then(|| {
            let way = if apart > 0.0 { "ahead of" } else { "behind" };
            let message = format!("the clock is {:.0} s {way} {whose}", apart.abs());
            let hint = "synchronise the clocks (chrony, ntpd or systemd-timesyncd)";
            CheckId::ClockSkew.error(*id, message, hint)
        })
    });
    wrong.collect()
}

/// Returns the index of the clock that agrees with the most hosts. In a tie, the clock closest to
/// the local clock wins.
fn reference_clock(skews: &[f64]) -> Option<usize> {
    let mut sorted = skews.to_vec();
    sorted.sort_by(f64::total_cmp);
    let agreeing = |skew: f64| {
        let below = sorted.partition_point(|other| *other < skew - MAX_SKEW);
        sorted.partition_point(|other| *other <= skew + MAX_SKEW) - below
    };
    let clocks = skews.iter().copied().enumerate();
    let best = clocks.max_by(|(_, one), (_, other)| {
        let by_number = agreeing(*one).cmp(&agreeing(*other));
        by_number.then(other.abs().total_cmp(&one.abs()))
    });
    best.map(|(index, _)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reference_clock_is_the_majority_with_ties_broken_by_local_time() {
        for (skews, right) in [
            (&[0.0, 90.0][..], 0.0),
            (&[90.0, 0.1], 0.1),
            (&[-90.0, 0.0], 0.0),
            (&[0.0, 0.2, 90.0, 90.1], 0.0),
            (&[200.0, 90.0, 1.0], 1.0),
            // The local clock is wrong.
            (&[60.0, 61.0, 0.0], 60.0),
            (&[7.0], 7.0),
        ] {
            assert_eq!(skews[reference_clock(skews).unwrap()], right, "{skews:?}");
        }
        assert_eq!(reference_clock(&[]), None);
    }
}
