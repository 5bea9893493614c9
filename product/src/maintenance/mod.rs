//! Phases that take nodes of a running cluster out of service, temporarily or permanently.

pub mod prove_settings;
pub mod remove_nodes;
pub mod restart_mcr;
pub mod rolling_upgrade;
pub mod upgrade_mcr;
pub mod upgrade_mke_on_workers;
