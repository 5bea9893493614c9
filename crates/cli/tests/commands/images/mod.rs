//! Tests where hosts get their images, online and offline.

pub(crate) mod archives;
pub(crate) mod bundle;
pub(crate) mod installers;
mod registries;
