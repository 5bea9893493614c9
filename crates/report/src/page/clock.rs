//! Formats the moments of a run as clock times, which readers can match with alerts and logs.

use jiff::Timestamp;

use crate::elapsed::Elapsed;
use crate::fold::time_of;

/// The start of a run, if its events have one.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clock(pub(super) Option<Timestamp>);

impl Clock {
    /// Returns the time of day, or else the time since the start.
    pub(super) fn at(self, at_ms: u64) -> String {
        time_of(self.0, at_ms).map_or_else(
            || Elapsed(at_ms).to_string(),
            |time| time.strftime("%H:%M:%S UTC").to_string(),
        )
    }
}
