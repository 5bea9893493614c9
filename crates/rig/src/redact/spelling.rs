//! Finds a secret in text, in any of its encodings.
//!
//! Quoting can be nested, such as JSON in a shell program passed to `sudo`. The encodings are
//! therefore not precomputed; instead, each character of the secret is matched in all its possible
//! forms.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use zeroize::Zeroizing;

use super::REDACTED;

/// Characters used for quoting and escaping, at any nesting depth.
const QUOTES: [char; 3] = ['\'', '"', '\\'];

/// Minimum length of a base64 fragment that counts as a match.
const MIN_FRAGMENT_LENGTH: usize = 6;

/// The bytes that begin an encoded character.
const ESCAPES: &[u8; 5] = b"%+'\"\\";

pub(super) struct Secret {
    text: Zeroizing<String>,
    /// The base64 fragments that encode the secret, for each of the three alignments.
    encoded: Vec<Zeroizing<String>>,
}

impl Secret {
    pub(super) fn new(text: &str) -> Self {
        let mut encoded: Vec<Zeroizing<String>> = Vec::new();
        for offset in 0..3_usize {
            let padded = Zeroizing::new([&[0_u8; 2][..offset], text.as_bytes()].concat());
            // Omit the characters that also depend on neighbouring bytes.
            let (from, to) = ((offset * 8).div_ceil(6), padded.len() * 8 / 6);
            for engine in [&STANDARD, &URL_SAFE] {
                let whole = Zeroizing::new(engine.encode(padded.as_slice()));
                let part = whole.get(from..to).unwrap_or_default();
                if part.len() >= MIN_FRAGMENT_LENGTH
                    && !encoded.iter().any(|known| **known == *part)
                {
                    encoded.push(Zeroizing::new(part.to_owned()));
                }
            }
        }
        Self {
            text: Zeroizing::new(text.to_owned()),
            encoded,
        }
    }

    pub(super) fn is(&self, text: &str) -> bool {
        *self.text == *text
    }

    pub(super) fn len(&self) -> usize {
        self.text.len()
    }

    /// Returns `text` with the secret replaced, or `None` if it does not contain the secret.
    pub(super) fn redact(&self, text: &str, starts: &Starts) -> Option<String> {
        let mut found: Vec<(usize, usize)> = Vec::new();
        let mut matched_until = 0;
        for start in starts.find_in(text) {
            if start >= matched_until
                && let Some(end) = self.end(text, start)
            {
                found.push((start, end));
                matched_until = end;
            }
            if self.is_base64_at(text, start) {
                found.push(token(text, start));
            }
        }
        if found.is_empty() {
            return None;
        }
        found.sort_unstable();
        let mut without = String::new();
        let mut last = 0;
        for (start, end) in found {
            if start >= last {
                without.push_str(&text[last..start]);
                without.push_str(REDACTED);
            }
            last = last.max(end);
        }
        without.push_str(&text[last..]);
        Some(without)
    }

    /// Returns whether the secret begins at `start`, in any encoding.
    pub(super) fn is_at(&self, text: &str, start: usize) -> bool {
        self.end(text, start).is_some() || self.is_base64_at(text, start)
    }

    fn is_base64_at(&self, text: &str, start: usize) -> bool {
        let rest = &text.as_bytes()[start..];
        let mut parts = self.encoded.iter().map(|part| part.as_bytes());
        parts.any(|part| part.first() == rest.first() && rest.starts_with(part))
    }

    /// Returns the end offset of a match that begins at `start`.
    fn end(&self, text: &str, start: usize) -> Option<usize> {
        // Most candidates fail after a few plain characters, which need no set of offsets.
        let pairs = self.text.chars().zip(text[start..].chars());
        let plain = pairs.take_while(|(own, c)| own == c && !has_longer_forms(*c));
        let plain: usize = plain.map(|(c, _)| c.len_utf8()).sum();
        let (start, mut chars) = (start + plain, self.text[plain..].chars());
        let Some(first) = chars.next() else {
            return Some(start);
        };
        let mut ends = BTreeSet::new();
        forms(&text[start..], first, |length| {
            ends.insert(start + length);
        });
        for c in chars {
            let mut next = BTreeSet::new();
            for at in ends {
                forms(&text[at..], c, |length| {
                    next.insert(at + length);
                });
            }
            if next.is_empty() {
                return None;
            }
            ends = next;
        }
        ends.pop_last()
    }
}

/// The pairs of bytes with which any secret can begin, in any encoding. One pass over a text then
/// finds the few offsets at which secrets have to be compared.
#[derive(Default)]
pub(super) struct Starts(Zeroizing<Vec<bool>>);

impl Starts {
    pub(super) fn add(&mut self, secret: &Secret) {
        self.0.resize(1 << 16, false);
        for spelling in secret.encoded.iter().chain([&secret.text]) {
            if let [first, second, ..] = *spelling.as_bytes() {
                self.insert(first, [second]);
            }
        }
        // The first or the second character may be encoded: see `forms`.
        self.insert(b'%', 0..=u8::MAX);
        for quote in *b"'\"\\" {
            self.insert(quote, *b"'\"\\nrtu$`/");
        }
        match secret.text.bytes().next() {
            Some(b' ') => {
                self.insert(b'+', 0..=u8::MAX);
                self.insert(b' ', *ESCAPES);
            }
            Some(first) if has_longer_forms(char::from(first)) => self.insert(first, 0..=u8::MAX),
            Some(first) => self.insert(first, *ESCAPES),
            None => {}
        }
    }

    fn insert(&mut self, first: u8, seconds: impl IntoIterator<Item = u8>) {
        for second in seconds {
            self.0[usize::from(u16::from_le_bytes([first, second]))] = true;
        }
    }

    /// Returns the offsets at which a secret can begin. Each is the start of a character, because
    /// every first byte is.
    pub(super) fn find_in<'a>(&'a self, text: &'a str) -> impl Iterator<Item = usize> + 'a {
        let table = self.0.as_slice();
        let pairs = text.as_bytes().windows(2).enumerate();
        pairs.filter_map(move |(offset, pair)| {
            let index = usize::from(u16::from_le_bytes([pair[0], pair[1]]));
            (table.get(index) == Some(&true)).then_some(offset)
        })
    }
}

/// Returns whether `c` has an encoding that begins with `c` itself.
fn has_longer_forms(c: char) -> bool {
    c == '%' || c == '\n' || QUOTES.contains(&c)
}

/// For each encoding of `c` at the start of `text`, calls `take` with its length.
fn forms(text: &str, c: char, mut take: impl FnMut(usize)) {
    if text.starts_with(c) {
        take(c.len_utf8());
    }
    match c {
        // systemd units escape `%` as `%%`.
        '%' if text.starts_with("%%") => take(2),
        ' ' if text.starts_with('+') => take(1),
        // In YAML, the lines of a block are indented.
        '\n' if text.starts_with('\n') => {
            take(text.len() - text[1..].trim_start_matches(' ').len());
        }
        _ => {}
    }
    if let Some(length) = percent_encoded_length(text, c) {
        take(length);
    }
    let quotes = text.len() - text.trim_start_matches(QUOTES).len();
    if quotes == 0 {
        return;
    }
    if QUOTES.contains(&c) {
        // Escaping can turn one quote into several characters: `'\''`, `\\\"`, `''`.
        let ends = (1..=quotes).filter(|end| text[..*end].contains(c));
        ends.for_each(take);
        return;
    }
    let rest = &text[quotes..];
    if let Some(length) = escape(rest, c) {
        take(quotes + length);
    }
}

/// Returns the length of the percent-encoded `c` at the start of `text`, such as `%26` for `&`.
fn percent_encoded_length(text: &str, c: char) -> Option<usize> {
    if !text.starts_with('%') {
        return None;
    }
    let mut bytes = [0; 4];
    let mut length = 0;
    for byte in c.encode_utf8(&mut bytes).bytes() {
        let code = text.get(length..length + 3)?.strip_prefix('%')?;
        if u8::from_str_radix(code, 16).ok()? != byte {
            return None;
        }
        length += 3;
    }
    Some(length)
}

/// Returns the length of the escape sequence for `c` in `rest`, the text after a backslash.
fn escape(rest: &str, c: char) -> Option<usize> {
    let short = match c {
        '\n' => Some('n'),
        '\r' => Some('r'),
        '\t' => Some('t'),
        '$' | '`' | '/' => Some(c),
        _ => None,
    };
    if short.is_some_and(|short| rest.starts_with(short)) {
        return Some(1);
    }
    let code = rest.strip_prefix('u')?.get(..4)?;
    (u32::from_str_radix(code, 16).ok()? == u32::from(c)).then_some(5)
}

/// Returns the range of the base64 token that contains the offset `at`.
fn token(text: &str, at: usize) -> (usize, usize) {
    let is_part = |c: char| c.is_ascii_alphanumeric() || "+/=-_".contains(c);
    let start = text[..at].trim_end_matches(is_part).len();
    (
        start,
        text.len() - text[at..].trim_start_matches(is_part).len(),
    )
}

/// Percent-decodes `text`. Returns `None` if the result is unchanged or is not UTF-8.
pub(super) fn percent_decode(text: &str) -> Option<String> {
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        let code = after.get(..2).filter(|_| *first == b'%');
        let code = code.and_then(|code| std::str::from_utf8(code).ok());
        match code.and_then(|code| u8::from_str_radix(code, 16).ok()) {
            Some(byte) => {
                bytes.push(byte);
                rest = &after[2..];
            }
            None => {
                bytes.push(*first);
                rest = after;
            }
        }
    }
    String::from_utf8(bytes).ok().filter(|plain| plain != text)
}
