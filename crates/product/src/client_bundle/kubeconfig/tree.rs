//! Reads kubeconfig files with the configuration's parser, and writes them in the layout of `kubectl`.

use config::yaml::{self, Kind, Node};

use crate::client_bundle::kubeconfig::KubeconfigError;

/// Returns `None` if the file is empty.
pub(super) fn parse(text: &str) -> Result<Option<Node>, KubeconfigError> {
    yaml::parse(text).map_err(|error| KubeconfigError::at(text, error.offset, error.message))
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

/// Writes a node in flow style, on one line.
pub(super) fn flow(node: &Node) -> String {
    // These characters may end a plain scalar between brackets.
    let word = |text: &str, is_plain| match text.contains([',', ':', '?', '[', ']', '{', '}']) {
        true => serde_json::Value::from(text).to_string(),
        false => scalar(text, is_plain),
    };
    match &node.kind {
        Kind::Scalar { text, is_plain } => word(text, *is_plain),
        Kind::List(items) => format!("[{}]", Vec::from_iter(items.iter().map(flow)).join(", ")),
        Kind::Map(entries) => {
            let entries = entries.iter();
            let entries =
                entries.map(|(key, value)| format!("{}: {}", word(&key.name, false), flow(value)));
            format!("{{{}}}", Vec::from_iter(entries).join(", "))
        }
    }
}

/// Writes a scalar on one line. `is_plain` means that the scalar was unquoted in the source.
pub(super) fn scalar(text: &str, is_plain: bool) -> String {
    match is_plain && !text.contains('\n') {
        true => text.to_owned(),
        false => yaml::quote(text),
    }
}
