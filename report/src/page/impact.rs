//! What a step does to its host, in more detail than its [`Disruption`].
//!
//! The impact is derived from keys that the events of earlier releases have too.

use phase::{Disruption, PlannedStep};

/// What a step does to its host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Impact {
    /// A check, a login or a hook.
    None,
    Backup,
    /// Pulls or uploads images.
    Images,
    Live,
    Drain,
    /// Ends a drain.
    Return,
    /// The command of `roll`.
    Command,
    Restart,
    Reboot,
    Removal,
}

impl Impact {
    pub(super) fn of(step: &PlannedStep) -> Self {
        match step.disruption {
            Disruption::None => Self::None,
            Disruption::Live if step.change == "return" => Self::Return,
            Disruption::Live if step.phase.ends_with("-images") => Self::Images,
            Disruption::Live if step.phase.starts_with("back-up-") => Self::Backup,
            Disruption::Live => Self::Live,
            Disruption::Restart if step.change == "drain" => Self::Drain,
            Disruption::Restart if step.phase.starts_with("roll-") => Self::Command,
            Disruption::Restart => Self::Restart,
            Disruption::Reboot => Self::Reboot,
            Disruption::Destroy => Self::Removal,
        }
    }
}

/// Describes the impact of a step.
pub(super) fn effect(step: &PlannedStep) -> &'static str {
    let is_about = |component| step.phase.split('-').any(|word| word == component);
    match Impact::of(step) {
        Impact::None => "none",
        Impact::Backup | Impact::Images | Impact::Live => "workloads keep running",
        Impact::Drain => "moves workloads to other nodes",
        Impact::Return => "accepts workloads again",
        Impact::Command => "depends on your command",
        Impact::Restart if is_about("mcr") => "restarts the engine",
        Impact::Restart if is_about("mke") => "restarts containers of MKE",
        Impact::Restart if is_about("msr") => "restarts containers of MSR",
        Impact::Restart => "restarts the engine or containers",
        Impact::Reboot => "reboots the host",
        Impact::Removal => "removes software or data",
    }
}
