//! Versions, channels, upgrade paths and the table of compatible releases.

pub(crate) mod channel;
pub(crate) mod compatibility;
pub(crate) mod route;
pub(crate) mod version;
