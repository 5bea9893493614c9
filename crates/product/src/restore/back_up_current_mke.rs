//! Backs up an MKE that is about to be replaced. A failure of the vendor's tool is a warning only if
//! the operator has chosen to replace an MKE that is broken.

use async_trait::async_trait;
use phase::{Check, Context, Failure, Finding, Phase, Plan, Scope, Step};

use crate::archive::stored_backup::Reason;
use crate::backup::back_up_mke::{BackUp, BackUpMke, unwaived};
use crate::backup::store::Backups;
use crate::facts::Health;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};

#[derive(Clone)]
pub(crate) struct BackUpCurrentMke(BackUpMke);

impl BackUpCurrentMke {
    pub(crate) fn new(backups: Option<Backups>, reason: Reason) -> Self {
        Self(BackUpMke { reason, backups })
    }

    /// Returns whether the run continues if the backup fails. `recover` decides by itself to replace
    /// MKE, so it needs `--no-backup`.
    fn is_dispensable(&self, hosts: &Hosts) -> bool {
        if self.0.reason == Reason::Salvaged {
            return hosts.run.restore_options().skips_backup;
        }
        let mut managers = hosts.facts().filter(|(_, facts)| facts.swarm.is_manager);
        managers.all(|(_, facts)| facts.mke_health() == Health::Unhealthy)
    }
}

#[async_trait]
impl Phase<ClusterDomain> for BackUpCurrentMke {
    type Change = BackUp;

    fn id(&self) -> &'static str {
        "back-up-current-mke"
    }

    fn title(&self) -> &'static str {
        "Back up the current MKE"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<BackUp> {
        if hosts.cluster.situation.mke.restoring().is_some()
            || hosts.run.repeats_msr_restore(&hosts.cluster)
        {
            return Plan::skip("an earlier run has begun the restore");
        }
        // A backup of MSR is a part of one of MKE.
        if !hosts.run.replaces_mke() && hosts.cluster.steady_msr.is_none() {
            return Plan::skip("the restore replaces neither MKE nor a working MSR");
        }
        let Plan::Steps(mut steps) = self.0.plan(hosts) else {
            return Plan::skip("there is nothing to back up");
        };
        let why = match self.is_dispensable(hosts) {
            true => "MKE is unhealthy, so the restore continues if this fails",
            false => "the restore stops if this fails",
        };
        for step in &mut steps {
            why.clone_into(&mut step.why);
        }
        Plan::Steps(steps)
    }

    fn predict(&self, _: &Step<&BackUp>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&BackUp>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        match self.0.run(cx, step, hosts).await {
            Err(failure)
                if !failure.unreachable && !failure.stops_run && !cx.stop.is_stopping() =>
            {
                if !self.is_dispensable(hosts) {
                    return Err(unwaived(failure, "MKE"));
                }
                let message = format!("the current MKE is not backed up: {failure}");
                let said = failure.command.iter().flat_map(|it| it.stderr_tail.last());
                let message = said.fold(message, |message, line| format!("{message}: {line}"));
                cx.warn(Some(step.host), message, None);
                Ok(())
            }
            result => result,
        }
    }
}

/// Checks that the backup can be stored. Unlike a broken MKE, this can be fixed before the restore.
impl Check<ClusterDomain> for BackUpCurrentMke {
    fn id(&self) -> &'static str {
        Check::id(&self.0)
    }

    fn title(&self) -> &'static str {
        Check::title(&self.0)
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        match self.plan(hosts) {
            Plan::Steps(_) => Vec::from_iter(self.0.obstacle(hosts)),
            Plan::Skip(_) => Vec::new(),
        }
    }
}
