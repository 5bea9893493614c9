//! Samples the hosts each second, so that a trial knows what has happened without asking launchpad.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fleet::engine::swarm::node::Availability;

use crate::site::Site;
use crate::site::fragile::{is_broken, workers};
use crate::site::stack::Stack;

const INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct History {
    /// When each worker was first drained or broken, and whether it had a replica of `api` until then.
    pub(super) downtimes: BTreeMap<&'static str, (Duration, bool)>,
    pub(super) broken: BTreeMap<&'static str, Duration>,
    /// How often the dependency of each client has gone down.
    pub(super) outages: BTreeMap<&'static str, usize>,
    /// When a service other than `api` first had no replica. Agents and jobs do not count.
    pub(super) first_outage: Option<Duration>,
    /// How long drains have left each client without a replica, while its dependency was up.
    pub(super) drained_for: BTreeMap<&'static str, Duration>,
    /// Whether each worker gets a run of its own.
    is_split: bool,
    /// The workers of `api` when it was last complete.
    holders: Vec<String>,
    /// The clients whose dependency is down.
    lacking: BTreeSet<&'static str>,
    /// The workers of each client in the previous sample.
    replicas: BTreeMap<&'static str, Vec<String>>,
    /// The clients that have had no replica since a drain.
    drained: BTreeSet<&'static str>,
}

impl History {
    /// Returns a history that keeps growing.
    pub(super) fn follow(site: Site, stack: Stack, is_split: bool) -> Arc<Mutex<Self>> {
        let history = Arc::new(Mutex::new(Self {
            is_split,
            ..Self::default()
        }));
        let shared = Arc::clone(&history);
        tokio::spawn(async move {
            loop {
                shared.lock().unwrap().sample_hosts(&site, &stack);
                shared.lock().unwrap().sample_workloads(&site, &stack);
                tokio::time::sleep(INTERVAL).await;
            }
        });
        history
    }

    /// Returns the times at which the service `api` has failed on each broken host. If each host has a run of its own,
    /// later runs know only the hosts on which that one has seen a failure.
    pub(super) fn failures(&self, site: &Site) -> Vec<Vec<Duration>> {
        let on_host = |(worker, since): (&&str, &Duration)| {
            let times: Vec<_> = site.fleet.world(|world| {
                let all = world.engine(site.id(worker)).failures.get("api");
                all.into_iter()
                    .flatten()
                    .copied()
                    .filter(|at| at >= since)
                    .collect()
            });
            let is_known = !self.is_split || self.maintained_at(*times.first()?) == Some(*worker);
            is_known.then_some(times)
        };
        self.broken.iter().filter_map(on_host).collect()
    }

    /// Returns the worker whose maintenance was the last to begin before `time`.
    pub(super) fn maintained_at(&self, time: Duration) -> Option<&'static str> {
        let begun = self
            .downtimes
            .iter()
            .filter(|(_, (start, _))| *start <= time);
        Some(begun.max_by_key(|(_, (start, _))| *start)?.0)
    }

    fn sample_hosts(&mut self, site: &Site, stack: &Stack) {
        let now = site.fleet.elapsed();
        let replicas = stack.answering(site, "api");
        if replicas.len() == stack.api.len() {
            self.holders = replicas;
        }
        for worker in workers(site) {
            if is_broken(&site.fleet, site.id(worker)) {
                self.broken.entry(worker).or_insert(now);
            }
            if self.broken.contains_key(worker) || is_drained(site, worker) {
                let had_replica = self.holders.iter().any(|one| one == worker);
                self.downtimes.entry(worker).or_insert((now, had_replica));
            }
        }
    }

    fn sample_workloads(&mut self, site: &Site, stack: &Stack) {
        let is_down = |name: &str| stack.answering(site, name).is_empty();
        let mut tools = (0..stack.unrelated.len()).map(|number| format!("tool{number}"));
        if self.first_outage.is_none()
            && (is_down("db")
                || !stack.web.is_empty() && is_down("web")
                || tools.any(|name| is_down(&name)))
        {
            self.first_outage = Some(site.fleet.elapsed());
        }
        for (client, dependency, _) in stack.clients() {
            if !is_down(dependency) {
                self.lacking.remove(client);
            } else if self.lacking.insert(client) {
                *self.outages.entry(client).or_default() += 1;
            }
            let before = self.replicas.insert(client, stack.answering(site, client));
            if !self.replicas[client].is_empty() {
                self.drained.remove(client);
            } else if before
                .iter()
                .flatten()
                .any(|worker| is_drained(site, worker))
            {
                self.drained.insert(client);
            }
            if self.drained.contains(client) && !self.lacking.contains(client) {
                *self.drained_for.entry(client).or_default() += INTERVAL;
            }
        }
    }
}

fn is_drained(site: &Site, worker: &str) -> bool {
    site.fleet.world(|world| {
        let mut nodes = world.swarm(0).nodes.values();
        nodes.any(|node| node.host_name == worker && node.availability != Availability::Active)
    })
}
