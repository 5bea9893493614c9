//! Builds the document tree from YAML parser events.
//!
//! Resolves aliases and merge keys, rejects duplicate keys, and limits the size of the tree. Only
//! the first document of a stream is parsed.

use std::collections::{BTreeMap, HashMap};

use granit_parser::{ErrorKind, Event, Parser, ScalarStyle, ScanError, Tag};

use crate::diagnostics::code::Code;
use crate::diagnostics::lookalike;
use crate::diagnostics::problem::Problem;
use crate::diagnostics::unrendered;
use crate::text::documents;
use crate::text::node::{Entry, Kind, Node, Scalar, Style};
use crate::text::shown::quoted;
use crate::text::source::{Span, Text};

/// Maximum nesting depth of lists and mappings.
pub(crate) const MAX_DEPTH: usize = 64;
/// Number of hosts that `init` accepts, and that fit into [`MAX_NODES`].
pub(crate) const MAX_HOSTS: usize = 5000;
/// Maximum number of values in a document after alias expansion. `init` writes up to 13 per host.
pub(crate) const MAX_NODES: usize = 14 * MAX_HOSTS;
/// Maximum number of bytes that alias expansion may add.
const MAX_ALIAS_BYTES: usize = 16 << 20;

const PEM_HINT: &str = "indent every line of the PEM block deeper than its YAML key or `-`, or \
                        name a file with `caCertPath`, `certPath` or `keyPath`";

/// A document tree and the problems found while parsing it.
pub(crate) struct Parsed {
    pub(crate) root: Node,
    /// Recoverable problems, such as duplicate keys.
    pub(crate) problems: Vec<Problem>,
    /// The spans of values that were dropped from the tree, for example as duplicates.
    pub(crate) dropped: Vec<Span>,
}

/// Parses the first document in `text`.
///
/// # Errors
///
/// Returns a single problem if parsing cannot continue.
pub(crate) fn parse(text: &Text, duplicates: Duplicates) -> Result<Parsed, Box<Problem>> {
    let first = documents::first(&text.text);
    let mut builder = Builder {
        duplicates,
        parser: Parser::new_from_str(text.text.get(..first.end).unwrap_or_default()),
        anchors: BTreeMap::new(),
        nodes: 0,
        alias_bytes: 0,
        problems: Vec::new(),
        dropped: Vec::new(),
    };
    let root = builder
        .document()
        .map_err(|problem| explained(problem, text))?;
    if let Some(start) = first.next {
        builder.problems.push(second_document(text, start));
    }
    Ok(Parsed {
        root,
        problems: builder.problems,
        dropped: builder.dropped,
    })
}

/// Builds the warning that only the first document is used.
fn second_document(text: &Text, start: usize) -> Problem {
    let line = text.line(text.line_at(start)).0;
    let span = Span {
        start,
        end: start + line.len(),
    };
    let message = "another YAML document starts here, which is ignored";
    let problem = Problem::warning(Code::SecondDocument, span, message);
    problem.hint("keep one document in a file")
}

/// Refines a syntax error by checking the nearby source lines for common mistakes.
fn explained(mut problem: Failure, text: &Text) -> Failure {
    let Some(span) = problem.span.filter(|_| problem.is_syntax) else {
        return problem;
    };
    let line = text.line_at(span.start);
    let is_flow = text.text.trim_start().starts_with(['{', '[']);
    // Some errors are reported on an adjacent line. In flow style, tabs are ordinary whitespace.
    let lines = match problem.code {
        Code::TabIndent => vec![line, line + 1, line.saturating_sub(1)],
        Code::Syntax if !is_flow => vec![line, line.saturating_sub(1)],
        _ => Vec::new(),
    };
    if let Some(tab) = lines.into_iter().find_map(|line| tab_indent(text, line)) {
        return Box::new(tabs_cannot_indent(tab).in_syntax());
    }
    if let Some(problem) = unrendered::in_syntax(text, line) {
        return Box::new(problem);
    }
    if let Some(problem) =
        lookalike::culprit(text, failed_line).and_then(|at| lookalike::problem(text, at))
    {
        return Box::new(problem);
    }
    if is_in_unindented_pem(text, line) {
        problem.hint = Some(PEM_HINT.to_owned());
    }
    // In a flow mapping, an unquoted value that contains `${` ends at the brace.
    if problem.hint.is_none() && text.line(line).0.contains("${") {
        problem.hint = Some("quote values that contain `${…}`".to_owned());
    }
    problem
}

/// Returns whether a line is within or just after a PEM block whose lines are not indented.
fn is_in_unindented_pem(text: &Text, line: usize) -> bool {
    let is_body = |content: &str| content.len() >= 16 && !content.contains([' ', '\t', ':']);
    let mut lines = (0..=line).rev().take(200).map(|index| text.line(index).0);
    let begin = lines.position(|content| content.contains("-----BEGIN "));
    begin.is_some_and(|distance| {
        let first = line - distance + 1;
        let ends_earlier =
            (first..line.saturating_sub(1)).any(|index| text.line(index).0.contains("-----END "));
        is_body(text.line(first).0) && !ends_earlier
    })
}

/// Returns the line of the first YAML syntax error, if any.
fn failed_line(text: &str) -> Option<usize> {
    let first = documents::first(text);
    let mut parser = Parser::new_from_str(text.get(..first.end).unwrap_or_default());
    let error = parser.find_map(Result::err)?;
    Some(error.marker().line())
}

fn tabs_cannot_indent(place: Span) -> Problem {
    Problem::error(
        Code::TabIndent,
        place,
        "tabs are not allowed for indentation",
    )
    .hint("use spaces")
}

/// Returns the span of the first tab in a line's indentation.
fn tab_indent(text: &Text, line: usize) -> Option<Span> {
    let (content, start) = text.line(line);
    let indent = content.len() - content.trim_start_matches([' ', '\t']).len();
    let tab = content.get(..indent)?.find('\t')?;
    // Indentation is irrelevant on blank lines.
    (indent < content.len()).then_some(Span {
        start: start + tab,
        end: start + tab + 1,
    })
}

type Failure = Box<Problem>;

/// The policy for duplicate keys in a mapping.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duplicates {
    /// Duplicates are an error.
    Refused,
    /// The last value wins, as in formats before mke/v1.6.
    LastCounts,
}

struct Builder<'t> {
    duplicates: Duplicates,
    parser: Parser<'t, granit_parser::StrInput<'t>>,
    anchors: BTreeMap<usize, Anchored>,
    nodes: usize,
    alias_bytes: usize,
    problems: Vec<Problem>,
    dropped: Vec<Span>,
}

/// An anchored value and its size, which counts toward the limits on each expansion.
struct Anchored {
    node: Node,
    nodes: usize,
    height: usize,
    bytes: usize,
}

/// A parser event and its span.
type Next<'t> = (Event<'t>, Span);

fn span(span: granit_parser::Span) -> Span {
    let start = span.start.byte_offset().unwrap_or(0);
    let end = span.end.byte_offset().unwrap_or(start);
    Span {
        start,
        end: end.max(start),
    }
}

fn fail(code: Code, span: Span, message: impl Into<String>) -> Failure {
    Box::new(Problem::error(code, span, message))
}

fn scan_failure(error: &ScanError) -> Failure {
    let start = error.marker().byte_offset().unwrap_or(0);
    let place = Span { start, end: start };
    let invalid = || {
        let message = format!("not valid YAML: {}", error.kind());
        Problem::error(Code::Syntax, place, message)
    };
    let problem = match error.kind() {
        ErrorKind::UnknownAnchor => {
            let message = "the alias refers to an undefined anchor";
            Problem::error(Code::UnknownAnchor, place, message)
                .hint("quote a value that starts with `*`")
        }
        ErrorKind::RecursionLimitExceeded => too_deep(place),
        // Do not name the character, which may be the start of a secret.
        ErrorKind::UnexpectedCharacter { .. } => {
            Problem::error(Code::Syntax, place, "not valid YAML: unexpected character")
                .hint("quote a value that starts with a special character")
        }
        ErrorKind::MappingValueNotAllowed => {
            invalid().hint("check the indentation, and quote values that contain `: `")
        }
        ErrorKind::UnknownQuotedScalarEscape | ErrorKind::InvalidQuotedScalarHexEscape => {
            invalid().hint("put a value with backslashes, such as a Windows path, in single quotes")
        }
        kind if kind.to_string().contains(" tab") => tabs_cannot_indent(place),
        _ => invalid(),
    };
    Box::new(problem.in_syntax())
}

fn too_deep(place: Span) -> Problem {
    Problem::error(
        Code::TooDeep,
        place,
        format!("the configuration is nested deeper than {MAX_DEPTH} levels"),
    )
}

/// Returns a warning if the comment starts with `TODO`.
fn todo(comment: &str, place: Span) -> Option<Problem> {
    let text = comment.trim_start_matches(['#', ' ', '\t']);
    let rest = text.strip_prefix("TODO")?;
    let is_word = rest.starts_with(|c: char| c.is_alphanumeric() || c == '_');
    let what = rest.trim_start_matches([':', ' ', '\t']).trim_end();
    let message = if what.is_empty() || crate::diagnostics::secret::is_secret_text(comment) {
        "a TODO comment remains here".to_owned()
    } else {
        format!("to do: {}", crate::text::shown::line(what))
    };
    let problem = Problem::warning(Code::Todo, place, message);
    (!is_word).then(|| problem.hint("do it, and remove the comment"))
}

impl<'t> Builder<'t> {
    /// Returns the next event that is not a comment, or `None` at the end of the input.
    fn next(&mut self) -> Result<Option<Next<'t>>, Failure> {
        loop {
            match self.parser.next() {
                None => return Ok(None),
                Some(Err(error)) => return Err(scan_failure(&error)),
                Some(Ok((Event::Comment { value: text, .. }, place))) => {
                    self.problems.extend(todo(&text, span(place)));
                }
                Some(Ok((Event::StreamStart { .. }, _))) => {}
                Some(Ok((event, place))) => return Ok(Some((event, span(place)))),
            }
        }
    }

    fn expect(&mut self) -> Result<Next<'t>, Failure> {
        let end = Span::default();
        self.next()?
            .ok_or_else(|| fail(Code::Syntax, end, "the configuration ends too early"))
    }

    fn document(&mut self) -> Result<Node, Failure> {
        let mut root = None;
        while let Some((event, _)) = self.next()? {
            if let Event::DocumentStart { .. } = event {
                let first = self.expect()?;
                root = Some(self.node(first, 1)?);
            }
        }
        root.filter(|root| !root.is_null()).ok_or_else(|| {
            let message = "the configuration is empty";
            let problem = Problem::error(Code::Empty, Span::default(), message);
            Box::new(problem.hint(format!("start with `apiVersion: {}`", crate::text::CURRENT)))
        })
    }

    fn count(&mut self, nodes: usize, place: Span) -> Result<(), Failure> {
        self.nodes += nodes;
        if self.nodes > MAX_NODES {
            let message = format!(
                "the configuration has more than {MAX_NODES} values after expanding aliases"
            );
            let hint =
                format!("the limit is {MAX_HOSTS} hosts, and fewer if each has many settings");
            return Err(Box::new(
                Problem::error(Code::TooManyValues, place, message).hint(hint),
            ));
        }
        Ok(())
    }

    fn count_bytes(&mut self, bytes: usize, place: Span) -> Result<(), Failure> {
        self.alias_bytes += bytes;
        if self.alias_bytes > MAX_ALIAS_BYTES {
            let limit = MAX_ALIAS_BYTES >> 20;
            let message = format!("the aliases of the configuration expand to over {limit} MiB");
            return Err(fail(Code::AliasesTooLarge, place, message));
        }
        Ok(())
    }

    fn node(&mut self, (event, place): Next<'t>, depth: usize) -> Result<Node, Failure> {
        if depth > MAX_DEPTH {
            return Err(Box::new(too_deep(place)));
        }
        self.count(1, place)?;
        let before = self.nodes;
        let (node, anchor) = match event {
            Event::Scalar {
                value: text,
                style,
                anchor_id: anchor,
                tag,
                ..
            } => {
                let scalar = self.scalar(&text, style, tag.as_deref(), place);
                let node = Node {
                    span: place,
                    origin: None,
                    kind: Kind::Scalar(scalar),
                };
                (node, anchor)
            }
            Event::SequenceStart {
                anchor_id: anchor,
                tag,
                ..
            } => {
                self.check_tag(tag.as_deref(), "seq", place);
                (self.list(place, depth)?, anchor)
            }
            Event::MappingStart {
                anchor_id: anchor,
                tag,
                ..
            } => {
                self.check_tag(tag.as_deref(), "map", place);
                (self.map(place, depth)?, anchor)
            }
            Event::Alias { anchor_id: id, .. } => return self.alias(id, place, depth),
            _ => {
                let message = "not valid YAML: a value is missing";
                return Err(fail(Code::Syntax, place, message));
            }
        };
        if anchor != 0 {
            let anchored = Anchored {
                nodes: self.nodes - before + 1,
                height: height(&node),
                bytes: bytes(&node),
                node: node.clone(),
            };
            // The stored copy of an anchored value also counts toward the limits.
            self.count(anchored.nodes, place)?;
            self.count_bytes(anchored.bytes, place)?;
            self.anchors.insert(anchor, anchored);
        }
        Ok(node)
    }

    fn alias(&mut self, id: usize, place: Span, depth: usize) -> Result<Node, Failure> {
        let missing = || {
            let message = "the alias contains itself";
            fail(Code::AliasInItself, place, message)
        };
        let found = self.anchors.get(&id).ok_or_else(missing)?;
        let (nodes, height, bytes) = (found.nodes, found.height, found.bytes);
        if depth + height - 1 > MAX_DEPTH {
            return Err(Box::new(too_deep(place)));
        }
        self.count(nodes, place)?;
        self.count_bytes(bytes, place)?;
        let mut node = self.anchors.get(&id).ok_or_else(missing)?.node.clone();
        node.origin = Some(node.origin.unwrap_or(node.span));
        node.span = place;
        Ok(node)
    }

    fn list(&mut self, start: Span, depth: usize) -> Result<Node, Failure> {
        let mut items = Vec::new();
        loop {
            let next = self.expect()?;
            if let Event::SequenceEnd { .. } = next.0 {
                let end = items.last().map_or(start.end, |item: &Node| item.span.end);
                let span = Span {
                    start: start.start,
                    end: end.max(next.1.end.min(end + 1)),
                };
                let kind = Kind::List(items);
                return Ok(Node {
                    span,
                    origin: None,
                    kind,
                });
            }
            items.push(self.node(next, depth + 1)?);
        }
    }

    fn map(&mut self, start: Span, depth: usize) -> Result<Node, Failure> {
        let mut entries = Entries::default();
        let mut merged = Vec::new();
        let mut end = start.end;
        loop {
            let next = self.expect()?;
            if let Event::MappingEnd { .. } = next.0 {
                end = end.max(next.1.end.min(end + 1));
                break;
            }
            let is_plain = matches!(
                next.0,
                Event::Scalar {
                    style: ScalarStyle::Plain { .. },
                    ..
                }
            );
            let key = self.node(next, depth + 1)?;
            let value = self.expect()?;
            let value = self.node(value, depth + 1)?;
            end = end.max(key.span.end).max(value.span.end);
            let Kind::Scalar(scalar) = &key.kind else {
                crate::diagnostics::secret::hide(&key, &mut self.dropped);
                crate::diagnostics::secret::hide(&value, &mut self.dropped);
                let message = "a key must be a string, not a list or mapping";
                let problem = Problem::error(Code::KeyNotText, key.span, message);
                let hint = "quote a value that starts with `{` or `[`";
                self.problems.push(problem.hint(hint));
                continue;
            };
            let name = scalar.text.clone();
            if is_plain && name == "<<" {
                merged.push((key.span, value));
                continue;
            }
            let last_counts = self.duplicates == Duplicates::LastCounts;
            if let Some(first) = entries.get(&name) {
                let dropped = if last_counts { &first.value } else { &value };
                crate::diagnostics::secret::hide(dropped, &mut self.dropped);
            }
            let entry = Entry {
                key: name.clone(),
                key_span: key.span,
                value,
            };
            if last_counts {
                if let Some(first) = entries.replace(entry) {
                    let message = format!("{} is set twice: the last one is used", quoted(&name));
                    let problem = Problem::warning(Code::LegacyDuplicateKey, key.span, message);
                    self.problems
                        .push(problem.also(first, "it is already set in line"));
                }
            } else if let Some(first) = entries.add(entry) {
                self.problems.push(duplicate(key.span, first, &name));
            }
        }
        for (key, value) in merged {
            self.merge(&mut entries, key, value)?;
        }
        Ok(Node {
            span: Span {
                start: start.start,
                end,
            },
            origin: None,
            kind: Kind::Map(entries.into_list()),
        })
    }

    /// Applies a `<<` merge key, skipping keys that the mapping already has.
    fn merge(&mut self, into: &mut Entries, key: Span, value: Node) -> Result<(), Failure> {
        let sources = match value.kind {
            Kind::List(items) => items,
            _ => vec![value],
        };
        for source in sources {
            if source.is_null() {
                continue;
            }
            let Kind::Map(entries) = &source.kind else {
                crate::diagnostics::secret::hide(&source, &mut self.dropped);
                let message = "`<<` takes a mapping, or a list of mappings";
                let problem = Problem::error(Code::MergeKey, key, message);
                self.problems.push(problem);
                continue;
            };
            self.count(entries.len(), key)?;
            for entry in entries {
                if into.get(&entry.key).is_some() {
                    // Existing entries take precedence.
                    crate::diagnostics::secret::hide(&entry.value, &mut self.dropped);
                } else {
                    into.add(entry.clone());
                }
            }
        }
        Ok(())
    }

    fn check_tag(&mut self, tag: Option<&Tag>, wanted: &str, place: Span) {
        let is_fine = tag.is_none_or(|tag| {
            let name = tag.to_string();
            name == "!" || name.ends_with(&format!(":{wanted}")) || name == format!("!!{wanted}")
        });
        if !is_fine {
            let message = "tags like `!name` are not supported here";
            let problem = Problem::error(Code::Tag, place, message);
            self.problems.push(problem.hint("remove the tag"));
        }
    }

    fn scalar(&mut self, text: &str, style: ScalarStyle, tag: Option<&Tag>, place: Span) -> Scalar {
        let is_empty = matches!(style, ScalarStyle::Plain { .. }) && place.start == place.end;
        let tag = tag.map(ToString::to_string).unwrap_or_default();
        let short = tag.rsplit([':', '!']).next().unwrap_or_default();
        let style = match (style, short) {
            (_, "int" | "bool" | "float" | "null") => Style::Tagged,
            (_, "str") => Style::Quoted,
            (ScalarStyle::Plain { .. }, _) if tag != "!" => Style::Plain,
            _ => Style::Quoted,
        };
        let known = ["", "int", "bool", "float", "null", "str", "timestamp"];
        if !known.contains(&short) {
            let message = "tags like `!name` are not supported here";
            let problem = Problem::error(Code::Tag, place, message);
            let hint = "remove the tag, or quote a value that starts with `!`";
            self.problems.push(problem.hint(hint));
        }
        Scalar {
            // The parser returns `~` for an omitted value.
            text: if is_empty {
                String::new()
            } else {
                text.to_owned()
            },
            style,
            written: None,
        }
    }
}

/// The entries of a mapping under construction, in order and indexed by key.
#[derive(Default)]
struct Entries {
    /// `None` marks an entry that a later duplicate replaced.
    list: Vec<Option<Entry>>,
    index: HashMap<String, usize>,
}

impl Entries {
    fn get(&self, key: &str) -> Option<&Entry> {
        self.list.get(*self.index.get(key)?)?.as_ref()
    }

    /// Adds an entry, replacing any entry with the same key. Returns the span of the replaced key.
    fn replace(&mut self, entry: Entry) -> Option<Span> {
        let before = self.index.insert(entry.key.clone(), self.list.len());
        self.list.push(Some(entry));
        let replaced = self.list.get_mut(before?)?.take();
        replaced.map(|entry| entry.key_span)
    }

    /// Adds an entry. If the key already exists, adds nothing and returns the span of the existing
    /// key.
    fn add(&mut self, entry: Entry) -> Option<Span> {
        if let Some(first) = self.get(&entry.key) {
            return Some(first.key_span);
        }
        self.replace(entry)
    }

    fn into_list(self) -> Vec<Entry> {
        self.list.into_iter().flatten().collect()
    }
}

fn duplicate(second: Span, first: Span, key: &str) -> Problem {
    Problem::error(
        Code::DuplicateKey,
        second,
        format!("duplicate key {}", quoted(key)),
    )
    .also(first, "it is already set in line")
}

fn height(node: &Node) -> usize {
    1 + match &node.kind {
        Kind::Scalar(_) => 0,
        Kind::List(items) => items.iter().map(height).max().unwrap_or(0),
        Kind::Map(entries) => {
            let heights = entries.iter().map(|entry| height(&entry.value));
            heights.max().unwrap_or(0)
        }
    }
}

fn bytes(node: &Node) -> usize {
    match &node.kind {
        Kind::Scalar(scalar) => scalar.text.len(),
        Kind::List(items) => items.iter().map(bytes).sum(),
        Kind::Map(entries) => {
            let each = |entry: &Entry| entry.key.len() + bytes(&entry.value);
            entries.iter().map(each).sum()
        }
    }
}
