//! Access to hosts: connections, commands, privilege escalation, files and packages.
//!
//! A [`Host`] runs commands independently of the transport: its [`Connection`] may use SSH, WinRM,
//! the local machine or a simulated host. Every command is built from arguments, is declared as
//! read-only or modifying, and reports its real exit status.
//!
//! | module | contents |
//! |---|---|
//! | [`host`] | the host handle: run, stream, attach |
//! | [`error`] | command errors |
//! | `bridge` | TCP connections from a host |
//! | `exchange` | execution of one command |
//! | [`attached`] | commands whose streams are handed to the caller |
//! | [`command`] | commands as data, and their encoding for a shell |
//! | [`connection`] | the transport interface: `Connection`, `Connector`, endpoints |
//! | `connect_error` | errors in connecting to a host |
//! | [`protocol`] | SSH, the system's `ssh`, WinRM and the local machine |
//! | [`privilege`] | privilege escalation |
//! | [`sudo`] | the password prompt of sudo |
//! | [`files`] | small files: read, atomic write |
//! | [`hash`] | content hashes |
//! | [`tls`] | TLS without certificate verification |
//! | [`transfer`] | verified uploads and downloads of any size |
//! | [`packages`] | scripts for apt, dnf and yum, zypper |
//! | [`os`] | os-release |
//! | `sys` | code that depends on the operating system of this machine |
//! | [`shell`] | quoting |
//! | [`windows`] | scripts for Windows hosts |
//! | [`redact`] | redaction of known secrets |
//! | [`observer`] | events for logs and progress output |
//! | [`retry`] | retries with backoff |
//! | [`access`] | the identity and permissions of the login user |
//! | [`sessions`] | detection of a host's session limit |
//! | [`limits`] | limits shared by all hosts |

pub mod access;
pub mod attached;
mod bridge;
pub mod command;
mod connect_error;
pub mod connection;
pub mod error;
pub(crate) mod exchange;
pub mod files;
pub mod hash;
pub mod host;
pub mod limits;
pub mod observer;
pub mod os;
pub mod packages;
pub mod privilege;
pub mod protocol;
pub mod redact;
pub(crate) mod remedy;
pub mod retry;
pub mod sessions;
pub mod shell;
pub mod sudo;
mod sys;
pub mod tls;
pub mod transfer;
pub mod windows;

pub use bridge::Dialed;
pub use command::{Command, Dialect, Effect};
pub use connect_error::Origin;
pub use connection::{
    ConnectError, Connection, ConnectionDetails, ConnectionError, Connector, Endpoint, ExitStatus,
    Intermediary,
};
pub use error::CommandError;
pub use host::{Confirm, Host, HostOptions, Output, Streamed};
pub use sys::{OwnGroup, local_shell, signal_of};
