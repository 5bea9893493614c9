//! Archives on this machine that hosts get their packages and images from.

pub mod images;
pub mod offline_bundle;
