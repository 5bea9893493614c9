//! Parses MCR channel names.
//!
//! `stable-25.0` provides the latest 25.0 release, `stable-25.0.14` provides exactly 25.0.14, and
//! `stable` provides the latest release. A `/fips` suffix selects the FIPS-approved builds.

use std::cmp::Ordering;

use crate::releases::version::Version;

/// Compares an engine version with the version in a channel name.
pub fn compare(channel: &str, engine: &str) -> Option<Ordering> {
    let wanted: Vec<u64> = numbers(version_in(channel)?).collect();
    let engine: Vec<u64> = numbers(engine).take(wanted.len()).collect();
    let are_versions = !wanted.is_empty() && engine.len() == wanted.len();
    are_versions.then(|| engine.cmp(&wanted))
}

/// Returns whether the channel provides FIPS-approved engines.
pub fn is_fips(channel: &str) -> bool {
    channel.ends_with("/fips")
}

/// Returns the version in a channel name (`25.0` for `stable-25.0/fips`).
pub fn version_in(channel: &str) -> Option<&str> {
    let name = channel.split('/').next()?;
    name.split_once('-').map(|(_, version)| version)
}

/// Returns the major version in a channel name such as `stable-25.0`, if any.
pub(crate) fn major(channel: &str) -> Option<u64> {
    let (_, version) = channel.split_once('-')?;
    let digits = version.split(|c: char| !c.is_ascii_digit()).next()?;
    digits.parse().ok()
}

/// Returns the highest engine version that a channel can provide, or `None` if its name has no
/// version. Omitted components are set to the maximum.
pub(crate) fn engine_of(channel: &str) -> Option<Version> {
    const NEWEST: u64 = u64::MAX;
    major(channel)?;
    let version = version_in(channel)?;
    let missing = 2_usize.saturating_sub(version.matches('.').count());
    let newest = format!(".{NEWEST}").repeat(missing);
    Version::parse(&format!("{version}{newest}")).ok()
}

/// Returns the leading numeric components of a version: 20, 10 and 24 for `20.10.24+dfsg1`.
fn numbers(version: &str) -> impl Iterator<Item = u64> {
    let end = version.find(|letter: char| !letter.is_ascii_digit() && letter != '.');
    let plain = &version[..end.unwrap_or(version.len())];
    plain.split('.').map_while(|number| number.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_major_version_from_the_channel() {
        for (channel, version) in [
            ("stable-25.0", Some(25)),
            ("stable-29.2.1/fips", Some(29)),
            ("test-20.10", Some(20)),
            ("stable", None),
            ("stable/fips", None),
        ] {
            assert_eq!(major(channel), version, "{channel}");
        }
    }

    #[test]
    fn derives_the_highest_engine_version_from_the_channel() {
        for (channel, version) in [
            ("stable-25.0.10", Some("25.0.10")),
            ("stable-25.0", Some("25.0.18446744073709551615")),
            (
                "test-29",
                Some("29.18446744073709551615.18446744073709551615"),
            ),
            ("stable-29.2.1/fips", Some("29.2.1")),
            ("stable", None),
            ("my-mirror", None),
        ] {
            let version = version.map(|text| Version::parse(text).unwrap());
            assert_eq!(engine_of(channel), version, "{channel}");
        }
    }

    #[test]
    fn compares_only_the_components_in_the_channel_name() {
        for (channel, engine, order) in [
            ("stable-25.0", "25.0.8", Ordering::Equal),
            ("stable-25.0", "20.10.24+dfsg1", Ordering::Less),
            ("stable-25.0.14", "25.0.8", Ordering::Less),
            ("stable-25.0.14/fips", "25.0.14", Ordering::Equal),
            ("stable-25", "25.0.8", Ordering::Equal),
            ("stable-20.10", "25.0.8", Ordering::Greater),
        ] {
            assert_eq!(compare(channel, engine), Some(order), "{channel} {engine}");
        }
        for (channel, engine) in [
            ("stable", "25.0.8"),
            ("my-mirror", "25.0.8"),
            ("stable-25.0", "dev"),
        ] {
            assert_eq!(compare(channel, engine), None, "{channel} {engine}");
        }
    }
}
