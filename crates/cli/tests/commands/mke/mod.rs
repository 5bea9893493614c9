//! Tests how MKE is reached, configured and upgraded.

mod certificates;
mod client_config;
pub(crate) mod etcd;
mod failed_upgrade;
pub(crate) mod install_settings;
mod login;
pub(crate) mod mke4;
mod readiness;
pub(crate) mod settings;
mod upgrade;
mod upgrade_preflight;
