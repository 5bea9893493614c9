//! The command that runs the discovery script.

use std::time::Duration;

use rig::{Command, Effect};

use crate::tool::TOOLS;

/// The discovery script; its arguments are described at its top.
const SCRIPT: &str = include_str!("discover.sh");

/// How long the whole script may take; its parts have limits of their own.
const LIMIT: Duration = Duration::from_secs(180);

/// What the script has to be told.
#[derive(Debug, Clone, Copy)]
pub struct Discovery<'a> {
    /// Begins each header of the answer.
    pub mark: &'a str,
    /// Whether sudo is taken without trying it (`sudooverride`).
    pub takes_sudo: bool,
    /// The port of the MKE controller.
    pub controller_port: u16,
    /// The port of a replica of MSR.
    pub replica_port: u16,
    /// Where the engine keeps its data.
    pub data_root: &'a str,
}

impl Discovery<'_> {
    /// Returns the command that asks a host for its facts; [`parse`](crate::facts::parse::parse) reads the answer.
    pub fn command(&self) -> Command {
        let mode = if self.takes_sudo {
            "override"
        } else {
            "detect"
        };
        let installers: Vec<&str> = TOOLS.iter().map(|tool| tool.container).collect();
        Command::script(SCRIPT, Effect::Read)
            .on_windows(configurer::windows::discovery())
            .args([self.mark, mode])
            .arg(self.controller_port.to_string())
            .arg(self.data_root)
            .arg(installers.join(" "))
            .arg(self.replica_port.to_string())
            .title("gather facts")
            .timeout(LIMIT)
            .sensitive_output()
    }
}
