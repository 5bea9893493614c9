//! Usage errors of uutils: the messages of its argument parser, clap 4, filled in with each program's syntax
//! from `data/uutils-usage.txt`.

use std::fmt::Write as _;

use crate::program::Invocation;

const USAGE: &str = include_str!("../../../data/uutils-usage.txt");

/// The command-line syntax of a program.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct Usage {
    /// The exit status of a usage error.
    status: u8,
    /// Whether the program takes no operands.
    is_bare: bool,
    /// Whether the usage text is left out of the simulation.
    is_long: bool,
    /// The synopsis lines.
    calls: Vec<&'static str>,
    /// The required options and operands.
    required: Vec<&'static str>,
    /// The short name, long name and value placeholder of each option. Absent parts are empty.
    options: Vec<[&'static str; 3]>,
}

/// Returns the syntax of a uutils program, or `None` if it parses its arguments without clap.
pub(crate) fn find(name: &str) -> Option<Usage> {
    let mut lines = USAGE
        .lines()
        .skip_while(|line| *line != format!("p {name}"));
    lines.next()?;
    let mut usage = Usage {
        status: 1,
        ..Usage::default()
    };
    for line in lines {
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        match kind {
            "e" => usage.status = rest.parse().unwrap_or(1),
            "n" => usage.is_bare = true,
            "l" => usage.is_long = true,
            "u" => usage.calls.push(rest),
            "r" => usage.required.push(rest),
            "o" => {
                let mut words = rest.splitn(3, ' ');
                let mut next = || match words.next() {
                    None | Some("-") => "",
                    Some(word) => word,
                };
                usage.options.push([next(), next(), next()]);
            }
            _ => break,
        }
    }
    Some(usage)
}

impl Usage {
    /// Looks up an option written as `-n` or `--lines`.
    fn option(&self, word: &str) -> Option<&[&'static str; 3]> {
        let is_it = |option: &&[&str; 3]| match word.strip_prefix("--") {
            Some(name) => option[1] == name,
            None => word.strip_prefix('-') == Some(option[0]),
        };
        self.options.iter().find(is_it)
    }

    /// Returns whether the program has an option, written as `-n` or `--lines`.
    pub(crate) fn has(&self, word: &str) -> bool {
        self.option(word).is_some()
    }

    /// Returns the long name of an option.
    pub(crate) fn names(&self, word: &str) -> Option<&'static str> {
        self.option(word).map(|option| option[1])
    }

    /// Returns whether the program takes no operands.
    pub(crate) fn is_bare(&self) -> bool {
        self.is_bare
    }

    /// Formats the `Usage:` lines.
    fn calls(&self) -> String {
        let mut text = String::new();
        for (number, call) in self.calls.iter().enumerate() {
            let head = if number == 0 { "Usage: " } else { "       " };
            // Writing into a string cannot fail.
            let _ = writeln!(text, "{head}{call}");
        }
        text
    }

    /// Returns clap's error for an unexpected argument.
    fn unexpected(&self, word: &str) -> String {
        let tip = match self.is_bare {
            true => String::new(),
            false => format!("  tip: to pass '{word}' as a value, use '-- {word}'\n\n"),
        };
        let calls = self.calls();
        format!("error: unexpected argument '{word}' found\n\n{tip}{calls}\n{MORE}")
    }

    /// Returns clap's error for an option without a value.
    fn valueless(&self, word: &str) -> String {
        let option = match self.option(word) {
            Some(["", name, value]) => format!("--{name} {value}"),
            Some([letter, "", value]) => format!("-{letter} {value}"),
            Some([_, name, value]) => format!("--{name} {value}"),
            None => word.to_owned(),
        };
        format!("error: a value is required for '{option}' but none was supplied\n\n{MORE}")
    }

    /// Returns clap's error for missing required arguments, given the number of operands. `None` if none is missing.
    fn incomplete(&self, operands: usize) -> Option<String> {
        let named = self.required.iter().filter(|what| what.starts_with('-'));
        let places = self.required.iter().filter(|what| what.starts_with('<'));
        let missing: Vec<&&str> = named.chain(places.skip(operands)).collect();
        if missing.is_empty() {
            return None;
        }
        let list: String = missing.iter().map(|what| format!("  {what}\n")).collect();
        let calls = self.calls();
        Some(format!(
            "error: the following required arguments were not provided:\n{list}\n{calls}\n{MORE}"
        ))
    }
}

/// The hint that `env` adds to its errors, in case it was run from a `#!` line.
pub(crate) const SHEBANG: &str = "use -[v]S to pass options in shebang lines";

/// The last line of clap's errors.
const MORE: &str = "For more information, try '--help'.\n";

/// Reports an unknown option and returns the exit status. Returns `None` if the real program has the option,
/// or does not use clap.
pub(crate) fn unknown(invocation: &mut Invocation, word: &str) -> Option<u8> {
    let usage = find(&invocation.name)?;
    if usage.has(word) {
        return None;
    }
    if usage.is_long {
        return Some(invocation.not_simulated("what it says of its use"));
    }
    Some(wrong(invocation, &usage, &usage.unexpected(word)))
}

/// Reports an option without a value and returns the exit status.
pub(crate) fn valueless(invocation: &mut Invocation, word: &str) -> Option<u8> {
    let usage = find(&invocation.name)?;
    let status = wrong(invocation, &usage, &usage.valueless(word));
    // `ls` and `sort` exit with 2 only for unknown options.
    Some(if status == 2 { 1 } else { status })
}

/// Reports missing required arguments and returns the exit status. `None` if clap accepts this many operands.
pub(crate) fn incomplete(invocation: &mut Invocation, operands: usize) -> Option<u8> {
    let usage = find(&invocation.name)?;
    let text = usage.incomplete(operands)?;
    Some(wrong(invocation, &usage, &text))
}

/// Reports an extra operand and returns the exit status. `name` is clap's placeholder for the operands.
pub(crate) fn too_many(invocation: &mut Invocation, word: &str, name: &str) -> Option<u8> {
    let usage = find(&invocation.name)?;
    let text = format!(
        "error: unexpected value '{word}' for '{name}' found; no more were expected\n\n{}\n{MORE}",
        usage.calls()
    );
    Some(wrong(invocation, &usage, &text))
}

fn wrong(invocation: &mut Invocation, usage: &Usage, text: &str) -> u8 {
    invocation.print_error(text);
    if invocation.name == "env" {
        invocation.error(SHEBANG);
    }
    usage.status
}
