//! Offline bundles: collects packages and images from hosts with internet access, and checks that
//! a bundle is complete before it is used.
//!
//! The file format is in [`crate::archive::offline_bundle`].

pub mod collect_images;
pub mod collect_packages;
pub(crate) mod member;
pub mod validate_bundle;
