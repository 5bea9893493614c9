//! The files of the user's server certificate, on a volume where MKE's controllers look for them.

use std::time::Duration;

use phase::Failure;
use rig::{Command, Effect};
use secrecy::SecretString;

use crate::run::failure::explain;
use crate::run::linux_host::LinuxHost;

/// Makes the volume if it is not there and writes one of its files atomically; the content comes
/// on stdin. $1 name of the file. Prints its hash as it is on the disk.
const WRITE: &str = include_str!("scripts/write_certificate.sh");

/// Lets MKE read its certificate again.
const RELOAD: &str = include_str!("scripts/reload_certificate.sh");

/// Writes one file; returns its hash as it is on the disk.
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

/// Restarts the controller of MKE, which reads its certificate then.
pub(crate) async fn reload(manager: &LinuxHost) -> Result<(), Failure> {
    let command = Command::script(RELOAD, Effect::Change)
        .title("let MKE read its certificate again")
        .timeout(Duration::from_secs(180))
        .docker();
    let reloaded = manager.run(command).await.map(drop);
    reloaded.map_err(|error| explain("MKE cannot be restarted with its new certificate", &error))
}
