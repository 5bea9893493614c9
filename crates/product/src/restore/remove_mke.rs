//! Uninstalls MKE, because the vendor's tool restores only into a swarm without it. Unlike
//! `reset`, it keeps what no backup contains: configs, secrets, Interlock, and the objects of users.

use async_trait::async_trait;
use phase::{Context, Effect, Failure, LossKind, Phase, Plan, Resource, Scope, Step};
use serde_json::{Value, json};

use crate::backup::store::VerifiedBackup;
use crate::mke::parts;
use crate::mke::uninstall_mke::{Configs, Uninstall, UninstallMke, removal, run_uninstaller};
use crate::mke::upgrade_mke::managers;
use crate::restore::restore_mke::is_under_way;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::health::observed;
use crate::swarm::markers::mark;

pub(crate) struct RemoveMke(pub(crate) VerifiedBackup);

/// Describes what the backup lacks. `now` is in seconds since the Unix epoch.
fn loss(created: Option<i64>, now: i64) -> String {
    let age = match created.map(|created| (now - created).max(0) / 60) {
        None => "whose age is unknown".to_owned(),
        Some(minutes @ ..120) => format!("which is {minutes} min old"),
        Some(minutes @ ..2880) => format!("which is {} hours old", minutes / 60),
        Some(minutes) => format!("which is {} days old", minutes / 1440),
    };
    format!("every change to MKE's users, settings and Kubernetes objects since the backup, {age}")
}

/// The time of the first plan. A step must declare the same loss when it runs.
#[derive(Default)]
struct PlannedAt(std::sync::OnceLock<i64>);

#[async_trait]
impl Phase<ClusterDomain> for RemoveMke {
    type Change = Uninstall;

    fn id(&self) -> &'static str {
        UninstallMke.id()
    }

    fn title(&self) -> &'static str {
        UninstallMke.title()
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        UninstallMke.scope(run, cluster)
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Uninstall> {
        if is_under_way(hosts, &self.0) {
            return Plan::skip("an earlier run has started the restore");
        }
        let mut step = match removal(hosts, parts::exist) {
            Ok(step) => step,
            Err(reason) => return Plan::skip(reason),
        };
        let planned_at = hosts.run.cache::<PlannedAt>();
        let now = *planned_at.0.get_or_init(|| hosts.run.clock.now() as i64);
        "a backup replaces it".clone_into(&mut step.why);
        step.effects.push(Effect::ReplacesMke);
        let loss = loss(self.0.origin.as_ref().map(|it| it.created), now);
        step.losing_all(LossKind::Cluster, loss, [Resource::Mke])
            .into()
    }

    /// The id of a swarm that this run creates is unknown when the plan is made.
    fn values(&self, step: &Step<&Uninstall>, _: &Hosts) -> Value {
        json!(step.change.version)
    }

    fn predict(&self, step: &Step<&Uninstall>, hosts: &mut Hosts) {
        UninstallMke.predict(step, hosts);
    }

    fn changes(&self) -> Option<Aspect> {
        UninstallMke.changes()
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Uninstall>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        mark(
            cx,
            step.host,
            &hosts[step.host].facts,
            &self.0.labels(&cx.run),
        )
        .await?;
        let managers = managers(hosts);
        let remove = async {
            run_uninstaller(cx, step, hosts, Configs::Keep).await?;
            parts::remove(cx, step.host, hosts).await
        };
        observed(cx, &managers, remove).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_the_age_of_the_backup() {
        for (created, age) in [
            (Some(1_000_000), "0 min old"),
            (Some(1_000_000 - 3 * 3600), "3 hours old"),
            (Some(0), "11 days old"),
            (None, "unknown"),
        ] {
            assert!(loss(created, 1_000_000).ends_with(age), "{age}");
        }
    }
}
