//! Pulls images of a product from a registry.

use std::time::Duration;

use configurer::docker;
use phase::Failure;
use rig::{Command, Host};

use crate::run::Run;
use crate::run::failure::explain_or;
use crate::tool::Tool;

/// What engines say of a registry that limits the rate.
const LIMITED: &str = "toomanyrequests";

/// Pulls images of a product that are not there to a host with Linux, with this run's login if it has one.
///
/// # Errors
///
/// Fails if an image cannot be pulled, naming it and what the registry said.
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

/// Runs a command that pulls images of a product.
///
/// # Errors
///
/// Fails as [`pull`] does.
pub(crate) async fn run_command(host: &Host, tool: &Tool, pull: Command) -> Result<(), Failure> {
    let (product, key) = (tool.product, tool.product.to_lowercase());
    host.run(pull).await.map(drop).map_err(|error| {
        let said = error.exited().map_or("", |(_, _, stderr)| stderr);
        let otherwise = match said.contains(LIMITED) {
            true => format!(
                "log in (`REGISTRY_USERNAME`, `REGISTRY_PASSWORD`), pull from a registry of your own \
                 (`spec.{key}.imageRepo`), or run again later"
            ),
            false => format!(
                "check `spec.{key}.version` and `spec.{key}.imageRepo`, and the registry's credentials"
            ),
        };
        explain_or(&format!("cannot pull the images of {product}"), &error, otherwise)
    })
}
