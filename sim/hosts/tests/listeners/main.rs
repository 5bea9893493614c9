//! Tests the fleet's listeners with independent clients: OpenSSH and `rig`.
//!
//! | module | holds |
//! |---|---|
//! | `setup` | a listening fleet, and the system's client programs |
//! | `address` | a loopback address for each fleet |
//! | `exec` | commands: streams and termination |
//! | `login` | authentication |
//! | `terminal` | interactive shells |
//! | `transfer` | file transfer over `sftp` and `scp` |
//! | `forward` | hosts as bastions |
//! | `ours` | many concurrent commands |
//! | `registries` | registries over HTTPS |
//! | `pace` | host timing and network latency |
//! | `state` | stopped servers, unresponsive hosts, faults |
//! | `winrm` | Windows Remote Management |

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod address;
mod exec;
mod forward;
mod login;
mod ours;
mod pace;
mod registries;
mod setup;
mod state;
mod terminal;
mod transfer;
mod winrm;
