//! Monitors the hosts and the MKE API during a rehearsal. Times are relative to its start.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use fleet::{Fleet, HostId, Quorum, Starts};

/// A period in which a previously available API did not respond.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage {
    /// The affected host, or `None` if the API was down on all managers.
    pub host: Option<HostId>,
    pub started: Duration,
    pub lasted: Duration,
    /// Whether the API recovered.
    pub is_over: bool,
}

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Polls a fleet and records outages and restarts.
#[derive(Debug, Clone)]
pub struct Watch {
    fleet: Fleet,
    /// Start of monitoring, relative to the start of the fleet.
    start: Duration,
    /// The boot and engine state of each host when monitoring started.
    before: Vec<Starts>,
    seen: Arc<Mutex<Observations>>,
}

#[derive(Debug, Default)]
struct Observations {
    /// Whether the API is responding, and when that last changed. One entry per host, plus a final
    /// entry for the whole cluster.
    states: Vec<Option<(bool, Duration)>>,
    outages: Vec<Outage>,
    first_answer: Option<Duration>,
    /// The time at which each host's engine was first seen running.
    engines: Vec<Option<Duration>>,
}

impl Watch {
    /// Starts polling, which continues until the runtime shuts down.
    pub fn start(fleet: &Fleet, port: u16) -> Self {
        let watch = Self {
            fleet: fleet.clone(),
            start: fleet.elapsed(),
            before: fleet.starts(),
            seen: Arc::default(),
        };
        let mine = watch.clone();
        tokio::spawn(async move {
            loop {
                mine.poll(port);
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        });
        watch
    }

    fn now(&self) -> Duration {
        self.fleet.elapsed().saturating_sub(self.start)
    }

    fn poll(&self, port: u16) {
        let now = self.now();
        let answers = self.fleet.api_answers(port);
        let engines = self.fleet.running_engines();
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.engines.resize(engines.len(), None);
        let running = seen.engines.iter_mut().zip(engines);
        for (since, _) in running.filter(|(_, is_running)| *is_running) {
            since.get_or_insert(now);
        }
        let any = answers.iter().any(|answers| *answers);
        let count = answers.len();
        seen.states.resize(count + 1, None);
        for (index, answers) in answers.into_iter().chain([any]).enumerate() {
            let host = (index < count).then_some(HostId(index));
            seen.note(index, host, answers, now);
        }
    }

    /// Returns the quorum statistics since monitoring started.
    pub fn quorum(&self) -> Quorum {
        self.fleet.quorum_since(self.start)
    }

    /// Returns the hosts that rebooted or are powered off, and the hosts on which only the engine
    /// restarted or stopped.
    pub fn restarts(&self) -> (Vec<HostId>, Vec<HostId>) {
        let (mut hosts, mut engines) = (Vec::new(), Vec::new());
        let both = self.before.iter().zip(self.fleet.starts());
        for (index, (before, after)) in both.enumerate() {
            if !after.is_up || after.boot_id != before.boot_id {
                hosts.push(HostId(index));
            } else if before.engine.is_some() && after.engine != before.engine {
                engines.push(HostId(index));
            }
        }
        (hosts, engines)
    }

    /// Returns the time at which the engine of a host was first seen running.
    pub fn engine_since(&self, host: HostId) -> Option<Duration> {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.engines.get(host.0).copied().flatten()
    }

    /// Returns all outages so far. An ongoing outage is measured up to the current time.
    pub fn outages(&self) -> Vec<Outage> {
        let now = self.now();
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let mut all = seen.outages.clone();
        let count = seen.states.len().saturating_sub(1);
        for (index, state) in seen.states.iter().enumerate() {
            if let Some((false, since)) = state {
                all.push(Outage {
                    host: (index < count).then_some(HostId(index)),
                    started: *since,
                    lasted: now.saturating_sub(*since),
                    is_over: false,
                });
            }
        }
        all.sort_by_key(|outage| outage.started);
        all
    }

    /// Returns the time of the first API response.
    pub fn first_answer(&self) -> Option<Duration> {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.first_answer
    }
}

impl Observations {
    fn note(&mut self, index: usize, host: Option<HostId>, answers: bool, now: Duration) {
        let Some(state) = self.states.get_mut(index) else {
            return;
        };
        match (*state, answers) {
            // Downtime before the first response does not count as an outage.
            (None, false) => {}
            (None, true) => {
                *state = Some((true, now));
                self.first_answer.get_or_insert(now);
            }
            (Some((was, _)), is) if was == is => {}
            (Some((true, _)), _) => *state = Some((false, now)),
            (Some((false, since)), _) => {
                *state = Some((true, now));
                self.outages.push(Outage {
                    host,
                    started: since,
                    lasted: now - since,
                    is_over: true,
                });
            }
        }
    }
}
