//! Debian version comparison.

use std::cmp::Ordering;

use fleet::packages::version::compare;

#[test]
fn orders_as_dpkg_does() {
    let rows = [
        ("1.0", "1.0", Ordering::Equal),
        ("1.0~rc1", "1.0", Ordering::Less),
        ("1:0.9", "1.0", Ordering::Greater),
        (
            "5:20.10.24-1~ubuntu-jammy",
            "5:26.1.5-1~ubuntu-jammy",
            Ordering::Less,
        ),
        ("1.9", "1.10", Ordering::Less),
        ("1.0-1", "1.0-1+b1", Ordering::Less),
        ("1.0a", "1.0+", Ordering::Less),
        ("7.88.1-10+deb12u9", "7.88.1-10+deb12u15", Ordering::Less),
    ];

    for (one, other, expected) in rows {
        assert_eq!(compare(one, other), expected, "{one} and {other}");
        assert_eq!(compare(other, one), expected.reverse(), "{other} and {one}");
    }
}
