//! Serialises values whose original text cannot be reused.

use std::collections::HashMap;

use crate::text::node::{Entry, Kind, Node, Scalar, Style};
use crate::text::yaml_out;

/// Comment lines to insert above keys, indexed by the source offset of the key.
pub(super) type Comments = HashMap<usize, Vec<String>>;

/// Writes a whole document.
pub(super) fn document(root: &Node, comments: &Comments) -> String {
    let mut out = String::new();
    if let Kind::Map(all) = &root.kind {
        entries(all, 0, comments, &mut out);
    }
    // `entries` starts every entry with a line break, including the first.
    format!("{}\n", out.trim_start_matches('\n'))
}

/// Writes a value in block style. `column` is the column of its key.
pub(super) fn block(node: &Node, column: usize, comments: &Comments, out: &mut String) {
    match &node.kind {
        Kind::Map(all) if !all.is_empty() => entries(all, column + 2, comments, out),
        Kind::List(items) if !items.is_empty() => {
            for item in items {
                out.push('\n');
                out.push_str(&" ".repeat(column + 2));
                out.push('-');
                let mut inner = String::new();
                block(item, column + 2, comments, &mut inner);
                // The first line of an item follows the dash.
                out.push(' ');
                out.push_str(inner.trim_start());
            }
        }
        Kind::Scalar(scalar) if scalar.is_null() => {}
        _ => {
            out.push(' ');
            out.push_str(&flow(node, false));
        }
    }
}

fn entries(all: &[Entry], column: usize, comments: &Comments, out: &mut String) {
    for entry in all {
        let lines = comments.get(&entry.key_span.start);
        for line in lines.filter(|_| entry.is_written()).into_iter().flatten() {
            out.push('\n');
            out.push_str(&" ".repeat(column));
            out.push_str(line);
        }
        out.push('\n');
        out.push_str(&" ".repeat(column));
        out.push_str(&yaml_out::text(&entry.key));
        out.push(':');
        block(&entry.value, column, comments, out);
    }
}

/// Writes a value on one line.
pub(super) fn flow(node: &Node, is_json: bool) -> String {
    match &node.kind {
        Kind::Scalar(scalar) => self::scalar(scalar, is_json),
        Kind::List(items) => {
            let items: Vec<String> = items.iter().map(|item| flow(item, is_json)).collect();
            format!("[{}]", items.join(", "))
        }
        Kind::Map(entries) => {
            let entries: Vec<String> = entries
                .iter()
                .map(|entry| {
                    format!(
                        "{}: {}",
                        key(&entry.key, is_json),
                        flow(&entry.value, is_json)
                    )
                })
                .collect();
            format!("{{{}}}", entries.join(", "))
        }
    }
}

pub(super) fn key(text: &str, is_json: bool) -> String {
    if is_json {
        yaml_out::double_quoted(text)
    } else {
        in_flow(yaml_out::text(text), text)
    }
}

pub(super) fn scalar(scalar: &Scalar, is_json: bool) -> String {
    if scalar.is_null() {
        return "null".to_owned();
    }
    match scalar.style {
        // Leave values such as numbers and booleans unquoted to preserve their YAML type.
        Style::Plain | Style::Tagged if scalar.written.is_none() => {
            let is_word = crate::text::scalar::is_ambiguous(&scalar.text);
            if is_word {
                return scalar.text.clone();
            }
        }
        Style::Plain | Style::Tagged | Style::Quoted => {}
    }
    if is_json {
        return yaml_out::double_quoted(&scalar.text);
    }
    in_flow(yaml_out::text(&scalar.text), &scalar.text)
}

/// Quotes a string that contains a bracket or comma, because these are delimiters in flow style.
fn in_flow(written: String, text: &str) -> String {
    let is_plain = !written.starts_with('"');
    if is_plain && text.contains([',', '[', ']', '{', '}']) {
        return yaml_out::double_quoted(text);
    }
    written
}
