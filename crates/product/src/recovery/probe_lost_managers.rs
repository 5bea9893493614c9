//! Tests from every host whether the missing managers still answer on their swarm port.
//!
//! A failed login does not prove that a manager is lost. The survivor may also be the one that is
//! cut off, which only the workers can show.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Failure, HostId, Observe};
use tokio::time::Instant;

use crate::facts::Facts;
use crate::ports::reachable_from;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::majority::Leaderless;

/// Timeout for all hosts together.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

/// The default value probes nothing.
#[derive(Default)]
pub(crate) struct ProbeLostManagers {
    /// The address and the port of each missing manager, by node id.
    targets: BTreeMap<String, (String, u16)>,
    /// Set by the first host.
    deadline: OnceLock<Instant>,
}

impl ProbeLostManagers {
    pub(crate) fn of(hosts: &Hosts) -> Self {
        let Some(swarm) = Leaderless::of(hosts) else {
            return Self::default();
        };
        let targets = swarm.missing().filter_map(|node| {
            let (address, port) = swarm.endpoint(node)?;
            Some((node.to_owned(), (address.to_owned(), port)))
        });
        Self {
            targets: targets.collect(),
            deadline: OnceLock::new(),
        }
    }
}

#[async_trait]
impl Observe<ClusterDomain> for ProbeLostManagers {
    fn id(&self) -> &'static str {
        "probe-lost-managers"
    }

    fn title(&self) -> &'static str {
        "Probe the lost managers"
    }

    fn is_needed(&self, _: &Run, _: HostId, _: &Facts) -> bool {
        !self.targets.is_empty()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let deadline = *self.deadline.get_or_init(|| {
            let seconds = TIMEOUT.as_secs();
            let text =
                format!("waiting up to {seconds} s for the lost managers to answer any host");
            cx.progress(id, text);
            Instant::now() + TIMEOUT
        });
        let targets = self.targets.values();
        let targets: Vec<(&str, u16)> = targets.map(|(at, port)| (at.as_str(), *port)).collect();
        let open = reachable_from(&cx.run, id, facts, &targets, deadline).await;
        facts.probed.reached_managers = open.map(|open| {
            let reached = self.targets.iter().filter(|(_, at)| open.contains(*at));
            reached.map(|(node, _)| node.clone()).collect()
        });
        Ok(())
    }
}
