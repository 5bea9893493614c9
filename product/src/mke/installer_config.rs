//! The configuration by which the user sets MKE up, handed to its installer as a config of the swarm.

use std::time::Duration;

use phase::Failure;
use rig::{Command, CommandError, Effect};
use secrecy::SecretString;

use crate::run::failure::explain_or;
use crate::run::linux_host::LinuxHost;

/// The name that the installer looks for.
pub(crate) const NAME: &str = "com.docker.ucp.config";

/// $1 name; the content comes on stdin.
const CREATE: &str = include_str!("scripts/create_config.sh");

/// Hands the configuration over, in place of what a run that was killed has left.
///
/// # Errors
///
/// Fails where somebody else has made a config of that name: it would be lost.
pub(crate) async fn create(manager: &LinuxHost, data: SecretString) -> Result<(), Failure> {
    let command = Command::script(CREATE, Effect::Change)
        .arg(NAME)
        .secret_stdin(data)
        .title("docker config create")
        .timeout(Duration::from_secs(60))
        .docker();
    let created = manager.run(command).await.map(drop);
    let otherwise = format!(
        "keep its text (`docker config inspect --pretty {NAME}`) and remove it (`docker config rm {NAME}`), then \
         run again"
    );
    created.map_err(|error| explain_or("cannot hand the configuration to MKE", &error, otherwise))
}

/// Removes the configuration again: it may hold secrets.
pub(crate) async fn remove(manager: &LinuxHost) -> Result<(), CommandError> {
    let command = Command::change("docker")
        .args(["config", "rm", NAME])
        .timeout(Duration::from_secs(60))
        .docker();
    manager.run(command).await.map(drop)
}
