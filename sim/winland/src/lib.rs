//! The programs of simulated Windows hosts.
//!
//! PowerShell is not interpreted. Launchpad's scripts are recognised by comparing their text with the table in
//! [`configurer::windows`], and a Rust function reproduces the effects of each one. A few programs and cmdlets are
//! supported for user commands. Unknown commands fail with the Windows error message; unsupported scripts and syntax
//! fail and are recorded (`Fleet::not_simulated`).
//!
//! | module | holds |
//! |---|---|
//! | `call` | one invocation of a script or program: its arguments, streams and host |
//! | `shell` | the login shells: cmd.exe and PowerShell |
//! | `script` | the Rust equivalents of launchpad's scripts |
//! | `installer` | the vendor's engine installer |
//! | `program` | programs and cmdlets for user commands |
//! | `service` | Windows services |
//! | `engine_control` | exposes the engine to a host outside the fleet |
//! | `web` | .NET HTTP requests |
//! | `json` | JSON, as PowerShell reads it |

mod call;
mod engine_control;
mod installer;
mod json;
mod program;
mod script;
pub mod service;
mod shell;
mod web;

use std::time::Duration;

use fleet::handle::Launch;
use fleet::process::{Pid, ProcessExit};

use call::Call;

/// Returns whether `image` names a Windows program.
pub fn is_program(image: &str) -> bool {
    image.ends_with(".exe")
}

/// Runs the Windows program `image`.
pub async fn run(launch: Launch, image: &str, pid: Pid) -> (ProcessExit, Duration) {
    let mut call = Call::new(launch, pid);
    let status = shell::start(&mut call, image).await;
    let ended = match u8::try_from(status) {
        Ok(status) => ProcessExit::Code(status),
        Err(_large) => ProcessExit::Long(status),
    };
    (ended, Duration::ZERO)
}
