//! rpm version comparison.

use std::cmp::Ordering;

use fleet::packages::rpm::version::{compare, compare_part};

#[test]
fn orders_as_rpm_does() {
    // Each result comes from rpm 4.18: `rpm --eval '%{lua:print(rpm.vercmp("…", "…"))}'`.
    let rows = [
        ("1.0", "1.0", Ordering::Equal),
        ("1.0", "1", Ordering::Greater),
        ("2.0.1a", "2.0.1", Ordering::Greater),
        ("5.5p1", "5.5p10", Ordering::Less),
        ("10xyz", "10.1xyz", Ordering::Less),
        ("xyz10", "xyz10.1", Ordering::Less),
        ("1.0010", "1.9", Ordering::Greater),
        ("1.05", "1.5", Ordering::Equal),
        ("2_0", "2.0", Ordering::Equal),
        ("1.0~rc1", "1.0", Ordering::Less),
        ("1.0~rc1~git", "1.0~rc1", Ordering::Less),
        ("1.0^", "1.0", Ordering::Greater),
        ("1.0^git1", "1.0.1", Ordering::Less),
        ("1.0^git1~pre", "1.0^git1", Ordering::Less),
        ("1.0~rc1^git1", "1.0~rc1", Ordering::Greater),
        ("8.7p1", "8.8", Ordering::Less),
        ("20240101", "1.99999999999999999999", Ordering::Greater),
        ("a", "1", Ordering::Less),
        ("1.1.α", "1.1.β", Ordering::Equal),
    ];

    for (one, other, expected) in rows {
        assert_eq!(compare_part(one, other), expected, "{one} and {other}");
        assert_eq!(
            compare_part(other, one),
            expected.reverse(),
            "{other} and {one}"
        );
    }
}

#[test]
fn epoch_takes_precedence_and_a_missing_release_matches_any() {
    let rows = [
        ("1:0.9-1", "2.0-1", Ordering::Greater),
        ("3:20.10.24-1.el9", "3:26.1.5-1.el9", Ordering::Less),
        ("0:1.0-1", "1.0-1", Ordering::Equal),
        ("1.0", "1.0-7", Ordering::Equal),
        ("1.0-2.el9", "1.0-10.el9", Ordering::Less),
    ];

    for (one, other, expected) in rows {
        assert_eq!(compare(one, other), expected, "{one} and {other}");
    }
}
