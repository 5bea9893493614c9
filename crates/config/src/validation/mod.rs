//! Checks across fields, and the sections whose errors stop each command.

pub(crate) mod reads;
mod redacted;
pub(crate) mod releases;
pub(crate) mod validate;
