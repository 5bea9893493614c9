//! Mirantis Container Runtime (MCR), the engine on each host: its installation, configuration,
//! license and removal, and the checks of its version, sources and storage. The phases that restart
//! or upgrade engines are in [`crate::maintenance`].

pub(crate) mod api_clients;
pub(crate) mod checks;
pub mod configure_mcr;
pub mod disable_old_sources;
pub(crate) mod disk_checks;
pub mod download_packages;
pub(crate) mod failed_start;
pub(crate) mod inspect_engine_storage;
pub(crate) mod inspect_files;
pub mod install_mcr;
pub mod install_mcr_license;
pub(crate) mod networks;
pub(crate) mod next_start;
pub(crate) mod offers;
pub(crate) mod open_files;
pub(crate) mod own_packages;
pub(crate) mod package_checks;
pub mod probe_sources;
pub(crate) mod proxies;
pub(crate) mod refused_setting;
pub(crate) mod removed_options;
pub(crate) mod repeat_probes;
pub(crate) mod restart;
pub(crate) mod service;
pub(crate) mod service_checks;
pub(crate) mod storage;
pub(crate) mod turn;
pub mod uninstall_mcr;
pub(crate) mod versions;
