//! Sizes and times as docker shows them.

use std::time::Duration;

use fleet::engine::names::{binary_size, date, short_size, size, span, timestamp};

#[test]
fn size_and_duration_formats_match_docker() {
    assert_eq!(size(13_256), "13.26kB");
    assert_eq!(short_size(0), "0B");
    assert_eq!(short_size(133_400_000), "133MB");
    assert_eq!(short_size(5_580_000), "5.58MB");
    assert_eq!(binary_size(25_276_063_744), "23.54GiB");
    for (seconds, wanted) in [
        (0, "Less than a second"),
        (5, "5 seconds"),
        (61, "About a minute"),
        (600, "10 minutes"),
        (3600, "About an hour"),
        (7300, "2 hours"),
        (86_400 * 3, "3 days"),
        (86_400 * 20, "2 weeks"),
    ] {
        assert_eq!(span(Duration::from_secs(seconds)), wanted);
    }
}

#[test]
fn timestamps_omit_trailing_zeros() {
    let wall = Duration::new(1_795_632_576, 29_363_900);

    assert_eq!(timestamp(wall), "2026-11-25T18:49:36.0293639Z");
    assert_eq!(date(wall), "2026-11-25 18:49:36 +0000 UTC");
}
