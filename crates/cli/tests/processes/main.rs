//! Runs the binary as a process, with real sockets, terminals and time.

#![cfg(feature = "fleet")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod askpass;
#[path = "../commands/harness/binary.rs"]
mod binary;
mod fleet;
mod rehearse;
mod sshd;
