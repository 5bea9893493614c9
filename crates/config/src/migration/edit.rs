//! Migration edits, and how they are applied to the document tree.

use std::borrow::Cow;

use crate::text::node::{Entry, Kind, Node, Scalar, Step, Style, steps};
use crate::text::source::Span;

/// A change to a document. Paths refer to the tree as it is when the edit is applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Edit {
    /// Renames a key in place.
    Rename {
        path: String,
        /// The new key.
        to: &'static str,
    },
    /// Moves a value to another mapping, which is created if necessary.
    Move {
        from: String,
        to: String,
        /// Whether to insert the value as the first entry of the mapping.
        is_first: bool,
    },
    /// Removes a value.
    Drop { path: String },
    /// Adds a value, or replaces it in place.
    Set {
        path: String,
        text: String,
        /// Whether the text is a literal string or is subject to YAML type resolution.
        style: Style,
    },
    /// Replaces a scalar with a single-key mapping.
    Wrap {
        path: String,
        key: &'static str,
        /// The value of the key, as a plain YAML scalar.
        value: &'static str,
    },
    /// Escapes each `$` as `$$`, because the old release did not expand variables.
    Escape { path: String },
    /// Leaves a value for the user to migrate manually.
    Leave { path: String },
    /// Records a note without changing the document.
    Note { path: String },
}

/// Whether a change is syntactic or semantic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Impact {
    /// The meaning of the document is unchanged.
    Syntactic,
    /// The meaning may change, so the user is warned.
    Semantic,
}

/// An edit with its reason.
#[derive(Debug, Clone)]
pub(crate) struct Change {
    pub(crate) edit: Edit,
    /// The affected span in the original text.
    pub(crate) span: Span,
    /// The reason, as a sentence.
    pub(crate) why: Cow<'static, str>,
    /// The recommended action.
    pub(crate) hint: Option<Cow<'static, str>>,
    pub(crate) impact: Impact,
}

impl Node {
    /// Returns a null placeholder.
    pub(crate) fn nothing() -> Self {
        Self::scalar_at(String::new(), Style::Plain, Span::default())
    }

    /// Creates a synthetic scalar with `span` as its source location.
    pub(crate) fn scalar_at(text: String, style: Style, span: Span) -> Self {
        Self {
            span,
            origin: None,
            kind: Kind::Scalar(Scalar {
                text,
                style,
                written: None,
            }),
        }
    }

    fn step_mut(&mut self, step: &Step) -> Option<&mut Self> {
        match (&mut self.kind, step) {
            (Kind::Map(entries), Step::Key(key)) => {
                let entry = entries.iter_mut().find(|entry| entry.key == *key)?;
                Some(&mut entry.value)
            }
            (Kind::List(items), Step::Index(index)) => items.get_mut(*index),
            _ => None,
        }
    }

    /// Returns a mutable reference to the value at `path`.
    pub(crate) fn value_mut(&mut self, path: &str) -> Option<&mut Self> {
        let steps = steps(path);
        steps
            .iter()
            .try_fold(self, |node, step| node.step_mut(step))
    }

    /// Returns the entries of a mapping.
    pub(crate) fn entries_mut(&mut self) -> Option<&mut Vec<Entry>> {
        match &mut self.kind {
            Kind::Map(entries) => Some(entries),
            Kind::Scalar(_) | Kind::List(_) => None,
        }
    }

    /// Removes an entry from its mapping and returns it with its former index.
    fn take(&mut self, path: &str) -> Option<(Entry, usize)> {
        let mut steps = steps(path);
        let Step::Key(key) = steps.pop()? else {
            return None;
        };
        let parent = steps
            .iter()
            .try_fold(self, |node, step| node.step_mut(step))?;
        let entries = parent.entries_mut()?;
        let at = entries.iter().position(|entry| entry.key == key)?;
        Some((entries.remove(at), at))
    }

    /// Returns the mapping at a path, creating it at index `at` of its parent if necessary.
    fn mapping(
        &mut self,
        steps: &[Step],
        at: Option<usize>,
        span: Span,
    ) -> Option<&mut Vec<Entry>> {
        let Some((last, before)) = steps.split_last() else {
            return self.entries_mut();
        };
        let parent = if before.is_empty() {
            self
        } else {
            let exists = before
                .iter()
                .try_fold(&*self, |node, step| node.step(step))
                .is_some();
            if exists {
                before
                    .iter()
                    .try_fold(self, |node, step| node.step_mut(step))?
            } else {
                self.mapping(before, None, span)?;
                before
                    .iter()
                    .try_fold(self, |node, step| node.step_mut(step))?
            }
        };
        let Step::Key(key) = last else {
            return parent.step_mut(last)?.entries_mut();
        };
        let entries = parent.entries_mut()?;
        let found = entries.iter().position(|entry| entry.key == *key);
        let index = found.unwrap_or_else(|| {
            let index = at.unwrap_or(entries.len()).min(entries.len());
            entries.insert(index, new_entry(key.clone(), new_mapping(span)));
            index
        });
        let value = &mut entries.get_mut(index)?.value;
        if value.is_null() {
            value.kind = Kind::Map(Vec::new());
        }
        value.entries_mut()
    }
}

/// Creates a synthetic entry. Its key has an empty span, located at the start of the value.
fn new_entry(key: String, value: Node) -> Entry {
    let start = value.span.start;
    Entry {
        key,
        key_span: Span { start, end: start },
        value,
    }
}

fn new_mapping(span: Span) -> Node {
    Node {
        span: Span {
            start: span.start,
            end: span.start,
        },
        origin: None,
        kind: Kind::Map(Vec::new()),
    }
}

/// Returns whether `steps` can be followed or created without hitting a node of the wrong type.
fn leads_to_mappings(root: &Node, steps: &[Step]) -> bool {
    let mut node = root;
    for step in steps {
        let is_way = match step {
            Step::Key(_) => matches!(node.kind, Kind::Map(_)) || node.is_null(),
            Step::Index(_) => matches!(node.kind, Kind::List(_)),
        };
        match node.step(step) {
            _ if !is_way => return false,
            Some(next) => node = next,
            None => return true,
        }
    }
    true
}

/// Applies an edit to a tree. Returns `None` if the edit has no valid target.
pub(super) fn apply(root: &mut Node, edit: &Edit, span: Span) -> Option<()> {
    match edit {
        Edit::Rename { path, to } => {
            let mut steps = steps(path);
            let Step::Key(key) = steps.pop()? else {
                return None;
            };
            let parent = steps
                .iter()
                .try_fold(root, |node, step| node.step_mut(step))?;
            let entries = parent.entries_mut()?;
            entries.retain(|entry| entry.key != *to);
            let entry = entries.iter_mut().find(|entry| entry.key == key)?;
            (*to).clone_into(&mut entry.key);
        }
        Edit::Move { from, to, is_first } => {
            let mut steps = steps(to);
            if !leads_to_mappings(root, &steps) {
                return None;
            }
            let (mut entry, at) = root.take(from)?;
            let Step::Key(key) = steps.pop()? else {
                return None;
            };
            entry.key = key;
            // A newly created mapping takes the position of the moved value.
            let here = from.rsplit_once('.').map_or("", |(parent, _)| parent);
            let there = to.rsplit_once('.').map_or("", |(parent, _)| parent);
            let there = there.rsplit_once('.').map_or("", |(parent, _)| parent);
            let place = entry.key_span;
            let into = root.mapping(&steps, (here == there).then_some(at), place)?;
            into.retain(|other| other.key != entry.key);
            let index = if *is_first { 0 } else { into.len() };
            into.insert(index, entry);
        }
        Edit::Drop { path } => match steps(path).last()? {
            Step::Key(_) => drop(root.take(path)?),
            Step::Index(index) => {
                let (parent, _) = path.rsplit_once('[')?;
                let Kind::List(items) = &mut root.value_mut(parent)?.kind else {
                    return None;
                };
                (*index < items.len()).then(|| items.remove(*index))?;
            }
        },
        Edit::Set { path, text, style } => {
            if let Some(value) = root.value_mut(path) {
                *value = Node::scalar_at(text.clone(), *style, span);
            } else {
                let mut steps = steps(path);
                let Step::Key(key) = steps.pop()? else {
                    return None;
                };
                let entries = root.mapping(&steps, None, span)?;
                let entry = new_entry(key, Node::scalar_at(text.clone(), *style, span));
                // `apiVersion` and `kind` go at the top of the document.
                let index = match (entry.key.as_str(), steps.is_empty()) {
                    ("apiVersion", true) => 0,
                    ("kind", true) => 1,
                    _ => entries.len(),
                };
                entries.insert(index.min(entries.len()), entry);
            }
        }
        Edit::Wrap { path, key, value } => {
            let node = root.value_mut(path)?;
            let value = Node::scalar_at((*value).to_owned(), Style::Plain, span);
            *node = new_mapping(span);
            node.entries_mut()?
                .push(new_entry((*key).to_owned(), value));
        }
        Edit::Escape { path } => {
            let Kind::Scalar(scalar) = &mut root.value_mut(path)?.kind else {
                return None;
            };
            scalar.text = scalar.text.replace('$', "$$");
        }
        Edit::Leave { path } | Edit::Note { path } => drop(root.value_mut(path)?),
    }
    Some(())
}
