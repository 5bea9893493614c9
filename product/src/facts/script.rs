//! The command that runs the discovery script.

use std::time::Duration;

use rig::{Command, Effect};

use crate::tool::TOOLS;

/// The script documents its arguments in its header.
const SCRIPT: &str = include_str!("discover.sh");

/// Timeout for the whole script. Each part also has its own timeout.
const TIMEOUT: Duration = Duration::from_secs(180);

/// The arguments of the discovery script.
#[derive(Debug, Clone, Copy)]
pub struct Discovery<'a> {
    /// The marker that starts each header line of the output.
    pub mark: &'a str,
    /// Whether sudo is used without testing it first (`sudooverride`).
    pub sudo_override: bool,
    pub controller_port: u16,
    pub replica_port: u16,
    pub data_root: &'a str,
}

impl Discovery<'_> {
    /// Returns the discovery command. [`parse`](crate::facts::parse::parse) reads its output.
    pub fn command(&self) -> Command {
        let mode = if self.sudo_override {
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
            .timeout(TIMEOUT)
            .sensitive_output()
    }

    /// Like [`Discovery::command`], but each query of the engine ends after `limit`, and the
    /// certificates of the swarm are read.
    pub fn brief_command(&self, limit: Duration) -> Command {
        self.command().arg(limit.as_secs().max(1).to_string())
    }

    /// Like [`Discovery::command`], but Linux hosts print only what `describe hosts` shows. All
    /// other facts are meaningless, so no plan may be based on them.
    pub fn table_command(&self) -> Command {
        self.command().arg("table")
    }
}
