//! The listeners of the fleet, tested with clients that know nothing of it: OpenSSH, and our own `rig`.
//!
//! | module | holds |
//! |---|---|
//! | `setup` | a fleet that listens, and the clients of the system |
//! | `address` | a loopback address for each fleet |
//! | `exec` | commands: their streams, their ends |
//! | `login` | who gets in |
//! | `terminal` | shells that somebody types to |
//! | `transfer` | files, over `sftp` and `scp` |
//! | `forward` | hosts as bastions |
//! | `ours` | many commands at once |
//! | `registries` | registries over HTTPS |
//! | `pace` | the time of hosts |
//! | `state` | servers that stop, hosts that fall silent, faults |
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
