//! Writes the user's server certificate to the volume from which MKE's controllers read it.

use std::time::Duration;

use phase::Failure;
use rig::{Command, Effect};
use secrecy::SecretString;

use crate::run::failure::explain;
use crate::run::linux_host::LinuxHost;

/// Creates the volume if necessary, and atomically writes stdin to the file named `$1`. Prints the
/// hash of the written file.
const WRITE: &str = include_str!("scripts/write_certificate.sh");

const RELOAD: &str = include_str!("scripts/reload_certificate.sh");

/// Writes one file, and returns the hash of its content on disk.
pub(crate) async fn write(
    manager: &LinuxHost,
    name: &str,
    text: SecretString,
) -> Result<String, Failure> {
    let command = Command::script(WRITE, Effect::Change)
        .arg(name)
        .secret_stdin(text)
        .title(format!("write {name} of the server certificate"))
        .timeout(Duration::from_secs(60))
        .elevated();
    let output = manager.run(command).await;
    let output = output.map_err(|error| explain("cannot write the server certificate", &error))?;
    let text = output.stdout_text();
    Ok(text
        .split_whitespace()
        .next()
        .unwrap_or_default()
        .to_owned())
}

/// Restarts the MKE controller, so that it reads the new certificate.
pub(crate) async fn reload(manager: &LinuxHost) -> Result<(), Failure> {
    let command = Command::script(RELOAD, Effect::Change)
        .title("let MKE read its certificate again")
        .timeout(Duration::from_secs(180))
        .docker();
    let reloaded = manager.run(command).await.map(drop);
    reloaded.map_err(|error| explain("MKE cannot be restarted with its new certificate", &error))
}
