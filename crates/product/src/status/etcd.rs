//! Reports the alarms of etcd, a missing leader or member, and a size near the quota.

use super::problem::Problems;
use crate::check_id::CheckId;
use crate::diagnosis::hint::exec_hint;
use crate::facts::Health;
use crate::mke::etcd::{Etcd, alarm_hint};
use crate::run::Hosts;
use crate::tool::names::MKE_ETCD;

/// The vendor's own monitoring warns at this share of the quota.
const FULL_PERCENT: u64 = 85;

pub(super) fn check(hosts: &Hosts, problems: &mut Problems<'_>) -> Option<Etcd> {
    let log = |id| exec_hint(&hosts.run, id, &format!("docker logs --tail 50 {MKE_ETCD}"));
    let Some(etcd) = Etcd::probed(hosts) else {
        // A manager on which MKE is unhealthy has its own problem.
        let stopped = hosts
            .facts()
            .filter(|(_, facts)| facts.mke.is_etcd_stopped && facts.mke_health().is_healthy());
        problems.extend(
            stopped.map(|(id, _)| {
                CheckId::Etcd.error(id, "the container of etcd does not run", log(id))
            }),
        );
        return None;
    };
    for alarm in &etcd.alarms {
        problems.push(CheckId::Etcd.error(
            None,
            format!("etcd has the alarm {alarm}"),
            alarm_hint(alarm),
        ));
    }
    if etcd.leader.is_none() {
        let hint = format!(
            "start the managers and the containers `{MKE_ETCD}` that are down. If the quorum is lost for good, the \
            vendor's procedure is to restore an MKE backup"
        );
        problems.push(CheckId::Etcd.error(None, "etcd has no leader", hint));
    }
    for member in etcd.with_health(Health::Unhealthy) {
        // Without a leader, the swarm lists no nodes, and has the findings for its managers.
        if member.is_node_down(hosts) || hosts.cluster.nodes.is_empty() {
            continue;
        }
        let hint = match hosts.ids().find(|id| member.is_on(hosts, *id)) {
            Some(id) => log(id),
            None => "start that manager. If it was removed, follow \"Troubleshoot cluster configurations\" in the vendor's manual".to_owned(),
        };
        problems.add(
            Some(&member.name),
            CheckId::Etcd.error(None, "the etcd member is down", hint),
        );
    }
    let percent = etcd
        .quota_bytes
        .and_then(|quota| etcd.size_bytes.saturating_mul(100).checked_div(quota));
    if let Some(percent @ FULL_PERCENT..) = percent.filter(|_| etcd.alarms.is_empty()) {
        let hint = "a full etcd refuses all writes. Compact the history and defragment, as in \
            docs/mke.md#free-space-in-etcd, or raise `etcd_storage_quota`";
        problems.push(CheckId::Etcd.warning(
            None,
            format!("etcd uses {percent}% of its quota"),
            hint,
        ));
    }
    Some(etcd)
}
