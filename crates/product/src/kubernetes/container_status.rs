//! Interprets the state and the restarts of a container in a pod.

use std::time::Duration;

use serde::Deserialize;
use x509_cert::der::DateTime;

/// How many restarts make a loop.
const RESTARTS: usize = 3;

/// The longest run, in seconds, after which a crash counts as a part of a loop.
const SHORT_RUN: u64 = 300;

/// The tolerance, in seconds, for the clock of a node.
const SLACK: u64 = 30;

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ContainerStatus {
    /// `RUNTIME://ID`.
    #[serde(rename = "containerID")]
    pub(crate) container_id: String,
    pub(crate) restart_count: usize,
    state: State,
    last_state: State,
}

/// At most one field is set.
#[derive(Debug, Default, Deserialize)]
struct State {
    waiting: Option<Details>,
    running: Option<Details>,
    terminated: Option<Details>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Details {
    reason: String,
    exit_code: i64,
    started_at: Option<String>,
    finished_at: Option<String>,
}

impl ContainerStatus {
    /// Returns whether the kubelet waits before it tries again to start the container, or to pull its image.
    pub(crate) fn is_backing_off(&self) -> bool {
        self.state
            .waiting
            .as_ref()
            .is_some_and(|one| one.reason.ends_with("BackOff"))
    }

    /// Returns whether the container has crashed repeatedly, and has not outlived that pattern at `now`,
    /// in Unix seconds.
    pub(crate) fn is_crash_loop(&self, now: u64) -> bool {
        self.restart_count >= RESTARTS
            && (self.is_backing_off() || self.crashed_after(now).is_some())
    }

    /// Returns how long the last run has lasted, if it has crashed, and the current one has not outlived it.
    pub(crate) fn crashed_after(&self, now: u64) -> Option<Duration> {
        let last = self.last_exit().filter(|one| one.has_crashed())?;
        let lasted = last.lasted()?;
        let age = self
            .state
            .running
            .as_ref()
            .map_or(Some(0), |one| one.age(now))?;
        (lasted <= SHORT_RUN && age <= 2 * lasted + SLACK).then(|| Duration::from_secs(lasted + 1))
    }

    /// Returns for how long the container has been running.
    pub(crate) fn age(&self, now: u64) -> Option<Duration> {
        self.state
            .running
            .as_ref()?
            .age(now)
            .map(Duration::from_secs)
    }

    pub(crate) fn has_succeeded(&self) -> bool {
        self.state
            .terminated
            .as_ref()
            .is_some_and(|one| one.exit_code == 0)
    }

    pub(crate) fn last_status(&self) -> Option<i64> {
        self.last_exit().map(|one| one.exit_code)
    }

    /// Returns whether the last run was short and has ended with 0, and the current one has not outlived it.
    pub(crate) fn recycles(&self, now: u64) -> bool {
        let age = self.age(now).unwrap_or_default().as_secs();
        let last = self.last_exit().filter(|one| one.exit_code == 0);
        last.and_then(Details::lasted)
            .is_some_and(|lasted| lasted <= 2 * SHORT_RUN && age <= 2 * lasted + SLACK)
    }

    /// Returns why the container does not run.
    pub(crate) fn problem(&self) -> Option<String> {
        let reason = &self
            .state
            .waiting
            .as_ref()
            .or(self.state.terminated.as_ref())?
            .reason;
        Some(match self.last_exit().filter(|one| one.has_crashed()) {
            Some(last) => format!("{reason} (exit status {})", last.exit_code),
            None => reason.clone(),
        })
    }

    fn last_exit(&self) -> Option<&Details> {
        self.state
            .terminated
            .as_ref()
            .or(self.last_state.terminated.as_ref())
    }
}

impl Details {
    /// Returns the seconds since the start.
    fn age(&self, now: u64) -> Option<u64> {
        Some(now.saturating_sub(seconds(self.started_at.as_ref()?)?))
    }

    fn lasted(&self) -> Option<u64> {
        Some(
            seconds(self.finished_at.as_ref()?)?
                .saturating_sub(seconds(self.started_at.as_ref()?)?),
        )
    }

    /// A container that ends with its engine or host has one of the listed statuses.
    fn has_crashed(&self) -> bool {
        self.reason == "OOMKilled" || !matches!(self.exit_code, 0 | 137 | 143 | 255)
    }
}

fn seconds(timestamp: &str) -> Option<u64> {
    Some(
        timestamp
            .parse::<DateTime>()
            .ok()?
            .unix_duration()
            .as_secs(),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_running_container_is_in_a_loop_only_soon_after_repeated_crashes() {
        let started = "2026-01-01T10:01:00Z";
        for (restarts, reason, status, uptime, is_loop) in [
            (3, "Error", 1, 5, true),
            (3, "OOMKilled", 137, 5, true),
            (2, "Error", 1, 5, false),
            (9, "Error", 1, 600, false),
            (9, "Unknown", 255, 5, false),
        ] {
            let last = json!({
                "reason": reason, "exitCode": status,
                "startedAt": "2026-01-01T10:00:00Z", "finishedAt": "2026-01-01T10:00:20Z",
            });
            let container = json!({
                "restartCount": restarts,
                "state": { "running": { "startedAt": started } }, "lastState": { "terminated": last },
            });

            let container: ContainerStatus = serde_json::from_value(container).unwrap();

            assert_eq!(
                container.is_crash_loop(seconds(started).unwrap() + uptime),
                is_loop,
                "{container:?}"
            );
        }
    }
}
