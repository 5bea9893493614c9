//! Parses kubeconfig files into trees with source positions, and writes trees as YAML.
//!
//! Only the YAML that kubeconfig files use is supported: one document of mappings, lists and
//! scalars. Other features cannot be round-tripped, and are rejected with their position.

use granit_parser::{Event, Parser, ScalarStyle};

use crate::client_bundle::kubeconfig::KubeconfigError;

/// Maximum nesting depth of lists and mappings.
const MAX_DEPTH: usize = 32;
const MAX_NODES: usize = 200_000;

/// A value and its byte range in the source text.
#[derive(Clone)]
pub(super) struct Node {
    pub(super) start: usize,
    pub(super) end: usize,
    pub(super) kind: Kind,
}

#[derive(Clone)]
pub(super) enum Kind {
    Scalar { text: String, is_plain: bool },
    List(Vec<Node>),
    Map(Vec<(Key, Node)>),
}

#[derive(Clone)]
pub(super) struct Key {
    pub(super) name: String,
    pub(super) start: usize,
    pub(super) end: usize,
}

impl Node {
    /// Creates a node that has no position in the source text.
    pub(super) fn synthetic(kind: Kind) -> Self {
        let (start, end) = (0, 0);
        Self { start, end, kind }
    }

    /// Creates a string, which is quoted on output if necessary.
    pub(super) fn text(text: &str) -> Self {
        Self::synthetic(Kind::Scalar {
            text: text.to_owned(),
            is_plain: false,
        })
    }

    /// Creates a scalar that is written without quotes.
    pub(super) fn word(text: &str) -> Self {
        Self::synthetic(Kind::Scalar {
            text: text.to_owned(),
            is_plain: true,
        })
    }

    pub(super) fn map<const N: usize>(entries: [(&str, Node); N]) -> Self {
        let mut map = Self::synthetic(Kind::Map(Vec::new()));
        for (key, value) in entries {
            map.set(key, value);
        }
        map
    }

    /// Returns the text of a non-null scalar.
    pub(super) fn as_text(&self) -> Option<&str> {
        match &self.kind {
            Kind::Scalar { text, .. } if !self.is_null() => Some(text),
            Kind::Scalar { .. } | Kind::List(_) | Kind::Map(_) => None,
        }
    }

    pub(super) fn is_null(&self) -> bool {
        match &self.kind {
            Kind::Scalar { text, is_plain } => {
                *is_plain && matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL")
            }
            Kind::List(_) | Kind::Map(_) => false,
        }
    }

    /// Looks up a key in a mapping.
    pub(super) fn at(&self, key: &str) -> Option<&Node> {
        match &self.kind {
            Kind::Map(entries) => entries
                .iter()
                .find(|(found, _)| found.name == key)
                .map(|(_, value)| value),
            Kind::Scalar { .. } | Kind::List(_) => None,
        }
    }

    pub(super) fn text_at(&self, key: &str) -> Option<&str> {
        self.at(key).and_then(Self::as_text)
    }

    /// Replaces the value of a key in place, or appends the key if it is new.
    pub(super) fn set(&mut self, key: &str, value: Node) {
        let Kind::Map(entries) = &mut self.kind else {
            return;
        };
        match entries.iter_mut().find(|(found, _)| found.name == key) {
            Some((_, old)) => *old = value,
            None => {
                let name = key.to_owned();
                let (start, end) = (0, 0);
                entries.push((Key { name, start, end }, value));
            }
        }
    }

    /// Compares two values, ignoring their positions.
    pub(super) fn has_same_value(&self, other: &Node) -> bool {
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

/// Returns `None` if the file is empty.
pub(super) fn parse(text: &str) -> Result<Option<Node>, KubeconfigError> {
    let mut reader = Reader {
        text,
        parser: Parser::new_from_str(text),
        nodes: 0,
    };
    let mut root = None;
    while let Some((event, start, end)) = reader.next()? {
        match event {
            Event::DocumentStart(..) if root.is_some() => {
                return Err(reader.wrong(start, "the file has more than one YAML document"));
            }
            Event::DocumentStart(..) => {
                let first = reader.expect()?;
                root = Some(reader.node(first, 1)?);
            }
            Event::Scalar(..) | Event::SequenceStart(..) | Event::MappingStart(..) => {
                return Err(reader.wrong(end, "not valid YAML"));
            }
            _ => {}
        }
    }
    Ok(root.filter(|root| !root.is_null()))
}

/// A parser event and its byte range.
type Next<'t> = (Event<'t>, usize, usize);

struct Reader<'t> {
    text: &'t str,
    parser: Parser<'t, granit_parser::StrInput<'t>>,
    nodes: usize,
}

impl<'t> Reader<'t> {
    fn wrong(&self, at: usize, what: impl Into<String>) -> KubeconfigError {
        KubeconfigError::at(self.text, at, what)
    }

    fn next(&mut self) -> Result<Option<Next<'t>>, KubeconfigError> {
        loop {
            match self.parser.next() {
                None => return Ok(None),
                Some(Err(error)) => {
                    let at = error.marker().byte_offset().unwrap_or(0);
                    // Report only the error kind, because the offending text may be a private key.
                    return Err(self.wrong(at, format!("not valid YAML: {}", error.kind())));
                }
                Some(Ok((Event::Comment(..) | Event::StreamStart, _))) => {}
                Some(Ok((event, span))) => {
                    let start = span.start.byte_offset().unwrap_or(0);
                    let end = span.end.byte_offset().unwrap_or(start);
                    return Ok(Some((event, start, end.max(start))));
                }
            }
        }
    }

    fn expect(&mut self) -> Result<Next<'t>, KubeconfigError> {
        let end = self.text.len();
        self.next()?
            .ok_or_else(|| self.wrong(end, "the file ends too early"))
    }

    fn node(&mut self, next: Next<'t>, depth: usize) -> Result<Node, KubeconfigError> {
        let (event, start, end) = next;
        self.nodes += 1;
        if depth > MAX_DEPTH || self.nodes > MAX_NODES {
            return Err(self.wrong(start, "the file is too deep or too large for a kubeconfig"));
        }
        match event {
            Event::Scalar(.., Some(_))
            | Event::SequenceStart(.., Some(_))
            | Event::MappingStart(.., Some(_)) => {
                Err(self.wrong(start, "tags (`!…`) are not supported here"))
            }
            Event::Scalar(text, style, ..) => {
                let is_plain = style == ScalarStyle::Plain;
                let text = text.into_owned();
                let kind = Kind::Scalar { text, is_plain };
                Ok(Node { start, end, kind })
            }
            Event::SequenceStart(..) => self.list(start, end, depth),
            Event::MappingStart(..) => self.map(start, end, depth),
            Event::Alias(_) => Err(self.wrong(start, "aliases (`*…`) are not supported here")),
            _ => Err(self.wrong(start, "not valid YAML: a value is missing")),
        }
    }

    /// Returns the end offset of a collection. A flow collection ends at its closing bracket. A
    /// block collection ends with its last value, because its end event can come much later.
    fn end(&self, start: usize, last: usize, end: usize) -> usize {
        let is_in_brackets = self.text[start..].starts_with(['[', '{']);
        if is_in_brackets { end } else { last }
    }

    fn list(&mut self, start: usize, end: usize, depth: usize) -> Result<Node, KubeconfigError> {
        let mut items: Vec<Node> = Vec::new();
        loop {
            let next = self.expect()?;
            if let Event::SequenceEnd = next.0 {
                let last = items.last().map_or(end, |item| item.end);
                return Ok(Node {
                    start,
                    end: self.end(start, last, next.2),
                    kind: Kind::List(items),
                });
            }
            items.push(self.node(next, depth + 1)?);
        }
    }

    fn map(&mut self, start: usize, end: usize, depth: usize) -> Result<Node, KubeconfigError> {
        let mut entries: Vec<(Key, Node)> = Vec::new();
        loop {
            let next = self.expect()?;
            if let Event::MappingEnd = next.0 {
                let last = entries.last().map_or(end, |(_, value)| value.end);
                return Ok(Node {
                    start: entries
                        .first()
                        .map_or(start, |(key, _)| key.start.min(start)),
                    end: self.end(start, last, next.2),
                    kind: Kind::Map(entries),
                });
            }
            let key = self.node(next, depth + 1)?;
            let (start, end) = (key.start, key.end);
            let Kind::Scalar { text: name, .. } = key.kind else {
                return Err(self.wrong(start, "a key is a text, not a list or mapping"));
            };
            if entries.iter().any(|(found, _)| found.name == name) {
                return Err(self.wrong(start, format!("`{}` is given twice", shown(&name))));
            }
            let value = self.expect()?;
            let mut value = self.node(value, depth + 1)?;
            // An omitted value has no position of its own.
            value.start = value.start.max(end);
            value.end = value.end.max(end);
            entries.push((Key { name, start, end }, value));
        }
    }
}

/// Truncates a name for use in a message, and escapes control characters.
pub(super) fn shown(name: &str) -> String {
    let escaped = name.escape_debug().to_string();
    escaped.chars().take(80).collect()
}

/// Writes a mapping as a YAML document.
pub(super) fn document(root: &Node) -> String {
    let mut text = String::new();
    block(root, 0, &mut text);
    text
}

/// Writes a list item without its dash or a trailing newline. All lines but the first are indented
/// by `indent`.
pub(super) fn item(node: &Node, indent: usize) -> String {
    let mut text = String::new();
    block(node, indent, &mut text);
    text.trim().to_owned()
}

/// Writes a node in block style.
pub(super) fn block(node: &Node, indent: usize, out: &mut String) {
    let pad = " ".repeat(indent);
    match &node.kind {
        Kind::Map(entries) if !entries.is_empty() => {
            for (key, value) in entries {
                out.push_str(&pad);
                out.push_str(&scalar(&key.name, false));
                out.push(':');
                mapping_value(value, indent, out);
            }
        }
        Kind::List(items) if !items.is_empty() => {
            for one in items {
                out.push_str(&pad);
                out.push_str("- ");
                out.push_str(&item(one, indent + 2));
                out.push('\n');
            }
        }
        Kind::Map(_) => out.push_str(&format!("{pad}{{}}\n")),
        Kind::List(_) => out.push_str(&format!("{pad}[]\n")),
        Kind::Scalar { text, is_plain } => {
            out.push_str(&format!("{pad}{}\n", scalar(text, *is_plain)));
        }
    }
}

fn mapping_value(value: &Node, indent: usize, out: &mut String) {
    match &value.kind {
        Kind::Map(entries) if !entries.is_empty() => {
            out.push('\n');
            block(value, indent + 2, out);
        }
        // Like `kubectl`, align the dashes with the key.
        Kind::List(items) if !items.is_empty() => {
            out.push('\n');
            block(value, indent, out);
        }
        Kind::Map(_) => out.push_str(" {}\n"),
        Kind::List(_) => out.push_str(" []\n"),
        Kind::Scalar { text, is_plain } => {
            out.push(' ');
            out.push_str(&scalar(text, *is_plain));
            out.push('\n');
        }
    }
}

/// Writes a scalar on one line. `is_plain` means that the scalar was unquoted in the source.
pub(super) fn scalar(text: &str, is_plain: bool) -> String {
    if (is_plain && !text.contains('\n')) || is_safe_unquoted(text) {
        return text.to_owned();
    }
    // A JSON string is also a valid YAML string, and serialising a string cannot fail.
    serde_json::to_string(text).unwrap_or_default()
}

/// Returns whether every YAML parser reads the unquoted text as the same string.
fn is_safe_unquoted(text: &str) -> bool {
    let is_word = |char: char| char.is_ascii_alphanumeric() || "-_./@+=:".contains(char);
    let is_other = matches!(
        text.to_ascii_lowercase().as_str(),
        "true" | "false" | "yes" | "no" | "on" | "off" | "null" | "y" | "n"
    );
    text.starts_with(|char: char| char.is_ascii_alphabetic())
        && text.chars().all(is_word)
        && !text.ends_with(':')
        && !is_other
}
