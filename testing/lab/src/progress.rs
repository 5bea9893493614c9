//! Progress output: one timestamped line per step.

use std::time::{Duration, Instant};

/// Prints progress messages with the elapsed time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    started: Instant,
}

impl Progress {
    /// Starts the clock.
    pub(crate) fn new() -> Self {
        Self {
            started: Instant::now(),
        }
    }

    pub(crate) fn say(self, line: impl AsRef<str>) {
        println!(
            "[{:7.1} s] {}",
            self.started.elapsed().as_secs_f64(),
            line.as_ref()
        );
    }

    /// Prints indented continuation lines, without a timestamp.
    pub(crate) fn detail(self, text: impl AsRef<str>) {
        for line in text.as_ref().lines() {
            println!("            {line}");
        }
    }
}

/// Formats a duration, for example as `1.5 s`.
pub(crate) fn seconds(duration: Duration) -> String {
    format!("{:.1} s", duration.as_secs_f64())
}
