//! Interprets how the tasks of one slot of a service have ended.

use std::time::Duration;

use crate::tool::messages::{CONTAINER_NOT_STARTED, LACKS_SERVER, NO_SUCH_CONTAINER};
use crate::workloads::model::{Exit, Pattern};

/// How many crashes in a row make a loop. By default, the swarm keeps five tasks of each slot.
pub(crate) const CRASHES: usize = 3;

/// How long ago the first of these crashes may have been.
const RECENT: Duration = Duration::from_mins(15);

/// A task that fails within this time of its predecessor may never have been ready.
const SHORT_LIFE: Duration = Duration::from_mins(5);

/// The statuses of a container that has ended with its engine or host: SIGKILL, SIGTERM, power loss.
const KILLED: [&str; 3] = ["exit (137)", "exit (143)", "exit (255)"];

/// The ended tasks of a slot, newest first.
#[derive(Debug, Default)]
pub(crate) struct History(pub(super) Vec<EndedTask>);

#[derive(Debug)]
pub(crate) struct EndedTask {
    pub(crate) id: String,
    pub(crate) node: String,
    pub(crate) state: String,
    /// `None` after an hour or more.
    pub(crate) age: Option<Duration>,
    pub(crate) error: String,
}

impl History {
    pub(crate) fn pattern(&self) -> Pattern {
        let Some((newest, age)) = self.0.first().and_then(|task| Some((task, task.age?))) else {
            return Pattern::Quiet;
        };
        let start = self.0.get(1).and_then(|previous| previous.age);
        if self.is_crash_loop() {
            Pattern::CrashLoop
        } else if self.periodic_since().is_some() {
            Pattern::Completes(age)
        } else if !newest.has_crashed() || age > RECENT {
            Pattern::Quiet
        } else if start.is_some_and(|start| start <= RECENT && age <= start.saturating_sub(age) * 2)
        {
            Pattern::EarlyCrash
        } else {
            Pattern::Crash
        }
    }

    /// Returns how long ago the last lasting task has ended. `None` if the history does not reach that far.
    pub(crate) fn outage(&self) -> Option<Duration> {
        for (index, task) in self.0.iter().enumerate() {
            let end = task.age?;
            let has_lasted = match self.0.get(index + 1) {
                Some(previous) => previous
                    .age
                    .is_none_or(|start| start.saturating_sub(end) > SHORT_LIFE),
                // The swarm may have removed earlier attempts.
                None => index < CRASHES,
            };
            if has_lasted || !task.has_failed() {
                return Some(end);
            }
        }
        None
    }

    /// Returns the tasks that the swarm has not stopped, and that were not lost with their engine.
    pub(crate) fn exits(&self) -> Vec<Exit> {
        let exit = |(index, task): (usize, &EndedTask)| Exit {
            attempt: task.id.clone(),
            node: task.node.clone(),
            error: task.has_failed().then(|| task.error.clone()),
            lifetime: if index == 0 { self.lifetime() } else { None },
            is_old: task.age.is_none(),
            is_rejected: task.is_rejected_by_host(),
        };
        let has_exited =
            |task: &EndedTask| task.has_completed() || task.has_failed() && !task.was_lost();
        let all = self.0.iter().enumerate();
        all.filter(|(_, task)| has_exited(task)).map(exit).collect()
    }

    /// Returns whether the slot has crashed repeatedly, and has not outlived that pattern since.
    fn is_crash_loop(&self) -> bool {
        // A drain interrupts a loop, but does not end it.
        let crashes = self
            .0
            .iter()
            .filter(|task| task.state != "Shutdown")
            .take(CRASHES);
        let ages = crashes.map_while(|task| task.age.filter(|_| task.has_crashed()));
        match <[Duration; CRASHES]>::try_from(Vec::from_iter(ages)) {
            Ok([newest, .., oldest]) => oldest <= RECENT && newest <= oldest.saturating_sub(newest),
            Err(_) => self.is_kill_loop(),
        }
    }

    /// Returns whether tasks are killed more often than restarts of engines explain, as for lack of memory.
    fn is_kill_loop(&self) -> bool {
        let kills = self.0.iter().take(CRASHES + 1);
        let ages =
            kills.map_while(|task| task.age.filter(|_| task.error.contains("non-zero exit")));
        <[Duration; CRASHES + 1]>::try_from(Vec::from_iter(ages))
            .is_ok_and(|[newest, .., oldest]| oldest <= RECENT / 5 && newest * 3 <= oldest)
    }

    /// Returns an upper bound for the lifetime of the newest task.
    fn lifetime(&self) -> Option<Duration> {
        let start = self.0.get(1)?.age?;
        // From one minute on, ages are rounded down to minutes.
        let precision = Duration::from_secs(if start.as_secs() < 60 { 1 } else { 60 });
        Some(start.saturating_sub(self.0[0].age?) + precision)
    }

    /// If the latest tasks have all exited with 0 within an hour, returns the age of the first exit.
    pub(crate) fn periodic_since(&self) -> Option<Duration> {
        // A task that a drain or a restart has interrupted says nothing about the job.
        let is_interrupted = |task: &EndedTask| task.state == "Shutdown" || task.was_killed();
        let ended = Vec::from_iter(self.0.iter().filter(|task| !is_interrupted(task)));
        // A new service has had no time for more than two.
        let latest = ended.get(..CRASHES).or(ended.get(..2))?;
        latest
            .iter()
            .all(|task| task.has_completed())
            .then_some(latest.last()?.age?)
    }

    /// Returns whether two tasks in a row have exited with 0.
    pub(crate) fn completes_repeatedly(&self) -> bool {
        self.0
            .windows(2)
            .any(|pair| pair.iter().all(EndedTask::has_completed))
    }

    /// Returns why the newest task has failed, unless it was killed.
    pub(crate) fn error(&self) -> Option<&String> {
        let newest = self.0.first().filter(|task| !task.was_killed());
        newest
            .map(|task| &task.error)
            .filter(|error| !error.is_empty())
    }
}

impl EndedTask {
    pub(crate) fn has_completed(&self) -> bool {
        self.state == "Complete"
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.state.as_str(), "Failed" | "Rejected")
    }

    fn is_rejected_by_host(&self) -> bool {
        // Registries and log collectors are often services themselves.
        let lacks_server = LACKS_SERVER.iter().any(|text| self.error.contains(text));
        !lacks_server && (self.state == "Rejected" || self.error.starts_with(CONTAINER_NOT_STARTED))
    }

    fn has_crashed(&self) -> bool {
        self.error.contains("non-zero exit") && !self.was_killed()
    }

    fn was_killed(&self) -> bool {
        self.was_lost() || KILLED.iter().any(|status| self.error.ends_with(status))
    }

    fn was_lost(&self) -> bool {
        // Docker 20.10 can remove the container of a task while it stops.
        self.error.starts_with(NO_SUCH_CONTAINER)
    }
}

/// Parses an age below one hour, as `docker` prints it, in lower case.
pub(crate) fn parse_age(words: &[&str]) -> Option<Duration> {
    let seconds: u32 = match words {
        ["less", "than", "a", "second", ..] => 0,
        [count, "second" | "seconds", ..] => count.parse().ok()?,
        ["about", "a", "minute", ..] => 60,
        [count, "minutes", ..] => count.parse::<u32>().ok()?.checked_mul(60)?,
        _ => return None,
    };
    Some(Duration::from_secs(seconds.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_that_was_lost_in_a_restart_of_its_engine_has_no_error_of_its_own() {
        let task = EndedTask {
            id: String::new(),
            node: String::new(),
            state: "Failed".to_owned(),
            age: None,
            error: "No such container: web.1.f9t8z9xmsorzs9zfl8hi3qrmd".to_owned(),
        };

        assert_eq!(History(vec![task]).error(), None);
    }

    #[test]
    fn an_interruption_does_not_end_the_pattern_of_a_periodic_job() {
        for (state, error, is_periodic) in [
            ("Shutdown", "", true),
            ("Failed", "task: non-zero exit (137)", true),
            ("Failed", "No such container: tidy.1.f9t8z9xm", true),
            ("Failed", "task: non-zero exit (1)", false),
        ] {
            let task = |(state, error): (&str, &str)| EndedTask {
                id: String::new(),
                node: String::new(),
                state: state.to_owned(),
                age: Some(Duration::from_secs(30)),
                error: error.to_owned(),
            };

            let history = History(
                [(state, error), ("Complete", ""), ("Complete", "")]
                    .map(task)
                    .into(),
            );

            assert_eq!(
                history.periodic_since().is_some(),
                is_periodic,
                "{state}: {error}"
            );
        }
    }

    #[test]
    fn a_missing_image_or_log_collector_may_be_the_outage_of_another_service() {
        for (state, error, is_rejected) in [
            ("Rejected", "No such image: registry:5000/app:1", false),
            (
                "Rejected",
                r#"failed to resolve reference "r:5000/app:1": failed to do request"#,
                false,
            ),
            (
                "Rejected",
                r#"Get "http://r:5000/v2/": dial tcp 10.0.0.2:5000: connect: connection refused"#,
                false,
            ),
            (
                "Rejected",
                "received unexpected HTTP status: 502 Bad Gateway",
                false,
            ),
            (
                "Rejected",
                "bind source path does not exist: /srv/api/v2/data",
                true,
            ),
            (
                "Failed",
                "starting container failed: failed to initialize logging driver: refused",
                false,
            ),
            ("Rejected", "invalid mount config for type \"bind\"", true),
            (
                "Failed",
                "starting container failed: OCI runtime create failed",
                true,
            ),
        ] {
            let task = EndedTask {
                id: String::new(),
                node: String::new(),
                state: state.to_owned(),
                age: None,
                error: error.to_owned(),
            };

            assert_eq!(
                History(vec![task]).exits()[0].is_rejected,
                is_rejected,
                "{error}"
            );
        }
    }

    #[test]
    fn only_recent_and_continuing_crashes_are_a_loop() {
        for (status, ages, is_loop) in [
            (1, "less than a second,9 seconds,17 seconds", true),
            (1, "about a minute,2 minutes,3 minutes", true),
            (1, "1 second,9 seconds", false),
            (1, "8 minutes,8 minutes,9 minutes", false),
            (1, "1 second,9 minutes,2 hours", false),
            (137, "1 second,9 seconds,17 seconds", false),
            (137, "1 second,9 seconds,17 seconds,25 seconds", true),
            (137, "1 second,2 minutes,4 minutes,6 minutes", false),
        ] {
            let task = |age: &str| EndedTask {
                id: String::new(),
                node: String::new(),
                state: "Failed".to_owned(),
                age: parse_age(&Vec::from_iter(age.split(' '))),
                error: format!("task: non-zero exit ({status})"),
            };

            let history = History(ages.split(',').map(task).collect());

            assert_eq!(history.is_crash_loop(), is_loop, "{status}: {ages}");
        }
    }
}
