//! Runs the binary against a private sshd, to test behaviour that needs a real server or a real
//! terminal.

mod bastion;
mod check;
mod logins;
#[path = "../../../../rig/tests/ssh/port.rs"]
mod port;
mod server;
mod ssh_config;
mod stored_bundle;
mod terminal;
mod tunnel;

use std::time::Duration;

/// Timeout for detecting a hang; longer than any operation in these tests.
const TIMEOUT: Duration = Duration::from_secs(60);
