//! Finds a secret in text, in any of its encodings.
//!
//! Quoting can be nested, such as JSON in a shell program passed to `sudo`. The encodings are
//! therefore not precomputed; instead, each character of the secret is matched in all its possible
//! forms.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use zeroize::Zeroizing;

/// Characters used for quoting and escaping, at any nesting depth.
const QUOTES: [char; 3] = ['\'', '"', '\\'];

/// Minimum length of a base64 fragment that counts as a match.
const MIN_FRAGMENT_LENGTH: usize = 6;

/// Maximum length of one escaped quote. Four levels of shell quoting need fewer characters.
const MAX_QUOTES: usize = 256;

/// The bytes that begin an encoded character.
const ESCAPES: &[u8; 5] = b"%+'\"\\";

/// A secret, or a base64 fragment that encodes it.
pub(super) struct Spelling {
    pub(super) text: Zeroizing<String>,
    pub(super) is_base64: bool,
}

impl Spelling {
    /// Returns the secret, and its base64 fragments for each of the three alignments.
    pub(super) fn all(secret: &str) -> Vec<Self> {
        let new = |text: &str, is_base64| Self {
            text: Zeroizing::new(text.to_owned()),
            is_base64,
        };
        let mut all = vec![new(secret, false)];
        for offset in 0..3_usize {
            let padded = Zeroizing::new([&[0_u8; 2][..offset], secret.as_bytes()].concat());
            // Omit the characters that also depend on neighbouring bytes.
            let (from, to) = ((offset * 8).div_ceil(6), padded.len() * 8 / 6);
            for engine in [&STANDARD, &URL_SAFE] {
                let whole = Zeroizing::new(engine.encode(padded.as_slice()));
                let part = whole.get(from..to).unwrap_or_default();
                if part.len() >= MIN_FRAGMENT_LENGTH
                    && !all.iter().any(|known| *known.text == *part)
                {
                    all.push(new(part, true));
                }
            }
        }
        all
    }

    /// Returns the end offset of a match that begins at `start`.
    pub(super) fn end(&self, text: &str, start: usize) -> Option<usize> {
        // Most candidates fail after a few plain characters, which need no set of offsets.
        let pairs = self.text.chars().zip(text[start..].chars());
        let plain = pairs.take_while(|(own, c)| own == c && !has_longer_forms(*c));
        let plain: usize = plain.map(|(c, _)| c.len_utf8()).sum();
        let (start, mut chars) = (start + plain, self.text[plain..].chars());
        let Some(first) = chars.next() else {
            return Some(start);
        };
        let mut ends = BTreeSet::new();
        readings(&text[start..], |read, length| {
            ends.extend((read == first).then_some(start + length))
        });
        for c in chars {
            let mut next = BTreeSet::new();
            for at in ends {
                readings(&text[at..], |read, length| {
                    next.extend((read == c).then_some(at + length))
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
    pub(super) fn add(&mut self, secret: &Spelling) {
        if self.0.is_empty() {
            self.0.resize(1 << 16, false);
            // The first character may be encoded: see `readings`.
            self.insert(b'%', 0..=u8::MAX);
            for quote in *b"'\"\\" {
                self.insert(quote, *b"'\"\\nrtu$`/");
            }
        }
        if let [first, second, ..] = *secret.text.as_bytes() {
            self.insert(first, [second]);
        }
        // The second character may be encoded, too.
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

/// Calls `take` with each character that the start of `text` may encode, and the length of that
/// encoding.
pub(super) fn readings(text: &str, mut take: impl FnMut(char, usize)) {
    let Some(first) = text.chars().next() else {
        return;
    };
    take(first, first.len_utf8());
    match first {
        // systemd units escape `%` as `%%`.
        '%' if text.starts_with("%%") => take('%', 2),
        '%' => percent_encoded(text)
            .into_iter()
            .for_each(|c| take(c, 3 * c.len_utf8())),
        '+' => take(' ', 1),
        // In YAML, the lines of a block are indented.
        '\n' => take('\n', text.len() - text[1..].trim_start_matches(' ').len()),
        _ if QUOTES.contains(&first) => {
            let quotes = text
                .chars()
                .take(MAX_QUOTES)
                .take_while(|c| QUOTES.contains(c));
            let (quotes, rest) = text.split_at(quotes.count());
            // Escaping can turn one quote into several characters: `'\''`, `\\\"`, `''`.
            for quote in QUOTES {
                let at = quotes.find(quote).unwrap_or(quotes.len());
                (at + 1..=quotes.len()).for_each(|length| take(quote, length));
            }
            if let Some((c, length)) = escaped(rest) {
                take(c, quotes.len() + length);
            }
        }
        _ => {}
    }
}

/// Returns the percent-encoded character at the start of `text`, such as `&` for `%26`.
fn percent_encoded(text: &str) -> Option<char> {
    let mut bytes = [0; 4];
    for index in 0..bytes.len() {
        let code = text.get(3 * index..3 * index + 3)?.strip_prefix('%')?;
        bytes[index] = u8::from_str_radix(code, 16).ok()?;
        if let Ok(decoded) = std::str::from_utf8(&bytes[..=index]) {
            return decoded.chars().next();
        }
    }
    None
}

/// Returns the character and the length of the escape sequence in `rest`, the text after a backslash.
fn escaped(rest: &str) -> Option<(char, usize)> {
    Some(match rest.chars().next()? {
        'n' => ('\n', 1),
        'r' => ('\r', 1),
        't' => ('\t', 1),
        c @ ('$' | '`' | '/') => (c, 1),
        'u' => (
            char::from_u32(u32::from_str_radix(rest.get(1..5)?, 16).ok()?)?,
            5,
        ),
        _ => return None,
    })
}

/// Returns the range of the base64 token that contains the offset `at`.
pub(super) fn token(text: &str, at: usize) -> (usize, usize) {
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
