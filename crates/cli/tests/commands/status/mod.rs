//! Tests `status` and `describe`.

pub(crate) mod describe;
mod diagnosis;
mod external_ca;
mod health;
mod monitor;
mod patching;
mod services;
