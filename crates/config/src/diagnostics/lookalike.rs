//! Detects Unicode characters that resemble YAML syntax. They are common in text copied from web
//! pages, chats and word processors.

use crate::diagnostics::code::Code;
use crate::diagnostics::problem::Problem;
use crate::text::source::{Span, Text};

/// Maximum number of candidates in the binary search for the character that breaks parsing.
const MAX_CANDIDATES: usize = 1000;

/// The description of a lookalike, and the ASCII character that it resembles.
struct Kind {
    name: &'static str,
    meant: char,
}

const fn kind(name: &'static str, meant: char) -> Option<Kind> {
    Some(Kind { name, meant })
}

fn kind_of(c: char) -> Option<Kind> {
    match c {
        '\u{A0}' | '\u{2007}' | '\u{202F}' => kind("a non-breaking space", ' '),
        '\u{2000}'..='\u{200A}' | '\u{205F}' | '\u{3000}' => kind("a typographic space", ' '),
        '\u{200B}'..='\u{200D}' | '\u{2060}' | '\u{FEFF}' => kind("an invisible character", ' '),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => kind("a typographic dash", '-'),
        '\u{2022}' => kind("a bullet", '-'),
        '\u{201C}'..='\u{201F}' | '\u{AB}' | '\u{BB}' => kind("a typographic quote", '"'),
        '\u{2018}'..='\u{201B}' => kind("a typographic quote", '\''),
        '\u{FF1A}' => kind("a wide colon", ':'),
        '\u{FF0C}' => kind("a wide comma", ','),
        _ => None,
    }
}

/// Returns whether `c` looks like whitespace but is not whitespace in YAML.
fn is_space(c: char) -> bool {
    kind_of(c).is_some_and(|kind| kind.meant == ' ')
}

/// Returns a hint if `text` contains a lookalike.
pub(crate) fn hint(text: &str) -> Option<String> {
    let (c, kind) = text.chars().find_map(|c| Some((c, kind_of(c)?)))?;
    Some(match kind.meant {
        ' ' => format!(
            "it contains {}: replace it with a plain space, or remove it",
            kind.name
        ),
        meant => format!("`{c}` is {}: type `{meant}`", kind.name),
    })
}

/// Builds the error for a lookalike at offset `at`, where a YAML syntax character was intended.
pub(crate) fn problem(text: &Text, at: usize) -> Option<Problem> {
    let c = text.text.get(at..)?.chars().next()?;
    let kind = kind_of(c)?;
    let meant = match kind.meant {
        ' ' => "a space".to_owned(),
        meant => format!("`{meant}`"),
    };
    let message = format!("found {} where YAML needs {meant}", kind.name);
    let end = at + c.len_utf8();
    let problem = Problem::error(Code::Lookalike, Span { start: at, end }, message);
    let hint = "text copied from a web page or a chat often contains such characters: replace all \
                of them in your editor";
    Some(problem.hint(hint).in_syntax())
}

/// Returns the offset of the lookalike that causes a syntax error. The `line` callback parses its
/// input and returns the line number of the first error, if any.
pub(crate) fn culprit(text: &Text, line: impl Fn(&str) -> Option<usize>) -> Option<usize> {
    let found: Vec<usize> = candidates(text).take(MAX_CANDIDATES).collect();
    let failed = line(&text.text)?;
    // Tests whether parsing gets further after replacing the first `count` lookalikes.
    let is_better = |count: usize| {
        let replaced = replaced(&text.text, found.get(..count).unwrap_or_default());
        line(&replaced).is_none_or(|now| now > failed)
    };
    if found.is_empty() || !is_better(found.len()) {
        return None;
    }
    let (mut worse, mut better) = (0, found.len());
    while better - worse > 1 {
        let middle = usize::midpoint(worse, better);
        if is_better(middle) {
            better = middle;
        } else {
            worse = middle;
        }
    }
    found.get(better - 1).copied()
}

/// Returns the offsets of all lookalikes, except those in whole-line comments.
fn candidates(text: &Text) -> impl Iterator<Item = usize> {
    let all = text.text.char_indices();
    let all = all.filter(|(_, c)| !c.is_ascii() && kind_of(*c).is_some());
    all.map(|(at, _)| at).filter(|at| {
        let line = text.line(text.line_at(*at)).0;
        !line.trim_start().starts_with('#')
    })
}

fn replaced(text: &str, places: &[usize]) -> String {
    let mut found = String::with_capacity(text.len());
    let mut from = 0;
    for &at in places {
        found += text.get(from..at).unwrap_or_default();
        let c = text.get(at..).and_then(|rest| rest.chars().next());
        let meant = c.and_then(kind_of).map(|kind| kind.meant);
        found.extend(meant);
        // A full-width colon or comma also stands in for the space after it.
        found.extend(meant.filter(|c| matches!(c, ':' | ',')).map(|_| ' '));
        from = at + c.map_or(0, char::len_utf8);
    }
    found + text.get(from..).unwrap_or_default()
}

/// Returns whether a key starts with a character that resembles indentation or a list dash.
pub(crate) fn has_lookalike_prefix(key: &str) -> bool {
    let is_dash = |c: char| kind_of(c).is_some_and(|kind| kind.meant == '-');
    let item = key.strip_prefix(is_dash);
    key.starts_with(is_space) || item.is_some_and(|rest| rest.starts_with(char::is_whitespace))
}

/// Describes the lookalikes at the start or end of a value, which are probably unintended.
pub(crate) fn around(value: &str) -> Option<&'static str> {
    let (first, last) = (value.chars().next()?, value.chars().next_back()?);
    if is_space(first) || is_space(last) {
        return Some("a special space, which YAML treats as text");
    }
    let is_quote = |c| kind_of(c).is_some_and(|kind| matches!(kind.meant, '"' | '\''));
    (value.chars().count() > 1 && is_quote(first) && is_quote(last))
        .then_some("typographic quotes, which YAML treats as text")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hint_names_the_intended_character() {
        assert_eq!(
            hint("stable–25.0").unwrap(),
            "`–` is a typographic dash: type `-`"
        );
        assert_eq!(
            hint("3.8.8\u{a0}").unwrap(),
            "it contains a non-breaking space: replace it with a plain space, or remove it"
        );
        assert_eq!(hint("Köln-1 \"x\""), None);
    }

    #[test]
    fn detects_lookalikes_at_the_ends_of_a_value() {
        for value in ["“a b”", "‘a’", "„a“", "«a»", "\u{a0}a", "a\u{200b}"] {
            assert!(around(value).is_some(), "{value}");
        }
        for value in ["a “b” c", "“a” b", "”", "", "a\u{a0}b", "–"] {
            assert!(around(value).is_none(), "{value}");
        }
    }
}
