//! Splits text into shell commands and words, just well enough to find passwords in them.
//!
//! The text may also be a line of a log, so nothing is an error. Words keep their quotes, because a
//! secret is masked as it is written.

/// A program with its arguments and redirections.
#[derive(Default)]
pub(super) struct Command<'t> {
    pub(super) words: Vec<&'t str>,
    /// Whether it reads the output of the previous command.
    pub(super) is_piped: bool,
    /// The text after the command, which starts with the character that ends it.
    pub(super) rest: &'t str,
}

/// The commands of a text, and its quoted parts, each of which may be a script of its own.
#[derive(Default)]
pub(super) struct Script<'t> {
    pub(super) commands: Vec<Command<'t>>,
    pub(super) quoted: Vec<&'t str>,
}

impl<'t> Script<'t> {
    pub(super) fn of(text: &'t str) -> Self {
        let (mut script, mut command) = (Self::default(), Command::default());
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            let length = match first {
                '\\' if rest.starts_with("\\\n") => 2,
                '|' | ';' | '&' | '\n' | '(' | ')' | '`' => {
                    let is_or = rest.starts_with("||");
                    // A pipeline continues after a line end or a parenthesis.
                    if !command.words.is_empty() {
                        command.rest = rest;
                        script.commands.push(std::mem::take(&mut command));
                    }
                    command.is_piped |= first == '|' && !is_or;
                    1 + usize::from(is_or)
                }
                _ if first.is_whitespace() => first.len_utf8(),
                _ => {
                    let length = script.word_length(rest);
                    command.words.push(&rest[..length]);
                    length
                }
            };
            rest = &rest[length..];
        }
        script.commands.push(command);
        script
    }

    /// Returns the length of the word or the redirection operator with which `text` starts.
    fn word_length(&mut self, text: &'t str) -> usize {
        let operator = text.len() - text.trim_start_matches(['<', '>']).len();
        if operator > 0 {
            return operator;
        }
        let (mut quoting, mut start) = (Quoting::default(), 0);
        for (at, c) in text.char_indices() {
            let before = quoting;
            if before == Quoting::default() && (c.is_whitespace() || "|;&()`<>".contains(c)) {
                return at;
            }
            quoting = quoting.after(c);
            match (before.quote, quoting.quote) {
                (None, Some(_)) => start = at + 1,
                (Some(_), None) => self.quoted.push(&text[start..at]),
                _ => {}
            }
        }
        self.quoted.extend(quoting.quote.map(|_| &text[start..]));
        text.len()
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Quoting {
    quote: Option<char>,
    is_escaped: bool,
}

impl Quoting {
    fn after(self, c: char) -> Self {
        let quote = match (self.quote, c) {
            _ if self.is_escaped => self.quote,
            (None, '"' | '\'') => Some(c),
            (Some(quote), _) if quote == c => None,
            (quote, _) => quote,
        };
        let is_escaped = c == '\\' && !self.is_escaped && quote != Some('\'');
        Self { quote, is_escaped }
    }
}

/// Returns `end`, which is the end of `word`, without its outer quotes. Returns `None` if it starts
/// with an expansion, which only refers to a value.
pub(super) fn literal<'t>(word: &str, end: &'t str) -> Option<&'t str> {
    let start = &word[..word.len() - end.len()];
    let open = start.chars().fold(Quoting::default(), Quoting::after).quote;
    let (quote, value) = match (open, end.chars().next()?) {
        (None, quote @ ('"' | '\'')) => (Some(quote), &end[1..]),
        _ => (open, end),
    };
    let is_expansion = quote != Some('\'') && value.starts_with(['$', '`']);
    let unquoted = quote.and_then(|quote| value.strip_suffix(quote));
    (!is_expansion).then_some(unquoted.unwrap_or(value))
}

/// Returns the program with which a command starts, after any `sudo`. Returns `None` if the command
/// starts with anything else, such as an assignment, which could be a secret.
pub fn program_name(command: &str) -> Option<&str> {
    let word = command.split_whitespace().find(|word| *word != "sudo")?;
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-./+".contains(c);
    (word.chars().all(is_plain) && !word.starts_with('-')).then_some(word)
}
