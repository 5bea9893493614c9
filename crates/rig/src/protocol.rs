//! The connection protocols: SSH, the system's `ssh`, WinRM and the local machine.

mod closing;
#[cfg_attr(
    windows,
    expect(dead_code, reason = "only `openssh` prompts during a login")
)]
mod console;
mod dispatch;
mod handshakes;
mod held;
pub mod local;
#[cfg(unix)]
pub mod openssh;
mod pacing;
pub mod ssh;
pub mod winrm;

use std::path::{Path, PathBuf};

pub use dispatch::Dispatch;
pub use local::Local;

/// Appends a suffix to the path of a key file, for example to locate its public key.
fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}

/// Formats `host:port`, with brackets around IPv6 addresses.
fn target(host: &str, port: u16) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}
