//! Phrases for the versions that a run has changed, and for those that it has left.

use std::collections::BTreeSet;

use phase::Effect;

use super::history::{Component, History, NOT_RECORDED, VersionRow};
use crate::phrases::count;

const NAMES: [(Component, &str); 3] = [
    (Component::Mke, "MKE"),
    (Component::Msr, "MSR"),
    (Component::Engine, "engine"),
];

/// Returns the versions after the run, such as `MKE 3.9.7`.
pub fn running(history: &History) -> Vec<String> {
    phrases(history, |_, rows| after(rows))
}

/// Returns the completed changes, such as `MKE 3.7.15 → 3.9.7`.
pub(super) fn changed(history: &History) -> Vec<String> {
    phrases(history, |component, rows| {
        // A version that appears or vanishes is no evidence: a stopped engine reports none.
        let verb = match component {
            Component::Mke if history.has_done(Effect::RestoresMke) => "restored",
            Component::Msr if history.has_done(Effect::RestoresMsr) => "restored",
            Component::Mke if history.has_done(Effect::InstallsMke) => "installed",
            Component::Msr if has_installed_msr(history) => "installed",
            Component::Mke if history.has_done(Effect::RemovesMke) => {
                return Some(format!("{} removed", before(rows)?));
            }
            Component::Mke | Component::Msr | Component::Engine => return upgrade(rows),
        };
        Some(format!("{} {verb}", after(rows)?))
    })
}

/// The effects of this step are those of a replica that joins, so only its phase identifies it.
fn has_installed_msr(history: &History) -> bool {
    history
        .work
        .iter()
        .any(|work| work.step.phase == "install-msr" && work.ok == Some(true))
}

fn phrases(
    history: &History,
    describe: impl Fn(Component, &[&VersionRow]) -> Option<String>,
) -> Vec<String> {
    let all = history.versions();
    let phrase = |(component, name): (Component, &str)| {
        let rows = Vec::from_iter(all.iter().filter(|row| row.component == component));
        Some(format!("{name} {}", describe(component, &rows)?))
    };
    NAMES.into_iter().filter_map(phrase).collect()
}

/// Describes an upgrade, with the number of its hosts if others have another version.
fn upgrade(rows: &[&VersionRow]) -> Option<String> {
    let mut upgraded = rows.to_vec();
    upgraded.retain(|row| {
        let both = row
            .change
            .before
            .as_deref()
            .zip(row.change.after.as_deref());
        both.is_some_and(|(before, after)| before != after && after != NOT_RECORDED)
    });
    let text = format!("{} → {}", before(&upgraded)?, after(&upgraded)?);
    let is_current = |row: &&VersionRow| {
        upgraded
            .iter()
            .any(|one| one.change.after == row.change.after)
    };
    if rows.iter().all(is_current) {
        return Some(text);
    }
    let hosts: usize = upgraded.iter().map(|row| row.hosts.len()).sum();
    Some(format!("{text} on {}", count(hosts, "host")))
}

fn before(rows: &[&VersionRow]) -> Option<String> {
    distinct(rows.iter().filter_map(|row| row.change.before.as_deref()))
}

fn after(rows: &[&VersionRow]) -> Option<String> {
    distinct(rows.iter().filter_map(|row| row.change.after.as_deref()))
}

fn distinct<'a>(versions: impl Iterator<Item = &'a str>) -> Option<String> {
    let known = BTreeSet::from_iter(versions.filter(|version| *version != NOT_RECORDED));
    (!known.is_empty()).then(|| Vec::from_iter(known).join(" and "))
}
