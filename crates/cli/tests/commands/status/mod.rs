//! Tests `status` and `describe`.

pub(crate) mod describe;
mod diagnosis;
mod health;
mod monitor;
mod services;
