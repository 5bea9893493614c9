//! Operations that configure and restart an installed engine.

use rig::Command;
use secrecy::SecretString;

use super::SystemOps;
use crate::action::Action;
use crate::secret_files::SecretFile;
use crate::storage::Query;

/// The engine's configuration files and service.
pub trait EngineOps: SystemOps {
    /// Validates new settings with the installed engine. Further arguments are flags of its service.
    fn check_settings(&self, settings: SecretString) -> Command;

    /// Writes `daemon.json`, or removes it if `settings` is `None`. Takes effect after a restart.
    fn write_settings(&self, settings: Option<SecretString>) -> Action {
        let path = self.paths().daemon_json.to_owned();
        match settings {
            Some(content) => Action::Write {
                path,
                mode: "0600",
                content,
            },
            None => Action::Remove { paths: vec![path] },
        }
    }

    /// Prints the [`Layout`](crate::storage::Layout) for a query. Returns `None`
    /// if the platform does not support this.
    fn read_storage(&self, _query: &Query) -> Option<Command> {
        None
    }

    /// Returns the license file for an engine whose data directory is `root`.
    fn license(&self, root: &str, text: SecretString) -> SecretFile;

    /// Returns the Kubernetes cloud configuration file, if the provider uses one.
    fn cloud_config(&self, provider: &str, text: SecretString) -> Option<SecretFile>;

    /// Prints the installed engine version, then the running version on a second line.
    fn engine_versions(&self) -> Command;

    fn restart_engine(&self) -> Command;

    /// Returns a hint if the output of [`restart_engine`](Self::restart_engine) shows that the
    /// restart failed for a reason unrelated to the settings.
    fn restart_hint(&self, output: &str) -> Option<&'static str>;
}
