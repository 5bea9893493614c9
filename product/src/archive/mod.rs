//! Local archives that supply hosts with packages and images.

pub mod images;
pub mod offline_bundle;
