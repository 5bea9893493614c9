//! The operating system of a host: checks, preparation, files, hooks, reboots and cleanup.

pub mod actions;
pub mod checks;
pub mod clean_up_hosts;
pub(crate) mod conflicts;
pub(crate) mod file_checks;
pub(crate) mod files;
pub(crate) mod inspect_routes;
mod login_key;
pub mod prepare_hosts;
pub(crate) mod reboot;
pub(crate) mod remove_files;
pub mod run_hooks;
pub(crate) mod upload;
pub(crate) mod write_files;
