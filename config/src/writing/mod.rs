//! Output: the effective configuration, masked values, and the first configuration of `init`.

mod effective;
pub(crate) mod mask;
pub(crate) mod starter;
