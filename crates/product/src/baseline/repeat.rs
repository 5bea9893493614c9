//! Tests hosts again after they have passed in their turn, because an update or a command may finish
//! its work in the background.
//!
//! One quick round finds suspects. They get their labels back, so that later runs inherit a fault,
//! and are then [confirmed](confirm) with the usual patience.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use phase::{Context, Failure, HostId};

use super::{Recorded, TESTS, Test, confirm, store, with_members};
use crate::run::{ClusterDomain, Hosts, Run};

/// Fails if one of `changed` has lost something that this run has confirmed there.
pub(crate) async fn repeat(
    cx: &Context<ClusterDomain>,
    changed: &BTreeSet<HostId>,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let round = |test: &'static dyn Test| async move {
        let mut recorded = confirmed(&cx.run, test, changed);
        let suspects = test.suspects(cx, &recorded).await;
        recorded.retain(|host, _| suspects.contains(host));
        (test.label(), recorded)
    };
    let mut labels = BTreeMap::<HostId, BTreeMap<_, _>>::new();
    for (label, recorded) in join_all(TESTS.map(round)).await {
        for (host, text) in recorded {
            labels.entry(host).or_default().insert(label, Some(text));
        }
    }
    let confirm_again = |(host, labels)| async move {
        store(cx, host, hosts, labels).await?;
        confirm(cx, host, hosts).await
    };
    let results = join_all(labels.into_iter().map(confirm_again).collect::<Vec<_>>()).await;
    results.into_iter().collect()
}

/// Returns what `test` has confirmed on those of `changed` whose turn is over.
fn confirmed(run: &Run, test: &dyn Test, changed: &BTreeSet<HostId>) -> Recorded {
    with_members(run, |members| {
        let record = |host: &HostId| {
            let member = members.get(host).filter(|member| !member.is_changing)?;
            Some((*host, member.confirmed.get(test.label())?.clone()))
        };
        changed.iter().filter_map(record).collect()
    })
}
