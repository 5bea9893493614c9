//! The paths that discovery reads for `files`. Commands that do not write or remove them read none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use phase::{Failure, HostId};

use crate::discovery::gather;
use crate::facts::Facts;
use crate::run::Run;

#[derive(Default)]
struct Watched(Mutex<BTreeMap<HostId, BTreeSet<String>>>);

/// Returns the paths that each query of the host reads.
pub(super) fn of(run: &Run, id: HostId) -> Vec<String> {
    let cache = run.cache::<Watched>();
    let all = cache.0.lock().unwrap_or_else(PoisonError::into_inner);
    all.get(&id).into_iter().flatten().cloned().collect()
}

fn watch<'p>(run: &Run, id: HostId, paths: impl Iterator<Item = &'p String>) {
    let cache = run.cache::<Watched>();
    let mut all = cache.0.lock().unwrap_or_else(PoisonError::into_inner);
    all.entry(id).or_default().extend(paths.cloned());
}

/// Gathers the facts of a host with its configured and its created files, which later queries read,
/// too. Takes a second query only if the configuration has dropped a created file.
pub(super) async fn gather_with_files(run: &Run, id: HostId) -> Result<Facts, Failure> {
    let configured = run.host_config(id).files.iter();
    watch(run, id, configured.map(|file| &file.dst));
    watch(run, id, run.host_config(id).kept_files.iter());
    let facts = gather(run, id).await?;
    let (owned, seen) = (&facts.files.owned, &facts.files.paths);
    watch(run, id, owned.created_files.keys());
    watch(run, id, owned.created_directories.iter());
    match owned
        .created_files
        .keys()
        .all(|path| seen.contains_key(path))
    {
        true => Ok(facts),
        false => gather(run, id).await,
    }
}
