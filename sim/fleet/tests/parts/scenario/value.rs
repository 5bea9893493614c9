//! Durations in a scenario.

use std::time::Duration;

use fleet::scenario::Time;

#[test]
fn durations_round_trip_through_strings() {
    for milliseconds in [0, 1, 999, 1000, 59_000, 60_000, 61_000, 61_001, 7_200_000] {
        let time = Time(Duration::from_millis(milliseconds));

        assert_eq!(Time::try_from(time.to_string()), Ok(time));
    }
}
