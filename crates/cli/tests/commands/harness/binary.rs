//! Starts the binary as a process.

use std::path::Path;
use std::process::Command;

/// The path of the binary.
pub(crate) const BINARY: &str = env!("CARGO_BIN_EXE_launchpad");

/// Returns a command that starts launchpad in the directory `home`, with no variable but `HOME`.
pub(crate) fn launchpad(home: &Path) -> Command {
    let mut command = Command::new(BINARY);
    command.env_clear().env("HOME", home).current_dir(home);
    command
}
