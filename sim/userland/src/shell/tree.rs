//! The syntax tree of a shell script.

use std::sync::{Arc, OnceLock};

/// A command of any kind.
#[derive(Debug)]
pub(crate) enum Command {
    /// Words, assignments and redirections.
    Simple(Simple),
    /// Commands connected by `|`.
    Pipeline(Vec<Arc<Command>>),
    /// `!`.
    Not(Box<Command>),
    /// `&&`.
    And(Box<Command>, Box<Command>),
    /// `||`.
    Or(Box<Command>, Box<Command>),
    /// Commands that run in order.
    Sequence(Vec<Command>),
    /// `&`.
    Background(Arc<Command>),
    /// A compound command with redirections.
    Redirected {
        body: Box<Command>,
        redirections: Vec<Redirection>,
        line: u32,
    },
    /// `( … )`.
    Subshell(Arc<Command>),
    /// `if`: pairs of condition and body, then the `else` branch.
    If(Vec<(Command, Command)>, Option<Box<Command>>),
    /// `while` and `until`.
    Loop {
        /// Whether it is `until`.
        is_until: bool,
        condition: Box<Command>,
        body: Box<Command>,
    },
    /// `for`.
    For {
        name: String,
        /// The words; `None` for the positional parameters.
        words: Option<Vec<Word>>,
        body: Box<Command>,
        line: u32,
    },
    /// `case`.
    Case {
        word: Word,
        /// The patterns and body of each arm.
        arms: Vec<(Vec<Word>, Command)>,
        line: u32,
    },
    Function(String, Arc<Command>),
    /// Bash's `[[ … ]]`: its words, including operators, and its line number.
    Test(Vec<Word>, u32),
}

#[derive(Debug, Default)]
pub(crate) struct Simple {
    /// The assignments before the first word.
    pub(crate) assignments: Vec<Assignment>,
    pub(crate) words: Vec<Word>,
    pub(crate) redirections: Vec<Redirection>,
    pub(crate) line: u32,
}

#[derive(Debug)]
pub(crate) struct Assignment {
    pub(crate) name: String,
    pub(crate) value: Word,
    /// Whether it is `+=`.
    pub(crate) appends: bool,
}

#[derive(Debug)]
pub(crate) struct Redirection {
    pub(crate) descriptor: u32,
    pub(crate) target: Target,
}

/// The operator and operand of a redirection.
#[derive(Debug)]
pub(crate) enum Target {
    /// `<`.
    Read(Word),
    /// `>`.
    Write(Word),
    /// `>|`.
    Clobber(Word),
    /// `>>`.
    Append(Word),
    /// `<>`.
    ReadWrite(Word),
    /// `<&` and `>&`.
    Duplicate(Word),
    /// `<<`. The parser sets the body after it reaches the end of the line.
    Here(Arc<OnceLock<Word>>),
    /// Bash's `<<<`.
    HereString(Word),
    /// Bash's `&>`.
    Both(Word),
}

/// A word before expansion.
#[derive(Debug, Default, Clone)]
pub(crate) struct Word {
    pub(crate) parts: Vec<WordPart>,
}

impl Word {
    /// Returns the text if the word is a single unquoted literal.
    pub(crate) fn plain(&self) -> Option<&str> {
        match self.parts.as_slice() {
            [WordPart::Text(text)] => Some(text),
            _ => None,
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) enum WordPart {
    /// Text without quotes.
    Text(String),
    Quoted(String),
    /// `$x`, `${x…}`.
    Parameter(Box<Parameter>),
    /// `$( … )` and backquotes.
    Substitution {
        body: Arc<Command>,
        /// Whether the substitution is inside double quotes.
        is_quoted: bool,
    },
    /// `$(( … ))`.
    Arithmetic {
        /// The expression before its own expansion.
        body: Word,
        /// Whether the expansion is inside double quotes.
        is_quoted: bool,
    },
    /// `~` and `~name`.
    Tilde(String),
}

#[derive(Debug, Clone)]
pub(crate) struct Parameter {
    pub(crate) name: Name,
    pub(crate) operation: Operation,
    /// Whether the expansion is inside double quotes.
    pub(crate) is_quoted: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Name {
    Variable(String),
    /// `$1`, `${10}`.
    Positional(usize),
    /// One of `@*#?-$!` and `0`.
    Special(char),
}

/// The operator of a parameter expansion.
#[derive(Debug, Clone)]
pub(crate) enum Operation {
    /// `$x` or `${x}`.
    Plain,
    /// `${#x}`.
    Length,
    /// `${x-word}`. The flag is set for `:-`, which treats an empty value as unset.
    Default(bool, Word),
    /// `${x=word}`.
    Assign(bool, Word),
    /// `${x?word}`.
    Error(bool, Word),
    /// `${x+word}`.
    Alternative(bool, Word),
    /// `${x#word}`. The flag is set for `##`, which removes the longest match.
    RemovePrefix(bool, Word),
    /// `${x%word}`. The flag is set for `%%`, which removes the longest match.
    RemoveSuffix(bool, Word),
    /// Bash's `${x:offset:length}`.
    Slice(Word, Option<Word>),
    /// Bash's `${x/pattern/text}`. The flag is set for `//`, which replaces all matches.
    Replace(bool, Word, Word),
    /// Bash's `${x^^}` and `${x,,}`. The flags select upper case, and all characters rather than only the first.
    Case(bool, bool),
    /// An expansion that is invalid in this dialect.
    Bad,
}
