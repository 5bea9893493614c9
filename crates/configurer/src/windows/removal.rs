//! Removes the engine and launchpad's own files from a Windows host.

use std::time::Duration;

use rig::Command;

use super::{
    DIRECTORY, REPOSITORY, SHORT_TIMEOUT, Windows, change_command, scripts, with_installer,
};
use crate::action::Action;
use crate::owned::Owned;
use crate::platform::{OwnedFiles, Removal, RemovalOps, SystemOps};

impl RemovalOps for Windows {
    fn remove_engine(&self, removal: &Removal, _: &Owned) -> Vec<Action> {
        let mut actions = Vec::new();
        if removal.prune {
            let title = "remove containers, images and volumes";
            let limit = Duration::from_secs(30 * 60);
            actions.push(Action::Run(change_command(
                &scripts::PRUNE_ENGINE,
                title,
                limit,
            )));
        }
        let title = "let the vendor's installer remove the engine";
        let script = (&scripts::RUN_INSTALLER, title);
        let remove = with_installer(script, "remove", &removal.installer, ["", ""]);
        actions.push(Action::Run(remove));
        actions
    }

    fn remove_engine_data(&self, removal: &Removal) -> Command {
        let title = "remove the engine's data";
        let limit = Duration::from_secs(600);
        change_command(&scripts::REMOVE_ENGINE_DATA, title, limit).arg(&removal.data)
    }

    fn remove_service_units(&self) -> Vec<Action> {
        Vec::new()
    }

    fn own_files(&self, repository: Option<&str>, _: Option<&str>, owned: &Owned) -> OwnedFiles {
        let is_owned = repository.is_some_and(|text| owned.owns_file(REPOSITORY, text));
        let path = is_owned.then(|| REPOSITORY.to_owned());
        OwnedFiles {
            repository: path.into_iter().collect(),
            proxies: None,
        }
    }

    fn remove_files(&self, files: &[String]) -> Vec<Action> {
        let paths = files.to_vec();
        match files {
            [] => Vec::new(),
            _ => vec![Action::Remove { paths }],
        }
    }

    fn remove_empty_directories(&self, directories: &[&str]) -> Action {
        let script = &scripts::REMOVE_EMPTY_DIRECTORIES;
        let command = change_command(script, "remove empty directories", SHORT_TIMEOUT);
        Action::Run(command.args(directories.iter().copied()))
    }

    fn clean_up(&self, files: &[String], record: Option<&Owned>) -> Vec<Action> {
        let mut actions = self.remove_files(files);
        match record {
            // Remove the record last, together with its directory.
            Some(record) if record.is_empty() => actions.push(Action::Remove {
                paths: vec![DIRECTORY.to_owned()],
            }),
            Some(record) => actions.push(self.record(record)),
            None => {}
        }
        actions
    }
}
