//! The configuration files that launchpad manages on a host.

pub mod daemon_json;
pub mod environment;
pub mod proxy;
pub mod secret_files;
pub mod service;
pub mod storage;
