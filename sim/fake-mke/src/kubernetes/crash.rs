//! Pods whose container keeps crashing, and the back-off of the kubelet.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::log::timestamp;

/// The fault of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crashes {
    /// How long a container is ready before it exits with 1.
    pub after: Duration,
    /// Pods that became ready before this Unix time are not affected.
    pub since: Duration,
}

/// The container of an affected pod at one moment.
pub struct Cycle {
    restarts: u32,
    /// The start and the end of the latest run that has ended.
    ended: Option<(Duration, Duration)>,
    /// The start of the current run, or `None` during the back-off.
    running: Option<Duration>,
}

impl Crashes {
    /// Returns the state at `now` of a container that first became ready at `start`, if it is affected.
    pub fn cycle(self, mut start: Duration, now: Duration) -> Option<Cycle> {
        if !(self.since..=now).contains(&start) {
            return None;
        }
        let (mut restarts, mut ended, mut delay) = (0, None, Duration::ZERO);
        while start + self.after <= now {
            ended = Some((start, start + self.after));
            start += self.after + delay;
            if now < start {
                return Some(Cycle {
                    restarts,
                    ended,
                    running: None,
                });
            }
            restarts += 1;
            delay = (delay * 2).clamp(Duration::from_secs(10), Duration::from_secs(300));
        }
        Some(Cycle {
            restarts,
            ended,
            running: Some(start),
        })
    }
}

impl Cycle {
    /// Returns whether the container runs.
    pub fn is_up(&self) -> bool {
        self.running.is_some()
    }

    /// Returns the entry of `containerStatuses`.
    pub fn status(&self, name: &str) -> Value {
        let time = |at: Duration| timestamp(at.as_secs());
        let state = match self.running {
            Some(start) => json!({ "running": { "startedAt": time(start) } }),
            None => json!({ "waiting": { "reason": "CrashLoopBackOff" } }),
        };
        let last = self.ended.map_or(json!({}), |(start, end)| {
            json!({ "terminated": {
                "exitCode": 1, "reason": "Error", "startedAt": time(start), "finishedAt": time(end),
            } })
        });
        json!({
            "name": name, "image": name, "imageID": "", "ready": self.is_up(),
            "restartCount": self.restarts, "state": state, "lastState": last,
        })
    }
}
