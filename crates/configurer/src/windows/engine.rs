//! Configures and restarts the engine on Windows.

use rig::Command;
use secrecy::SecretString;

use super::{SHORT_TIMEOUT, Windows, read_command, scripts, start_engine};
use crate::platform::EngineOps;
use crate::secret_files::{self, SecretFile};

impl EngineOps for Windows {
    fn check_settings(&self, settings: SecretString) -> Command {
        let title = "let the engine check its new settings";
        read_command(&scripts::CHECK_SETTINGS, title, SHORT_TIMEOUT)
            .secret_stdin(settings)
            .elevated()
    }

    fn license(&self, root: &str, text: SecretString) -> SecretFile {
        let root = root.trim_end_matches('\\');
        secret_files::license_at(format!(r"{root}\docker.lic"), text)
    }

    fn cloud_config(&self, _: &str, _: SecretString) -> Option<SecretFile> {
        None
    }

    fn engine_versions(&self) -> Command {
        let title = "read the versions of the engine";
        read_command(&scripts::READ_ENGINE_VERSIONS, title, SHORT_TIMEOUT)
    }

    fn restart_engine(&self) -> Command {
        start_engine("restart")
    }

    fn restart_hint(&self, _: &str) -> Option<&'static str> {
        None
    }
}
