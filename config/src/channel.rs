//! What the name of a channel says about its engines: `stable-25.0` has the newest 25.0, `stable-25.0.14`
//! that patch release, `stable` the newest of all, `stable-25.0.14/fips` those that are approved for FIPS.

use std::cmp::Ordering;

/// Compares the version of an engine with the version in the name of a channel.
pub(crate) fn compare(channel: &str, engine: &str) -> Option<Ordering> {
    let wanted: Vec<u64> = numbers(version_in(channel)?).collect();
    let engine: Vec<u64> = numbers(engine).take(wanted.len()).collect();
    let are_versions = !wanted.is_empty() && engine.len() == wanted.len();
    are_versions.then(|| engine.cmp(&wanted))
}

/// Returns whether the name of a channel is that of engines which are approved for FIPS.
pub fn is_fips(channel: &str) -> bool {
    channel.ends_with("/fips")
}

/// Returns the version in the name of a channel (`25.0` of `stable-25.0/fips`).
pub(crate) fn version_in(channel: &str) -> Option<&str> {
    let name = channel.split('/').next()?;
    name.split_once('-').map(|(_, version)| version)
}

/// Returns the numbers at the start of a version: those of `20.10.24+dfsg1` are 20, 10, 24.
fn numbers(version: &str) -> impl Iterator<Item = u64> {
    let end = version.find(|letter: char| !letter.is_ascii_digit() && letter != '.');
    let plain = &version[..end.unwrap_or(version.len())];
    plain.split('.').map_while(|number| number.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channel_is_as_exact_as_its_name() {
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
