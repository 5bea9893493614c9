//! Edits only the changed parts of a kubeconfig, which preserves comments, order and quoting.
//!
//! Unusually formatted text may be edited incorrectly, so the caller must parse the result and
//! compare it with the intended tree. Returning `None` is always safe.

use std::ops::Range;

use config::yaml::{Key, Kind, Node};

use crate::client_bundle::kubeconfig::tree;

/// Replaces `range` with `text`.
struct Edit {
    range: Range<usize>,
    text: String,
}

/// Applies the differences between `root` and `wanted` to `text`. Returns `None` if the document
/// is not in block style.
pub(super) fn splice(text: &str, root: &Node, wanted: &Node) -> Option<String> {
    let (Kind::Map(old), Kind::Map(new)) = (&root.kind, &wanted.kind) else {
        return None;
    };
    let is_in_braces = text[root.start..].starts_with('{');
    if is_in_braces || column(text, root.start)? != 0 {
        return None;
    }
    let mut edits = Vec::new();
    let mut appended = String::new();
    for (key, value) in new {
        match old.iter().find(|(found, _)| found.name == key.name) {
            Some((_, same)) if same.has_same_value(value) => {}
            Some((found, old)) => edits.extend(change(text, found, old, value)?),
            None => {
                let entry = Node::synthetic(Kind::Map(vec![(key.clone(), value.clone())]));
                tree::block(&entry, 0, &mut appended);
            }
        }
    }
    if !appended.is_empty() {
        edits.push(append(text, root.end, appended.trim_end()));
    }
    // Apply the edits back to front, so that the remaining offsets stay valid. Of two edits at the
    // same offset, the later one is applied first.
    edits.sort_by_key(|edit| edit.range.start);
    let mut edited = text.to_owned();
    for edit in edits.into_iter().rev() {
        edited.replace_range(edit.range, &edit.text);
    }
    if !edited.ends_with('\n') {
        edited.push('\n');
    }
    Some(edited)
}

/// Returns the edits that change the value of `key` from `old` to `new`.
fn change(text: &str, key: &Key, old: &Node, new: &Node) -> Option<Vec<Edit>> {
    match (&old.kind, &new.kind) {
        (Kind::List(items), Kind::List(wanted)) if !items.is_empty() => {
            match text[old.start..].starts_with('[') {
                true => change_flow_list(text, items, wanted),
                false => change_list(text, old, items, wanted),
            }
        }
        (Kind::Scalar { .. } | Kind::List(_), Kind::List(wanted)) => {
            let mut lines = String::new();
            for one in wanted {
                lines.push_str("\n- ");
                lines.push_str(&tree::item(one, 2));
            }
            let range = value_range(text, key, old)?;
            Some(vec![Edit { range, text: lines }])
        }
        (
            Kind::Scalar { .. },
            Kind::Scalar {
                text: word,
                is_plain,
            },
        ) => {
            let range = value_range(text, key, old)?;
            let text = format!(" {}", tree::scalar(word, *is_plain));
            Some(vec![Edit { range, text }])
        }
        _ => None,
    }
}

fn change_list(text: &str, list: &Node, items: &[Node], wanted: &[Node]) -> Option<Vec<Edit>> {
    let mut edits = Vec::new();
    for (old, new) in items.iter().zip(wanted) {
        if old.has_same_value(new) {
            continue;
        }
        let indent = column(text, old.start)?;
        edits.push(Edit {
            range: old.start..end(text, old),
            text: tree::item(new, indent),
        });
    }
    // The list starts at its dash only if it is indented more than its key.
    let before = text[..items.first()?.start].lines().rev();
    let mut dashes = before.filter(|line| line.trim_start().starts_with('-'));
    let dash = dashes.next()?.find('-')?;
    let pad = " ".repeat(dash);
    let more: Vec<String> = wanted
        .iter()
        .skip(items.len())
        .map(|new| format!("{pad}- {}", tree::item(new, dash + 2)))
        .collect();
    if !more.is_empty() {
        edits.push(append(text, list.end, &more.join("\n")));
    }
    Some(edits)
}

fn change_flow_list(text: &str, items: &[Node], wanted: &[Node]) -> Option<Vec<Edit>> {
    let pairs = items.iter().zip(wanted);
    let changed = pairs.filter(|(old, new)| !old.has_same_value(new));
    let replaced = changed.map(|(old, new)| Edit {
        range: old.start..end(text, old),
        text: tree::flow(new),
    });
    let last = end(text, items.last()?);
    let added = wanted.iter().skip(items.len()).map(|new| Edit {
        range: last..last,
        text: format!(", {}", tree::flow(new)),
    });
    Some(replaced.chain(added).collect())
}

/// Inserts lines below the last non-blank text before the offset `after`.
fn append(text: &str, after: usize, lines: &str) -> Edit {
    let after = text[..after].trim_end().len();
    let end = text[after..].find('\n').map_or(text.len(), |at| after + at);
    Edit {
        range: end..end,
        text: format!("\n{lines}"),
    }
}

/// Returns the range from just after the key's colon to the end of the value.
fn value_range(text: &str, key: &Key, value: &Node) -> Option<Range<usize>> {
    let colon = key.end + text[key.end..].find(|char: char| !char.is_whitespace())?;
    if !text[colon..].starts_with(':') {
        return None;
    }
    let start = colon + 1;
    // The parser may place an omitted value anywhere after its key.
    let is_left_out = text[value.start..value.end].trim().is_empty();
    let end = if is_left_out { start } else { end(text, value) };
    (end >= start).then_some(start..end)
}

/// Returns the end offset of a value, excluding trailing whitespace.
fn end(text: &str, value: &Node) -> usize {
    value.start + text[value.start..value.end].trim_end().len()
}

/// Returns the column of an offset, if only spaces and dashes precede it on its line.
fn column(text: &str, place: usize) -> Option<usize> {
    let start = text[..place].rfind('\n').map_or(0, |end| end + 1);
    let before = &text[start..place];
    before
        .chars()
        .all(|char| matches!(char, ' ' | '-'))
        .then_some(before.len())
}
