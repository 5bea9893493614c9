//! Mirantis Kubernetes Engine (MKE): its installation, upgrade and removal, its certificates and
//! cloud configuration, the checks before and after a change, and a client for its API.

pub mod api;
pub(crate) mod certificate_checks;
pub(crate) mod certificates;
pub(crate) mod checks;
pub mod configure_cloud_provider;
pub mod etcd;
pub mod finish_mke_upgrade;
pub mod hops;
pub(crate) mod inactive_managers;
pub(crate) mod inspect_mke;
pub(crate) mod inspect_settings;
pub mod install_mke;
pub mod install_mke_certificates;
pub(crate) mod installer_config;
pub(crate) mod license;
pub(crate) mod mke4;
pub(crate) mod parts;
pub(crate) mod readiness;
pub(crate) mod remains;
pub mod settings;
pub mod uninstall_mke;
mod upgrade_checks;
pub mod upgrade_mke;
pub mod validate_mke_health;
pub mod validate_mke_nodes;
pub mod wait_for_nodes;
pub(crate) mod worker_upgrade;
