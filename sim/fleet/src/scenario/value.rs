//! Human-readable durations, sizes and amounts.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize, Serializer};

/// A duration, such as `250ms`, `2m30s` or `1h`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Time(pub Duration);

impl TryFrom<String> for Time {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let wrong = || format!("`{text}` is no time such as `250ms`, `90s` or `2m30s`");
        let mut total = Duration::ZERO;
        let mut rest = text.trim();
        if rest.is_empty() {
            return Err(wrong());
        }
        while !rest.is_empty() {
            let end = rest.find(|one: char| !one.is_ascii_digit() && one != '.');
            let (number, after) = rest.split_at(end.ok_or_else(wrong)?);
            let number: f64 = number.parse().map_err(|_error| wrong())?;
            let end = after
                .find(|one: char| one.is_ascii_digit())
                .unwrap_or(after.len());
            let (unit, after) = after.split_at(end);
            let factor = match unit {
                "ms" => 0.001,
                "s" => 1.0,
                "m" => 60.0,
                "h" => 3600.0,
                _ => return Err(wrong()),
            };
            let seconds = number * factor;
            total += Duration::try_from_secs_f64(seconds).map_err(|_error| wrong())?;
            rest = after;
        }
        Ok(Self(total))
    }
}

/// A number of bytes, as in `10MB`, `512KiB`, `20GB`, or without a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String")]
pub struct Size(pub u64);

impl TryFrom<String> for Size {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let wrong = || format!("`{text}` is no size such as `512KiB`, `10MB` or `20GB`");
        let trimmed = text.trim();
        let end = trimmed
            .find(|one: char| !one.is_ascii_digit())
            .unwrap_or(trimmed.len());
        let (number, unit) = trimmed.split_at(end);
        let number: u64 = number.parse().map_err(|_error| wrong())?;
        let factor: u64 = match unit.trim() {
            "" | "B" => 1,
            "kB" | "KB" => 1000,
            "KiB" => 1 << 10,
            "MB" => 1_000_000,
            "MiB" => 1 << 20,
            "GB" => 1_000_000_000,
            "GiB" => 1 << 30,
            "TB" => 1_000_000_000_000,
            _ => return Err(wrong()),
        };
        number.checked_mul(factor).map(Self).ok_or_else(wrong)
    }
}

/// A count (`2`) or a percentage (`50%`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum Amount {
    /// An absolute number.
    Count(usize),
    /// A percentage.
    Percent(usize),
}

impl TryFrom<String> for Amount {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let trimmed = text.trim();
        let (number, kind): (_, fn(usize) -> Self) = match trimmed.strip_suffix('%') {
            Some(number) => (number, Self::Percent),
            None => (trimmed, Self::Count),
        };
        let number = number.parse();
        number
            .map(kind)
            .map_err(|_error| format!("`{text}` is neither a number nor a percentage"))
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, milliseconds) = (self.0.as_secs(), self.0.subsec_millis());
        match (seconds / 60, seconds % 60, milliseconds) {
            (0, 0, milliseconds) => write!(f, "{milliseconds}ms"),
            (0, seconds, 0) => write!(f, "{seconds}s"),
            (minutes, 0, 0) => write!(f, "{minutes}m"),
            (minutes, seconds, 0) => write!(f, "{minutes}m{seconds}s"),
            (minutes, seconds, milliseconds) => write!(f, "{minutes}m{seconds}s{milliseconds}ms"),
        }
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
