//! Output lines: log levels, verbosity and prefixes.

use jiff::Timestamp;
use textwrap::core::Word;
use unicode_width::UnicodeWidthStr as _;

use crate::style::{Style, Tone};

/// The amount of output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Verbosity {
    /// Warnings and failures (`describe`, `--quiet`).
    Quiet,
    /// Adds progress messages.
    #[default]
    Normal,
    /// Adds the commands that are run.
    Debug,
    /// Adds command output and all facts.
    Trace,
}

/// The log level of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Error,
    Warn,
    /// Progress of the run.
    Info,
    /// A command.
    Debug,
    /// Command output or a fact.
    Trace,
}

/// One line of text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    pub level: Level,
    /// Whether the line starts a message. If false, it continues the previous message.
    pub leads: bool,
    /// The text, without control characters.
    pub text: String,
}

/// The prefix of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stamp {
    /// RFC 3339 UTC time with milliseconds, and the level. Used for the run log.
    Log,
    /// UTC time of day and the level. Used if stderr is not a terminal.
    Clock,
    /// Only `warning:` and `error:`. Used on a terminal.
    Bare,
}

impl Verbosity {
    /// Returns the least severe level that is shown.
    pub fn level(self) -> Level {
        match self {
            Self::Quiet => Level::Warn,
            Self::Normal => Level::Info,
            Self::Debug => Level::Debug,
            Self::Trace => Level::Trace,
        }
    }
}

impl Line {
    pub fn info(text: impl Into<String>) -> Self {
        Self::new(Level::Info, text)
    }

    pub fn new(level: Level, text: impl Into<String>) -> Self {
        Self {
            level,
            leads: true,
            text: text.into(),
        }
    }

    /// Creates a multi-line message.
    pub fn message(level: Level, texts: impl IntoIterator<Item = String>) -> Vec<Self> {
        texts
            .into_iter()
            .enumerate()
            .map(|(index, text)| Self {
                level,
                leads: index == 0,
                text,
            })
            .collect()
    }
}

/// Formats a line for a terminal, wrapped as by [`wrap`].
pub fn print_within(line: &Line, columns: usize, style: Style) -> String {
    let broken = wrap(&print(line, Stamp::Bare, None, Style::Plain), columns);
    let text = match (line.level, line.leads) {
        (Level::Error, true) => broken.trim_start_matches("error: "),
        (Level::Warn, true) => broken.trim_start_matches("warning: "),
        _ => &broken,
    };
    let text = text.to_owned();
    print(&Line { text, ..*line }, Stamp::Bare, None, style)
}

/// Formats a line with its time and level for a terminal. Continued lines are aligned with the text.
pub fn print_stamped_within(
    line: &Line,
    at: Option<Timestamp>,
    columns: usize,
    style: Style,
) -> String {
    let stamp = print(&Line::info(""), Stamp::Clock, at, Style::Plain).width();
    let text = wrap(&line.text, columns.saturating_sub(stamp));
    let text = text.replace('\n', &format!("\n{:stamp$}", ""));
    print(&Line { text, ..*line }, Stamp::Clock, at, style)
}

/// Wraps each line of `text` between words, with a hanging indent. The output of a host keeps its
/// margin.
///
/// Text that users copy is never wrapped: code in backticks, commands and paths. Neither is the
/// excerpt of a file, which is cut to fit.
pub fn wrap(text: &str, columns: usize) -> String {
    let wrapped = text.split('\n').map(|line| {
        if line.width() <= columns || is_copied(line) {
            return line.to_owned();
        }
        let (indent, text) = line.split_at(line.len() - line.trim_start().len());
        match text.starts_with("| ") {
            true => rows(line, columns, &format!("{indent}|   ")).join("\n"),
            false => fill(line, columns, &format!("{indent}  ")),
        }
    });
    wrapped.collect::<Vec<_>>().join("\n")
}

/// Wraps a paragraph between words, but not inside backticks. Further lines start with `indent`.
pub fn fill(paragraph: &str, columns: usize, indent: &str) -> String {
    let options = options(columns, indent).break_words(false);
    textwrap::fill(&guard_code(paragraph), options).replace(GUARD, " ")
}

/// Like [`fill`], for text that must fit: also breaks code, and words that are longer than a row.
pub(crate) fn rows(text: &str, columns: usize, indent: &str) -> Vec<String> {
    let options = options(columns, indent).word_separator(textwrap::WordSeparator::Custom(words));
    let rows = textwrap::wrap(text, options).into_iter();
    rows.map(String::from).collect()
}

/// Splits a line at spaces, and a long list such as `a,b,c` after its commas.
fn words(line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    /// The length from which a word is unlikely to fit the rest of a row.
    const LONG: usize = 40;
    let words = textwrap::WordSeparator::AsciiSpace.find_words(line);
    let mut rest = line;
    Box::new(words.flat_map(move |word| {
        let whole;
        (whole, rest) = rest.split_at(word.word.len() + word.whitespace.len());
        let is_list = word.word.len() > LONG && !word.word.ends_with(',');
        let items = whole.split_inclusive(move |c| is_list && c == ',');
        items.map(Word::from)
    }))
}

fn options(columns: usize, indent: &str) -> textwrap::Options<'_> {
    textwrap::Options::new(columns)
        .subsequent_indent(indent)
        .word_separator(textwrap::WordSeparator::AsciiSpace)
        .word_splitter(textwrap::WordSplitter::NoHyphenation)
}

/// Prefixes of indented lines that users copy.
const COPIED: [&str; 7] = [
    "log: ",
    "repeat with: ",
    "report: ",
    "command: ",
    "next: launchpad ",
    "launchpad ",
    "--> ",
];

/// Returns whether a line is a command or a path, or a numbered line of a file or its underline.
fn is_copied(line: &str) -> bool {
    let text = line.trim_start();
    let is_quoted = text.split_once("| ").is_some_and(|(number, rest)| {
        let is_underline = number.is_empty() && rest.trim_matches([' ', '^']).is_empty();
        is_underline || number.trim_end().parse::<usize>().is_ok()
    });
    is_quoted || text != line && COPIED.iter().any(|start| text.starts_with(start))
}

/// A temporary substitute for spaces at which a line must not wrap.
const GUARD: char = '\u{a0}';

/// Replaces the spaces in code with [`GUARD`]: between backticks, and after `as root: `.
fn guard_code(text: &str) -> String {
    const ROOT: &str = "as root: ";
    let command = text.find(ROOT).map_or(text.len(), |at| at + ROOT.len());
    let mut is_code = false;
    let guarded = text.char_indices().map(|(at, char)| {
        is_code ^= char == '`';
        match char {
            ' ' if is_code || at >= command => GUARD,
            other => other,
        }
    });
    guarded.collect()
}

/// Formats a line with its prefix, without a trailing newline.
pub fn print(line: &Line, stamp: Stamp, at: Option<Timestamp>, style: Style) -> String {
    let tone = match line.level {
        Level::Error => Tone::Bad,
        Level::Warn => Tone::Warn,
        Level::Info => Tone::Normal,
        Level::Debug | Level::Trace => Tone::Faint,
    };
    let tag = match line.level {
        Level::Error => "ERROR",
        Level::Warn => "WARN ",
        Level::Info => "INFO ",
        Level::Debug => "DEBUG",
        Level::Trace => "TRACE",
    };
    let time = |pattern: &str| match at {
        Some(at) => at.strftime(pattern).to_string(),
        None => "-".to_owned(),
    };
    match (stamp, line.level, line.leads) {
        (Stamp::Log, ..) => {
            let time = time("%Y-%m-%dT%H:%M:%S%.3fZ");
            format!("{time} {tag} {}", line.text)
        }
        (Stamp::Clock, ..) => {
            format!(
                "{} {} {}",
                time("%H:%M:%S"),
                style.paint(tone, tag),
                line.text
            )
        }
        (Stamp::Bare, Level::Error, true) => {
            format!("{} {}", style.paint(tone, "error:"), line.text)
        }
        (Stamp::Bare, Level::Warn, true) => {
            format!("{} {}", style.paint(tone, "warning:"), line.text)
        }
        (Stamp::Bare, Level::Error | Level::Warn, false) => line.text.clone(),
        (Stamp::Bare, ..) => style.paint(tone, &line.text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wraps_long_lines_between_words_but_not_inside_code() {
        let hint =
            "  hint: set `HOME`, or run `launchpad apply --config prod.yaml --yes` once more";
        let lines = [
            Line::new(
                Level::Error,
                "10.0.0.1: cannot install the packages of the engine",
            ),
            Line::new(Level::Error, hint),
            Line::info("  log: /home/ops/.mirantis-launchpad/cluster/prod/runs/1/launchpad.log"),
        ];
        let mut lines = lines.map(|line| Line {
            leads: !line.text.starts_with(' '),
            ..line
        });
        lines[2].level = Level::Error;

        let shown = lines.map(|line| print_within(&line, 40, Style::Plain));

        assert_eq!(
            shown.join("\n"),
            "error: 10.0.0.1: cannot install the\n  packages of the engine\n  hint: set `HOME`, or run\n    \
             `launchpad apply --config prod.yaml --yes`\n    once more\n  log: \
             /home/ops/.mirantis-launchpad/cluster/prod/runs/1/launchpad.log"
        );
    }

    #[test]
    fn output_of_a_host_is_wrapped_within_its_margin() {
        assert_eq!(
            wrap("  | E: cannot `find` it: 0123456789abcdef", 20),
            "  | E: cannot `find`\n  |   it:\n  |   0123456789abcd\n  |   ef"
        );
    }

    #[test]
    fn never_wraps_commands_or_quoted_lines() {
        let text = "  launchpad roll --only w1 -- uptime\n12 |   version: 3.8.8 # a comment";

        assert_eq!(wrap(text, 20), text);
        assert_eq!(
            wrap("run as root: ufw allow 443 && ufw reload", 20),
            "run as root:\n  ufw allow 443 && ufw reload"
        );
    }
}
