//! The flags for the health check of a container or a service.

use fleet::engine::health::{HealthCheck, Test};

use super::Failure;
use super::flags::Flags;
use super::service::{number, span};

/// Reads `--health-…` and `--no-healthcheck`.
pub(super) fn health_check(flags: &Flags) -> Result<HealthCheck, Failure> {
    let test = if flags.has("no-healthcheck") {
        Some(Test::Disabled)
    } else {
        flags
            .value("health-cmd")
            .map(|text| Test::Shell(text.to_owned()))
    };
    // 0 selects the default.
    let interval = flags.value("health-interval").map(span).transpose()?;
    let retries = flags.value("health-retries").map(number).transpose()?;
    Ok(HealthCheck {
        test,
        interval: interval.filter(|time| !time.is_zero()),
        start_period: flags.value("health-start-period").map(span).transpose()?,
        retries: retries.filter(|count| *count > 0),
    })
}
