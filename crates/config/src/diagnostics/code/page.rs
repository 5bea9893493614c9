//! Renders the explanation pages of codes as plain text, and extracts their examples.

/// The page that explains a code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Page(pub(super) &'static str);

/// An example configuration on a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Example {
    /// Whether the example shows the problem rather than the fix.
    pub is_wrong: bool,
    /// Whether the example is a complete document.
    pub is_whole: bool,
    /// The YAML text. `→` followed by three spaces represents a tab.
    pub text: &'static str,
}

enum Piece {
    Text(&'static str),
    Example(Example),
}

impl Page {
    pub fn examples(self) -> Vec<Example> {
        let pieces = self.pieces().into_iter();
        let example = |piece| match piece {
            Piece::Example(example) => Some(example),
            Piece::Text(_) => None,
        };
        pieces.filter_map(example).collect()
    }

    /// Splits the page at its code fences.
    fn pieces(self) -> Vec<Piece> {
        let fenced = self.0.split("```").enumerate();
        let piece = |(index, text): (usize, &'static str)| {
            if index % 2 == 0 {
                return Piece::Text(text.trim());
            }
            let (label, text) = text.split_once('\n').unwrap_or((text, ""));
            Piece::Example(Example {
                is_wrong: label.contains("wrong"),
                is_whole: label.contains("whole"),
                text,
            })
        };
        fenced.map(piece).collect()
    }

    /// Returns the page as plain text.
    pub fn to_text(self) -> String {
        let mut out = String::new();
        for piece in self.pieces() {
            match piece {
                Piece::Text("") => {}
                Piece::Text(text) => push(&mut out, &format!("{text}\n")),
                Piece::Example(example) => {
                    let label = if example.is_wrong { "Wrong" } else { "Right" };
                    push(&mut out, &format!("{label}:\n"));
                    let lines = example.text.lines().map(|line| format!("    {line}\n"));
                    push(&mut out, &lines.collect::<String>());
                }
            }
        }
        out
    }
}

/// Appends a paragraph to `out`.
fn push(out: &mut String, paragraph: &str) {
    if !out.is_empty() {
        out.push('\n');
    }
    out.push_str(paragraph);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renders_a_page_as_text() {
        let page = Page(
            "Why.\n\n```yaml wrong\na:\n  b: 1\n```\n\n```yaml right whole\nc: 2\n```\n\nMore.\n",
        );

        assert_eq!(
            page.to_text(),
            "Why.\n\nWrong:\n\n    a:\n      b: 1\n\nRight:\n\n    c: 2\n\nMore.\n"
        );
        let examples = page.examples();
        assert_eq!((examples.len(), examples[0].is_wrong), (2, true));
        assert!(!examples[0].is_whole && examples[1].is_whole);
    }
}
