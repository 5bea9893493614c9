//! Output: the effective configuration, masked values, and the first configuration of `init`.

pub(crate) mod adopted;
mod effective;
mod lines;
pub(crate) mod mask;
pub(crate) mod starter;
