//! The ordered phases of each command, and the checks that span several components.
//!
//! This module also contains the data that [`describe`] reports, the final phase of `reset`
//! ([`report_leftovers`]), and the product's implementation of [`phase::Domain`] (`domain`).

pub mod apply;
pub mod backup;
pub mod bundle;
pub mod check_cluster;
pub mod check_settings;
pub mod client_config;
pub mod describe;
pub(crate) mod domain;
pub mod lists;
pub mod move_service;
pub mod patch;
pub mod recover;
pub mod report_leftovers;
pub mod reset;
pub mod restore;
pub mod roll;
mod route;
pub(crate) mod selection;
pub mod support_bundle;
pub mod supported;
pub mod switches;
pub mod validate_facts;
pub mod validate_hosts;
pub(crate) mod windows_checks;
