//! What a step does and what it needs, as data.
//!
//! Preconditions, login checks, notices and reports are derived from these values, so that none of
//! them depends on a phase or a command.

use serde::{Deserialize, Serialize};

/// Something that a step does to a host or to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    WritesEngineSettings,
    /// Writes or removes a file that decides how the engine is started, such as a drop-in.
    WritesEngineService,
    /// Stops or restarts the engine. Implied by a restart that declares no other effect.
    StopsEngine,
    /// Starts an engine that would not start by itself.
    StartsEngine,
    /// Implied by [`Disruption::Reboot`](crate::Disruption::Reboot), with `StopsEngine`.
    Reboots,
    /// Runs a command of the operator, which may restart the engine.
    RunsCommand,
    /// Runs hooks of the operator within a phase that also has other steps.
    RunsHooks,
    Drains,
    /// Ends a drain.
    ReturnsToService,
    /// Adds the host to the swarm, or its replica to MSR.
    Joins,
    /// Makes the host a manager.
    Promotes,
    /// Makes the target node a worker.
    Demotes,
    ForcesSwarm,
    /// Restarts the only manager of a forced swarm, which has no majority left to lose.
    RestartsForced,
    LoadsImages,
    BacksUp,
    InstallsMke,
    /// Installs an empty MKE or MSR in place of one that has backups.
    InstallsEmpty,
    /// Upgrades MKE on all managers.
    UpgradesMke,
    /// Restarts containers of MKE on the host.
    RestartsMke,
    WritesMkeCertificates,
    RestartsMsr,
    RemovesMke,
    /// Removes MKE, so that a backup can replace it.
    ReplacesMke,
    /// Removes MSR, so that a backup can replace it.
    ReplacesMsr,
    RestoresMke,
    RestoresMsr,
    RestoresSwarm,
}

/// Access that a step requires. It is tested before the first change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// The administrator's login to MKE.
    MkeLogin,
    /// The login of the MSR installer to MKE.
    MsrLogin,
    /// The Kubernetes API, if the cluster has one.
    Kubernetes,
}
