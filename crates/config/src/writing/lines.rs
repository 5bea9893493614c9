//! Builds a commented YAML document line by line.

use std::fmt::Write as _;

use crate::text::yaml_out::{self, Tree, text};
use crate::writing::effective::escaped;

/// Maximum width of a comment line.
const WIDTH: usize = 80;

/// A line-oriented output buffer.
#[derive(Default)]
pub(super) struct Lines(String);

impl Lines {
    pub(super) fn line(&mut self, indent: usize, text: &str) {
        // Writing to a string cannot fail.
        let _ = writeln!(self.0, "{:indent$}{text}", "");
    }

    /// Adds a comment, wrapped at `WIDTH`.
    pub(super) fn comment(&mut self, indent: usize, text: &str) {
        let mut line = String::new();
        for word in text.split(' ') {
            if !line.is_empty() && indent + line.len() + word.len() + 3 > WIDTH {
                self.line(indent, &format!("# {line}"));
                line.clear();
            }
            let gap = if line.is_empty() { "" } else { " " };
            line.push_str(gap);
            line.push_str(word);
        }
        self.line(indent, &format!("# {line}"));
    }

    /// Adds a `TODO` comment on one line, so that the warning on load shows its full text.
    pub(super) fn todo(&mut self, indent: usize, text: &str) {
        self.line(indent, &format!("# TODO: {text}"));
    }

    pub(super) fn value(&mut self, indent: usize, key: &str, value: &str) {
        self.line(indent, &format!("{key}: {}", text(&escaped(value))));
    }

    /// Adds a value in block style. Its texts must already be escaped.
    pub(super) fn tree(&mut self, indent: usize, tree: &Tree) {
        for line in yaml_out::write(tree).lines() {
            self.line(indent, line);
        }
    }

    pub(super) fn into_text(self) -> String {
        self.0
    }
}
