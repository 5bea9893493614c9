//! Local archives that supply hosts with packages and images.

pub(crate) mod compression;
pub mod image_directory;
pub mod images;
pub mod offline_bundle;
