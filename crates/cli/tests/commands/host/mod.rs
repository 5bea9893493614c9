//! Tests how hosts are checked and prepared.

mod disks;
mod files;
pub(crate) mod ports;
pub(crate) mod windows;
