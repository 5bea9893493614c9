//! The document tree. Scalars are stored as written, and every node has a source span.
//!
//! Migration and substitution modify the tree; unmodified nodes keep their spans.

use crate::text::source::Span;

/// A value in the document.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Node {
    /// The span of the value. For an expanded alias, this is the span of the alias itself.
    pub(crate) span: Span,
    /// For an expanded alias, the span of the anchored value.
    pub(crate) origin: Option<Span>,
    pub(crate) kind: Kind,
}

/// The content of a node.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Kind {
    Scalar(Scalar),
    List(Vec<Node>),
    /// A mapping, in document order.
    Map(Vec<Entry>),
}

/// A scalar whose type is not yet resolved.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Scalar {
    /// The text, without quotes.
    pub(crate) text: String,
    pub(crate) style: Style,
    /// The text before variable substitution, if any variable was substituted.
    pub(crate) written: Option<String>,
}

/// The quoting or tagging of a scalar, which affects its type.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Style {
    /// Unquoted: the decoder determines the type.
    Plain,
    /// Quoted, a block scalar, or tagged `!!str`: always a string.
    Quoted,
    /// Tagged `!!int`, `!!bool`, `!!float` or `!!null`.
    Tagged,
}

/// A key-value pair in a mapping.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) key: String,
    pub(crate) key_span: Span,
    pub(crate) value: Node,
}

impl Node {
    /// Describes the node's type for messages such as "expected text, found a list".
    pub(crate) fn describe(&self) -> &'static str {
        match &self.kind {
            Kind::Scalar(_) if self.is_null() => "nothing",
            Kind::Scalar(_) => "a single value",
            Kind::List(_) => "a list",
            Kind::Map(_) => "a mapping",
        }
    }

    /// Returns whether the value is null (`key:`, `~`, `null`).
    pub(crate) fn is_null(&self) -> bool {
        matches!(&self.kind, Kind::Scalar(scalar) if scalar.is_null())
    }

    pub(crate) fn scalar(&self) -> Option<&Scalar> {
        match &self.kind {
            Kind::Scalar(scalar) => Some(scalar),
            Kind::List(_) | Kind::Map(_) => None,
        }
    }

    /// Returns the mapping entry for `key`.
    pub(crate) fn field(&self, key: &str) -> Option<&Entry> {
        match &self.kind {
            Kind::Map(entries) => entries.iter().find(|entry| entry.key == key),
            Kind::Scalar(_) | Kind::List(_) => None,
        }
    }

    /// Returns the child that `step` selects.
    pub(crate) fn step(&self, step: &Step) -> Option<&Self> {
        match step {
            Step::Key(key) => self.field(key).map(|entry| &entry.value),
            Step::Index(index) => self.item(*index),
        }
    }

    pub(crate) fn item(&self, index: usize) -> Option<&Self> {
        match &self.kind {
            Kind::List(items) => items.get(index),
            Kind::Scalar(_) | Kind::Map(_) => None,
        }
    }
}

impl Entry {
    /// Returns whether the key appears in the source. Keys added by a migration have an empty span.
    pub(crate) fn is_written(&self) -> bool {
        self.key_span.start < self.key_span.end
    }
}

impl Scalar {
    /// Returns whether the scalar is null. A substituted value is null only if it is empty.
    pub(crate) fn is_null(&self) -> bool {
        match (self.style, &self.written) {
            (Style::Quoted, _) => false,
            (Style::Plain | Style::Tagged, Some(_)) => self.text.is_empty(),
            (Style::Plain | Style::Tagged, None) => {
                matches!(self.text.as_str(), "" | "~" | "null" | "Null" | "NULL")
            }
        }
    }
}

/// A segment of a document path.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Key(String),
    Index(usize),
}

/// Appends a key to a path (`spec.mcr`).
pub(crate) fn key_path(parent: &str, key: &str) -> String {
    let is_plain = !key.is_empty()
        && key
            .chars()
            .all(|c| c.is_alphanumeric() || matches!(c, '_' | '-'));
    match (parent.is_empty(), is_plain) {
        (true, true) => key.to_owned(),
        (false, true) => format!("{parent}.{key}"),
        (_, false) => format!("{parent}[\"{}\"]", key.escape_debug()),
    }
}

/// Appends a list index to a path (`spec.hosts[2]`).
pub(crate) fn item_path(parent: &str, index: usize) -> String {
    format!("{parent}[{index}]")
}

/// Parses a path such as `spec.hosts[2].environment["a.b"]`, stopping at the first invalid segment.
pub(crate) fn steps(path: &str) -> Vec<Step> {
    let mut found = Vec::new();
    let mut rest = path;
    while !rest.is_empty() {
        if let Some((key, after)) = rest.strip_prefix("[\"").and_then(quoted_key) {
            found.push(Step::Key(key));
            rest = after;
        } else if let Some((index, after)) = rest.strip_prefix('[').and_then(|r| r.split_once(']'))
        {
            let Ok(index) = index.parse() else { break };
            found.push(Step::Index(index));
            rest = after;
        } else {
            let end = rest.find(['.', '[']).unwrap_or(rest.len());
            let (key, after) = rest.split_at(end);
            found.push(Step::Key(key.to_owned()));
            rest = after;
        }
        rest = rest.strip_prefix('.').unwrap_or(rest);
    }
    found
}

/// Parses a quoted key that was escaped with `escape_debug`. Returns the key and the remaining
/// input.
fn quoted_key(text: &str) -> Option<(String, &str)> {
    let mut key = String::new();
    let mut rest = text.chars();
    loop {
        match rest.next()? {
            '"' => return Some((key, rest.as_str().strip_prefix(']')?)),
            '\\' => match rest.next()? {
                'n' => key.push('\n'),
                'r' => key.push('\r'),
                't' => key.push('\t'),
                '0' => key.push('\0'),
                'u' => {
                    let (digits, after) = rest.as_str().strip_prefix('{')?.split_once('}')?;
                    key.push(char::from_u32(u32::from_str_radix(digits, 16).ok()?)?);
                    rest = after.chars();
                }
                other => key.push(other),
            },
            other => key.push(other),
        }
    }
}

/// Returns the value at a path.
pub(crate) fn value<'n>(root: &'n Node, path: &str) -> Option<&'n Node> {
    steps(path).iter().try_fold(root, Node::step)
}

/// Returns the paths of the innermost values that contain `place`. Aliases and host defaults copy a
/// value, so there may be several.
pub(crate) fn paths_at(node: &Node, place: Span) -> Vec<Vec<Step>> {
    let holds = |span: Span| span.start <= place.start && place.end <= span.end;
    let mut found = Vec::new();
    let mut visit = |child: &Node, span: Span, step: &dyn Fn() -> Step| {
        let mut paths = paths_at(child, place);
        let is_inside = holds(span) || holds(child.span) || child.origin.is_some_and(holds);
        if paths.is_empty() && is_inside {
            paths.push(Vec::new());
        }
        for mut path in paths {
            path.insert(0, step());
            found.push(path);
        }
    };
    match &node.kind {
        Kind::Scalar(_) => {}
        Kind::List(items) => {
            for (index, item) in items.iter().enumerate() {
                visit(item, item.span, &|| Step::Index(index));
            }
        }
        Kind::Map(entries) => {
            for entry in entries {
                let span = Span {
                    start: entry.key_span.start,
                    end: entry.value.span.end.max(entry.key_span.end),
                };
                visit(&entry.value, span, &|| Step::Key(entry.key.clone()));
            }
        }
    }
    found
}

/// Returns the span of the last key or list item in `path` that exists in the document.
pub(crate) fn key_place(root: &Node, path: &str) -> Option<Span> {
    let mut node = root;
    let mut place = None;
    for step in steps(path) {
        let span = match &step {
            Step::Key(key) => node.field(key).map(|entry| entry.key_span),
            Step::Index(index) => node.item(*index).map(|item| item.span),
        };
        let (Some(span), Some(next)) = (span, node.step(&step)) else {
            break;
        };
        (node, place) = (next, Some(span));
    }
    place
}

/// Returns the span to report for `path` or its closest existing ancestor: the value's span for
/// non-null scalars and list items, and the key's span otherwise.
pub(crate) fn find(root: &Node, path: &str) -> Option<Span> {
    let mut node = root;
    let mut place = None;
    for step in steps(path) {
        let next = match step {
            Step::Key(key) => node.field(&key).map(|entry| {
                let is_scalar = entry.value.scalar().is_some() && !entry.value.is_null();
                let span = if is_scalar {
                    entry.value.span
                } else {
                    entry.key_span
                };
                (&entry.value, span)
            }),
            Step::Index(index) => node.item(index).map(|item| (item, item.span)),
        };
        let Some((value, span)) = next else { break };
        (node, place) = (value, Some(span));
    }
    place
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_round_trip() {
        let path = key_path(&item_path(&key_path("", "hosts"), 2), "a.b");

        assert_eq!(path, "hosts[2][\"a.b\"]");
        assert_eq!(
            steps(&path),
            [
                Step::Key("hosts".to_owned()),
                Step::Index(2),
                Step::Key("a.b".to_owned())
            ]
        );
        assert_eq!(steps("a[x].b"), [Step::Key("a".to_owned())]);
        for key in ["", "a\"]b", "\\", "a\n\u{7}\u{301}é'", "[\"x\"]"] {
            assert_eq!(steps(&key_path("", key)), [Step::Key(key.to_owned())]);
        }
    }
}
