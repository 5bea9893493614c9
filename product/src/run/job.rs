//! The work that a command asks for, beyond its configuration.
//!
//! Phases that several commands share never look at the job. They ask [`Run`] what the run does.

use std::collections::BTreeSet;
use std::sync::LazyLock;
use std::time::Duration;

use crate::facts::Facts;
use crate::run::Run;

/// A command, with the options that only this command has.
#[derive(Debug, Clone)]
pub enum Job {
    /// A command without such options.
    Plain,
    Apply(ApplyJob),
    Roll(RollJob),
    /// Restores MKE, and the swarm and MSR if they are selected.
    Restore {
        swarm: bool,
        msr: bool,
    },
    /// `lost` names the managers that are permanently lost.
    Recover {
        lost: BTreeSet<String>,
    },
    /// Collects an offline bundle.
    Bundle,
}

/// The options of `apply` and `plan`.
#[derive(Debug, Clone, Copy, Default)]
pub struct ApplyJob {
    /// `--force-upgrade`: upgrade every engine to the newest version in its channel.
    pub forces_upgrade: bool,
    /// `--repair-msr`: rebuild MSR from the surviving replica if the majority is lost.
    pub repairs_msr: bool,
    /// `--rename`: replace the recorded cluster name with the configured one.
    pub renames: bool,
    /// `--multi-hop`: upgrade through the intermediate releases.
    pub is_multi_hop: bool,
    /// Whether the run is a hop that must not begin until the cluster is healthy.
    pub requires_health: bool,
}

/// What `roll` does on each selected host.
#[derive(Debug, Clone, Default)]
pub struct RollJob {
    /// The program and its arguments. Empty if the hosts are only rebooted.
    pub command: Vec<String>,
    /// `--sudo`: run the command as root.
    pub is_elevated: bool,
    /// `--command-timeout`.
    pub timeout: Duration,
    /// `--reboot`.
    pub reboots: bool,
    /// The boot id of the machine that runs launchpad, if it has one.
    pub own_boot_id: Option<String>,
}

impl Run {
    /// Returns the options for applying the configuration. Other commands have the defaults.
    pub fn apply_options(&self) -> ApplyJob {
        match self.inputs.job {
            Job::Apply(options) => options,
            _ => ApplyJob::default(),
        }
    }

    /// Returns the work of `roll`, which is empty for other commands.
    pub(crate) fn roll(&self) -> &RollJob {
        static NONE: LazyLock<RollJob> = LazyLock::new(RollJob::default);
        match &self.inputs.job {
            Job::Roll(job) => job,
            _ => &NONE,
        }
    }

    pub fn lost_managers(&self) -> &BTreeSet<String> {
        static NONE: BTreeSet<String> = BTreeSet::new();
        match &self.inputs.job {
            Job::Recover { lost } => lost,
            _ => &NONE,
        }
    }

    /// Returns whether MKE is installed again, whatever its current state.
    pub(crate) fn replaces_mke(&self) -> bool {
        matches!(self.inputs.job, Job::Restore { .. })
    }

    pub(crate) fn replaces_msr(&self) -> bool {
        matches!(self.inputs.job, Job::Restore { msr: true, .. })
    }

    pub(crate) fn restores_swarm(&self) -> bool {
        matches!(self.inputs.job, Job::Restore { swarm: true, .. })
    }

    /// Returns whether a running node is neither reconfigured nor restarted. Without a working MKE,
    /// its workloads could not move.
    pub(crate) fn keeps_settings(&self, facts: &Facts) -> bool {
        self.replaces_mke() && facts.has_swarm_state()
    }

    pub(crate) fn collects_packages(&self) -> bool {
        matches!(self.inputs.job, Job::Bundle)
    }
}
