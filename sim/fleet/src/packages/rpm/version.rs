//! rpm version comparison (`rpmvercmp`, `docs/manual/dependencies.md` of rpm 4.18).

use std::cmp::Ordering;

/// Epoch, version and release of a package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Evr<'a> {
    /// The epoch; 0 if omitted.
    pub epoch: u64,
    /// The version.
    pub version: &'a str,
    /// The release, if any.
    pub release: Option<&'a str>,
}

impl<'a> Evr<'a> {
    /// Parses `[epoch:]version[-release]`.
    pub fn parse(text: &'a str) -> Self {
        let (epoch, rest) = match text.split_once(':') {
            Some((epoch, rest)) => (epoch.parse().unwrap_or(0), rest),
            None => (0, text),
        };
        let (version, release) = match rest.rsplit_once('-') {
            Some((version, release)) => (version, Some(release)),
            None => (rest, None),
        };
        Self {
            epoch,
            version,
            release,
        }
    }

    /// Compares two versions. Releases are compared only if both have one.
    pub fn compare(&self, other: &Self) -> Ordering {
        let order = self.epoch.cmp(&other.epoch);
        let order = order.then_with(|| compare_part(self.version, other.version));
        order.then_with(|| match (self.release, other.release) {
            (Some(one), Some(other)) => compare_part(one, other),
            _ => Ordering::Equal,
        })
    }
}

/// Compares two texts of the form `[epoch:]version[-release]`.
pub fn compare(one: &str, other: &str) -> Ordering {
    Evr::parse(one).compare(&Evr::parse(other))
}

/// Compares two versions, or two releases.
pub fn compare_part(one: &str, other: &str) -> Ordering {
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric() && !"~^".contains(letter);
    let (mut one, mut other) = (one, other);
    loop {
        one = one.trim_start_matches(is_separator);
        other = other.trim_start_matches(is_separator);
        match (one.strip_prefix('~'), other.strip_prefix('~')) {
            (Some(rest), Some(other_rest)) => {
                (one, other) = (rest, other_rest);
                continue;
            }
            // A tilde sorts before everything, even the end of the string.
            (Some(_), None) => return Ordering::Less,
            (None, Some(_)) => return Ordering::Greater,
            (None, None) => {}
        }
        match (one.strip_prefix('^'), other.strip_prefix('^')) {
            (Some(rest), Some(other_rest)) => {
                (one, other) = (rest, other_rest);
                continue;
            }
            // A caret sorts after the end of the string, and before everything else.
            (Some(_), None) if other.is_empty() => return Ordering::Greater,
            (None, Some(_)) if one.is_empty() => return Ordering::Less,
            (Some(_), None) => return Ordering::Less,
            (None, Some(_)) => return Ordering::Greater,
            (None, None) => {}
        }
        if one.is_empty() || other.is_empty() {
            return one.len().cmp(&other.len());
        }
        let is_number = one.starts_with(|letter: char| letter.is_ascii_digit());
        let belongs = |letter: char| match is_number {
            true => letter.is_ascii_digit(),
            false => letter.is_ascii_alphabetic(),
        };
        let (segment, rest) = cut(one, belongs);
        let (other_segment, other_rest) = cut(other, belongs);
        if other_segment.is_empty() {
            // Numeric segments are newer than alphabetic ones.
            return if is_number {
                Ordering::Greater
            } else {
                Ordering::Less
            };
        }
        let order = match is_number {
            true => {
                let plain = segment.trim_start_matches('0');
                let other_plain = other_segment.trim_start_matches('0');
                plain
                    .len()
                    .cmp(&other_plain.len())
                    .then_with(|| plain.cmp(other_plain))
            }
            false => segment.cmp(other_segment),
        };
        if order.is_ne() {
            return order;
        }
        (one, other) = (rest, other_rest);
    }
}

fn cut(text: &str, belongs: impl Fn(char) -> bool) -> (&str, &str) {
    let end = text.find(|letter| !belongs(letter));
    text.split_at(end.unwrap_or(text.len()))
}
