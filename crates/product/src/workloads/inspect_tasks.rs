//! Finds out what stopping the engine of each manager would do to services, so that a backup can choose.

use async_trait::async_trait;
use phase::{Context, Failure, HostId, Observe};

use crate::facts::Facts;
use crate::run::{ClusterDomain, Run};
use crate::workloads::read::services::{self, Detail};

pub(crate) struct InspectTasks;

#[async_trait]
impl Observe<ClusterDomain> for InspectTasks {
    fn id(&self) -> &'static str {
        "inspect-tasks"
    }

    fn title(&self) -> &'static str {
        "Inspect the tasks of the managers"
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        run.is_manager(id) && !facts.nodes.is_empty()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        // The plan warns if the services cannot be read.
        let (Ok(found), Some(node)) =
            (services::read(cx, id, Detail::Specs).await, facts.node_id())
        else {
            return Ok(());
        };
        let own = found
            .workloads
            .iter()
            .filter(|(_, one)| one.ready.contains_key(node) && !one.is_agent());
        let may_not_return = |id: &String| {
            found.specs.get(id).is_some_and(|spec| {
                spec.restart_limits().is_some()
                    || spec.has_paused_update()
                    || !spec.local_volumes().is_empty()
            })
        };
        (facts.probed.fragile_services, facts.probed.sole_services) = (
            own.clone()
                .filter(|(_, one)| may_not_return(&one.id))
                .count(),
            own.filter(|(_, one)| one.ready.len() == 1).count(),
        );
        Ok(())
    }
}
