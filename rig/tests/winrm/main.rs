//! WinRM against hosts that others have written.
//!
//! The host is `sim/winrm-host`. With `WINRM_PYTHON`, an interpreter that has pyspnego, it is
//! `lab/src/client/winrm_host.py`, whose logins and encryption are pyspnego's: `./dev clients winrm` does that. Neither
//! shares code with the client.
//!
//! | module | holds |
//! |---|---|
//! | `peer` | a host, and a connector for it |
//! | `program` | what runs on the host |
//! | `certificate` | certificates of hosts and clients |
//! | `logins` | basic, NTLM, accounts that must not be locked |
//! | `https` | certificates that are trusted, and others |
//! | `client_certificates` | logins with a client certificate |
//! | `commands` | streams, exit codes, signals, limits |
//! | `ways` | bastion hosts, proxies, and hosts that restart |
//! | `others` | clients of others on `sim/winrm-host` |

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod certificate;
mod client_certificates;
mod commands;
mod https;
mod logins;
mod others;
mod peer;
#[path = "../ssh/port.rs"]
mod port;
mod program;
#[path = "../ssh/server.rs"]
#[allow(dead_code, reason = "the tests of SSH use more of it")]
mod server;
mod ways;
