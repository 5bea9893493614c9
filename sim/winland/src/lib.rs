//! What runs on simulated hosts with Windows.
//!
//! PowerShell is not interpreted. The scripts that launchpad sends are known by their text, which one table has
//! ([`configurer::windows`]); for each, a function here does to the host what its cmdlets would do. Of what people type, a
//! few programs and cmdlets are understood. Everything else fails as Windows says it, and is listed
//! (`Fleet::not_simulated`).
//!
//! | module | holds |
//! |---|---|
//! | `call` | one run of a script or a program: its arguments, streams and host |
//! | `shell` | what logins start: cmd.exe, and PowerShell with its command line |
//! | `script` | what each script does |
//! | `installer` | the vendor's installer of the engine |
//! | `program` | programs and cmdlets that people type |
//! | `service` | services: what runs, and what a boot starts |
//! | `engine_control` | lends the engine to a host outside the fleet |
//! | `web` | requests of .NET |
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
use fleet::process::{Ended, Pid};

use call::Call;

/// Returns whether what a file holds is a program of Windows.
pub fn is_program(image: &str) -> bool {
    image.ends_with(".exe")
}

/// Runs what a file of a Windows host holds.
pub async fn run(launch: Launch, image: &str, pid: Pid) -> (Ended, Duration) {
    let mut call = Call::new(launch, pid);
    let status = shell::start(&mut call, image).await;
    let ended = match u8::try_from(status) {
        Ok(status) => Ended::Code(status),
        Err(_large) => Ended::Long(status),
    };
    (ended, Duration::ZERO)
}
