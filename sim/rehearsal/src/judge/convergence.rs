//! Checks that a run has left nothing to do, by planning an `apply` after it.

use std::collections::BTreeSet;
use std::sync::Arc;

use fleet::{Fleet, HostId};
use phase::{
    Disruption, Emitter, Ending, Environment, Limits, Mode, Options, PlannedStep, Roster, Stop,
};
use product::run::connect::Connecting;
use product::run::{ApplyJob, Job, Run, RunInputs};

use super::layout::Layout;
use super::{Invariant, Violations};

pub(super) struct NextPlan(Arc<Run>);

impl NextPlan {
    /// Returns `None` if `run` is limited to some hosts.
    pub(super) fn after(run: &Run) -> Option<Self> {
        let inputs = RunInputs {
            job: Job::Apply(ApplyJob {
                forces_upgrade: run.apply_options().forces_upgrade,
                ..ApplyJob::default()
            }),
            bundle: run.inputs.bundle.clone(),
            logins: run.inputs.logins.clone(),
            compatibility: run.inputs.compatibility.clone(),
            skipped_checks: run.inputs.skipped_checks.clone(),
            ..RunInputs::default()
        };
        let next = Run::new(
            run.config.clone(),
            "00000000".to_owned(),
            inputs,
            run.clock.clone(),
        );
        run.inputs.only.is_none().then(|| Self(Arc::new(next)))
    }

    /// Allows remaining steps only on hosts that were affected by a fault.
    pub(super) async fn check(self, fleet: &Fleet, layout: &Layout, violations: &mut Violations) {
        let planned = fleet.uncounted(self.plan(fleet)).await;
        let affected: BTreeSet<HostId> = fleet.world(|world| {
            let faults = world.injected.iter();
            let recent = faults.filter(|one| one.ended.is_none_or(|end| end >= layout.began));
            recent.map(|one| one.host).collect()
        });
        let is_left = |step: &&PlannedStep| {
            let host = layout.hosts.get(&step.host);
            step.disruption > Disruption::None && host.is_none_or(|host| !affected.contains(host))
        };
        let mut add = |what| violations.add(Invariant::Convergence, what);
        match planned {
            Ok(steps) => steps.iter().filter(is_left).for_each(|step| {
                add(format!(
                    "the next plan has a step for {}: {}",
                    step.host, step.what
                ));
            }),
            Err(why) if affected.is_empty() => add(format!("the next plan fails: {why}")),
            Err(_) => {}
        }
    }

    async fn plan(self, fleet: &Fleet) -> Result<Vec<PlannedStep>, String> {
        let (run, emitter) = (self.0, Emitter::new(Vec::new()));
        let manager = product::commands::apply::apply(
            run.config.stack(),
            Connecting {
                dry_run: true,
                ..Connecting::new(Arc::new(hosts::connector(fleet)), emitter.clone())
            },
            None,
        );
        let options = Options {
            run_id: run.run_id.clone(),
            version: String::new(),
            command: "plan".to_owned(),
            cluster: run.config.name.clone(),
            started_at: String::new(),
            owner: String::new(),
            mode: Mode::Plan,
            limits: Limits::new(None),
            allow_unreachable: 0,
            clean_up: false,
            timeout: None,
            break_lock: false,
            warnings: Vec::new(),
            fail_on_warning: false,
            consent: None,
        };
        let environment = Environment {
            run: Arc::clone(&run),
            roster: Roster::new(run.names().iter().cloned()),
            emitter,
            store: None,
            stop: Stop::new(),
        };
        let report = manager.run(environment, &options).await;
        for host in run.connected_hosts().values() {
            host.close().await;
        }
        match report.ending {
            Ending::Planned | Ending::Done => Ok(report.plan.steps),
            _ => Err(report
                .failures
                .first()
                .map(ToString::to_string)
                .unwrap_or_default()),
        }
    }
}
