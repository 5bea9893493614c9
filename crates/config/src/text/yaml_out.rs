//! Writes YAML that all parsers interpret the same way, including YAML 1.1 parsers.

use std::fmt::Write as _;

use crate::text::scalar::is_ambiguous;

/// A YAML value to serialize.
pub(crate) enum Tree {
    /// A string, quoted if it would otherwise be ambiguous.
    Text(String),
    /// A number, a boolean or `null`, written verbatim.
    Word(String),
    /// A string with a trailing comment.
    Noted(String, String),
    List(Vec<Tree>),
    Map(Vec<(String, Tree)>),
}

/// Serializes a tree as a YAML document.
pub(crate) fn write(tree: &Tree) -> String {
    let mut text = String::new();
    block(tree, 0, &mut text);
    text
}

/// Writes a value in block style.
fn block(tree: &Tree, indent: usize, out: &mut String) {
    let pad = " ".repeat(indent);
    match tree {
        Tree::Map(entries) if !entries.is_empty() => {
            for (key, value) in entries {
                out.push_str(&pad);
                out.push_str(&text(key));
                out.push(':');
                after_key(value, indent, out);
            }
        }
        Tree::List(items) if !items.is_empty() => {
            for item in items {
                out.push_str(&pad);
                out.push('-');
                after_dash(item, indent, out);
            }
        }
        other => {
            out.push_str(&pad);
            inline(other, out);
            out.push('\n');
        }
    }
}

/// Writes the value that follows a key.
fn after_key(value: &Tree, indent: usize, out: &mut String) {
    match value {
        Tree::Map(entries) if !entries.is_empty() => {
            out.push('\n');
            block(value, indent + 2, out);
        }
        Tree::List(items) if !items.is_empty() => {
            out.push('\n');
            block(value, indent + 2, out);
        }
        other => {
            out.push(' ');
            inline(other, out);
            out.push('\n');
        }
    }
}

/// Writes a list item after its dash. The first key of a mapping goes on the same line.
fn after_dash(item: &Tree, indent: usize, out: &mut String) {
    let is_block = match item {
        Tree::Map(entries) => !entries.is_empty(),
        Tree::List(items) => !items.is_empty(),
        Tree::Text(_) | Tree::Word(_) | Tree::Noted(..) => false,
    };
    if !is_block {
        return after_key(item, indent, out);
    }
    let mut inner = String::new();
    block(item, indent + 2, &mut inner);
    out.push(' ');
    out.push_str(inner.trim_start());
}

fn inline(tree: &Tree, out: &mut String) {
    match tree {
        Tree::Text(value) => out.push_str(&text(value)),
        Tree::Word(word) => out.push_str(word),
        Tree::Noted(value, note) => {
            // Writing to a string cannot fail.
            let _ = write!(out, "{} # {note}", text(value));
        }
        Tree::List(_) => out.push_str("[]"),
        Tree::Map(_) => out.push_str("{}"),
    }
}

/// Formats a string as a scalar, quoting it if necessary.
pub(crate) fn text(text: &str) -> String {
    if is_plain(text) {
        text.to_owned()
    } else {
        double_quoted(text)
    }
}

/// Returns whether `text` can be written without quotes in any context.
fn is_plain(text: &str) -> bool {
    let starts = text
        .starts_with(|c: char| c.is_ascii_alphanumeric() || matches!(c, '/' | '.' | '_'))
        || (text.starts_with("--") && text.len() > 3 && !text.starts_with("---"));
    let is_harmless = |c: char| c.is_ascii_alphanumeric() || " /._-+=@:~$()^".contains(c);
    starts
        && text.chars().all(is_harmless)
        && !text.contains(": ")
        && !text.ends_with([' ', ':'])
        && !text.starts_with("...")
        && !is_ambiguous(text)
}

pub(crate) fn double_quoted(text: &str) -> String {
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if needs_escape(c) => {
                // Writing to a string cannot fail.
                let _ = match u32::from(c) {
                    code if code <= 0xFFFF => write!(out, "\\u{code:04X}"),
                    code => write!(out, "\\U{code:08X}"),
                };
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

/// Returns whether `c` is unsafe to write unescaped, in YAML or to a terminal.
fn needs_escape(c: char) -> bool {
    c.is_control() || crate::text::shown::visible(c) != c || matches!(u32::from(c), 0xFFFE | 0xFFFF)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::parsing::parse::{Duplicates, parse};
    use crate::text::source::Text;

    fn map(entries: Vec<(&str, Tree)>) -> Tree {
        let owned = entries
            .into_iter()
            .map(|(key, value)| (key.to_owned(), value));
        Tree::Map(owned.collect())
    }

    #[test]
    fn writes_collections_in_block_style() {
        let tree = map(vec![
            ("a", Tree::Text("x y".to_owned())),
            (
                "b",
                Tree::List(vec![
                    map(vec![
                        ("c", Tree::Word("1".to_owned())),
                        ("d", Tree::List(Vec::new())),
                    ]),
                    Tree::Text("--e=f".to_owned()),
                    Tree::List(vec![Tree::Text("g".to_owned())]),
                ]),
            ),
            (
                "h",
                map(vec![(
                    "yes",
                    Tree::Noted("./i".to_owned(), "3 bytes".to_owned()),
                )]),
            ),
            ("j", Tree::Map(Vec::new())),
        ]);

        assert_eq!(
            write(&tree),
            "a: x y\nb:\n  - c: 1\n    d: []\n  - --e=f\n  - - g\nh:\n  \"yes\": ./i # 3 bytes\nj: {}\n"
        );
    }

    #[test]
    fn quotes_ambiguous_strings() {
        for word in [
            "yes",
            "n",
            "0123",
            "3.10",
            "",
            "~",
            "null",
            "2024-01-01",
            "a: b",
            "a #b",
            "- a",
            "#a",
            "*a",
            "&a",
            "a\nb",
            "é",
            "'a",
            "[a",
            "---",
            "1e5",
            "12:30:45",
            "a:",
        ] {
            assert!(text(word).starts_with('"'), "{word}");
        }
        for word in [
            "a b",
            "10.0.0.1x",
            "/etc/x",
            "--san=$(hostname -f)",
            "https://a/b",
            "3.8.10-rc1",
        ] {
            assert_eq!(text(word), word);
        }
    }

    proptest! {
        #[test]
        fn any_string_round_trips(value in any::<String>(), key in any::<String>()) {
            let tree = Tree::Map(vec![(key.clone(), Tree::List(vec![Tree::Text(value.clone())]))]);

            let text = Text::new("x".to_owned(), write(&tree));
            let Ok(parsed) = parse(&text, Duplicates::Refused) else {
                panic!("{}", text.text)
            };

            let entry = parsed.root.field(&key).unwrap();
            prop_assert_eq!(&entry.value.item(0).unwrap().scalar().unwrap().text, &value);
        }
    }
}
