//! Decides which runs, backups and client bundles on this machine belong to a configuration.
//!
//! The copy that `fleet up` writes has the name of the real cluster, so the name cannot decide. A
//! *drill* is any use of such a copy. Below `~/.mirantis-launchpad`:
//!
//! | directory | owner |
//! |---|---|
//! | `cluster/NAME` | the real cluster, also if an earlier release has created it |
//! | `cluster/NAME` with the file `.drill` | a drill, until the real cluster needs the directory |
//! | `drill/NAME` | a drill that has a real namesake |
//!
//! Backups can be stored anywhere, so each manifest records its kind, too.

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use config::Config;
use product::archive::stored_backup::StoredBackup;
use report::runs::{StoredRun, kept};

use crate::error::CliError;
use crate::world::World;

const ROOT: &str = ".mirantis-launchpad";
const CLUSTERS: &str = "cluster";
const DRILLS: &str = "drill";
const BACKUPS: &str = "backups";
const BACKUP_KEY: &str = "backup.key";
const MARKER: &str = ".drill";

/// The start of the addresses at which a fleet listens by default.
const LISTENERS: &str = "127.77.";

/// The local state of one configuration.
pub(crate) struct State {
    root: PathBuf,
    name: String,
    is_drill: bool,
    is_rehearsal: bool,
}

impl State {
    /// Returns `None` if there is no home directory.
    pub(crate) fn of(world: &World, config: &Config) -> Option<Self> {
        Some(Self {
            root: world.home.as_ref()?.join(ROOT),
            name: config.name.clone(),
            is_drill: config.is_simulated(),
            is_rehearsal: world.policy.is_labelled_rehearsal,
        })
    }

    /// Returns the directory for runs, client bundles and passwords, once it has only this owner.
    pub(crate) fn claim(&self) -> Result<PathBuf, CliError> {
        if self.is_separate() {
            return Ok(self.separate());
        }
        let usual = self.usual();
        let shown = usual.display();
        if self.is_drill {
            mark(&usual).map_err(|source| CliError::Local {
                what: format!("cannot use `{shown}` for a simulated cluster"),
                source,
            })?;
        } else if !self.is_rehearsal && is_marked(&usual) {
            let separate = self.separate();
            move_drill(&usual, &separate).map_err(|source| CliError::Local {
                what: format!(
                    "cannot move the files of a simulated cluster from `{shown}` to `{}`",
                    separate.display()
                ),
                source,
            })?;
        }
        Ok(usual)
    }

    /// Returns whether this is a drill that has a real namesake.
    pub(crate) fn is_separate(&self) -> bool {
        let usual = self.usual();
        self.is_drill && (self.separate().exists() || !(is_marked(&usual) || is_vacant(&usual)))
    }

    /// Returns the default directory for new backups.
    pub(crate) fn backups(&self) -> PathBuf {
        let own = if self.is_separate() {
            self.separate()
        } else {
            self.usual()
        };
        own.join(BACKUPS)
    }

    /// Returns the file of the generated key for new backups.
    pub(crate) fn backup_key(&self) -> PathBuf {
        self.backups().with_file_name(BACKUP_KEY)
    }

    /// Returns the default directories for the backups of all names. See [`owns_backup`].
    pub(crate) fn backups_of_all_names(&self) -> Vec<PathBuf> {
        let mut parents = vec![self.root.join(CLUSTERS)];
        if self.is_drill {
            parents.push(self.root.join(DRILLS));
        }
        let entries = parents.iter().flat_map(fs::read_dir).flatten().flatten();
        entries.map(|entry| entry.path().join(BACKUPS)).collect()
    }

    fn usual(&self) -> PathBuf {
        self.root.join(CLUSTERS).join(&self.name)
    }

    fn separate(&self) -> PathBuf {
        self.root.join(DRILLS).join(&self.name)
    }
}

/// Returns the name of a drill beside its real namesake. No cluster can have a colon in its name.
pub(crate) fn drill_name(name: &str) -> String {
    format!("{name}:drill")
}

/// Returns the generated keys of all clusters and drills. A backup keeps its key through a rename.
pub(crate) fn backup_keys(home: Option<&Path>) -> Vec<PathBuf> {
    let roots = home.iter().map(|home| home.join(ROOT));
    let parents = roots.flat_map(|root| [root.join(CLUSTERS), root.join(DRILLS)]);
    let entries = parents.flat_map(fs::read_dir).flatten().flatten();
    let keys = entries.map(|entry| entry.path().join(BACKUP_KEY));
    keys.filter(|key| key.exists()).collect()
}

/// Returns the runs of all clusters and drills, newest first.
pub(crate) fn runs(home: &Path) -> Vec<StoredRun> {
    let mut all = kept(&home.join(ROOT).join(CLUSTERS));
    for mut run in kept(&home.join(ROOT).join(DRILLS)) {
        run.cluster = drill_name(&run.cluster);
        all.push(run);
    }
    all.sort_by_key(|run| Reverse(run.started_at));
    all
}

/// Returns whether a run was made with this configuration.
pub(crate) fn owns_run(config: &Config, run: &StoredRun) -> bool {
    let has_name = run.cluster == config.name || run.cluster == drill_name(&config.name);
    has_name && (run.is_rehearsal() || is_drill_run(&run.directory) == config.is_simulated())
}

/// Returns whether the directory of a run belongs to a drill.
pub(crate) fn is_drill_run(run: &Path) -> bool {
    is_separate_run(run) || run.ancestors().nth(2).is_some_and(is_marked)
}

/// Returns whether the directory of a run belongs to a drill that has a real namesake.
pub(crate) fn is_separate_run(run: &Path) -> bool {
    let parent = run.ancestors().nth(3);
    parent.is_some_and(|parent| parent.ends_with(Path::new(ROOT).join(DRILLS)))
}

/// Returns whether a backup is of the same kind of hosts as a configuration: real, or simulated.
/// `own` is the directory for its new backups.
pub(crate) fn owns_backup(config: &Config, own: &Path, backup: &StoredBackup) -> bool {
    if let Some(is_simulated) = backup.origin.simulated {
        return is_simulated == config.is_simulated();
    }
    // Earlier releases did not record the kind. Hiding a real backup would be the worse mistake, so
    // only the addresses of a fleet count as evidence, and only if the cluster has none like them.
    let managers = &backup.origin.managers;
    if managers.is_empty() {
        return !config.is_simulated() || Path::new(&backup.file).parent() == Some(own);
    }
    let is_of_fleet = managers
        .values()
        .all(|address| address.starts_with(LISTENERS));
    if config.is_simulated() {
        return is_of_fleet;
    }
    !is_of_fleet
        || config
            .managers()
            .any(|host| host.address().starts_with(LISTENERS))
}

fn is_marked(directory: &Path) -> bool {
    directory.join(MARKER).exists()
}

fn mark(directory: &Path) -> io::Result<()> {
    localfile::create_directories(directory)?;
    match localfile::create_new(&directory.join(MARKER), File::options().write(true)) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Returns whether a directory has nothing but rehearsals, which are no sign of a real cluster.
fn is_vacant(directory: &Path) -> bool {
    let is_rehearsal = |run: &PathBuf| StoredRun::of(run).is_some_and(|run| run.is_rehearsal());
    let has_only_rehearsals =
        |part: &PathBuf| entries(part).is_ok_and(|all| all.iter().all(is_rehearsal));
    entries(directory).is_ok_and(|all| all.iter().all(has_only_rehearsals))
}

/// Moves the files of a drill away. The marker is removed last, so the next run completes a move
/// that was interrupted.
fn move_drill(from: &Path, to: &Path) -> io::Result<()> {
    let marker = from.join(MARKER);
    // Another run may be moving the files, too, and will then store its own ones here.
    let lock = File::options()
        .write(true)
        .open(&marker)
        .and_then(|file| file.lock().map(|()| file));
    if !is_marked(from) {
        return Ok(());
    }
    let _lock = lock?;
    // Only what a drill writes is moved: an operator may have put real backups or secrets here.
    let mut simulated = backups::list(&[from.join(BACKUPS)]);
    simulated.retain(|backup| backup.origin.simulated == Some(true));
    let names = Vec::from_iter(simulated.iter().map(StoredBackup::name));
    move_entries(&from.join(BACKUPS), &to.join(BACKUPS), &names)?;
    move_entries(&from.join("runs"), &to.join("runs"), &[""])?;
    move_entries(from, to, &["bundle", "apply.log", "admin-password"])?;
    fs::remove_file(marker)
}

/// Moves the entries whose names start with one of `prefixes`, and replaces those of the same name.
fn move_entries(from: &Path, to: &Path, prefixes: &[&str]) -> io::Result<()> {
    for path in entries(from)? {
        let name = path.file_name().unwrap_or_default();
        if prefixes
            .iter()
            .any(|prefix| name.to_string_lossy().starts_with(prefix))
        {
            localfile::create_directories(to)?;
            localfile::private::remove(&to.join(name));
            fs::rename(&path, to.join(name))?;
        }
    }
    Ok(())
}

/// Lists a directory, which may be missing. The order puts a backup before its manifest.
fn entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let listed = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed?,
    };
    let mut paths = listed
        .map(|entry| entry.map(|entry| entry.path()))
        .collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}
