//! Finds switches of the installers whose value is not a boolean of Go. An installer would reject
//! them only after the engines have changed.

use config::{Code, Config, Diagnostic, Flags, InvalidSwitch, Severity};
use phase::{Context, Effect, Finding, Need, PlanReport, PlannedStep, StepKind};

use crate::check_id::CheckId;
use crate::installer::operation::FORCE_BACKUP;
use crate::mke::worker_upgrade::MANUAL;
use crate::ports::FORCE_PORTS;
use crate::run::ClusterDomain;

/// Known switches in one list of flags.
struct Group {
    key: &'static str,
    flags: fn(&Config) -> Option<&Flags>,
    names: &'static [&'static str],
    /// Whether the installer of a step gets them. Other runs keep working with an invalid one.
    is_passed_by: fn(&PlannedStep) -> bool,
}

const GROUPS: &[Group] = &[
    Group {
        key: "spec.mke.upgradeFlags",
        flags: |config| Some(&config.mke.as_ref()?.upgrade_flags),
        names: &[
            "--debug",
            Flags::FORCE_MINIMUMS,
            FORCE_PORTS,
            FORCE_BACKUP,
            MANUAL,
        ],
        // A recovery follows the installer that an earlier run has started.
        is_passed_by: |step| step.has(Effect::UpgradesMke) && step.kind != StepKind::Recovery,
    },
    Group {
        key: "spec.mke.installFlags",
        flags: |config| Some(&config.mke.as_ref()?.install_flags),
        names: &[Flags::FORCE_MINIMUMS, "--swarm-only"],
        is_passed_by: |step| step.has(Effect::InstallsMke) || step.has(Effect::RestoresMke),
    },
    Group {
        key: "spec.mke.installFlags",
        flags: |config| Some(&config.mke.as_ref()?.install_flags),
        names: &["--debug", "--unmanaged-cni"],
        is_passed_by: |step| step.has(Effect::InstallsMke),
    },
    Group {
        key: "spec.msr.installFlags",
        flags: |config| config.msr.as_ref().map(|msr| &msr.install_flags),
        names: &["--ucp-insecure-tls"],
        is_passed_by: |step| step.needs.contains(&Need::MsrLogin) || step.has(Effect::RestoresMsr),
    },
];

struct Mistake {
    group: &'static Group,
    name: &'static str,
    switch: InvalidSwitch,
}

impl Mistake {
    fn affects(&self, plan: &PlanReport) -> bool {
        plan.steps.iter().any(self.group.is_passed_by)
    }

    fn message(&self) -> String {
        format!(
            "`{}` in `{}` is not a valid switch",
            self.switch.text, self.group.key
        )
    }

    fn hint(&self) -> String {
        format!("write `{0}` or `{0}=false`", self.name)
    }
}

/// Returns the warnings of `validate`, which cannot know whether an installer will run.
pub fn diagnostics(config: &Config) -> Vec<Diagnostic> {
    let warning = |one: Mistake| Diagnostic {
        severity: Severity::Warning,
        hint: Some(one.hint()),
        ..config.problem_at(Code::Flag, one.group.key, one.message())
    };
    mistakes(config).into_iter().map(warning).collect()
}

/// Refuses a plan that would pass an invalid switch to an installer.
pub(crate) fn check_plan(config: &Config, plan: &PlanReport) -> Vec<Finding> {
    mistakes(config)
        .into_iter()
        .filter(|one| one.affects(plan) && !one.switch.may_work)
        .map(|one| CheckId::InstallerSwitch.error(None, one.message(), one.hint()))
        .collect()
}

/// Warns of those that [`check_plan`] lets pass, because they may work.
pub(crate) fn warn(cx: &Context<ClusterDomain>, plan: &PlanReport) {
    for one in mistakes(&cx.run.config) {
        if one.affects(plan) && one.switch.may_work {
            cx.warn_of(
                CheckId::InstallerSwitch.as_str(),
                None,
                one.message(),
                Some(&one.hint()),
            );
        }
    }
}

fn mistakes(config: &Config) -> Vec<Mistake> {
    let mut found = Vec::new();
    for group in GROUPS {
        let Some(flags) = (group.flags)(config) else {
            continue;
        };
        for &name in group.names {
            for switch in flags.invalid_switches(name) {
                found.push(Mistake {
                    group,
                    name,
                    switch,
                });
            }
        }
    }
    found
}
