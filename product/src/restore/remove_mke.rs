//! Uninstalls MKE, because the vendor's tool restores only into a swarm without it.

use async_trait::async_trait;
use phase::{Context, Effect, Failure, Phase, Plan, Resource, Scope, Step};
use serde_json::{Value, json};

use crate::backup::store::VerifiedBackup;
use crate::mke::restore_marker::mark;
use crate::mke::uninstall_mke::{Uninstall, UninstallMke};
use crate::mke::upgrade_mke::managers;
use crate::restore::restore_mke::is_under_way;
use crate::run::{Aspect, Cluster, Hosts, MkeDomain, Run};
use crate::swarm::health::observed;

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
impl Phase<MkeDomain> for RemoveMke {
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
            return Plan::skip("the restore of an earlier run is under way");
        }
        let mut plan = UninstallMke.plan(hosts);
        if let Plan::Steps(steps) = &mut plan {
            let planned_at = hosts.run.cache::<PlannedAt>();
            let now = *planned_at.0.get_or_init(|| hosts.run.clock.now() as i64);
            for step in steps {
                "a backup replaces it".clone_into(&mut step.why);
                step.effects.push(Effect::ReplacesMke);
                let losses = step.losses.iter_mut();
                for of_mke in losses.filter(|one| one.covers.contains(&Resource::Mke)) {
                    of_mke.what = loss(self.0.created, now);
                }
            }
        }
        plan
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
        cx: &Context<MkeDomain>,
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
        observed(cx, &managers(hosts), UninstallMke.run(cx, step, hosts)).await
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
