//! How far each host is behind, for an auditor.

use std::collections::{BTreeMap, BTreeSet};

use configurer::updates::EnginePolicy;
use phase::HostId;
use serde::Serialize;

use super::look;
use super::work::Work;
use crate::run::Run;

/// One host. The fields are keys of the JSON output of a dry run.
#[derive(Debug, Serialize)]
pub struct Row {
    pub host: String,
    /// The release of the running kernel.
    pub kernel: String,
    /// In seconds since the Unix epoch.
    pub last_patch: Option<i64>,
    /// The number of packages that a run would install.
    pub pending: usize,
    /// The packages whose update waits on purpose.
    pub held: Vec<String>,
    /// Those whose update cannot be installed.
    pub kept_back: Vec<String>,
    /// Why installed updates are not in effect.
    pub inactive: Vec<String>,
}

/// Returns a row for each host that has listed its updates.
pub fn rows(run: &Run) -> Vec<Row> {
    let row = |id| {
        let work = look::work(run, id)?;
        let signs = &work.before.signs;
        Some(Row {
            host: run.name(id).to_owned(),
            kernel: signs.running_kernel().to_owned(),
            last_patch: signs.last_patch(),
            pending: work.packages().count(),
            held: held_on(run, id, &work),
            kept_back: work.transaction.kept_back.iter().cloned().collect(),
            inactive: signs.reasons().iter().map(ToString::to_string).collect(),
        })
    };
    run.ids().filter_map(row).collect()
}

/// Returns the packages whose update waits on purpose, for each host that has any.
pub fn held(run: &Run) -> BTreeMap<String, Vec<String>> {
    let of_host = |id| {
        Some((
            run.name(id).to_owned(),
            held_on(run, id, &*look::work(run, id)?),
        ))
    };
    let all = run.ids().filter_map(of_host);
    all.filter(|(_, names)| !names.is_empty()).collect()
}

fn held_on(run: &Run, id: HostId, work: &Work) -> Vec<String> {
    let mut names: BTreeSet<&String> = work.transaction.on_hold.iter().collect();
    // The packages of a channel are not held: `apply` installs them.
    if look::policy(run, id) != EnginePolicy::Channel {
        names.extend(work.held.iter().map(|(name, _)| name));
    }
    names.into_iter().cloned().collect()
}
