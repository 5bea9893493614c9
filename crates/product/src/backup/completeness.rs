//! Fails `backup` if a part is missing or unproved. That happens last, so that the other parts are saved.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use config::{Stack, Suggest};
use phase::{Context, Failure, Finding};

use crate::archive::stored_backup::{Part, StoredBackup, UNPROVED};
use crate::backup::store::{BackupStore, Backups};
use crate::check_id::CheckId;
use crate::run::situation::Data;
use crate::run::{ClusterDomain, Hosts, Run};

#[derive(Default)]
struct Expected {
    store: Option<Arc<dyn BackupStore>>,
    /// The parts beside MKE, each with the failure to report if it is missing.
    parts: BTreeMap<Part, Failure>,
}

fn with_expected<T>(run: &Run, access: impl FnOnce(&mut Expected) -> T) -> T {
    let expected = run.cache::<Mutex<Expected>>();
    access(&mut expected.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Notes the parts that the backup of a cluster with MKE must have.
pub(super) fn expect(hosts: &Hosts, backups: &Backups) {
    let run = &hosts.run;
    let hint = format!("see `{}`", run.config.command_line(Suggest::Status));
    let mut parts = Vec::new();
    // With autolock, the operator has already accepted that the swarm is missing.
    if autolock(hosts).is_none() {
        parts.push((Part::Swarm, "no manager answers"));
    }
    if !run.msr_hosts().is_empty() && hosts.cluster.situation.msr != Data::Absent {
        parts.push((Part::Msr, "no replica answers"));
    }
    let failure = |(part, cause)| (part, missing(part, cause, &hint));
    let new = Expected {
        store: Some(Arc::clone(&backups.store)),
        parts: parts.into_iter().map(failure).collect(),
    };
    with_expected(run, |expected| *expected = new);
}

/// Refuses to back up a swarm with autolock. With MKE, the other parts are useful without it.
pub(crate) fn autolock(hosts: &Hosts) -> Option<Finding> {
    hosts.facts().find(|(_, facts)| facts.swarm.has_autolock)?;
    let check = if hosts.run.has(Stack::Mke) {
        CheckId::BackupIncomplete
    } else {
        CheckId::Autolock
    };
    Some(check.error(
        None,
        "the swarm cannot be backed up: it has autolock enabled, so a restore could not unlock it",
        "run `docker swarm update --autolock=false` on a manager",
    ))
}

/// Notes why a part is missing.
pub(crate) fn note(run: &Run, part: Part, failure: Failure) {
    with_expected(run, |expected| expected.parts.insert(part, failure));
}

pub(crate) fn missing(part: Part, cause: &str, hint: &str) -> Failure {
    let article = if part == Part::Swarm { "the " } else { "" };
    let message = format!("the backup does not include {article}{part}: {cause}");
    CheckId::BackupIncomplete.failure(Failure::new(message).hint(hint))
}

pub(super) fn unproved(backup: &StoredBackup, part: Part) -> Option<Failure> {
    let reason = backup.detail(part, UNPROVED)?;
    let message = format!("the backup of {part} was saved, but could not be verified: {reason}");
    let hint = "check that `gpg --decrypt FILE | tar --list` reads it. A restore needs \
                `--allow-unproved`";
    Some(CheckId::BackupUnproved.failure(Failure::new(message).hint(hint)))
}

/// Judges the backup of this run, if it is one of `backup`.
pub(crate) fn conclude(cx: &Context<ClusterDomain>) -> Result<(), Failure> {
    let Expected { store, parts } = with_expected(&cx.run, std::mem::take);
    let Some(saved) = store.and_then(|store| store.kept().pop()) else {
        return Ok(());
    };
    let backup = &saved.backup;
    let absent = parts.into_iter().filter(|(part, _)| !backup.has(*part));
    let unproved = backup.parts.keys().filter_map(|it| unproved(backup, *it));
    let mut failures = absent.map(|(_, failure)| failure).chain(unproved);
    failures.try_for_each(|failure| cx.enforce(None, failure))
}
