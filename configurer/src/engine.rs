//! Validates the settings of the engine on a Linux host, and restarts the engine.

use std::time::Duration;

use rig::{Command, Effect};
use secrecy::SecretString;

/// Reads the settings from stdin.
const CHECK_SETTINGS: &str = include_str!("scripts/check_daemon_json.sh");

const RESTART: &str = include_str!("scripts/restart_engine.sh");

const VERSIONS: &str = include_str!("scripts/read_engine_versions.sh");

pub(crate) fn check_settings(settings: SecretString) -> Command {
    Command::script(CHECK_SETTINGS, Effect::Read)
        .secret_stdin(settings)
        .title("let the engine check its new settings")
        .timeout(Duration::from_secs(60))
        .elevated()
}

pub(crate) fn versions() -> Command {
    Command::script(VERSIONS, Effect::Read)
        .title("read the versions of the engine")
        .timeout(Duration::from_secs(60))
        .docker()
}

pub(crate) fn restart() -> Command {
    Command::script(RESTART, Effect::Change)
        .title("restart the engine")
        // Each nested container that ignores SIGTERM delays the restart by 10 s.
        .timeout(Duration::from_secs(300))
        .elevated()
}

pub(crate) fn restart_hint(output: &str) -> Option<&'static str> {
    if output.contains("the host is shutting down") {
        Some("wait until the host is back, then run again")
    } else if output.contains(" is masked") {
        Some("run `systemctl unmask docker.service` on the host, then run again")
    } else {
        None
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

        assert!(restart_hint(masked).unwrap().contains("unmask"));
        let down = restart_hint("the host is shutting down\n");
        assert!(down.unwrap().contains("is back"));
        assert_eq!(restart_hint(broken), None);
    }
}
