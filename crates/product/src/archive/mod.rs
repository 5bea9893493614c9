//! Local archives: those that supply hosts with packages and images, and backups.

pub(crate) mod compression;
pub mod image_directory;
pub mod images;
mod members;
pub mod offline_bundle;
pub mod stored_backup;
