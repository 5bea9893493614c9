//! Pulls MKE or MSR images from a registry.

use std::time::Duration;

use configurer::docker;
use phase::Failure;
use rig::{Command, Host};

use crate::run::Run;
use crate::run::failure::explain_or;
use crate::tool::Tool;

/// The error code that an engine reports if a registry limits the request rate.
const RATE_LIMIT_ERROR: &str = "toomanyrequests";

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

/// Runs a pull command. A failure names the image and includes the registry's error.
pub(crate) async fn run_command(host: &Host, tool: &Tool, pull: Command) -> Result<(), Failure> {
    let (product, key) = (tool.product, tool.product.to_lowercase());
    host.run(pull).await.map(drop).map_err(|error| {
        let stderr = error.exited().map_or("", |(_, _, stderr)| stderr);
        let hint = match stderr.contains(RATE_LIMIT_ERROR) {
            true => format!(
                "log in (`REGISTRY_USERNAME`, `REGISTRY_PASSWORD`), pull from a registry of your own \
                 (`spec.{key}.imageRepo`), or run again later"
            ),
            false => format!(
                "check `spec.{key}.version` and `spec.{key}.imageRepo`, and the registry's credentials"
            ),
        };
        explain_or(&format!("cannot pull the images of {product}"), &error, hint)
    })
}
