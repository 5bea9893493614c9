//! The work that a command asks for, beyond its configuration.
//!
//! Phases that several commands share never look at the job. They ask [`Run`] what the run does.

use std::collections::BTreeSet;
use std::sync::LazyLock;
use std::time::Duration;

use phase::HostId;

use crate::facts::{Facts, SwarmState};
use crate::run::Run;

/// A command, with the options that only this command has.
#[derive(Debug, Clone)]
pub enum Job {
    /// A command without such options.
    Plain,
    Apply(ApplyJob),
    Roll(RollJob),
    Patch(PatchJob),
    Restore(RestoreJob),
    /// `lost` names the managers that are permanently lost.
    Recover {
        lost: BTreeSet<String>,
    },
    /// Makes the host `to` the home of a service.
    Move {
        service: String,
        to: HostId,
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
    /// `--change-roles`: promote and demote nodes to their configured role.
    pub changes_roles: bool,
    /// `--rename`: replace the recorded cluster name with the configured one.
    pub renames: bool,
    /// `--multi-hop`: upgrade through the intermediate releases.
    pub is_multi_hop: bool,
    /// Whether the run is a hop that must not begin until the cluster is healthy.
    pub requires_health: bool,
}

/// What `restore` replaces, and which of its safeguards are waived.
#[derive(Debug, Clone, Copy, Default)]
pub struct RestoreJob {
    /// Whether `files` stay as they are. `recover` does not load them, which is no reason to remove them.
    pub keeps_files: bool,
    /// `--swarm`.
    pub swarm: bool,
    /// False with `--only-msr`.
    pub mke: bool,
    /// `--msr` or `--only-msr`.
    pub msr: bool,
    /// `--allow-foreign`: accept the backup of another cluster.
    pub allows_foreign: bool,
    /// `--no-backup`: do not back up what is replaced.
    pub skips_backup: bool,
}

impl RestoreJob {
    /// Returns the flags that select this job.
    pub(crate) fn flags(self) -> Vec<&'static str> {
        let all = [
            ("--swarm", self.swarm),
            ("--msr", self.msr && self.mke),
            ("--only-msr", self.msr && !self.mke),
            ("--allow-foreign", self.allows_foreign),
            ("--no-backup", self.skips_backup),
        ];
        let set = all.into_iter().filter(|(_, is_set)| *is_set);
        set.map(|(flag, _)| flag).collect()
    }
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
    /// `--resume`.
    pub resumes: bool,
    /// `user@machine`, for the labels of the nodes.
    pub operator: String,
    /// The boot id of the machine that runs launchpad, if it has one.
    pub own_boot_id: Option<String>,
}

/// The options of `patch`.
#[derive(Debug, Clone)]
pub struct PatchJob {
    /// `--upgrade-engine`.
    upgrades_engines: bool,
    /// For the rules that both commands share, `patch` is a `roll` that may reboot hosts.
    roll: RollJob,
}

impl PatchJob {
    /// The last two arguments are those of [`RollJob`].
    pub fn new(upgrades_engines: bool, operator: String, own_boot_id: Option<String>) -> Self {
        let roll = RollJob {
            reboots: true,
            operator,
            own_boot_id,
            ..RollJob::default()
        };
        Self {
            upgrades_engines,
            roll,
        }
    }
}

impl Run {
    /// Returns the command of a `roll`, whose progress the node labels record. `patch` has none,
    /// because the hosts show its progress.
    pub(crate) fn roll_command(&self) -> Option<&[String]> {
        match &self.inputs.job {
            Job::Roll(job) => Some(&job.command),
            _ => None,
        }
    }

    /// Returns whether `patch` may install a new major version of an engine.
    pub(crate) fn upgrades_engines(&self) -> bool {
        matches!(&self.inputs.job, Job::Patch(job) if job.upgrades_engines)
    }

    /// Returns the options for applying the configuration. Other commands have the defaults.
    pub fn apply_options(&self) -> ApplyJob {
        match self.inputs.job {
            Job::Apply(options) => options,
            _ => ApplyJob::default(),
        }
    }

    /// Returns whether the node of a host has yet to be promoted or demoted by this run.
    pub(crate) fn changes_role(&self, id: HostId, facts: &Facts) -> bool {
        self.apply_options().changes_roles
            && facts.swarm.state == SwarmState::Active
            && facts.swarm.is_manager != self.is_manager(id)
    }

    /// Returns whether a host has yet to join the swarm or to become a manager.
    pub(crate) fn is_new_in_role(&self, id: HostId, facts: &Facts) -> bool {
        !facts.swarm.is_member() || self.is_manager(id) && self.changes_role(id, facts)
    }

    /// Returns whether the run joins a host to a running cluster.
    pub(crate) fn adds_node(&self, id: HostId, facts: &Facts) -> bool {
        self.configures(id) && !facts.swarm.is_member()
    }

    /// Returns whether the run applies the configuration of a host, even if that was pruned.
    pub(crate) fn configures(&self, id: HostId) -> bool {
        matches!(self.inputs.job, Job::Apply(_)) && self.may_change(id)
    }

    /// Returns whether this run repeats a restore that has begun to replace MSR.
    pub(crate) fn repeats_msr_restore(&self, cluster: &super::Cluster) -> bool {
        self.replaces_msr() && cluster.situation.msr.restoring().is_some()
    }

    /// Returns whether a workload can hold up or stop the run. Backups and recoveries only warn.
    pub(crate) fn protects_workloads(&self) -> bool {
        matches!(
            self.inputs.job,
            Job::Apply(_) | Job::Roll(_) | Job::Patch(_)
        )
    }

    /// Returns whether the command is `recover` or `restore`.
    pub(crate) fn repairs_disaster(&self) -> bool {
        matches!(self.inputs.job, Job::Recover { .. } | Job::Restore(_))
    }

    /// Returns the work of `roll`, which is empty for other commands.
    pub(crate) fn roll(&self) -> &RollJob {
        static NONE: LazyLock<RollJob> = LazyLock::new(RollJob::default);
        match &self.inputs.job {
            Job::Roll(job) => job,
            Job::Patch(job) => &job.roll,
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

    /// Returns the options of a restore. Other commands restore nothing.
    pub(crate) fn restore_options(&self) -> RestoreJob {
        match self.inputs.job {
            Job::Restore(options) => options,
            _ => RestoreJob::default(),
        }
    }

    /// Returns whether MKE is installed again, whatever its current state.
    pub(crate) fn replaces_mke(&self) -> bool {
        self.restore_options().mke
    }

    pub(crate) fn replaces_msr(&self) -> bool {
        self.restore_options().msr
    }

    pub(crate) fn restores_swarm(&self) -> bool {
        self.restore_options().swarm
    }

    /// Returns whether a running node is neither reconfigured nor restarted. Without a working MKE,
    /// its workloads could not move.
    pub(crate) fn keeps_settings(&self, facts: &Facts) -> bool {
        matches!(self.inputs.job, Job::Restore(_)) && facts.has_swarm_state()
    }

    pub(crate) fn keeps_files(&self) -> bool {
        matches!(&self.inputs.job, Job::Restore(job) if job.keeps_files)
    }

    pub(crate) fn collects_packages(&self) -> bool {
        matches!(self.inputs.job, Job::Bundle)
    }
}
