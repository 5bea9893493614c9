//! Collects an offline bundle from the hosts, and validates one before it is used.
//!
//! The file format is in [`crate::archive::offline_bundle`].

pub mod collect_images;
pub mod collect_packages;
pub(crate) mod member;
pub mod validate_bundle;
