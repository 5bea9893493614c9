//! Passes the user's MKE configuration to the installer as a swarm config.

use std::time::Duration;

use phase::Failure;
use rig::{Command, CommandError, Effect};
use secrecy::SecretString;

use crate::run::failure::explain_or;
use crate::run::linux_host::LinuxHost;
use crate::tool::names::MKE_INSTALLER_CONFIG;

/// Creates the config named `$1` from stdin.
const CREATE: &str = include_str!("scripts/create_config.sh");

/// Creates the config, replacing one that an interrupted run left behind.
///
/// # Errors
///
/// Fails rather than overwrite a config of the same name that launchpad did not create.
pub(crate) async fn create(manager: &LinuxHost, data: SecretString) -> Result<(), Failure> {
    let command = Command::script(CREATE, Effect::Change)
        .arg(MKE_INSTALLER_CONFIG)
        .secret_stdin(data)
        .title("docker config create")
        .timeout(Duration::from_secs(60))
        .docker();
    let created = manager.run(command).await.map(drop);
    let hint = format!(
        "keep its text (`docker config inspect --pretty {MKE_INSTALLER_CONFIG}`) and remove it (`docker config rm {MKE_INSTALLER_CONFIG}`), then \
         run again"
    );
    created.map_err(|error| explain_or("cannot pass the configuration to MKE", &error, hint))
}

/// Removes the config, because it may contain secrets.
pub(crate) async fn remove(manager: &LinuxHost) -> Result<(), CommandError> {
    let command = Command::change("docker")
        .args(["config", "rm", MKE_INSTALLER_CONFIG])
        .timeout(Duration::from_secs(60))
        .docker();
    manager.run(command).await.map(drop)
}
