//! Checks across fields, and the sections whose errors stop each command.

pub(crate) mod reads;
pub(crate) mod releases;
pub(crate) mod validate;
