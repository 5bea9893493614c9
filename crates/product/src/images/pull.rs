//! Pulls MKE or MSR images from a registry.

use std::time::Duration;

use configurer::docker;
use phase::{Failure, HostId};
use rig::{Command, Host};

use crate::facts::Facts;
use crate::images::authenticate_docker::log_in;
use crate::images::{OFFLINE_HINT, login_for};
use crate::run::Run;
use crate::run::failure::{explain, explain_or};
use crate::tool::Tool;
use crate::tool::messages::{RATE_LIMIT_ERRORS, contains_any};

/// Timeout for pulling the image of an installer.
const INSTALLER_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// Pulls missing images to a Linux host, using this run's login if `logged_in` is set.
pub(crate) async fn pull(
    run: &Run,
    host: &Host,
    tool: &Tool,
    logged_in: bool,
    images: &[String],
    limit: Duration,
) -> Result<(), Failure> {
    let login_of = logged_in.then_some(run.run_id.as_str());
    run_command(host, tool, docker::pull(login_of, images).timeout(limit)).await
}

/// Pulls the image of an installer to a Linux host if it is missing. Does not depend on
/// `authenticate-docker`: a login is made for this pull only, and removed afterwards.
pub(super) async fn pull_installer(
    run: &Run,
    id: HostId,
    facts: &Facts,
    tool: &Tool,
    image: &str,
) -> Result<(), Failure> {
    let (host, images) = (run.host(id)?, [image.to_owned()]);
    let pull = |login_of| docker::pull(login_of, &images).timeout(INSTALLER_TIMEOUT);
    let Some(login) = login_for(run, image) else {
        return run_command(host, tool, pull(None)).await;
    };
    let (platform, session) = (facts.platform()?, format!("{}-installer", run.run_id));
    let pulled = async {
        log_in(host, &*platform, &session, &[login])
            .await
            .map_err(|mut failure| {
                failure.hint = failure.hint.map(|hint| format!("{hint}. {OFFLINE_HINT}"));
                failure
            })?;
        run_command(host, tool, pull(Some(&session))).await
    };
    let pulled = pulled.await;
    let removed = host.run(platform.log_out(&session)).await.map(drop);
    pulled.and(removed.map_err(|error| explain("the registry login could not be removed", &error)))
}

/// Runs a pull command. A failure names the image and includes the registry's error.
pub(crate) async fn run_command(host: &Host, tool: &Tool, pull: Command) -> Result<(), Failure> {
    let (product, key) = (tool.product, tool.product.to_lowercase());
    host.run(pull).await.map(drop).map_err(|error| {
        let stderr = error.exited().map_or("", |(_, _, stderr)| stderr);
        let hint = match contains_any(stderr, RATE_LIMIT_ERRORS) {
            true => format!(
                "log in (`REGISTRY_USERNAME`, `REGISTRY_PASSWORD`), pull from a registry of your own \
                 (`spec.{key}.imageRepo`), or run again later"
            ),
            false => format!(
                "check `spec.{key}.version` and `spec.{key}.imageRepo`, and the registry's credentials. {OFFLINE_HINT}"
            ),
        };
        explain_or(&format!("cannot pull the images of {product}"), &error, hint)
    })
}
