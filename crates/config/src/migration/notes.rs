//! Reports migration changes, referring to the keys and lines of the original document.

use std::collections::{HashMap, HashSet};

use serde::Serialize;

use super::edit::{Change, Edit, Impact};
use super::{CURRENT, Form};
use crate::diagnostics::code::Code;
use crate::diagnostics::problem::Problem;
use crate::text::command_line::{KeptFlags, Suggest};
use crate::text::node::{Kind, Node, item_path, key_path};
use crate::text::source::{Span, Text};

/// A change that was made automatically, or that the user must make manually.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Note {
    /// The line number in the original document.
    pub line: usize,
    /// The path in the original document, if any.
    pub old: Option<String>,
    /// The path in the migrated document, if any.
    pub new: Option<String>,
    /// The reason for the change.
    pub why: String,
    /// The recommended action.
    pub hint: Option<String>,
    /// Whether the change affects the meaning of the document or requires user action.
    pub changes_meaning: bool,
    /// Other lines with the same change.
    pub also: Vec<usize>,
}

/// Maps source spans to paths in a document.
pub(crate) struct Paths(HashMap<Span, String>);

impl Paths {
    /// Indexes a tree.
    pub(crate) fn of(root: &Node) -> Self {
        let mut paths = HashMap::new();
        collect(root, "", &mut paths);
        Self(paths)
    }

    /// Returns the path of the key or value at `span`.
    pub(crate) fn at(&self, span: Span) -> Option<&str> {
        self.0.get(&span).map(String::as_str)
    }
}

fn collect(node: &Node, path: &str, found: &mut HashMap<Span, String>) {
    match &node.kind {
        Kind::Scalar(_) => {}
        Kind::List(items) => {
            for (index, item) in items.iter().enumerate() {
                let path = item_path(path, index);
                found.entry(item.span).or_insert_with(|| path.clone());
                collect(item, &path, found);
            }
        }
        Kind::Map(entries) => {
            for entry in entries {
                let (path, value) = (key_path(path, &entry.key), &entry.value);
                if entry.is_written() {
                    found.entry(entry.key_span).or_insert_with(|| path.clone());
                }
                if value.scalar().is_some() && value.span.start < value.span.end {
                    found.entry(value.span).or_insert_with(|| path.clone());
                }
                collect(value, &path, found);
            }
        }
    }
}

/// Returns the warnings to show when a document with an old API version is loaded.
pub(crate) fn warnings(
    changes: &[Change],
    form: &Form,
    paths: &Paths,
    version: Span,
    text: &Text,
) -> Vec<Problem> {
    let name = if form.name.is_empty() {
        "this is a configuration without `apiVersion`".to_owned()
    } else {
        format!("this is a configuration of `{}`", form.name)
    };
    let message = format!(
        "{name}, of Launchpad {}: it is read as `{CURRENT}`",
        form.releases
    );
    let look = text.command_line(Suggest::MigrateDiff, &KeptFlags::new());
    let (migrate, does) = text.migration();
    let hint = format!("`{look}` shows the differences; `{migrate}` {does}");
    let mut found = vec![Problem::warning(Code::LegacyVersion, version, message).hint(hint)];
    for (change, others) in grouped(changes) {
        if change.impact == Impact::Syntactic {
            continue;
        }
        let mut message = change.why.clone().into_owned();
        match others.len() {
            0 => {}
            1 => message.push_str(" (and at 1 other place)"),
            more => message.push_str(&format!(" (and at {more} other places)")),
        }
        let mut problem = Problem::warning(Code::ChangedMeaning, change.span, message);
        problem.hint = change.hint.clone().map(Into::into);
        found.push(problem.path(paths.at(change.span).unwrap_or_default()));
    }
    found
}

/// Returns notes for all changes, in document order.
pub(crate) fn notes(changes: &[Change], paths: &Paths, migrated: &Node, text: &Text) -> Vec<Note> {
    let new = Paths::of(migrated);
    let line = |span: Span| text.line_at(span.start) + 1;
    // Report a removal and the matching insertion as a single change.
    let is_set = |change: &&Change| matches!(change.edit, Edit::Set { .. });
    let set: HashSet<Span> = changes.iter().filter(is_set).map(|it| it.span).collect();
    let is_drop = |change: &&Change| matches!(change.edit, Edit::Drop { .. });
    let reported = changes
        .iter()
        .filter(|change| !(is_drop(change) && set.contains(&change.span)));
    let mut found: Vec<Note> = grouped(reported)
        .into_iter()
        .map(|(change, others)| Note {
            line: line(change.span),
            old: paths.at(change.span).map(ToOwned::to_owned),
            new: new
                .at(change.span)
                .or_else(|| target(&change.edit))
                .map(ToOwned::to_owned),
            why: change.why.clone().into_owned(),
            hint: change.hint.clone().map(Into::into),
            changes_meaning: change.impact == Impact::Semantic,
            also: others.into_iter().map(|other| line(other.span)).collect(),
        })
        .collect();
    found.sort_by_key(|note| note.line);
    found.dedup();
    found
}

/// Returns the target path of a `Set` edit, for values that have no source in the original text.
fn target(edit: &Edit) -> Option<&str> {
    match edit {
        Edit::Set { path, .. } => Some(path),
        Edit::Rename { .. }
        | Edit::Move { .. }
        | Edit::Drop { .. }
        | Edit::Wrap { .. }
        | Edit::Escape { .. }
        | Edit::Leave { .. }
        | Edit::Note { .. } => None,
    }
}

/// Groups changes by key and reason, dropping repeated changes to the same span.
fn grouped<'c>(
    changes: impl IntoIterator<Item = &'c Change>,
) -> Vec<(&'c Change, Vec<&'c Change>)> {
    let mut found: Vec<(&Change, Vec<&Change>)> = Vec::new();
    let mut index: HashMap<(&str, &str), usize> = HashMap::new();
    for change in changes {
        let key = (kind(&change.edit), change.why.as_ref());
        match index.get(&key).and_then(|at| found.get_mut(*at)) {
            Some((first, others)) => {
                let is_known = first.span == change.span
                    || others.last().is_some_and(|other| other.span == change.span);
                if !is_known {
                    others.push(change);
                }
            }
            None => {
                index.insert(key, found.len());
                found.push((change, Vec::new()));
            }
        }
    }
    found
}

/// Returns the last path segment of the value that an edit affects.
fn kind(edit: &Edit) -> &str {
    match edit {
        Edit::Rename { path, .. }
        | Edit::Drop { path }
        | Edit::Set { path, .. }
        | Edit::Wrap { path, .. }
        | Edit::Escape { path }
        | Edit::Leave { path }
        | Edit::Note { path }
        | Edit::Move { from: path, .. } => path.rsplit(['.', '[']).next().unwrap_or(path),
    }
}
