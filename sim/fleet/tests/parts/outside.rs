//! Channels of the package repositories of Mirantis.

use fleet::outside::{is_offered, versions_of};

#[test]
fn channels_resolve_to_versions() {
    let rows = [
        ("stable-25.0", "25.0.14"),
        ("stable-25.0.9", "25.0.9"),
        ("stable-20.10", "20.10.24"),
        ("stable-77.1", "77.1"),
        ("stable", "25.0.14"),
        ("test-23.0", "23.0.17"),
        ("stable-29.2.1/fips", "29.2.1"),
    ];

    for (channel, version) in rows {
        assert_eq!(versions_of(channel).0, version, "{channel}");
    }
}

#[test]
fn new_systems_lack_old_channels_and_minor_versions_have_gaps() {
    let rows = [
        ("stable-25.0", "jammy", true),
        ("stable-25.0", "resolute", false),
        ("stable-29.8.0", "resolute", true),
        ("stable-25.0", "el10", false),
        ("stable-29.2", "el10", true),
        ("stable-29.1", "el9", false),
        ("stable-29.2.1/fips", "el9", true),
    ];

    for (channel, system, expected) in rows {
        assert_eq!(is_offered(channel, system), expected, "{channel} {system}");
    }
}
