//! Decides what happens to the `files` of a host, and to those that launchpad created earlier.

use std::fmt;

use config::{HostFile, directories, is_below, path_key};
use configurer::Owned;
use configurer::action::Action;
use phase::{Failure, Finding, HostId};
use serde::Serialize;

use crate::check_id::CheckId;
use crate::facts::{Account, Attributes, Facts, FileState, PathState, checksum};
use crate::run::Run;

/// The changes of the files of one host.
#[derive(Debug, Default, Serialize)]
pub(crate) struct FileChanges {
    pub(super) write: Vec<Write>,
    /// The created files that are no longer wanted.
    pub(super) remove: Vec<String>,
    /// Like `remove`, but they are not launchpad's to remove any more.
    pub(super) keep: Vec<String>,
    /// The created directories that no wanted file needs, the deepest first.
    #[serde(skip)]
    directories: Vec<String>,
    /// The ownership record after the removals.
    #[serde(skip)]
    pub(super) owned: Owned,
}

#[derive(Debug, Serialize)]
pub(super) struct Write {
    pub(super) path: String,
    pub(super) action: WriteAction,
    /// What differs in an existing file.
    differences: Vec<String>,
    /// The number of directories above the file that did not exist when the step was planned.
    #[serde(skip)]
    missing: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum WriteAction {
    Create,
    /// Replaces a file that launchpad created.
    Update,
    /// Replaces a file that launchpad created, and that was edited on the host.
    Revert,
    /// Replaces a file that launchpad did not create.
    Overwrite,
}

impl fmt::Display for FileChanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let write = |one: &Write| {
            let (path, what) = (&one.path, one.differences.join(", "));
            match one.action {
                WriteAction::Create => format!("create {path}"),
                WriteAction::Update => format!("update {path} ({what})"),
                WriteAction::Revert => format!("overwrite the edited {path} ({what})"),
                WriteAction::Overwrite => format!("overwrite the existing {path} ({what})"),
            }
        };
        let remove = self.remove.iter().map(|path| format!("remove {path}"));
        let keep = self.keep.iter();
        let keep = keep.map(|path| format!("stop managing {path}, which was changed on the host"));
        let parts = Vec::from_iter(self.write.iter().map(write).chain(remove).chain(keep));
        match parts.is_empty() {
            true => f.write_str("clean up after removed files"),
            false => f.write_str(&parts.join(", ")),
        }
    }
}

/// Returns the entries of `files` that are for the operating system of the host.
pub(crate) fn wanted<'r>(
    run: &'r Run,
    id: HostId,
    facts: &Facts,
) -> impl Iterator<Item = &'r HostFile> + use<'r> {
    let paths = facts.paths();
    let files = run.host_config(id).files.iter();
    files.filter(move |file| paths.accepts(&file.dst))
}

/// Returns whether the run writes a file below `directory`.
pub(crate) fn changes_below(run: &Run, id: HostId, facts: &Facts, directory: &str) -> bool {
    let mut files = wanted(run, id, facts).filter(|file| is_below(&file.dst, directory));
    files.any(|file| facts.files.matches.get(&file.dst) != Some(&true))
}

/// Reports the entries that cannot be written. Entries of `hostDefaults` for another operating
/// system do not apply to the host.
pub(crate) fn findings(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let host = run.host_config(id);
    let finding = |file: &HostFile| {
        let (problem, hint) = match facts.files.paths.get(&file.dst) {
            _ if !facts.paths().accepts(&file.dst) => {
                if run.config.is_default_file(host, &file.dst) {
                    return None;
                }
                let hint = "correct `dst` in `files` of this host";
                ("is a path for another operating system", hint)
            }
            Some(PathState::Absent(_) | PathState::File(_)) => return None,
            Some(PathState::Unusable(problem)) => (
                *problem,
                "set `dst` in `files` to the path of a regular file, or correct the path on the host",
            ),
            None => ("was not reported by the host", "run the command again"),
        };
        let message = format!("cannot write a file: `{}` {problem}", file.dst);
        Some(CheckId::HostFile.error(id, message, hint))
    };
    host.files.iter().filter_map(finding).collect()
}

/// Returns the path under which the record has a created file.
fn recorded<'o>(owned: &'o Owned, path: &str) -> Option<&'o String> {
    let key = path_key(path);
    owned.created_files.keys().find(|one| path_key(one) == key)
}

fn file_at<'f>(facts: &'f Facts, path: &str) -> Option<&'f FileState> {
    match facts.files.paths.get(path)? {
        PathState::File(file) => Some(file),
        PathState::Absent(_) | PathState::Unusable(_) => None,
    }
}

impl FileChanges {
    /// Returns the changes that leave the host with the `wanted` files, if there are any.
    pub(super) fn decide(wanted: &[&HostFile], facts: &Facts) -> Option<Self> {
        let before = &facts.files.owned;
        let writes = wanted.iter().filter_map(|file| write(file, facts));
        let mut changes = Self {
            write: writes.collect(),
            owned: before.clone(),
            ..Self::default()
        };
        let keys = Vec::from_iter(wanted.iter().map(|file| path_key(&file.dst)));
        // A link to a directory gives a file two paths.
        let is_wanted = |file: &FileState| {
            let mut others = wanted.iter().filter_map(|one| file_at(facts, &one.dst));
            file.attributes.is_some() && others.any(|other| other == file)
        };
        for (path, sum) in &before.created_files {
            match facts.files.paths.get(path) {
                _ if keys.contains(&path_key(path)) => continue,
                None => continue,
                Some(PathState::Absent(_)) => {}
                Some(PathState::File(file)) if is_wanted(file) => {}
                Some(PathState::File(file)) if file.sha256 == *sum => {
                    changes.remove.push(path.clone());
                }
                Some(PathState::File(_) | PathState::Unusable(_)) => {
                    changes.keep.push(path.clone());
                }
            }
            changes.owned.created_files.remove(path);
        }
        for directory in before.created_directories.iter().rev() {
            if !keys.iter().any(|path| is_below(path, directory)) {
                changes.owned.created_directories.remove(directory);
                changes.directories.push(directory.clone());
            }
        }
        (!changes.write.is_empty() || changes.owned != *before).then_some(changes)
    }

    /// Returns whether the changes only remove something, or update the record.
    pub(super) fn only_removes(&self) -> bool {
        self.write.is_empty()
    }

    pub(super) fn creates(&self) -> bool {
        let mut writes = self.write.iter();
        writes.any(|one| one.action == WriteAction::Create)
    }

    /// Returns the actions that remove files and directories. The record must be saved after them.
    pub(super) fn removals(&self, facts: &Facts) -> Result<Vec<Action>, Failure> {
        let mut actions = Vec::new();
        if !self.remove.is_empty() {
            let paths = self.remove.clone();
            actions.push(Action::Remove { paths });
        }
        if !self.directories.is_empty() {
            let directories = Vec::from_iter(self.directories.iter().map(String::as_str));
            actions.push(facts.platform()?.remove_empty_directories(&directories));
        }
        Ok(actions)
    }

    pub(super) fn predict(&self, wanted: &[HostFile], facts: &mut Facts) {
        let mut owned = self.owned.clone();
        for (write, file) in self.writes(wanted) {
            write.record(file, &mut owned);
            let state = PathState::File(written(file, facts));
            facts.files.paths.insert(file.dst.clone(), state);
        }
        for path in &self.remove {
            facts.files.paths.insert(path.clone(), PathState::Absent(0));
        }
        facts.files.owned = owned;
        facts.files.compare(wanted);
    }

    /// Pairs each write with its entry of `wanted`.
    pub(super) fn writes<'c>(
        &'c self,
        wanted: &'c [HostFile],
    ) -> impl Iterator<Item = (&'c Write, &'c HostFile)> {
        let entry = |write: &Write| wanted.iter().find(|file| file.dst == write.path);
        let writes = self.write.iter();
        writes.filter_map(move |write| Some((write, entry(write)?)))
    }
}

/// Returns the write that a file needs, if any.
pub(super) fn write(file: &HostFile, facts: &Facts) -> Option<Write> {
    let owned = &facts.files.owned;
    let (action, differences, missing) = match facts.files.paths.get(&file.dst)? {
        PathState::Absent(missing) => (WriteAction::Create, Vec::new(), *missing),
        PathState::File(found) => {
            let differences = Some(found.differences(file)).filter(|all| !all.is_empty())?;
            let action = match recorded(owned, &file.dst).map(|path| &owned.created_files[path]) {
                Some(sum) if *sum == found.sha256 => WriteAction::Update,
                Some(_) => WriteAction::Revert,
                None => WriteAction::Overwrite,
            };
            (action, differences, 0)
        }
        // Validation rejects this before any change.
        PathState::Unusable(_) => return None,
    };
    Some(Write {
        path: file.dst.clone(),
        action,
        differences,
        missing,
    })
}

impl Write {
    /// Adds the file and its missing directories to `owned`, unless the file existed before.
    pub(super) fn record(&self, file: &HostFile, owned: &mut Owned) {
        if self.action == WriteAction::Overwrite {
            return;
        }
        let path = recorded(owned, &self.path).unwrap_or(&self.path).clone();
        owned.created_files.insert(path, checksum(file).to_owned());
        let above = Vec::from_iter(directories(&self.path));
        let created = above.into_iter().rev().take(self.missing);
        owned.created_directories.extend(created.map(str::to_owned));
    }
}

/// Returns the state of a file after it is written: an attribute that is not configured stays, and
/// a new file is private to root.
pub(super) fn written(file: &HostFile, facts: &Facts) -> FileState {
    let old = file_at(facts, &file.dst).and_then(|found| found.attributes.as_ref());
    let named = |name: &str| Account {
        id: name.to_owned(),
        name: name.to_owned(),
    };
    let account = |wanted: &Option<String>, old: Option<&Account>| {
        let wanted = wanted.as_deref().map(named);
        wanted.or(old.cloned()).unwrap_or_else(|| named("root"))
    };
    let attributes = Attributes {
        mode: file.perm.or(old.map(|old| old.mode)).unwrap_or(0o600),
        user: account(&file.user, old.map(|old| &old.user)),
        group: account(&file.group, old.map(|old| &old.group)),
        inode: file.dst.clone(),
    };
    FileState {
        sha256: checksum(file).to_owned(),
        attributes: (!config::is_windows_path(&file.dst)).then_some(attributes),
    }
}
