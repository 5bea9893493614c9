//! Prints a migrated document. Unchanged parts keep their comments, quotes, anchors and variables.
//!
//! The output is built from the original text and the migrated tree, whose nodes carry their source
//! spans. The output is then parsed and compared with the tree. If they differ, a second attempt
//! expands aliases and merge keys. As a last resort, the whole document is regenerated.

mod block;
mod emit;
mod flow;
mod pieces;
mod plain;

use std::collections::HashMap;

use emit::{Emitter, Input};
use pieces::pieces;
use plain::Comments;

use super::edit::{Change, Edit};
use crate::diagnostics::code::Severity;
use crate::diagnostics::problem::Problem;
use crate::parsing::parse::{Duplicates, parse};
use crate::text::node::{Entry, Kind, Node};
use crate::text::source::Text;

pub(super) struct Rewritten {
    pub(super) text: String,
    /// Whether the text had to be regenerated, which loses comments and key order.
    pub(super) is_plain: bool,
}

/// Prints a migrated tree, preserving as much of the original text as possible.
pub(super) fn rewrite(text: &Text, old: &Node, new: &Node, changes: &[Change]) -> Rewritten {
    let comments = comments(changes);
    let input = |expands_aliases| Input {
        text: &text.text,
        old,
        new,
        comments: &comments,
        expands_aliases,
    };
    if let Some(root) = pieces(&text.text) {
        for expands_aliases in [false, true] {
            let Some(written) = Emitter::new(&input(expands_aliases), &root).document(&root) else {
                continue;
            };
            if parses_to(&written, new) {
                return Rewritten {
                    text: written,
                    is_plain: false,
                };
            }
        }
    }
    Rewritten {
        text: plain::document(new, &comments),
        is_plain: true,
    }
}

/// Returns the `TODO` comments for values that need manual migration, indexed by key offset.
fn comments(changes: &[Change]) -> Comments {
    let mut found = Comments::new();
    for change in changes {
        if !matches!(change.edit, Edit::Leave { .. }) {
            continue;
        }
        let lines = found.entry(change.span.start).or_default();
        let hint = change.hint.as_ref().map(|hint| format!("; {hint}"));
        let line = format!("# TODO {}{}", change.why, hint.unwrap_or_default());
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    found
}

/// Returns whether `text` parses to a tree that is equivalent to `tree`.
fn parses_to(text: &str, tree: &Node) -> bool {
    let text = Text::new(String::new(), text.to_owned());
    let parsed = parse(&text, Duplicates::Refused);
    parsed.is_ok_and(|parsed| {
        let is_error = |problem: &Problem| problem.severity == Severity::Error;
        !parsed.problems.iter().any(is_error) && same(&parsed.root, tree)
    })
}

/// Returns whether two trees are equivalent, ignoring source spans and key order.
pub(super) fn same(a: &Node, b: &Node) -> bool {
    match (&a.kind, &b.kind) {
        (Kind::Scalar(one), Kind::Scalar(other)) => {
            one.is_null() == other.is_null() && (one.is_null() || one.text == other.text)
        }
        (Kind::List(one), Kind::List(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(a, b)| same(a, b))
        }
        (Kind::Map(one), Kind::Map(other)) => {
            let by_key: HashMap<&str, &Node> = other
                .iter()
                .map(|entry| (entry.key.as_str(), &entry.value))
                .collect();
            let is_same = |entry: &Entry| {
                let found = by_key.get(entry.key.as_str());
                found.is_some_and(|value| same(&entry.value, value))
            };
            one.len() == other.len() && one.iter().all(is_same)
        }
        _ => false,
    }
}
