//! Reports updates that are not in effect, and hosts that `patch` has not visited for weeks.

use config::Suggest;

use super::DAY_SECONDS;
use super::problem::Problems;
use crate::check_id::CheckId;
use crate::diagnosis::hint::run_hint;
use crate::facts::Facts;
use crate::maintenance::patch::signs;
use crate::run::Hosts;

/// A monthly job, and a few days to repeat it.
const MAX_AGE_DAYS: i64 = 35;

/// Returns the last patch of the host that has waited longest, unless `patch` has never run.
pub(super) fn check(hosts: &Hosts, now: i64, problems: &mut Problems<'_>) -> Option<i64> {
    let run = &hosts.run;
    for (id, facts) in hosts.facts() {
        let own = &facts.system.update_signs;
        // One reboot ends all reasons, and the last one is the most specific.
        let reason = own.new_reasons().pop().or_else(|| own.reasons().pop());
        problems.extend(reason.map(|reason| signs::needs_reboot(run, id, own, &reason)));
        problems.extend(signs::other_updaters(id, own));
    }
    let times = hosts
        .facts()
        .map(|(_, it)| it.system.update_signs.last_patch());
    let oldest = times.flatten().min()?;
    for (id, facts) in hosts.facts() {
        if let Some(message) = overdue(hosts, facts, now) {
            let hint = run_hint(run, Suggest::Patch);
            problems.push(CheckId::PatchAge.warning(id, message, hint));
        }
    }
    Some(oldest)
}

fn overdue(hosts: &Hosts, facts: &Facts, now: i64) -> Option<String> {
    let own = &facts.system.update_signs;
    let days = |time: i64| Some((now - time) / DAY_SECONDS).filter(|days| *days > MAX_AGE_DAYS);
    if let Some(time) = own.last_patch() {
        return Some(format!(
            "the host was last patched {} days ago",
            days(time)?
        ));
    }
    if own.is_empty() || !facts.has_root() {
        return None;
    }
    // A host that every run leaves out has no record.
    let node = hosts.cluster.nodes.get(facts.node_id()?)?;
    days(node.created_at?.as_second())?;
    Some("`patch` has succeeded on other hosts, but never on this one".to_owned())
}
