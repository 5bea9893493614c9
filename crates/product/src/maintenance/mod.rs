//! Phases that take nodes of a running cluster out of service, temporarily or permanently.
//!
//! They test new engine settings on one host, restart engines, upgrade MCR, upgrade MKE on workers,
//! run commands and reboot hosts for `roll`, install updates, change roles, and remove nodes.
//! Restarts, upgrades and `roll` use
//! the sequence in [`rolling_upgrade`], with the [`hooks`] of each host.

pub mod agenda;
pub mod demote_nodes;
mod demotion;
pub(crate) mod earlier_work;
pub mod hooks;
pub mod patch;
pub mod promote_nodes;
pub mod prove_settings;
pub mod remove_nodes;
pub mod restart_mcr;
pub mod roll;
mod roll_aftermath;
pub mod rolling_upgrade;
pub mod run_pending_hooks;
pub mod shutdown_words;
pub mod upgrade_mcr;
pub mod upgrade_mke_on_workers;
pub mod validate_cluster_health;
pub(crate) mod validate_roll;
