//! Tests the WinRM client against independent server implementations.
//!
//! The default server is `sim/winrm-host`. If `WINRM_PYTHON` names an interpreter with pyspnego,
//! the server is `testing/lab/src/client/winrm_host.py`, which uses pyspnego for authentication and
//! encryption. `./dev clients winrm` sets this up. Neither server shares code with the client.
//!
//! | module | contents |
//! |---|---|
//! | `peer` | the test server, and a connector for it |
//! | `program` | fake programs that run on the server |
//! | `certificate` | server and client certificates |
//! | `logins` | basic and NTLM authentication, account lockout |
//! | `https` | server certificate verification |
//! | `client_certificates` | client certificate authentication |
//! | `commands` | streams, exit codes, signals, limits |
//! | `routes` | bastion hosts, proxies and host restarts |
//! | `other_clients` | third-party clients against `sim/winrm-host` |

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod certificate;
mod client_certificates;
mod commands;
mod https;
mod logins;
mod other_clients;
mod peer;
#[path = "../ssh/port.rs"]
mod port;
mod program;
mod routes;
#[path = "../ssh/server.rs"]
#[allow(dead_code, reason = "the tests of SSH use more of it")]
mod server;
