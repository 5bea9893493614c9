//! Pods whose container keeps failing, and the back-off of the kubelet.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Workload;
use crate::log::timestamp;

/// The fault of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crashes {
    /// How long a container is ready before it exits with 1.
    pub after: Duration,
    /// Pods that became ready before this Unix time are not affected.
    pub since: Duration,
}

/// How the pods of a workload fail if they start on a broken node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Breakage {
    /// The container exits.
    Exits {
        /// Its exit status.
        status: u8,
        /// How long it is ready before that.
        after: Duration,
    },
    /// The container runs, but its readiness probe fails.
    Unready,
    /// An init container exits with 1, so the pod stays `Pending`.
    InitFails,
    /// The pod gets no network, and stays in `ContainerCreating`.
    NoNetwork,
    /// The image cannot be pulled.
    NoImage,
}

/// The container of an affected pod at one moment.
pub struct Cycle {
    /// `None` if it has only lacked a dependency.
    breakage: Option<Breakage>,
    /// The restarts before the first of these runs.
    pub(super) earlier_restarts: usize,
    /// The start and the end of each run that has ended.
    ended: Vec<(Duration, Duration)>,
    /// The start of the current run, or `None` during the back-off.
    running: Option<Duration>,
}

impl Workload {
    /// Returns the state at `now` of a pod that was due to be ready at `start`, if it is affected by a
    /// fault. `broken_since` is that of its node.
    pub fn cycle(
        &self,
        start: Duration,
        broken_since: Option<Duration>,
        now: Duration,
    ) -> Option<Cycle> {
        let crashes = self
            .crashes
            .map(|Crashes { after, since }| (Breakage::Exits { status: 1, after }, since));
        let fault = self.on_broken_node.zip(broken_since).or(crashes);
        let breakage = fault
            .filter(|(_, since)| *since <= start)
            .map(|(breakage, _)| breakage);
        let breakage = self.lacks_image.then_some(Breakage::NoImage).or(breakage);
        let is_affected = breakage.is_some() || self.lacks_dependency_at(start);
        (is_affected && start <= now).then(|| Cycle::new(self, breakage, start, now))
    }

    fn lacks_dependency_at(&self, time: Duration) -> bool {
        self.lacks_dependency
            .iter()
            .any(|period| period.contains(&time))
    }
}

impl Cycle {
    fn new(
        workload: &Workload,
        breakage: Option<Breakage>,
        mut start: Duration,
        now: Duration,
    ) -> Self {
        let end = |start| match breakage {
            _ if workload.lacks_dependency_at(start) => start,
            Some(Breakage::Exits { after, .. }) => start + after,
            Some(Breakage::InitFails) => start,
            Some(Breakage::Unready | Breakage::NoNetwork | Breakage::NoImage) | None => {
                Duration::MAX
            }
        };
        let mut ended = Vec::new();
        let mut delay = Duration::ZERO;
        while end(start) <= now {
            ended.push((start, end(start)));
            start = end(start) + delay;
            delay = (delay * 2).clamp(Duration::from_secs(10), Duration::from_secs(300));
        }
        Self {
            breakage,
            earlier_restarts: 0,
            ended,
            running: (start <= now).then_some(start),
        }
    }

    /// Returns whether the pod is ready.
    pub fn is_up(&self) -> bool {
        self.running.is_some() && !self.hangs()
    }

    /// Returns whether the pod neither becomes ready nor exits.
    fn hangs(&self) -> bool {
        self.breakage == Some(Breakage::Unready) || self.waiting_reason().is_some()
    }

    /// Returns why the container is never created.
    fn waiting_reason(&self) -> Option<&'static str> {
        match self.breakage? {
            Breakage::InitFails | Breakage::Exits { .. } | Breakage::Unready => None,
            Breakage::NoNetwork => Some("ContainerCreating"),
            Breakage::NoImage => Some("ImagePullBackOff"),
        }
    }

    /// Returns whether the pod stays ready from now on.
    pub(super) fn has_recovered(&self) -> bool {
        self.running.is_some() && self.breakage.is_none()
    }

    /// Returns when the pod has failed.
    pub(super) fn failures(&self) -> Vec<Duration> {
        if self.hangs() {
            return Vec::from_iter(self.running);
        }
        self.ended.iter().map(|(_, end)| *end).collect()
    }

    /// Writes the phase and the containers into the `status` of a pod.
    pub fn describe(&self, name: &str, status: &mut Value) {
        let mut waiting = self.waiting_reason();
        if self.breakage == Some(Breakage::InitFails) {
            status["initContainerStatuses"] = json!([self.container("init")]);
            waiting = Some("PodInitializing");
        }
        if let Some(reason) = waiting {
            status["phase"] = json!("Pending");
            status["containerStatuses"] = json!([{
                "name": name, "image": name, "imageID": "", "ready": false, "restartCount": 0,
                "state": { "waiting": { "reason": reason } }, "lastState": {},
            }]);
        } else {
            status["phase"] = json!("Running");
            status["containerStatuses"] = json!([self.container(name)]);
        }
    }

    fn container(&self, name: &str) -> Value {
        let time = |at: Duration| timestamp(at.as_secs());
        let state = match self.running {
            Some(start) => json!({ "running": { "startedAt": time(start) } }),
            None => json!({ "waiting": { "reason": "CrashLoopBackOff" } }),
        };
        let (status, reason) = match self.breakage {
            Some(Breakage::Exits { status: 0, .. }) => (0, "Completed"),
            Some(Breakage::Exits { status, .. }) => (status, "Error"),
            _ => (1, "Error"),
        };
        let last = self.ended.last().map_or(json!({}), |(start, end)| {
            json!({ "terminated": {
                "exitCode": status, "reason": reason, "startedAt": time(*start), "finishedAt": time(*end),
            } })
        });
        let restarts =
            self.earlier_restarts + self.ended.len() - usize::from(self.running.is_none());
        json!({
            "name": name, "image": name, "imageID": "", "ready": self.is_up(),
            "restartCount": restarts, "state": state, "lastState": last,
        })
    }
}
