//! Decides what happens to the `files` of a host, and to those that launchpad created earlier.

use std::fmt;
use std::sync::Arc;

use config::{HostFile, directories, is_below, path_key};
use configurer::Owned;
use configurer::action::Action;
use configurer::service::Edit;
use phase::{Context, Failure, HostId, StepKind};
use serde::Serialize;

use crate::facts::{Account, Attributes, Facts, FileState, PathState, checksum};
use crate::host::actions::execute;
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Run};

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
    /// The files that leave the record.
    #[serde(skip)]
    dropped: Vec<String>,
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
    /// The mode after the write. `None` on Windows.
    #[serde(skip)]
    mode: Option<u32>,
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
                WriteAction::Create => match one.mode {
                    Some(mode) => format!("create {path} (mode {mode:04o})"),
                    None => format!("create {path}"),
                },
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
            true if self.kind() == StepKind::Record => {
                f.write_str("clean up after an interrupted write")
            }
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

/// Returns the changes that `apply` or `restore` makes to the files of a host.
pub(super) fn planned(run: &Run, id: HostId, facts: &Facts) -> Option<FileChanges> {
    let wanted = Vec::from_iter(wanted(run, id, facts));
    let kept = &run.host_config(id).kept_files;
    FileChanges::decide(&wanted, kept, facts).filter(|_| !run.keeps_files())
}

/// Returns the writes and removals that the run has yet to make on a host.
pub(crate) fn edits(run: &Run, id: HostId, facts: &Facts) -> Vec<Edit> {
    let changes = planned(run, id, facts)
        .filter(|_| run.may_change(id))
        .unwrap_or_default();
    let writes = changes
        .writes(&run.host_config(id).files)
        .map(|(write, file)| Edit {
            path: file.dst.clone(),
            content: Some(Arc::clone(&file.content)),
            is_executable: write.mode.is_some_and(|mode| mode & 0o111 != 0),
        });
    let removals = changes.remove.iter().map(|path| Edit {
        path: path.clone(),
        content: None,
        is_executable: false,
    });
    writes.chain(removals).collect()
}

/// Returns the record without the writes that an interruption has prevented.
fn settled(facts: &Facts) -> Owned {
    let mut owned = facts.files.owned.clone();
    for (path, previous) in std::mem::take(&mut owned.unfinished_files) {
        let found = file_at(facts, &path).map(|file| &file.sha256);
        if found != owned.created_files.get(&path) {
            owned.created_files.remove(&path);
            owned.created_files.extend(previous.map(|sum| (path, sum)));
        }
    }
    owned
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
    /// Returns the changes that leave the host with the `wanted` and the `kept` files, if there are any.
    pub(super) fn decide(wanted: &[&HostFile], kept: &[String], facts: &Facts) -> Option<Self> {
        let before = settled(facts);
        let writes = wanted.iter().filter_map(|file| write(file, facts));
        let mut changes = Self {
            write: writes.collect(),
            ..Self::default()
        };
        let paths = wanted.iter().map(|file| &file.dst).chain(kept);
        let keys = Vec::from_iter(paths.map(|path| path_key(path)));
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
            changes.dropped.push(path.clone());
        }
        for directory in before.created_directories.iter().rev() {
            if !keys.iter().any(|path| is_below(path, directory)) {
                changes.directories.push(directory.clone());
            }
        }
        (!changes.write.is_empty() || changes.owned(facts) != facts.files.owned).then_some(changes)
    }

    /// Returns the record after the removals. In a retry, `facts` has the files of the first attempt.
    pub(super) fn owned(&self, facts: &Facts) -> Owned {
        let mut owned = settled(facts);
        owned
            .created_files
            .retain(|path, _| !self.dropped.contains(path));
        owned
            .created_directories
            .retain(|path| !self.directories.contains(path));
        owned
    }

    pub(super) fn kind(&self) -> StepKind {
        if !self.write.is_empty() {
            StepKind::Change
        } else if self.dropped.is_empty() && self.directories.is_empty() {
            StepKind::Record
        } else {
            StepKind::Remove
        }
    }

    pub(super) fn creates(&self) -> bool {
        let mut writes = self.write.iter();
        writes.any(|one| one.action == WriteAction::Create)
    }

    /// Removes partial copies, files and directories. The record must be saved afterwards.
    pub(super) async fn run_removals(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &Facts,
    ) -> Result<(), Failure> {
        let unfinished = facts.files.owned.unfinished_files.keys();
        let unfinished = Vec::from_iter(unfinished.map(String::as_str));
        if !unfinished.is_empty() {
            let removed = cx
                .run
                .host(id)?
                .files()
                .remove_partial_copies(&unfinished)
                .await;
            removed.map_err(|error| explain("cannot remove partial copies", &error))?;
        }
        let mut actions = Vec::new();
        if !self.remove.is_empty() {
            let paths = self.remove.clone();
            actions.push(Action::Remove { paths });
        }
        if !self.directories.is_empty() {
            let directories = Vec::from_iter(self.directories.iter().map(String::as_str));
            actions.push(facts.platform()?.remove_empty_directories(&directories));
        }
        execute(cx, id, &actions).await
    }

    pub(super) fn predict(&self, wanted: &[HostFile], facts: &mut Facts) {
        let mut owned = self.owned(facts);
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
    let (action, differences, missing) = match facts.files.paths.get(&file.dst)? {
        PathState::Absent(missing) => (WriteAction::Create, Vec::new(), *missing),
        PathState::File(found) => {
            let differences = Some(found.differences(file)).filter(|all| !all.is_empty())?;
            let owned = settled(facts);
            let action = match recorded(&owned, &file.dst).map(|path| &owned.created_files[path]) {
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
        mode: written(file, facts).attributes.map(|all| all.mode),
    })
}

impl Write {
    /// Adds the write to `owned` as one that may not have happened.
    pub(super) fn record_unfinished(&self, file: &HostFile, owned: &mut Owned) {
        let path = recorded(owned, &self.path).unwrap_or(&self.path).clone();
        let previous = owned.created_files.get(&path).cloned();
        owned.unfinished_files.insert(path, previous);
        self.record(file, owned);
    }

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
