//! Follows the replicas of a workload from one observation to the next.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::verdict::SETTLE_TIME;
use crate::workloads::model::{Exit, Slot, Workload};

/// If a replica has been ready for so long, a later failure is not the fault of a change.
pub(crate) const PROVEN: Duration = Duration::from_mins(10);

/// The latest attempt in each slot.
#[derive(Default)]
pub(super) struct Sightings(BTreeMap<String, Sighting>);

struct Sighting {
    attempt: String,
    node: String,
    first_seen: Instant,
    ready_since: Option<Instant>,
    longest_uptime: Option<Duration>,
}

impl Sightings {
    /// Sets the uptimes, and completes the exits. What is reported of the nodes that are `away` is stale.
    /// An attempt in `starts` was ready before this observation, and is removed from there.
    ///
    /// Returns the attempts that have ended, each with the longest time for which it was ready.
    pub(super) fn update(
        &mut self,
        now: &mut Workload,
        away: &[&str],
        starts: &mut BTreeMap<String, Instant>,
        time: Instant,
    ) -> BTreeMap<String, Duration> {
        let is_service = now.is_service();
        let mut earlier = std::mem::take(&mut self.0);
        earlier.retain(|_, one| !away.contains(&one.node.as_str()));
        let mut uptimes = BTreeMap::new();
        for (name, slot) in &mut now.slots {
            let mut previous = earlier.remove(name);
            if let Some(ended) = previous.take_if(|one| Some(&one.attempt) != slot.attempt.as_ref())
            {
                uptimes.insert(
                    ended.attempt.clone(),
                    ended.longest_uptime.unwrap_or_default(),
                );
                if is_service || ended.longest_uptime.is_some() {
                    // The containers of a pod restart one by one, so only one that was ready has failed.
                    ended.add_exit(slot, time);
                }
            }
            let Some(attempt) = &slot.attempt else {
                continue;
            };
            if away.contains(&slot.node.as_str()) {
                continue;
            }
            let mut sighting = previous
                .filter(|one| one.node == slot.node)
                .unwrap_or_else(|| Sighting {
                    attempt: attempt.clone(),
                    node: slot.node.clone(),
                    first_seen: time,
                    ready_since: None,
                    longest_uptime: None,
                });
            if slot.ready.is_some()
                && let Some(start) = starts.remove(attempt)
            {
                sighting.first_seen = sighting.first_seen.min(start);
                sighting.ready_since = Some(start);
            }
            sighting.ready_since = slot.ready.as_ref().and(sighting.ready_since.or(Some(time)));
            let uptime = sighting.ready_since.map(|since| time - since);
            sighting.longest_uptime = sighting.longest_uptime.max(uptime);
            slot.uptime = uptime.unwrap_or_default();
            self.0.insert(name.clone(), sighting);
        }
        uptimes
    }
}

impl Sighting {
    fn add_exit(self, slot: &mut Slot, time: Instant) {
        let observed = time - self.first_seen + SETTLE_TIME;
        if let Some(exit) = slot
            .exits
            .iter_mut()
            .find(|one| one.attempt == self.attempt)
        {
            exit.lifetime = Some(
                exit.lifetime
                    .map_or(observed, |listed| listed.min(observed)),
            );
        } else if slot.predecessors == 0 {
            // The engine keeps no history of containers, nor does a swarm with `--task-history-limit 1`.
            slot.exits.push(Exit {
                attempt: self.attempt,
                node: self.node,
                lifetime: Some(observed),
                ..Exit::default()
            });
        }
    }
}
