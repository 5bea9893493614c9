//! Tests how MCR is installed, configured, restarted and upgraded.

pub(crate) mod packages;
mod proxies;
pub(crate) mod restarts;
mod settings;
mod storage;
pub(crate) mod turns;
mod upgrade;
mod upgrade_settings;
mod version_29;
