//! A fixed computation that shows how fast the machine is at the moment.
//!
//! Budgets of time are multiples of its duration, so changing it changes all of them.

use std::collections::BTreeMap;
use std::hint::black_box;
use std::time::Instant;

/// The unit of a time that was divided by the duration of the reference.
pub(crate) const UNIT: &str = "ref";

/// Enough repetitions to span many time slices of a busy machine.
const ROUNDS: u32 = 20;

/// Returns the duration of the reference in seconds. Like launchpad, it mostly allocates, formats and
/// compares strings.
pub(crate) fn seconds() -> f64 {
    let started = Instant::now();
    for _ in 0..ROUNDS {
        let mut map = BTreeMap::new();
        for number in 0..black_box(20_000_u32) {
            let key = format!("host-{}", number.wrapping_mul(2_654_435_761));
            map.insert(key, number.to_string());
        }
        black_box(map);
    }
    started.elapsed().as_secs_f64() / f64::from(ROUNDS)
}

/// Runs the reference before and after a measurement.
pub(crate) struct Reference(f64);

impl Reference {
    pub(crate) fn start() -> Self {
        Self(seconds())
    }

    /// Returns the mean of both durations in seconds.
    pub(crate) fn finish(self) -> f64 {
        self.0.midpoint(seconds())
    }
}
