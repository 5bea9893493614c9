//! The YAML parser and the quoting rules of the configuration, for other files that launchpad edits.

use crate::diagnostics::code::{Code, Severity};
use crate::diagnostics::lookalike;
use crate::diagnostics::problem::Problem;
use crate::parsing::parse::{self, Duplicates};
use crate::text::node::{self, Style};
use crate::text::source::{Position, Text};

/// A value and its byte range in the text.
#[derive(Clone)]
pub struct Node {
    pub start: usize,
    pub end: usize,
    pub kind: Kind,
}

#[derive(Clone)]
pub enum Kind {
    Scalar { text: String, is_plain: bool },
    List(Vec<Node>),
    Map(Vec<(Key, Node)>),
}

#[derive(Clone)]
pub struct Key {
    pub name: String,
    /// The offset after the key.
    pub end: usize,
}

/// A syntax error. The message does not quote the text, which may be a private key.
#[derive(Debug)]
pub struct SyntaxError {
    pub offset: usize,
    pub message: String,
}

/// Parses a single document. Aliases are expanded, and the last of repeated keys counts. Returns
/// `None` if the document is empty.
///
/// # Errors
///
/// Fails on invalid YAML, unknown tags, a second document, and documents past the limits of a
/// configuration.
pub fn parse(text: &str) -> Result<Option<Node>, SyntaxError> {
    let error = |problem: &Problem| SyntaxError {
        offset: problem.span.unwrap_or_default().start,
        message: problem.message.replace("the configuration", "the file"),
    };
    let source = Text::new(String::new(), text.to_owned());
    let parsed = match parse::parse(&source, Duplicates::LastCounts) {
        Ok(parsed) => parsed,
        Err(problem) if problem.code == Code::Empty => return Ok(None),
        Err(problem) => return Err(error(&problem)),
    };
    if let Some(problem) = parsed
        .problems
        .iter()
        .find(|one| one.severity == Severity::Error)
    {
        return Err(error(problem));
    }
    let is_content =
        |line: &str| !matches!(line.split('#').next().map(str::trim), Some("" | "---"));
    let next = crate::text::documents::first(text).next;
    if let Some(offset) = next.filter(|at| text[*at..].lines().any(is_content)) {
        let message = "the file has more than one YAML document".to_owned();
        return Err(SyntaxError { offset, message });
    }
    Ok(Some(convert(text, &parsed.root, 0)))
}

/// Explains why another parser has rejected `text`, if the cause is a code fence or a character that
/// only looks like YAML. `failed_line` returns the line of that parser's first error in a text.
pub fn paste_error(
    text: &str,
    failed_line: impl Fn(&str) -> Option<usize>,
) -> Option<(Position, String)> {
    let source = Text::new(String::new(), text.to_owned());
    let mut lines = (1..).zip(text.lines());
    if let Some((line, _)) =
        lines.find(|(_, line)| line.starts_with("```") || line.starts_with("~~~"))
    {
        let message = "this is a code fence of Markdown: keep only the text between the fences";
        return Some((Position { line, column: 1 }, message.to_owned()));
    }
    let at = lookalike::culprit(&source, failed_line)?;
    Some((
        source.position(at),
        lookalike::problem(&source, at)?.message,
    ))
}

/// Converts a node that starts at `after` or later. The spans of the parser's collections can
/// include the next line, so a collection here ends with its last value or its closing bracket.
fn convert(source: &str, node: &node::Node, after: usize) -> Node {
    let start = node.span.start.max(after);
    let (kind, last) = match &node.kind {
        node::Kind::Scalar(scalar) => {
            let (text, is_plain) = (scalar.text.clone(), scalar.style != Style::Quoted);
            (Kind::Scalar { text, is_plain }, None)
        }
        node::Kind::List(items) => {
            let items: Vec<Node> = items.iter().map(|item| convert(source, item, 0)).collect();
            let last = items.iter().map(|item| item.end).max();
            (Kind::List(items), last)
        }
        node::Kind::Map(entries) => {
            let entry = |entry: &node::Entry| {
                let (name, end) = (entry.key.clone(), entry.key_span.end);
                // An omitted value has no position of its own.
                (Key { name, end }, convert(source, &entry.value, end))
            };
            let entries: Vec<(Key, Node)> = entries.iter().map(entry).collect();
            let last = entries.iter().map(|(_, value)| value.end).max();
            (Kind::Map(entries), last)
        }
    };
    let is_in_brackets = last.is_some() && source[start..].starts_with(['[', '{']);
    let mut end = last
        .filter(|_| node.origin.is_none())
        .unwrap_or(node.span.end);
    end = source.floor_char_boundary(end);
    if is_in_brackets {
        end += source[end..].find([']', '}']).map_or(0, |at| at + 1);
    }
    Node {
        start,
        end: end.max(start),
        kind,
    }
}

/// Formats a string as a scalar, quoting it if necessary.
pub fn quote(text: &str) -> String {
    crate::text::yaml_out::text(text)
}

impl Node {
    /// Creates a node that has no position in the source text.
    pub fn synthetic(kind: Kind) -> Self {
        let (start, end) = (0, 0);
        Self { start, end, kind }
    }

    /// Creates a string, which is quoted on output if necessary.
    pub fn text(text: &str) -> Self {
        Self::synthetic(Kind::Scalar {
            text: text.to_owned(),
            is_plain: false,
        })
    }

    /// Creates a scalar that is written without quotes.
    pub fn word(text: &str) -> Self {
        Self::synthetic(Kind::Scalar {
            text: text.to_owned(),
            is_plain: true,
        })
    }

    pub fn map<const N: usize>(entries: [(&str, Node); N]) -> Self {
        let mut map = Self::synthetic(Kind::Map(Vec::new()));
        for (key, value) in entries {
            map.set(key, value);
        }
        map
    }

    /// Returns the text of a non-null scalar.
    pub fn as_text(&self) -> Option<&str> {
        match &self.kind {
            Kind::Scalar { text, .. } if !self.is_null() => Some(text),
            Kind::Scalar { .. } | Kind::List(_) | Kind::Map(_) => None,
        }
    }

    pub fn is_null(&self) -> bool {
        match &self.kind {
            Kind::Scalar { text, is_plain } => {
                *is_plain && matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL")
            }
            Kind::List(_) | Kind::Map(_) => false,
        }
    }

    /// Looks up a key in a mapping.
    pub fn at(&self, key: &str) -> Option<&Node> {
        match &self.kind {
            Kind::Map(entries) => entries
                .iter()
                .find(|(found, _)| found.name == key)
                .map(|(_, value)| value),
            Kind::Scalar { .. } | Kind::List(_) => None,
        }
    }

    pub fn text_at(&self, key: &str) -> Option<&str> {
        self.at(key).and_then(Self::as_text)
    }

    /// Replaces the value of a key in place, or appends the key if it is new.
    pub fn set(&mut self, key: &str, value: Node) {
        let Kind::Map(entries) = &mut self.kind else {
            return;
        };
        match entries.iter_mut().find(|(found, _)| found.name == key) {
            Some((_, old)) => *old = value,
            None => {
                let name = key.to_owned();
                entries.push((Key { name, end: 0 }, value));
            }
        }
    }

    /// Compares two values, ignoring their positions.
    pub fn has_same_value(&self, other: &Node) -> bool {
        match (&self.kind, &other.kind) {
            (Kind::Scalar { text, .. }, Kind::Scalar { text: theirs, .. }) => {
                text == theirs && self.is_null() == other.is_null()
            }
            (Kind::List(ours), Kind::List(theirs)) => {
                let mut pairs = ours.iter().zip(theirs);
                ours.len() == theirs.len() && pairs.all(|(one, two)| one.has_same_value(two))
            }
            (Kind::Map(ours), Kind::Map(theirs)) => {
                let mut pairs = ours.iter().zip(theirs);
                ours.len() == theirs.len()
                    && pairs
                        .all(|(one, two)| one.0.name == two.0.name && one.1.has_same_value(&two.1))
            }
            _ => false,
        }
    }
}
