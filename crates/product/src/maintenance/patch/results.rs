//! What a run has installed and rebooted, for its events and its summary.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, PoisonError};

use configurer::updates::Signs;
use phase::{Context, HostId};
use serde::Serialize;
use serde_json::json;

use super::overview::held;
use super::work::count;
use crate::discovery::emit_fact;
use crate::run::{ClusterDomain, Run};

/// The result on one host. Its fields are keys of the JSON output, and of the fact `patched`.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Patched {
    /// The packages that were seen to be installed.
    pub(super) installed: Vec<String>,
    /// The edited configuration files that an update would have replaced.
    pub(super) kept_files: Vec<String>,
    pub(super) rebooted: bool,
    /// The boot that this run has asked the host to end.
    #[serde(skip)]
    pub(super) rebooted_from: Option<String>,
    /// The state of the host after its last step.
    #[serde(skip)]
    pub(super) signs: Option<Signs>,
}

impl fmt::Display for Patched {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reboot = match (self.rebooted, &self.rebooted_from) {
            (true, _) => "rebooted",
            (false, Some(_)) => "reboot requested, but not seen to finish",
            (false, None) => "no reboot",
        };
        write!(f, "{} installed, {reboot}", count(self.installed.len()))
    }
}

#[derive(Default)]
struct Results(Mutex<BTreeMap<HostId, Patched>>);

fn with_results<T>(run: &Run, access: impl FnOnce(&mut BTreeMap<HostId, Patched>) -> T) -> T {
    let results = run.cache::<Results>();
    access(&mut results.0.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Returns the hosts that got updates or a reboot, by name.
fn all(run: &Run) -> Vec<(&str, Patched)> {
    let all = with_results(run, |results| results.clone()).into_iter();
    let changed =
        all.filter(|(_, result)| result.rebooted_from.is_some() || !result.installed.is_empty());
    changed.map(|(id, result)| (run.name(id), result)).collect()
}

pub fn by_host(run: &Run) -> BTreeMap<String, Patched> {
    let all = all(run).into_iter();
    all.map(|(name, result)| (name.to_owned(), result))
        .collect()
}

/// Returns a line for each group of hosts with the same result, or the same held updates.
pub fn summary(run: &Run) -> Vec<String> {
    let held = held(run);
    let mut groups = BTreeMap::<String, Vec<&str>>::new();
    for (name, result) in all(run) {
        groups.entry(result.to_string()).or_default().push(name);
    }
    for (name, packages) in &held {
        let result = format!("updates are held for {}", packages.join(", "));
        groups.entry(result).or_default().push(name);
    }
    let line =
        |(result, names): (_, Vec<&str>)| format!("{}: {result}.", phase::fold::some(&names));
    groups.into_iter().map(line).collect()
}

pub(super) fn of(run: &Run, id: HostId) -> Patched {
    with_results(run, |results| results.get(&id).cloned().unwrap_or_default())
}

/// Changes the result of a host, and emits it.
pub(super) fn note(cx: &Context<ClusterDomain>, id: HostId, change: impl FnOnce(&mut Patched)) {
    with_results(&cx.run, |results| change(results.entry(id).or_default()));
    emit_fact(cx, id, "patched", json!(of(&cx.run, id)));
}

pub(super) fn note_reboot(run: &Run, id: HostId, boot: &str) {
    with_results(run, |results| {
        results.entry(id).or_default().rebooted_from = Some(boot.to_owned());
    });
}
