//! Writes the user's server certificate to the volume from which MKE's controllers read it.

use std::time::Duration;

use phase::{Context, Failure, HostId, Polled, Polling};
use rig::{Command, Effect};
use secrecy::SecretString;

use crate::check_id::CheckId;
use crate::facts::Certificate;
use crate::mke::api::handshake::served;
use crate::run::failure::explain;
use crate::run::linux_host::LinuxHost;
use crate::run::{ClusterDomain, Run};
use crate::server_certificate::decode;
use crate::tool::names::MKE_CONTROLLER;

/// Creates the volume if necessary, and atomically writes stdin to the file named `$1`. Prints the
/// hash of the written file.
const WRITE: &str = include_str!("scripts/write_certificate.sh");

const RELOAD: &str = include_str!("scripts/reload_certificate.sh");

/// Timeout for a healthy controller to serve a new certificate.
const SERVING_TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the configured server certificate.
pub(crate) fn configured(run: &Run) -> Option<Certificate> {
    let chain = decode(&run.config.expect_mke().certificates.as_ref()?.cert);
    chain.first().and_then(Certificate::read)
}

/// Waits until the controller of a manager serves the configured certificate.
pub(crate) async fn wait_until_served(
    cx: &Context<ClusterDomain>,
    id: HostId,
) -> Result<(), Failure> {
    let Some(wanted) = configured(&cx.run) else {
        return Ok(());
    };
    let (host, port) = (
        cx.run.host(id)?,
        cx.run.config.expect_mke().controller_port(),
    );
    let what = "MKE to serve the new certificate";
    let done = cx.wait_until(id, what, Polling::until(SERVING_TIMEOUT), || async {
        Ok(match served(host, port).await {
            Ok(served) if served == wanted => Polled::Done(()),
            Ok(served) => Polled::NotYet(format!("it serves {served}")),
            Err(failure) => Polled::failed(failure),
        })
    });
    let hint = format!(
        "see `docker logs {MKE_CONTROLLER}` on that manager, or upload the certificate in the MKE web interface"
    );
    done.await.or_else(|failure| {
        let failure = failure.on_host(cx.run.name(id)).or_hint(hint);
        cx.enforce(id, CheckId::CertificateServed.failure(failure))
    })
}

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
