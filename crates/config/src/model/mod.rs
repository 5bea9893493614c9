//! The typed configuration, with the decoder of each part.

pub(crate) mod address;
pub(crate) mod backup;
pub(crate) mod certificates;
pub(crate) mod config;
pub(crate) mod connection;
pub(crate) mod credentials;
pub(crate) mod data;
pub(crate) mod engine;
pub(crate) mod files;
pub(crate) mod host;
pub(crate) mod labels;
pub(crate) mod mcr;
pub(crate) mod mke;
pub(crate) mod mke_settings;
pub(crate) mod msr;
pub(crate) mod networks;
pub(crate) mod partial;
pub(crate) mod update;
