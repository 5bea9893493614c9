//! Translates POSIX regular expressions to the syntax of the `regex` crate.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use regex::bytes::{Regex, RegexBuilder};

/// The capacity of each thread's regex cache.
const KEPT: usize = 256;

thread_local! {
    /// Compiled regexes, by pattern and case flag. Thousands of hosts run the same scripts, and compiling
    /// a regex costs more time and memory than processing its input. Entries are in an `Arc` because each
    /// clone of a `Regex` would have its own scratch memory.
    static COMPILED: RefCell<BTreeMap<(String, bool), Arc<Regex>>> = const { RefCell::new(BTreeMap::new()) };
}

/// A regular expression dialect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Syntax {
    /// Basic, as in `grep` and `sed`.
    Basic,
    /// Extended, as in `grep -E`, `sed -E` and `awk`.
    Extended,
    /// Perl-compatible, as in `grep -P`.
    Perl,
    /// A literal string.
    Fixed,
}

/// Why an expression cannot be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RegexError {
    /// The expression uses a feature that is not simulated.
    NotSimulated(&'static str),
    /// The expression is invalid.
    Invalid,
}

/// Compiles an expression.
///
/// # Errors
///
/// Fails if the expression is invalid or not simulated.
pub fn compile(text: &str, syntax: Syntax, ignores_case: bool) -> Result<Arc<Regex>, RegexError> {
    let translated = match syntax {
        Syntax::Fixed => regex::escape(text),
        Syntax::Perl => perl(text)?,
        syntax => translate(text, syntax == Syntax::Extended)?,
    };
    build(&translated, ignores_case)
}

/// Compiles an already translated expression, using the cache.
///
/// # Errors
///
/// Fails if the expression is invalid.
pub fn build(translated: &str, ignores_case: bool) -> Result<Arc<Regex>, RegexError> {
    let key = (translated.to_owned(), ignores_case);
    if let Some(regex) = COMPILED.with_borrow(|kept| kept.get(&key).cloned()) {
        return Ok(regex);
    }
    let built = RegexBuilder::new(translated)
        .case_insensitive(ignores_case)
        .unicode(true)
        .build();
    let regex = Arc::new(built.ok().ok_or(RegexError::Invalid)?);
    COMPILED.with_borrow_mut(|kept| {
        if kept.len() >= KEPT {
            kept.clear();
        }
        kept.insert(key, Arc::clone(&regex));
    });
    Ok(regex)
}

/// Returns a Perl expression unchanged: the subset that the `regex` crate supports has the same meaning.
///
/// # Errors
///
/// Fails on unsupported syntax, such as look-around and backreferences.
pub fn perl(text: &str) -> Result<String, RegexError> {
    match Regex::new(text) {
        Ok(_) => Ok(text.to_owned()),
        Err(_) => Err(RegexError::NotSimulated("this expression of Perl")),
    }
}

/// Translates a basic or extended expression to `regex` syntax.
///
/// # Errors
///
/// Fails if the expression is invalid or not simulated.
pub fn translate(text: &str, is_extended: bool) -> Result<String, RegexError> {
    let all: Vec<char> = text.chars().collect();
    let mut out = String::with_capacity(text.len() + 8);
    let mut at = 0;
    // At the start of a subexpression, `*` is a literal and `^` is an anchor.
    let mut is_start = true;
    while let Some(one) = all.get(at).copied() {
        at += 1;
        let was_start = std::mem::replace(&mut is_start, false);
        match one {
            '\\' => {
                let next = *all.get(at).ok_or(RegexError::Invalid)?;
                at += 1;
                is_start = escaped(next, is_extended, &mut out)?;
            }
            '[' => at = bracket(&all, at, &mut out)?,
            '*' if was_start => out.push_str("\\*"),
            '^' if is_extended || was_start => {
                out.push('^');
                is_start = true;
            }
            '$' if is_extended || ends(&all, at) => out.push('$'),
            '(' | '|' if is_extended => {
                out.push(one);
                is_start = true;
            }
            '{' if is_extended && !all.get(at).is_some_and(char::is_ascii_digit) => {
                out.push_str("\\{")
            }
            ')' | '{' | '}' | '+' | '?' if is_extended => out.push(one),
            '*' | '.' => out.push(one),
            one => push_plain(one, &mut out),
        }
    }
    Ok(out)
}

fn ends(all: &[char], at: usize) -> bool {
    at == all.len() || (all[at] == '\\' && matches!(all.get(at + 1), Some(')' | '|')))
}

fn push_plain(one: char, out: &mut String) {
    let mut buffer = [0; 4];
    out.push_str(&regex::escape(one.encode_utf8(&mut buffer)));
}

/// Translates the character after a backslash. Returns whether it starts a subexpression.
fn escaped(next: char, is_extended: bool, out: &mut String) -> Result<bool, RegexError> {
    match next {
        '(' | '|' if !is_extended => {
            out.push(next);
            return Ok(true);
        }
        ')' | '{' | '}' | '+' | '?' if !is_extended => out.push(next),
        '1'..='9' => return Err(RegexError::NotSimulated("back-references in expressions")),
        'w' => out.push_str("[0-9A-Za-z_]"),
        'W' => out.push_str("[^0-9A-Za-z_]"),
        's' | 'S' | 'b' | 'B' => {
            out.push('\\');
            out.push(next);
        }
        '<' => out.push_str("\\b{start}"),
        '>' => out.push_str("\\b{end}"),
        'n' => out.push_str("\\n"),
        't' => out.push_str("\\t"),
        next => push_plain(next, out),
    }
    Ok(false)
}

/// Translates a bracket expression, starting after `[`. Returns the index after `]`.
fn bracket(all: &[char], start: usize, out: &mut String) -> Result<usize, RegexError> {
    let mut at = start;
    out.push('[');
    if all.get(at) == Some(&'^') {
        out.push('^');
        at += 1;
    }
    let first = at;
    loop {
        let one = *all.get(at).ok_or(RegexError::Invalid)?;
        if one == ']' && at > first {
            out.push(']');
            return Ok(at + 1);
        }
        if one == '[' && matches!(all.get(at + 1), Some(':' | '.' | '=')) {
            if all.get(at + 1) != Some(&':') {
                return Err(RegexError::NotSimulated("collating elements"));
            }
            let rest = &all[at..];
            let end = rest
                .windows(2)
                .position(|pair| pair == [':', ']'])
                .ok_or(RegexError::Invalid)?;
            let class: String = rest[..end + 2].iter().collect();
            out.push_str(&class);
            at += end + 2;
            continue;
        }
        match one {
            '\\' | '[' | ']' | '&' | '~' | '^' => {
                out.push('\\');
                out.push(one);
            }
            '-' if at == first || all.get(at + 1) == Some(&']') => out.push_str("\\-"),
            one => out.push(one),
        }
        at += 1;
    }
}
