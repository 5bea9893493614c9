//! Tests Windows on both sides: as a host, and as the system that runs launchpad.

#![cfg(feature = "fleet")]
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::expect_used,
    clippy::print_stderr,
    reason = "tests"
)]

#[cfg(windows)]
mod executable;
#[cfg(target_os = "linux")]
mod powershell;
