//! Records of each host's traffic: commands, connections and bytes.

use std::time::Duration;

use crate::ids::HostId;

/// The traffic counters of a host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Connections that were made.
    pub connections: u64,
    /// Commands that were sent.
    pub commands: u64,
    /// Times that launchpad has waited for the host: one for each command, and one for each write
    /// after the first byte of output.
    pub round_trips: u64,
    /// Bytes that were sent to the host.
    pub sent: u64,
    /// Bytes that the host has sent.
    pub received: u64,
    /// Forwarded TCP connections (`direct-tcpip`).
    pub dials: u64,
}

/// The record of a command sent to a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandRecord {
    /// The host.
    pub host: HostId,
    /// The command's sequence number on that host, from 1.
    pub number: u64,
    /// When it began, as time since the start of the fleet.
    pub started: Duration,
    /// When it ended; `None` while it is running.
    pub ended: Option<Duration>,
    /// The kind that the command's marker declares.
    pub kind: Kind,
    /// The exit code; `None` if the command is still running or ended without one.
    pub status: Option<u32>,
}

/// The declared kind of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A read-only command.
    Read,
    /// A command that may change the host.
    Change,
    /// A user-supplied command, such as a hook.
    User,
    /// No kind was declared.
    Unknown,
}
