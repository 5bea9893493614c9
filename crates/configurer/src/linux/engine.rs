//! Configures and restarts the engine on Linux.

use std::time::Duration;

use rig::{Command, Effect};
use secrecy::SecretString;

use super::Linux;
use crate::platform::EngineOps;
use crate::secret_files::{self, SecretFile};
use crate::storage::Query;

/// Reads the settings from stdin.
const CHECK_SETTINGS: &str = include_str!("../scripts/check_daemon_json.sh");

const RESTART: &str = include_str!("../scripts/restart_engine.sh");

const VERSIONS: &str = include_str!("../scripts/read_engine_versions.sh");

const READ_STORAGE: &str = include_str!("../scripts/read_engine_storage.sh");

impl EngineOps for Linux {
    fn check_settings(&self, settings: SecretString) -> Command {
        Command::script(CHECK_SETTINGS, Effect::Read)
            .secret_stdin(settings)
            .title("let the engine check its new settings")
            .timeout(Duration::from_secs(60))
            .elevated()
    }

    fn read_storage(&self, query: &Query) -> Option<Command> {
        let command = Command::script(READ_STORAGE, Effect::Read)
            .args(query.arguments())
            .title("read where the engine keeps its data")
            .timeout(Duration::from_secs(60))
            // The service definition may contain a proxy password.
            .sensitive_output()
            .elevated();
        Some(command)
    }

    fn license(&self, root: &str, text: SecretString) -> SecretFile {
        secret_files::license(root, text)
    }

    fn cloud_config(&self, provider: &str, text: SecretString) -> Option<SecretFile> {
        secret_files::cloud_config(provider, text)
    }

    fn engine_versions(&self) -> Command {
        Command::script(VERSIONS, Effect::Read)
            .title("read the versions of the engine")
            .timeout(Duration::from_secs(60))
            .docker()
    }

    fn restart_engine(&self) -> Command {
        Command::script(RESTART, Effect::Change)
            .title("restart the engine")
            // Each nested container that ignores SIGTERM delays the restart by 10 s.
            .timeout(Duration::from_secs(300))
            .elevated()
    }

    fn restart_hint(&self, output: &str) -> Option<&'static str> {
        if output.contains("the host is shutting down") {
            Some("wait until the host is back, then run again")
        } else if output.contains(" is masked") {
            Some("run `systemctl unmask docker.service` on the host, then run again")
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_restart_hint_depends_on_the_output() {
        // Output of systemd 252 and the restart script.
        let masked = "Failed to enable unit: Unit file /etc/systemd/system/docker.service is \
                      masked.\n";
        let broken = "dockerd[2710]: unable to configure the Docker daemon with file\n";
        let linux = Linux::of("ubuntu", "22.04");

        assert!(linux.restart_hint(masked).unwrap().contains("unmask"));
        let down = linux.restart_hint("the host is shutting down\n");
        assert!(down.unwrap().contains("is back"));
        assert_eq!(linux.restart_hint(broken), None);
    }
}
