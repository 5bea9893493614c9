//! What a step does to its host, in more detail than its [`Disruption`].

use phase::{Disruption, Effect, PlannedStep, StepKind};

/// What a step does to its host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Impact {
    /// A check, a login or a hook.
    None,
    Backup,
    /// Pulls or uploads images.
    Images,
    Live,
    Drain,
    /// Ends a drain.
    Return,
    /// The command of `roll`, or the updates of `patch`.
    Command,
    Restart,
    Reboot,
    Removal,
}

impl Impact {
    pub(crate) fn of(step: &PlannedStep) -> Self {
        match step.disruption {
            Disruption::None => Self::None,
            Disruption::Live if step.has(Effect::ReturnsToService) => Self::Return,
            Disruption::Live if step.has(Effect::LoadsImages) => Self::Images,
            Disruption::Live if step.has(Effect::BacksUp) => Self::Backup,
            Disruption::Live => Self::Live,
            Disruption::Restart if step.has(Effect::Drains) => Self::Drain,
            Disruption::Restart if step.has(Effect::RunsCommand) => Self::Command,
            Disruption::Restart => Self::Restart,
            Disruption::Reboot => Self::Reboot,
            Disruption::Destroy => Self::Removal,
        }
    }
}

/// Describes the impact of a step.
pub(crate) fn effect(step: &PlannedStep) -> &'static str {
    let of_mke = [
        Effect::UpgradesMke,
        Effect::RestartsMke,
        Effect::WritesMkeCertificates,
    ];
    match Impact::of(step) {
        Impact::None => "none",
        Impact::Backup | Impact::Images | Impact::Live => "workloads keep running",
        Impact::Drain => "moves workloads to other nodes",
        Impact::Return => "accepts workloads again",
        Impact::Command if step.kind == StepKind::Upgrade => "may restart services of the host",
        Impact::Command => "depends on your command",
        Impact::Restart if step.has(Effect::StopsEngine) => "restarts the engine",
        Impact::Restart if of_mke.iter().any(|effect| step.has(*effect)) => {
            "restarts MKE containers"
        }
        Impact::Restart if step.has(Effect::RestartsMsr) => "restarts MSR containers",
        Impact::Restart if step.has(Effect::Promotes) => "changes the quorum",
        Impact::Restart => "restarts the engine or containers",
        Impact::Reboot => "reboots the host",
        Impact::Removal => "removes software or data",
    }
}

/// Returns whether a step only checks engine settings, which the host's restart then writes. A step
/// that writes them itself predicts the new file.
pub(crate) fn defers_settings(step: &PlannedStep) -> bool {
    step.has(Effect::WritesEngineSettings) && step.predicts.is_empty()
}

/// Returns the effects of a step. Earlier releases recorded none, so theirs follow from the phase.
pub(crate) fn recorded_effects(step: &PlannedStep) -> Vec<Effect> {
    if !step.effects.is_empty() {
        return step.effects.clone();
    }
    let restarts = |part| step.disruption == Disruption::Restart && step.phase.contains(part);
    vec![match step.phase.as_str() {
        _ if step.change == "drain" => Effect::Drains,
        _ if step.change == "return" => Effect::ReturnsToService,
        "uninstall-mke" => Effect::RemovesMke,
        "restore-mke" => Effect::RestoresMke,
        "restore-msr" => Effect::RestoresMsr,
        "force-new-swarm" => Effect::ForcesSwarm,
        id if id.ends_with("-images") => Effect::LoadsImages,
        id if id.starts_with("back-up-") => Effect::BacksUp,
        id if id.starts_with("roll-") => Effect::RunsCommand,
        _ if restarts("-mcr") => Effect::StopsEngine,
        _ if restarts("-mke") => Effect::RestartsMke,
        _ if restarts("-msr") => Effect::RestartsMsr,
        _ => return Vec::new(),
    }]
}
