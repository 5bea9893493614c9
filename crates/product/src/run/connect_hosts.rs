//! Opens the connection to a host.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Domain as _, Failure, HostId, Observe};

use crate::facts::Facts;
use crate::run::connect::Connecting;
use crate::run::domain::ClusterDomain;
use crate::run::lock;

/// How long connection attempts are repeated for a host that the run does not need.
const OPTIONAL_DEADLINE: Duration = Duration::from_secs(10);

/// How long a manager that may be lost gets to answer. TCP sends its third packet after 3 s. Hosts
/// also probe the manager's swarm port before any change.
const SILENCE: Duration = Duration::from_secs(4);

pub struct Connect(pub Arc<Connecting>);

#[async_trait]
impl Observe<ClusterDomain> for Connect {
    fn id(&self) -> &'static str {
        "connect"
    }

    fn title(&self) -> &'static str {
        "Connect to hosts"
    }

    fn is_needed(&self, run: &crate::run::Run, id: HostId, _: &Facts) -> bool {
        run.host(id).is_err()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        _facts: &mut Facts,
    ) -> Result<(), Failure> {
        let mut connecting = Connecting::clone(&self.0);
        // A plan is still useful without some of the workers.
        let is_dispensable = connecting.dry_run && ClusterDomain::may_be_excluded(&cx.run, id);
        let is_optional = cx.run.inputs.optional.contains(&id);
        if is_optional && cx.run.is_manager(id) && !cx.run.lost_managers().is_empty() {
            cx.progress(id, "waiting for one login attempt: the manager may be lost");
            let config = cx.run.host_config(id);
            let connector = &connecting.connector;
            if connector.stays_silent(&config.connection, SILENCE).await {
                let failure = Failure::new("cannot connect: the host does not answer");
                return Err(failure
                    .unreachable()
                    .reached_at(cx.run.name(id), config.address()));
            }
            connecting.backoff.deadline = Duration::ZERO;
        } else if is_dispensable || is_optional {
            connecting.backoff.deadline = OPTIONAL_DEADLINE;
        }
        connecting.open_in(&cx.run, id).await?;
        if let Some(process) = connecting.process {
            lock::identify(&cx.run, process);
        }
        Ok(())
    }
}
