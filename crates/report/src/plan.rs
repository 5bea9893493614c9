//! Formats plans as text and as JSON.
//!
//! # JSON
//!
//! [`to_json`] returns an object with the following keys. Within a `schema` version, keys may be
//! added, but are never removed or redefined.
//!
//! | key | holds |
//! |---|---|
//! | `schema` | `1` |
//! | `cluster` | name of the cluster |
//! | `warnings[]` | the warnings of the configuration and the checks: `host`, `message`, `hint`, `id` |
//! | `changes` | whether the plan changes anything (user hooks do not count) |
//! | `summary.hosts` | number of hosts that change |
//! | `summary.steps` | number of steps that change something |
//! | `summary.hooks` | number of steps that run user hooks |
//! | `summary.restart`, `.reboot`, `.destroy` | number of hosts with such a step |
//! | `sizes[]` | groups whose size changes (`managers`, `MSR replicas`): `group`, `from`, `to` |
//! | `losses[]` | everything that the plan destroys: `kind`, `what` |
//! | `notices[]` | sentences about pauses of the API, restarts without a drain, and the window of workers |
//! | `risks[]` | what the steps may do to each workload: `workload`, `cause`, `id`, `detail` |
//! | `plan_again` | why a second plan follows these steps, or `null` |
//! | `hops[]` | the titles of the hops; only with `--multi-hop` |
//! | `skipped_checks[]` | the ids of the skipped checks; only with `--skip-check` |
//! | `steps[].hop` | the number of the step's hop, from 1; only with `--multi-hop` |
//! | `steps[]` | the steps in execution order |
//! | `steps[].phase`, `.title` | id and title of the phase |
//! | `steps[].host` | name of the host that executes the step |
//! | `steps[].target` | the object that the step changes: `cluster`, `node:<id>` or `host:<name>` |
//! | `steps[].losses[]` | the resources that the step destroys |
//! | `steps[].outage`, `.cleanup` | the outage that the step causes and its cleanup on failure, or `null` |
//! | `steps[].kind` | the purpose of the step; see [`phase::StepKind`] |
//! | `steps[].what`, `.why` | the change and its reason, as phrases |
//! | `steps[].disruption` | `none`, `live`, `restart`, `reboot` or `destroy` |
//! | `steps[].also[]` | other hosts that are disrupted to the same degree |
//! | `steps[].change` | the typed change of the phase |
//! | `steps[].edits[]` | values, with secrets masked: `action` (`add`, `change`, `remove`, `run`), and `name`, `from`, `to` or `command` |
//! | `steps[].predicts[]` | `fact`, `from`, `to`; `to` is `(known after apply)` if it cannot be predicted |
//! | `skipped[]` | phases without steps: `phase`, `title`, `reason` |

mod text;

use std::collections::BTreeSet;
use std::fmt;

use phase::plan::Resize;
use phase::{Disruption, Effect, LossKind, PlanReport, PlannedStep};
use serde_json::{Value, json};

pub use self::text::text;
use crate::fold::Titles;
use crate::impact::Impact;
use crate::phrases::count;
use crate::printable::printable;

/// Maximum number of losses that are listed individually.
const LOSSES: usize = 10;

/// The level of detail of a displayed plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// Only hooks and steps that change something, with their values. Equal hosts are merged.
    Short,
    /// All steps, hosts and facts.
    Full,
}

/// The totals of a plan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Summary {
    /// Hosts that change, and nodes that are removed.
    pub hosts: usize,
    /// Like `hosts`, but a removal counts for the host that executes it, as in the result of a run.
    pub configured_hosts: usize,
    /// Steps that change something.
    pub steps: usize,
    /// Steps that run user hooks.
    pub hooks: usize,
    /// All steps except hooks, as counted in the progress of a run. Includes steps that change
    /// nothing, such as a registry login.
    pub carried_out: usize,
    /// Whether all steps that change something are backups, and none of them restarts anything.
    pub only_backs_up: bool,
    /// Hosts whose engine or containers restart.
    pub restart: usize,
    /// Hosts whose engine restarts, and that do not reboot.
    restart_engine: usize,
    /// Hosts that run the command of `roll`, and do not reboot.
    run_command: usize,
    /// Whether that command is the install of `patch`.
    installs_updates: bool,
    /// Hosts on which only containers restart.
    restart_containers: usize,
    /// Whether a restore uninstalls MKE. Its step names only the host that executes it.
    replaces_mke: bool,
    /// Hosts that reboot.
    pub reboot: usize,
    /// Hosts that lose software or data, plus cluster members that are removed.
    pub destroy: usize,
    /// Nodes that are removed.
    pub removed_nodes: usize,
    /// MSR replicas that are removed.
    pub removed_replicas: usize,
    /// The groups whose size changes, if anything is removed.
    pub sizes: Vec<Resize>,
}

impl Summary {
    pub fn of(plan: &PlanReport) -> Self {
        let changing = || {
            plan.steps
                .iter()
                .filter(|step| step.disruption > Disruption::None)
        };
        let hosts_with = |wanted: Disruption| {
            let steps = changing().filter(|step| step.disruption == wanted);
            steps.flat_map(changed).collect::<BTreeSet<&str>>()
        };
        let (restart, reboot) = (
            hosts_with(Disruption::Restart),
            hosts_with(Disruption::Reboot),
        );
        let restart_only = &restart - &reboot;
        let restarting_with = |effect| {
            let steps = changing().filter(|step| step.has(effect));
            &BTreeSet::from_iter(steps.flat_map(changed)) & &restart_only
        };
        let commands = restarting_with(Effect::RunsCommand);
        let engines = &restarting_with(Effect::StopsEngine) - &commands;
        let hosts: BTreeSet<&str> = changing().flat_map(changed).collect();
        let configured = changing().flat_map(|step| match changed(step) {
            removed if removed == [step.target.as_str()] => vec![step.host.as_str()],
            hosts => hosts,
        });
        let hooks = plan.steps.iter().filter(|step| is_hook(step)).count();
        let losses = plan.losses();
        let removed = |kind| losses.iter().filter(|loss| loss.kind == kind).count();
        let removed_nodes = removed(LossKind::Manager) + removed(LossKind::Worker);
        let removed_replicas = removed(LossKind::MsrReplica);
        Self {
            removed_nodes,
            removed_replicas,
            sizes: match removed_nodes + removed_replicas + removed(LossKind::ManagerRole) {
                0 => Vec::new(),
                _ => plan.sizes.clone(),
            },
            hosts: hosts.len(),
            configured_hosts: BTreeSet::from_iter(configured).len(),
            steps: changing().count(),
            hooks,
            carried_out: plan.steps.len() - hooks,
            only_backs_up: changing().all(|step| Impact::of(step) == Impact::Backup),
            restart: restart.len(),
            restart_engine: engines.len(),
            run_command: commands.len(),
            installs_updates: changing()
                .any(|step| step.has(Effect::RunsCommand) && step.kind == phase::StepKind::Upgrade),
            restart_containers: restart_only.len() - engines.len() - commands.len(),
            replaces_mke: plan.has(Effect::ReplacesMke),
            reboot: reboot.len(),
            destroy: hosts_with(Disruption::Destroy).len(),
        }
    }
}

/// Returns the hosts that a step changes. For a node removal, this is the removed node rather than
/// the host that runs the command.
fn changed(step: &PlannedStep) -> Vec<&str> {
    // A demoted node stays a host of the configuration, and other steps may change it, too.
    let is_demotion = step
        .losses
        .iter()
        .any(|loss| loss.kind == LossKind::ManagerRole);
    let demoted = step.node_name.as_deref().filter(|_| is_demotion);
    match step.changes_node() {
        true => vec![demoted.unwrap_or(&step.target)],
        false => step.affected_hosts().collect(),
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hooks = match self.hooks {
            0 => String::new(),
            1 => "; 1 hook runs".to_owned(),
            hooks => format!("; {hooks} hooks run"),
        };
        if self.steps == 0 {
            return write!(f, "nothing to do{hooks}");
        }
        if self.only_backs_up {
            return write!(
                f,
                "backup only ({}){hooks}",
                count(self.carried_out, "step")
            );
        }
        let verb = |hosts: usize, one: &str, many: &str| match hosts {
            1 => format!("1 {one}"),
            hosts => format!("{hosts} {many}"),
        };
        let mut parts = vec![verb(self.configured_hosts, "host changes", "hosts change")];
        parts[0].push_str(&format!(" ({})", count(self.carried_out, "step")));
        let losing = if self.replaces_mke {
            parts.push("all nodes lose MKE until it is restored".to_owned());
            0
        } else {
            self.destroy
                .saturating_sub(self.removed_nodes + self.removed_replicas)
        };
        let effects = [
            (
                self.restart_engine,
                "restarts its engine",
                "restart their engine",
            ),
            (
                self.restart_containers,
                "restarts containers",
                "restart containers",
            ),
            if self.installs_updates {
                (self.run_command, "needs no reboot", "need no reboot")
            } else {
                (self.run_command, "runs your command", "run your command")
            },
            (self.reboot, "reboots", "reboot"),
            (losing, "loses software or data", "lose software or data"),
        ];
        let effects = effects.into_iter().filter(|(hosts, ..)| *hosts > 0);
        parts.extend(effects.map(|(hosts, one, many)| verb(hosts, one, many)));
        f.write_str(&parts.join(", "))?;
        for (removed, one, many) in [
            (self.removed_nodes, "node is", "nodes are"),
            (self.removed_replicas, "MSR replica is", "MSR replicas are"),
        ] {
            if removed > 0 {
                write!(f, "; {} removed", verb(removed, one, many))?;
            }
        }
        for Resize { group, from, to } in &self.sizes {
            write!(f, "; {}: {from} → {to}", printable(group))?;
        }
        f.write_str(&hooks)
    }
}

/// Returns the warnings to show before a plan runs, one sentence each: hops, losses, outages,
/// notices and the need for a second plan.
pub fn consequences(plan: &PlanReport) -> Vec<String> {
    let losses = plan.losses();
    let listed = losses.iter().take(LOSSES);
    let mut lines: Vec<String> = hops(plan)
        .map(|(title, hop)| format!("{title}: {}.", Summary::of(&hop)))
        .collect();
    lines.extend(listed.map(|loss| format!("Destroys {}.", loss.what)));
    if losses.len() > LOSSES {
        lines.push(format!("Destroys {} more.", losses.len() - LOSSES));
    }
    lines.extend(
        plan.outages()
            .iter()
            .map(|outage| format!("Outage: {outage}.")),
    );
    let mut notices = Vec::from_iter(plan.notices());
    notices.sort_by_key(|notice| !notice.starts_with("Outage"));
    lines.extend(notices.into_iter().map(str::to_owned));
    lines.extend(plan.plan_again.iter().map(|reason| {
        format!("Then plan again: {reason}, so the rest is planned after these steps.")
    }));
    lines
        .iter()
        .map(|line| printable(line).into_owned())
        .collect()
}

/// Returns the heading and the plan of each hop.
fn hops(plan: &PlanReport) -> impl Iterator<Item = (String, PlanReport)> {
    let all = plan.hops.len();
    (1..).zip(&plan.hops).map(move |(number, title)| {
        (
            format!("Upgrade {number} of {all} ({title})"),
            plan.of_hop(number),
        )
    })
}

/// Formats a plan as JSON. See the module documentation for the schema.
pub fn to_json(plan: &PlanReport, titles: &Titles) -> Value {
    let summary = Summary::of(plan);
    let step = |step: &PlannedStep| {
        let mut value = json!({
            "phase": step.phase,
            "title": titles.of(&step.phase),
            "host": step.host,
            "target": step.target,
            "what": step.what,
            "why": step.why,
            "disruption": step.disruption,
            "kind": step.kind,
            "effects": step.effects,
            "also": step.also,
            "change": step.change,
            "predicts": step.predicts,
            "edits": step.edits,
            "losses": step.losses,
            "outage": step.outage,
            "cleanup": step.cleanup,
        });
        if let Some(hop) = step.hop {
            value["hop"] = hop.into();
        }
        value
    };
    let skipped = |skipped: &phase::plan::SkippedPhase| {
        json!({
            "phase": skipped.phase,
            "title": titles.of(&skipped.phase),
            "reason": skipped.reason,
        })
    };
    let mut value = json!({
        "schema": 1,
        "cluster": plan.cluster,
        "warnings": plan.warnings,
        "changes": plan.has_changes(),
        "summary": {
            "hosts": summary.hosts,
            "steps": summary.steps,
            "hooks": summary.hooks,
            "restart": summary.restart,
            "reboot": summary.reboot,
            "destroy": summary.destroy,
        },
        "sizes": plan.sizes,
        "losses": plan.losses(),
        "notices": plan.notices(),
        "risks": plan.risks,
        "plan_again": plan.plan_again,
        "steps": plan.steps.iter().map(step).collect::<Vec<_>>(),
        "skipped": plan.skipped.iter().map(skipped).collect::<Vec<_>>(),
    });
    if !plan.hops.is_empty() {
        value["hops"] = json!(plan.hops);
    }
    if !plan.skipped_checks.is_empty() {
        value["skipped_checks"] = json!(plan.skipped_checks);
    }
    value
}

/// The ids of the phases that only run hooks. Stored events have no other way to identify these.
const HOOK_PHASES: [&str; 5] = [
    "run-before-apply-hooks",
    "run-after-files-hooks",
    "run-after-apply-hooks",
    "run-before-reset-hooks",
    "run-after-reset-hooks",
];

fn is_hook(step: &PlannedStep) -> bool {
    step.has(Effect::RunsHooks) || HOOK_PHASES.contains(&step.phase.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_count_includes_logins_but_not_hooks() {
        let step = |(phase, disruption): &(&str, Disruption)| PlannedStep {
            phase: (*phase).to_owned(),
            host: "m1".to_owned(),
            what: "do it".to_owned(),
            why: "it is not done".to_owned(),
            disruption: *disruption,
            ..PlannedStep::default()
        };
        let install = ("install-mcr", Disruption::Live);
        let login = ("authenticate-docker", Disruption::None);
        let hook = ("run-after-apply-hooks", Disruption::None);

        for (steps, text) in [
            (&[install][..], "1 host changes (1 step)"),
            (&[login, install], "1 host changes (2 steps)"),
            (
                &[login, install, hook],
                "1 host changes (2 steps); 1 hook runs",
            ),
            (&[hook], "nothing to do; 1 hook runs"),
        ] {
            let plan = PlanReport {
                steps: steps.iter().map(step).collect(),
                ..PlanReport::default()
            };

            assert_eq!(Summary::of(&plan).to_string(), text);
        }
    }
}
