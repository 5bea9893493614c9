//! Removes the engine and launchpad's own files from a Linux host.

use std::collections::BTreeSet;
use std::time::Duration;

use rig::packages::{Manager, remove_script};
use rig::{Command, Effect};

use super::Linux;
use super::mcr::CONTAINERD;
use crate::action::Action;
use crate::owned::Owned;
use crate::platform::RemovalOps;
pub use crate::platform::{OwnedFiles, Removal};
use crate::repository::{FORGET_RPM_KEYS, KEYRING, RPM_KEYS, path_of};
use crate::{paths, proxy};

/// Timeout for stopping the engine. Each container that ignores SIGTERM adds 10 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(300);

/// Timeout for removing packages.
const PACKAGES_TIMEOUT: Duration = Duration::from_secs(45 * 60);

/// Timeout for the remaining engine removal scripts.
const SHORT_TIMEOUT: Duration = Duration::from_secs(120);

/// Timeout for removing launchpad's own files.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(60);

/// Stops the engine. If $1 is `prune`, the engine first removes its own networks and data. If $2
/// is `containerd`, containerd is stopped too.
const STOP: &str = include_str!("../scripts/stop_engine.sh");

/// Prevents apt from autoremoving containerd if it was installed as a dependency of the engine.
const KEEP_CONTAINERD: &str = "apt-mark manual containerd.io >/dev/null 2>&1\n";

/// Removes the engine's bridges and packet filter rules, leaving other rules intact. Also removes
/// any swarm state left behind by an engine that was down and could not leave the swarm, because
/// the node would otherwise rejoin. Argument: data directory.
const REMOVE_TRACES: &str = include_str!("../scripts/remove_engine_traces.sh");

/// Removes the data of the engine and MKE. $1 is the engine's data directory. The data of
/// containerd is removed only if $2 is `containerd`.
///
/// Only well-known paths are removed. In the data directory, entries that the engine did not create
/// are kept, and their paths are printed one per line.
const PRUNE: &str = include_str!("../scripts/prune_engine_data.sh");

/// Clears the systemd units that the removed packages leave masked or enabled. Also removes the
/// directories that the engine creates at startup, if they are empty.
const FORGET_UNITS: &str = include_str!("../scripts/forget_units.sh");

const REMOVE_FILES: &str = include_str!("../scripts/remove_files.sh");

/// Removes empty directories and reloads systemd to unload the drop-in. Argument: the path of the
/// ownership record, if it is to be removed.
const REMOVE_RECORDS: &str = include_str!("../scripts/remove_records.sh");

impl RemovalOps for Linux {
    fn remove_engine(&self, removal: &Removal, owned: &Owned) -> Vec<Action> {
        let prune = if removal.prune { "prune" } else { "keep" };
        let stop = [prune, removal.containerd_argument()];
        vec![
            Action::script("stop the engine", STOP, &stop, STOP_TIMEOUT),
            remove_packages(self.selection.row.manager, removal, owned),
            Action::script(
                "remove the engine's networks",
                REMOVE_TRACES,
                &[&removal.data],
                SHORT_TIMEOUT,
            ),
        ]
    }

    fn remove_engine_data(&self, removal: &Removal) -> Command {
        Command::script(PRUNE, Effect::Change)
            .args([removal.data.as_str(), removal.containerd_argument()])
            .title("remove the engine's data")
            .timeout(STOP_TIMEOUT)
            .elevated()
    }

    fn remove_service_units(&self) -> Vec<Action> {
        let title = "let systemd read its units again";
        vec![Action::script(title, FORGET_UNITS, &[], SHORT_TIMEOUT)]
    }

    /// A file that was modified after launchpad wrote it is no longer owned.
    fn own_files(
        &self,
        repository: Option<&str>,
        proxies: Option<&str>,
        owned: &Owned,
    ) -> OwnedFiles {
        let manager = self.selection.row.manager;
        let path = path_of(manager);
        let key = match manager {
            Manager::Apt => KEYRING,
            Manager::Dnf | Manager::Zypper => RPM_KEYS,
        };
        let is_owned = owned.files.contains_key(path)
            && repository.is_none_or(|text| owned.owns_file(path, text));
        let has_proxies = proxies.is_some_and(|text| owned.owns_file(proxy::PATH, text));
        OwnedFiles {
            repository: match is_owned {
                true => vec![path.to_owned(), key.to_owned()],
                false => Vec::new(),
            },
            proxies: has_proxies.then(|| proxy::PATH.to_owned()),
        }
    }

    fn remove_files(&self, files: &[String]) -> Vec<Action> {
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

    fn remove_empty_directories(&self, directories: &[&str]) -> Action {
        let script = "rmdir -- \"$@\" 2>/dev/null || true";
        let title = "remove empty directories";
        Action::script(title, script, directories, CLEANUP_TIMEOUT)
    }

    /// Removes the record and its directory last, so that an interrupted cleanup can be detected by
    /// the presence of the record.
    fn clean_up(&self, files: &[String], record: Option<&Owned>) -> Vec<Action> {
        let mut actions = self.remove_files(files);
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
}

impl Removal {
    /// Returns the script argument that selects the removal of containerd.
    fn containerd_argument(&self) -> &'static str {
        if self.containerd { "containerd" } else { "" }
    }
}

/// Returns the packages to remove: the engine packages (even if launchpad did not install them) and
/// all other packages that launchpad owns. containerd is included only if `containerd` is set.
pub fn packages(containerd: bool, owned: &Owned) -> BTreeSet<&str> {
    let mut names: BTreeSet<&str> = owned.packages.iter().map(String::as_str).collect();
    names.extend(["docker-ee", "docker-ee-cli"]);
    match containerd {
        true => names.insert(CONTAINERD),
        false => names.remove(CONTAINERD),
    };
    names
}

fn remove_packages(manager: Manager, removal: &Removal, owned: &Owned) -> Action {
    let mut arguments: Vec<&str> = packages(removal.containerd, owned).into_iter().collect();
    let mut text = remove_script(manager);
    if manager == Manager::Apt {
        // dpkg keeps configuration files unless the package is purged.
        arguments.insert(0, if removal.prune { "purge" } else { "remove" });
        if !removal.containerd {
            text.insert_str(0, KEEP_CONTAINERD);
        }
    }
    let title = "remove the packages of the engine";
    Action::script(title, text, &arguments, PACKAGES_TIMEOUT)
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Output};

    use super::*;

    /// Runs only the part of the script that prunes the data directory.
    fn prune(directory: &str) -> Output {
        let part = PRUNE.split("containerd=$2").next().unwrap();
        let mut command = Command::new("/bin/sh");
        let ended = command.args(["-c", part, "sh", directory]).output();
        ended.unwrap()
    }

    #[test]
    fn never_removes_system_directories() {
        for directory in [
            "/",
            "/usr/lib",
            "/var/../etc/x",
            "/var/lib",
            "/home",
            "relative/../../etc",
        ] {
            let guard = PRUNE.split("remove() {").next().unwrap();
            let refused = Command::new("/bin/sh")
                .args(["-c", guard, "sh", directory])
                .current_dir("/var")
                .output();
            assert!(!refused.unwrap().status.success(), "{directory}");
        }
    }

    #[test]
    fn pruning_keeps_unrelated_files_in_the_data_directory() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("data");
        let thesis = path.join("the thesis.tex");
        std::fs::create_dir(&path).unwrap();
        std::fs::write(&thesis, "years of work").unwrap();

        let refused = prune(path.to_str().unwrap());
        assert!(!refused.status.success() && thesis.exists());

        for name in ["overlay2/abc", "volumes", "1000.1000/image", "containers"] {
            std::fs::create_dir_all(path.join(name)).unwrap();
        }
        std::fs::write(path.join("engine-id"), "x").unwrap();
        let pruned = prune(path.to_str().unwrap());

        let printed = String::from_utf8(pruned.stdout).unwrap();
        assert_eq!(
            printed.lines().collect::<Vec<_>>(),
            [thesis.to_str().unwrap()]
        );
        assert_eq!(std::fs::read_dir(&path).unwrap().count(), 1);

        std::fs::remove_file(thesis).unwrap();
        prune(path.to_str().unwrap());
        assert!(!path.exists());
    }

    #[test]
    fn removes_containerd_only_on_request() {
        let owned = Owned {
            packages: [CONTAINERD, "docker-ee"].map(str::to_owned).into(),
            ..Owned::default()
        };

        let kept = packages(false, &owned);
        assert_eq!(Vec::from_iter(kept), ["docker-ee", "docker-ee-cli"]);
        assert!(packages(true, &Owned::default()).contains(CONTAINERD));
    }
}
