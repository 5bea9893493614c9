//! The health checks of containers, and their results.

use std::time::Duration;

use super::value::Value;

/// How many results an engine keeps for each container.
const KEPT: usize = 5;

/// The health check of an image, a service or a container. Settings that are missing are inherited.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct HealthCheck {
    /// What is checked.
    pub test: Option<Test>,
    /// The time before each probe.
    pub interval: Option<Duration>,
    /// How long failures do not count, unless a probe has passed.
    pub start_period: Option<Duration>,
    /// How many consecutive failures make a container unhealthy.
    pub retries: Option<u64>,
}

/// The test of a health check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Test {
    /// Turns off the check of the image.
    Disabled,
    /// A command for the shell of the container.
    Shell(String),
}

/// The results of the probes of a container.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Health {
    /// Whether a probe has passed since the container was started.
    pub(crate) has_passed: bool,
    pub(crate) is_unhealthy: bool,
    pub(crate) failing_streak: u64,
    /// The time and the exit status of the latest probes.
    pub(crate) log: Vec<(Duration, u8)>,
}

impl HealthCheck {
    /// Fills the missing settings with those of an image.
    pub(crate) fn or(self, image: &Self) -> Self {
        Self {
            test: self.test.or_else(|| image.test.clone()),
            interval: self.interval.or(image.interval),
            start_period: self.start_period.or(image.start_period),
            retries: self.retries.or(image.retries),
        }
    }

    /// Returns the command, unless there is nothing to check.
    pub(crate) fn command(&self) -> Option<&str> {
        match self.test.as_ref()? {
            Test::Disabled => None,
            Test::Shell(command) => Some(command),
        }
    }

    /// Returns whether the probes need a process. Those of `true` do not, so that a fleet whose
    /// workloads merely start slowly can be idle.
    pub(crate) fn can_fail(&self) -> bool {
        self.command().is_some_and(|command| command != "true")
    }

    /// Returns the value of `Healthcheck` in the documents of the engine.
    pub(crate) fn document(&self) -> Value {
        if *self == Self::default() {
            return Value::Null;
        }
        let test = self.test.as_ref().map(|test| match test {
            Test::Disabled => vec!["NONE"],
            Test::Shell(command) => vec!["CMD-SHELL", command],
        });
        let nanoseconds = |time: Duration| i64::try_from(time.as_nanos()).unwrap_or(i64::MAX);
        let members = [
            ("Test", Value::from(test)),
            ("Interval", self.interval.map(nanoseconds).into()),
            ("StartPeriod", self.start_period.map(nanoseconds).into()),
            ("Retries", self.retries.into()),
        ];
        let set = members.into_iter().filter(|(_, value)| value.is_true());
        Value::Map(set.map(|(key, value)| (key.to_owned(), value)).collect())
    }
}

impl Health {
    /// Adds the exit status of a probe in a container that runs since `started`.
    pub(crate) fn add(
        &mut self,
        check: &HealthCheck,
        status: u8,
        started: Duration,
        now: Duration,
    ) {
        if self.log.len() == KEPT {
            self.log.remove(0);
        }
        self.log.push((now, status));
        if status == 0 {
            self.has_passed = true;
            self.failing_streak = 0;
        } else if self.has_passed || now >= started + check.start_period.unwrap_or_default() {
            self.failing_streak += 1;
        }
        self.is_unhealthy = self.failing_streak >= check.retries.unwrap_or(3);
    }

    /// Returns the status. A container that has ended is `unhealthy`, whatever has ended it.
    pub(crate) fn status(&self, is_running: bool) -> &'static str {
        if self.is_unhealthy || !is_running {
            "unhealthy"
        } else if self.has_passed {
            "healthy"
        } else {
            "starting"
        }
    }
}
