//! Local archives that supply hosts with packages and images.

pub(crate) mod compression;
pub mod image_directory;
pub mod images;
mod members;
pub mod offline_bundle;
