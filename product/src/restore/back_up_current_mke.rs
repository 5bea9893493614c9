//! Tries to back up an MKE that is about to be replaced. It may be broken, so a failure of the
//! vendor's tool is a warning.

use async_trait::async_trait;
use phase::{Check, Context, Failure, Finding, Phase, Plan, Scope, Step};

use crate::backup::back_up_mke::{BackUp, BackUpMke, BackupReason};
use crate::backup::store::Backups;
use crate::mke::restore_marker::{RESTORING, is_marked, repeats_msr_restore};
use crate::run::{Cluster, Hosts, MkeDomain, Run};

#[derive(Clone)]
pub(crate) struct BackUpCurrentMke(BackUpMke);

impl BackUpCurrentMke {
    pub(crate) fn new(backups: Option<Backups>) -> Self {
        Self(BackUpMke {
            reason: BackupReason::Request,
            backups,
        })
    }
}

#[async_trait]
impl Phase<MkeDomain> for BackUpCurrentMke {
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
        if is_marked(&hosts.cluster, RESTORING) || repeats_msr_restore(hosts) {
            return Plan::skip("an earlier run has begun the restore");
        }
        let Plan::Steps(mut steps) = self.0.plan(hosts) else {
            return Plan::skip("there is nothing to back up");
        };
        for step in &mut steps {
            "MKE will be replaced, even if it is too broken for a backup".clone_into(&mut step.why);
        }
        Plan::Steps(steps)
    }

    fn predict(&self, _: &Step<&BackUp>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&BackUp>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        match self.0.run(cx, step, hosts).await {
            Err(failure)
                if !failure.unreachable && !failure.stops_run && !cx.stop.is_stopping() =>
            {
                let message = format!("the current MKE is not backed up: {failure}");
                cx.warn(Some(step.host), message, None);
                Ok(())
            }
            result => result,
        }
    }
}

/// Checks that the backup can be stored. Unlike a broken MKE, this can be fixed before the restore.
impl Check<MkeDomain> for BackUpCurrentMke {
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
