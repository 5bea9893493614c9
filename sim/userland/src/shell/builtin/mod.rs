//! Shell builtins: lookup and shared helpers.

mod flow;
mod input;
mod name;
mod output;
mod process;
mod state;

use futures_util::future::BoxFuture;

use super::expand::ShellError;
use super::parse::Dialect;
use super::{Flow, Shell};

pub(super) type BuiltinResult = Result<Flow, ShellError>;

pub(super) struct Builtin {
    pub(super) name: &'static str,
    /// Whether this is a POSIX special builtin: errors exit the shell, and preceding assignments persist.
    pub(super) is_special: bool,
    /// Runs the builtin. The first argument is its name.
    pub(super) run: for<'a> fn(&'a mut Shell, Vec<String>) -> BoxFuture<'a, BuiltinResult>,
}

const TABLES: &[&[Builtin]] = &[
    flow::BUILTINS,
    input::BUILTINS,
    name::BUILTINS,
    output::BUILTINS,
    process::BUILTINS,
    state::BUILTINS,
];

/// Builtins that only bash has.
const OF_BASH: &[&str] = &[
    "source", "declare", "typeset", "shopt", "let", "mapfile", "builtin",
];

/// Looks up a builtin by name.
pub(super) fn find(name: &str, dialect: Dialect) -> Option<&'static Builtin> {
    let found = TABLES
        .iter()
        .flat_map(|table| table.iter())
        .find(|builtin| builtin.name == name);
    found.filter(|builtin| dialect == Dialect::Bash || !OF_BASH.contains(&builtin.name))
}

impl Shell {
    /// Sets the exit status and continues with the next command.
    pub(super) fn done(&mut self, status: u8) -> BuiltinResult {
        self.status = status;
        Ok(Flow::Next)
    }

    fn illegal_option(&mut self, letter: char) -> ShellError {
        self.fail(&format!("Illegal option -{letter}"))
    }

    /// Parses a numeric argument.
    fn number(&mut self, text: &str) -> Result<u32, ShellError> {
        text.parse()
            .ok()
            .ok_or_else(|| self.fail(&format!("Illegal number: {text}")))
    }

    /// Splits arguments into option letters and operands. `known` lists the valid letters.
    fn letters(
        &mut self,
        words: &[String],
        known: &str,
    ) -> Result<(String, Vec<String>), ShellError> {
        let mut letters = String::new();
        let mut at = 1;
        while let Some(word) = words.get(at) {
            if word == "--" {
                at += 1;
                break;
            }
            if word.len() < 2 || !word.starts_with('-') {
                break;
            }
            for letter in word[1..].chars() {
                if !known.contains(letter) {
                    return Err(self.illegal_option(letter));
                }
                letters.push(letter);
            }
            at += 1;
        }
        Ok((letters, words.get(at..).unwrap_or_default().to_vec()))
    }
}
