//! Removes what launchpad has written on a Linux host beside the engine.

use std::time::Duration;

use rig::packages::Manager;

use crate::action::Action;
use crate::family::Selection;
use crate::owned::Owned;
use crate::paths;
use crate::proxy;
use crate::repository::{FORGET_RPM_KEYS, KEYRING, RPM_KEYS, path_of};

const CLEANUP_TIMEOUT: Duration = Duration::from_secs(60);

const REMOVE_FILES: &str = include_str!("scripts/remove_files.sh");

/// Removes empty directories and reloads systemd to unload the drop-in. Argument: the path of the
/// ownership record, if it is to be removed.
const REMOVE_RECORDS: &str = include_str!("scripts/remove_records.sh");

/// The files on a host that launchpad owns.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OwnFiles {
    /// The files of the package repository.
    pub repository: Vec<String>,
    /// The engine's proxy file.
    pub proxies: Option<String>,
}

/// A file that was modified after launchpad wrote it is no longer owned.
pub(crate) fn own_files(
    selection: &Selection,
    repository: Option<&str>,
    proxies: Option<&str>,
    owned: &Owned,
) -> OwnFiles {
    let manager = selection.row.manager;
    let path = path_of(manager);
    let key = match manager {
        Manager::Apt => KEYRING,
        Manager::Dnf | Manager::Zypper => RPM_KEYS,
    };
    let is_owned =
        owned.files.contains_key(path) && repository.is_none_or(|text| owned.owns_file(path, text));
    let has_proxies = proxies.is_some_and(|text| owned.owns_file(proxy::PATH, text));
    OwnFiles {
        repository: match is_owned {
            true => vec![path.to_owned(), key.to_owned()],
            false => Vec::new(),
        },
        proxies: has_proxies.then(|| proxy::PATH.to_owned()),
    }
}

pub(crate) fn remove_files(files: &[String]) -> Vec<Action> {
    let mut actions = Vec::new();
    if files.iter().any(|path| path == RPM_KEYS) {
        let title = "let rpm forget the key of the package repository";
        actions.push(Action::script(
            title,
            FORGET_RPM_KEYS,
            &[RPM_KEYS],
            CLEANUP_TIMEOUT,
        ));
    }
    if !files.is_empty() {
        let files: Vec<&str> = files.iter().map(String::as_str).collect();
        let title = "remove files of launchpad";
        actions.push(Action::script(title, REMOVE_FILES, &files, CLEANUP_TIMEOUT));
    }
    actions
}

/// Removes the record and its directory last, because an existing record marks the cleanup as
/// unfinished.
pub(crate) fn clean_up(files: &[String], record: Option<&Owned>) -> Vec<Action> {
    let mut actions = remove_files(files);
    let mut records: &[&str] = &[];
    match record {
        Some(record) if record.is_empty() => records = &[paths::LINUX.record],
        Some(record) => actions.push(record.record()),
        None => {}
    }
    actions.push(Action::script(
        "tidy up",
        REMOVE_RECORDS,
        records,
        CLEANUP_TIMEOUT,
    ));
    actions
}
