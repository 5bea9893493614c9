//! Command line parsing in the style of `getopt_long`.

use super::Invocation;
use super::coreutils::{Coreutils, usage};

/// A long option: its name, the letter that stands for it, and whether it takes a value.
pub(crate) type LongOption = (&'static str, char, Value);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Value {
    None,
    Needed,
    /// An optional value, after `=`.
    Optional,
}

/// A parsed command line.
#[derive(Debug, Default)]
pub(crate) struct Options {
    /// The options, in order.
    pub(crate) flags: Vec<(char, String)>,
    /// The positional arguments.
    pub(crate) operands: Vec<String>,
}

impl Options {
    pub(crate) fn has(&self, flag: char) -> bool {
        self.flags.iter().any(|(one, _)| *one == flag)
    }

    pub(crate) fn value(&self, flag: char) -> Option<&str> {
        let found = self.flags.iter().rev().find(|(one, _)| *one == flag);
        found.map(|(_, value)| value.as_str())
    }

    pub(crate) fn values(&self, flag: char) -> impl Iterator<Item = &str> {
        let those = self.flags.iter().filter(move |(one, _)| *one == flag);
        those.map(|(_, value)| value.as_str())
    }
}

/// Parses the arguments of a program. `short` uses `getopt` syntax: a colon follows each letter that takes a
/// value, and a leading `+` stops option parsing at the first operand.
///
/// # Errors
///
/// Returns the exit status if an option is not simulated or lacks its value.
pub(crate) fn read(
    invocation: &mut Invocation,
    short: &str,
    long: &[LongOption],
) -> Result<Options, u8> {
    let mut options = Options::default();
    let mut words = invocation.arguments.clone().into_iter();
    let stops = short.starts_with('+');
    while let Some(word) = words.next() {
        if word == "--" {
            options.operands.extend(words);
            return Ok(options);
        }
        if let Some(name) = word.strip_prefix("--") {
            let (name, value) = match name.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (name, None),
            };
            let Some((_, letter, takes)) = long.iter().find(|(one, _, _)| *one == name) else {
                return Err(unknown(invocation, &format!("--{name}")));
            };
            let value = match takes {
                Value::Needed => match value.or_else(|| words.next()) {
                    Some(value) => value,
                    None => {
                        let gnu = format!("option '--{name}' requires an argument");
                        return Err(valueless(invocation, &format!("--{name}"), &gnu));
                    }
                },
                Value::None | Value::Optional => value.unwrap_or_default(),
            };
            options.flags.push((*letter, value));
        } else if word.len() > 1 && word.starts_with('-') {
            read_letters(invocation, short, &word, &mut words, &mut options)?;
        } else if stops {
            options.operands.push(word);
            options.operands.extend(words);
            return Ok(options);
        } else {
            options.operands.push(word);
        }
    }
    Ok(options)
}

fn read_letters(
    invocation: &mut Invocation,
    short: &str,
    word: &str,
    words: &mut impl Iterator<Item = String>,
    options: &mut Options,
) -> Result<(), u8> {
    for (at, letter) in word[1..].char_indices() {
        let known = short
            .find(letter)
            .filter(|_| letter != ':' && letter != '+');
        let Some(place) = known else {
            return Err(unknown(invocation, &format!("-{letter}")));
        };
        let takes_value = short[place + letter.len_utf8()..].starts_with(':');
        if !takes_value {
            options.flags.push((letter, String::new()));
            continue;
        }
        let rest = &word[1 + at + letter.len_utf8()..];
        let value = if rest.is_empty() {
            words.next()
        } else {
            Some(rest.to_owned())
        };
        let Some(value) = value else {
            let gnu = format!("option requires an argument -- '{letter}'");
            return Err(valueless(invocation, &format!("-{letter}"), &gnu));
        };
        options.flags.push((letter, value));
        return Ok(());
    }
    Ok(())
}

/// Reports an option as invalid if the real program is known to reject it, and otherwise as not simulated.
fn unknown(invocation: &mut Invocation, word: &str) -> u8 {
    if invocation.coreutils == Coreutils::Uutils
        && let Some(status) = usage::unknown(invocation, word)
    {
        return status;
    }
    invocation.not_simulated(&format!("the option {word}"))
}

/// Reports a missing option value and returns the exit status.
fn valueless(invocation: &mut Invocation, word: &str, gnu: &str) -> u8 {
    if invocation.coreutils == Coreutils::Uutils
        && let Some(status) = usage::valueless(invocation, word)
    {
        return status;
    }
    invocation.error(gnu);
    1
}
