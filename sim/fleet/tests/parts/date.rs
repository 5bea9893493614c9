//! Formatting and parsing of dates.

use std::time::Duration;

use fleet::date::{format, parse};

#[test]
fn conversions_match_gnu_date() {
    let time = Duration::from_millis(1_709_597_045_120);

    for (conversions, expected) in [
        ("%Y %y %m %d %e %j", "2024 24 03 05  5 065"),
        ("%H %I %M %S %p %-d %-H", "00 12 04 05 AM 5 0"),
        ("%u %w %a %A %b %h %B", "2 2 Tue Tuesday Mar Mar March"),
        ("%F %T %R %D", "2024-03-05 00:04:05 00:04 03/05/24"),
        ("%c", "Tue Mar  5 00:04:05 2024"),
        ("%s %N %3N", "1709597045 120000000 120"),
        ("%z %:z %Z %%%n%t", "+0000 +00:00 UTC %\n\t"),
    ] {
        assert_eq!(format(conversions, time).as_deref(), Some(expected));
    }
    assert_eq!(format("%V", time), None);
}

#[test]
fn parses_only_days_that_exist() {
    let seconds = |text| parse(text, Duration::ZERO).map(|time| time.as_secs());

    assert_eq!(seconds("2024-02-29"), Some(1_709_164_800));
    assert_eq!(seconds("2024-3-5 00:04:05"), Some(1_709_597_045));
    assert_eq!(seconds("2023-02-29"), None);
}
