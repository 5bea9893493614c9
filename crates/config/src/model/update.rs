//! `spec.update`: rolling update settings.

use std::time::Duration;

use jiff::SignedDuration;

use crate::decoding::decode::Value;
use crate::schema;

/// Settings for updating hosts that run workloads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update {
    /// Maximum number of workers that may be unavailable at the same time.
    pub max_unavailable: Option<Share>,
    /// Number of worker failures to tolerate before the run stops.
    pub max_failures: u32,
    pub drain: Drain,
    /// Timeout for draining a worker.
    pub drain_timeout: Duration,
    pub drain_policy: DrainPolicy,
    /// The names of the workloads that never hold up a run.
    pub ignore_workloads: Vec<String>,
    pub mcr: Engines,
}

impl Default for Update {
    fn default() -> Self {
        Self {
            max_unavailable: None,
            max_failures: 0,
            drain: Drain::Always,
            drain_timeout: Duration::from_secs(600),
            drain_policy: DrainPolicy::Stop,
            ignore_workloads: Vec::new(),
            mcr: Engines::Channel,
        }
    }
}

/// An absolute or relative number of workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Share {
    Hosts(u32),
    Percent(u8),
}

/// Selects the changes for which `apply` drains a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Drain {
    /// Drain for upgrades, but not for a restart with new settings.
    Upgrades,
    /// Also drain for a restart with new settings.
    Always,
}

/// The action to take if draining a worker times out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainPolicy {
    /// Return the worker to service and stop the run.
    Stop,
    /// Skip the update of this worker, return it to service and continue with the others.
    Skip,
    /// Stop the remaining workloads on the worker.
    Force,
}

/// Selects the engines to upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engines {
    /// Upgrade engines that are older than every version in the channel.
    Channel,
    /// Upgrade engines that are older than the latest version in the channel.
    Newest,
}

/// The valid values of `drain`.
pub(crate) const DRAINS: [(&str, Drain); 2] =
    [("upgrades", Drain::Upgrades), ("always", Drain::Always)];

/// The valid values of `drainPolicy`.
pub(crate) const POLICIES: [(&str, DrainPolicy); 3] = [
    ("stop", DrainPolicy::Stop),
    ("skip", DrainPolicy::Skip),
    ("force", DrainPolicy::Force),
];

/// The valid values of `mcr`.
pub(crate) const ENGINES: [(&str, Engines); 2] =
    [("channel", Engines::Channel), ("newest", Engines::Newest)];

/// Decodes `spec.update`.
pub(crate) fn decode(value: &Value<'_>) -> Option<Update> {
    let mut fields = value.fields(&schema::UPDATE)?;
    let otherwise = Update::default();
    let max_unavailable = fields.take("maxUnavailable");
    let max_unavailable = max_unavailable
        .and_then(|value| value.parsed("a number or a percentage, 1 or more", share));
    let max_failures = fields.take("maxFailures");
    let max_failures = max_failures.and_then(|value| value.number(0, u32::MAX));
    let drain = fields.take("drain");
    let drain = drain.and_then(|value| value.one_of("a drain mode", &DRAINS));
    let drain_timeout = fields.take("drainTimeout");
    let drain_timeout = drain_timeout
        .and_then(|value| value.parsed("a nonzero duration such as `10m`", nonzero_duration));
    let drain_policy = fields.take("drainPolicy");
    let drain_policy = drain_policy.and_then(|value| value.one_of("a policy", &POLICIES));
    let ignore_workloads = fields.take("ignoreWorkloads").map(|value| value.texts());
    let mcr = fields.take("mcr");
    let mcr = mcr.and_then(|value| value.one_of("an engine upgrade mode", &ENGINES));
    fields.finish();
    Some(Update {
        max_unavailable,
        max_failures: max_failures.unwrap_or(otherwise.max_failures),
        drain: drain.unwrap_or(otherwise.drain),
        drain_timeout: drain_timeout.unwrap_or(otherwise.drain_timeout),
        drain_policy: drain_policy.unwrap_or(otherwise.drain_policy),
        ignore_workloads: ignore_workloads.unwrap_or_default(),
        mcr: mcr.unwrap_or(otherwise.mcr),
    })
}

/// Parses `5` or `10%`. Zero is rejected, because no worker could be updated.
fn share(text: &str) -> Option<Share> {
    match text.strip_suffix('%') {
        Some(percent) => {
            let percent = percent.parse().ok();
            percent
                .filter(|number| (1..=100).contains(number))
                .map(Share::Percent)
        }
        None => text
            .parse()
            .ok()
            .filter(|number| *number > 0)
            .map(Share::Hosts),
    }
}

/// Parses a non-zero duration.
fn nonzero_duration(text: &str) -> Option<Duration> {
    duration(text).filter(|time| !time.is_zero())
}

/// Parses a duration such as `90s`, `30m` or `1h30m0s`, in whole seconds. A number without a unit is in seconds.
pub fn duration(text: &str) -> Option<Duration> {
    let time = match text.parse() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => text.parse::<SignedDuration>().ok()?.try_into().ok()?,
    };
    (time <= MAX_DURATION && time.subsec_nanos() == 0).then_some(time)
}

/// Keeps deadlines within the range of the clock.
const MAX_DURATION: Duration = Duration::from_hours(365 * 24);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_a_share_as_a_count_or_percentage() {
        assert_eq!(share("5"), Some(Share::Hosts(5)));
        assert_eq!(share("10%"), Some(Share::Percent(10)));
        for text in ["", "0", "0%", "101%", "-1", "1.5", "%", "five"] {
            assert_eq!(share(text), None, "{text}");
        }
    }

    #[test]
    fn parses_durations() {
        for (text, seconds) in [("90", 90), ("2h", 7200), ("1h30m5s", 5405), ("0", 0)] {
            assert_eq!(duration(text), Some(Duration::from_secs(seconds)), "{text}");
        }
        for text in [
            "",
            "5d",
            "-5m",
            "500ms",
            "m",
            "1h30",
            "99999999999999999999s",
            "9223372036854775807",
        ] {
            assert_eq!(duration(text), None, "{text}");
        }
    }
}
