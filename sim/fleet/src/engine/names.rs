//! Generates and formats ids, names, times and sizes as Docker does.

use std::time::Duration;

use jiff::Timestamp;
use rand::{Rng, RngExt as _};
use sha2::{Digest, Sha256};

/// Returns `bytes` random bytes as hexadecimal digits.
pub fn hex(rng: &mut impl Rng, bytes: usize) -> String {
    let bytes: Vec<u8> = (0..bytes).map(|_| rng.random()).collect();
    hex::encode(bytes)
}

/// Returns a random id for a node, task, service, config or cluster.
pub fn swarm_id(rng: &mut impl Rng) -> String {
    base36(rng, 25)
}

/// Returns random digits of base 36.
pub(crate) fn base36(rng: &mut impl Rng, length: usize) -> String {
    const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
    (0..length)
        .map(|_| char::from(DIGITS[rng.random_range(0..36)]))
        .collect()
}

/// Returns a random engine id: twelve groups of four characters.
pub(crate) fn engine_id(rng: &mut impl Rng) -> String {
    const DIGITS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    let group = |rng: &mut _| -> String {
        (0..4)
            .map(|_| char::from(DIGITS[rand::RngExt::random_range(rng, 0..32)]))
            .collect()
    };
    let groups: Vec<String> = (0..12).map(|_| group(&mut *rng)).collect();
    groups.join(":")
}

/// Returns a random name for an unnamed container.
pub fn container_name(rng: &mut impl Rng) -> String {
    const LEFT: &[&str] = &[
        "admiring", "bold", "brave", "clever", "cool", "eager", "elated", "funny", "gallant",
        "happy", "jolly", "keen", "kind", "loving", "modest", "nifty", "quirky", "serene", "sharp",
        "stoic", "trusting", "vibrant", "wizardly", "zen",
    ];
    const RIGHT: &[&str] = &[
        "archimedes",
        "babbage",
        "bohr",
        "curie",
        "darwin",
        "einstein",
        "euclid",
        "euler",
        "fermat",
        "galileo",
        "gauss",
        "hopper",
        "hypatia",
        "kepler",
        "lovelace",
        "mendel",
        "newton",
        "noether",
        "pasteur",
        "ptolemy",
        "ramanujan",
        "tesla",
        "turing",
        "wozniak",
    ];
    let left = LEFT[rng.random_range(0..LEFT.len())];
    let right = RIGHT[rng.random_range(0..RIGHT.len())];
    format!("{left}_{right}")
}

/// Returns the SHA-256 hash in hexadecimal.
pub(crate) fn sha256(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}

/// Formats a Unix time as RFC 3339 with nanoseconds, without trailing zeros.
pub fn timestamp(wall: Duration) -> String {
    instant(wall).to_string()
}

/// Go's zero time, which Docker shows for events that have not happened.
pub(crate) const NEVER: &str = "0001-01-01T00:00:00Z";

/// Formats a Unix time for listings, such as `2026-11-25 18:49:36 +0000 UTC`.
pub fn date(wall: Duration) -> String {
    instant(wall).strftime("%F %T +0000 UTC").to_string()
}

/// Converts a time since 1970, saturating at the year 9999.
fn instant(wall: Duration) -> Timestamp {
    let time = Timestamp::UNIX_EPOCH.checked_add(wall);
    time.unwrap_or(Timestamp::MAX)
}

/// Formats a duration as Docker does: `5 seconds`, `About an hour`.
pub fn span(span: Duration) -> String {
    let seconds = span.as_secs();
    let (minutes, hours) = (seconds / 60, (seconds + 1800) / 3600);
    match () {
        () if seconds < 1 => "Less than a second".to_owned(),
        () if seconds == 1 => "1 second".to_owned(),
        () if seconds < 60 => format!("{seconds} seconds"),
        () if minutes == 1 => "About a minute".to_owned(),
        () if minutes < 60 => format!("{minutes} minutes"),
        () if hours == 1 => "About an hour".to_owned(),
        () if hours < 48 => format!("{hours} hours"),
        () if hours < 24 * 7 * 2 => format!("{} days", hours / 24),
        () if hours < 24 * 30 * 2 => format!("{} weeks", hours / 24 / 7),
        () if hours < 24 * 365 * 2 => format!("{} months", hours / 24 / 30),
        () => format!("{} years", hours / 24 / 365),
    }
}

/// Formats a size with up to four significant digits and a decimal unit: `13.3kB`.
#[expect(
    clippy::cast_precision_loss,
    reason = "four digits are shown, sizes are far below 2^52"
)]
pub fn size(bytes: u64) -> String {
    scaled(bytes as f64, 1000.0, &["B", "kB", "MB", "GB", "TB"], 4)
}

/// Formats a size with a binary unit: `23.54GiB`.
#[expect(
    clippy::cast_precision_loss,
    reason = "four digits are shown, sizes are far below 2^52"
)]
pub fn binary_size(bytes: u64) -> String {
    scaled(bytes as f64, 1024.0, &["B", "KiB", "MiB", "GiB", "TiB"], 4)
}

/// Returns a size with three digits, as listings of images and containers show it: `133MB`.
#[expect(
    clippy::cast_precision_loss,
    reason = "three digits are shown, sizes are far below 2^52"
)]
pub fn short_size(bytes: u64) -> String {
    scaled(bytes as f64, 1000.0, &["B", "kB", "MB", "GB", "TB"], 3)
}

fn scaled(mut number: f64, base: f64, units: &[&str], digits: usize) -> String {
    let mut unit = 0;
    while number >= base && unit + 1 < units.len() {
        number /= base;
        unit += 1;
    }
    let before = match number {
        number if number >= 1000.0 => 4,
        number if number >= 100.0 => 3,
        number if number >= 10.0 => 2,
        _ => 1,
    };
    let decimals = digits.saturating_sub(before);
    let text = format!("{number:.decimals$}");
    let text = match text.split_once('.') {
        Some(_) => text.trim_end_matches('0').trim_end_matches('.'),
        None => &text,
    };
    format!("{text}{}", units[unit])
}

/// Returns the short form of an id: its first twelve digits.
pub fn short(id: &str) -> String {
    let id = id.strip_prefix("sha256:").unwrap_or(id);
    id.chars().take(12).collect()
}
