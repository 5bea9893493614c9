//! Formatting and parsing of dates (in UTC) and intervals.

use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::fmt::strtime;
use jiff::tz::TimeZone;

/// The conversions that jiff formats like GNU `date`.
const CONVERSIONS: &str = "%ntsYymdeHIMSpjuwaAbhBFTRDzZ";

/// Formats a time like `strftime`. Returns `None` if a conversion is not simulated.
pub fn format(format: &str, time: Duration) -> Option<String> {
    let instant = Timestamp::UNIX_EPOCH.checked_add(time).ok()?;
    let utc = instant.to_zoned_datetime(TimeZone::UTC);
    let convert = |directive: &str| strtime::format(directive, &utc).ok();
    let mut text = String::new();
    let mut rest = format.chars();
    while let Some(one) = rest.next() {
        if one != '%' {
            text.push(one);
            continue;
        }
        let mut letter = rest.next().unwrap_or('%');
        let is_unpadded = letter == '-';
        let mut width = String::new();
        if is_unpadded {
            letter = rest.next()?;
        }
        while letter.is_ascii_digit() || letter == ':' {
            width.push(letter);
            letter = rest.next()?;
        }
        text.push_str(&match letter {
            'N' => {
                let nanos = format!("{:09}", time.subsec_nanos());
                let digits: usize = width.parse().unwrap_or(9);
                nanos[..digits.clamp(1, 9)].to_owned()
            }
            'c' => convert("%a %b %e %T %Y")?,
            'z' if width == ":" => convert("%:z")?,
            _ if !CONVERSIONS.contains(letter) => return None,
            _ if is_unpadded => convert(&format!("%-{letter}"))?,
            _ => convert(&format!("%{letter}"))?,
        });
    }
    Some(text)
}

/// Parses a time: `@seconds`, `now`, ISO 8601, or a relative time such as `2 hours ago`.
pub fn parse(text: &str, now: Duration) -> Option<Duration> {
    let text = text.trim();
    if let Some(seconds) = text.strip_prefix('@') {
        return seconds
            .parse()
            .ok()
            .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    }
    if text.is_empty() || text == "now" {
        return Some(now);
    }
    if let Some(time) = relative(text, now) {
        return Some(time);
    }
    // A date with an offset: `2024-01-01 +1 day`.
    if let Some((date, way)) = text.split_once(" +").or_else(|| text.split_once(" -"))
        && let Some(date) = parse(date, now)
    {
        let sign = text.as_bytes().get(text.len() - way.len() - 1).copied()?;
        return relative(&format!("{}{way}", sign as char), date);
    }
    let text = text
        .strip_suffix("UTC")
        .unwrap_or(text)
        .trim_end()
        .trim_end_matches('Z');
    let text = text.strip_suffix("+00:00").unwrap_or(text);
    let (date, clock) = text.split_once(['T', ' ']).unwrap_or((text, "0:0:0"));
    let midnight = Date::strptime("%Y-%m-%d", date).ok()?;
    let midnight = midnight.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp();
    let parts: Vec<&str> = clock.trim().split(':').collect();
    let (hour, minute): (i64, i64) = (parts.first()?.parse().ok()?, parts.get(1)?.parse().ok()?);
    let second: f64 = parts.get(2).map_or(Some(0.0), |part| part.parse().ok())?;
    let whole = midnight.as_second() + hour * 3600 + minute * 60;
    Duration::try_from_secs_f64(whole as f64 + second).ok()
}

fn relative(text: &str, now: Duration) -> Option<Duration> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let (number, unit, is_ago) = match words[..] {
        [number, unit, "ago"] => (number, unit, true),
        [number, unit] => (number, unit, false),
        ["yesterday"] => ("1", "day", true),
        ["tomorrow"] => ("1", "day", false),
        _ => return None,
    };
    let (is_back, digits) = match number.strip_prefix('-') {
        Some(digits) => (!is_ago, digits),
        None => (is_ago, number.trim_start_matches('+')),
    };
    let factor = match unit.trim_end_matches('s') {
        "second" | "sec" => 1,
        "minute" | "min" => 60,
        "hour" => 3600,
        "day" => 86_400,
        "week" => 604_800,
        _ => return None,
    };
    let by = Duration::from_secs(digits.parse::<u64>().ok()?.checked_mul(factor)?);
    if is_back {
        now.checked_sub(by)
    } else {
        now.checked_add(by)
    }
}

/// Parses an interval such as `5`, `0.5`, `2m` or `1h`. `infinity` yields `Duration::MAX`.
pub fn parse_interval(text: &str) -> Option<Duration> {
    if matches!(text, "infinity" | "inf") {
        return Some(Duration::MAX);
    }
    let (number, factor) = match text.char_indices().last()? {
        (at, 's') => (&text[..at], 1.0),
        (at, 'm') => (&text[..at], 60.0),
        (at, 'h') => (&text[..at], 3600.0),
        (at, 'd') => (&text[..at], 86_400.0),
        _ => (text, 1.0),
    };
    let seconds: f64 = number.parse().ok()?;
    Duration::try_from_secs_f64(seconds * factor).ok()
}
