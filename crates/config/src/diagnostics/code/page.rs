//! Renders the explanation pages of codes as plain text or Markdown, and extracts their examples.

use std::fmt::Write as _;

use super::Code;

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
        self.render("", "")
    }

    /// Returns the page as Markdown.
    fn to_markdown(self) -> String {
        self.render("```yaml\n", "```\n")
    }

    /// Renders the page with examples between `open` and `close`, or indented if `open` is empty.
    fn render(self, open: &str, close: &str) -> String {
        let mut out = String::new();
        for piece in self.pieces() {
            match piece {
                Piece::Text("") => {}
                Piece::Text(text) => push(&mut out, &format!("{text}\n")),
                Piece::Example(example) => {
                    let label = if example.is_wrong { "Wrong" } else { "Right" };
                    push(&mut out, &format!("{label}:\n"));
                    let pad = if open.is_empty() { "    " } else { "" };
                    let lines = example.text.lines().map(|line| format!("{pad}{line}\n"));
                    let lines: String = lines.collect();
                    push(&mut out, &format!("{open}{lines}{close}"));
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

/// Returns the pages of all codes as one Markdown document.
pub fn reference() -> String {
    let mut out = String::from(
        "# Error codes\n\n\
         Each problem in a configuration has a code, and the meaning of a code never changes. To print an \
         explanation from\nthis page, run for example `launchpad explain LP-C0012`. An error stops the run, and \
         a warning does not. This page is\ngenerated from the texts that launchpad prints, and a test compares \
         the two.\n\n\
         Most examples show only a part of a configuration.\n\n\
         | code | | problem |\n|---|---|---|\n",
    );
    for code in Code::ALL {
        let (severity, title) = (code.severity(), code.title());
        let anchor = code.to_string().to_lowercase();
        // Writing to a string cannot fail.
        let _ = writeln!(out, "| [`{code}`](#{anchor}) | {severity} | {title} |");
    }
    for code in Code::ALL {
        let (severity, title) = (code.severity(), code.title());
        let page = code.page().to_markdown();
        let _ = write!(out, "\n## {code}\n\n**{severity}: {title}**\n\n{page}");
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renders_a_page_as_text_and_markdown() {
        let page = Page(
            "Why.\n\n```yaml wrong\na:\n  b: 1\n```\n\n```yaml right whole\nc: 2\n```\n\nMore.\n",
        );

        assert_eq!(
            page.to_text(),
            "Why.\n\nWrong:\n\n    a:\n      b: 1\n\nRight:\n\n    c: 2\n\nMore.\n"
        );
        assert_eq!(
            page.to_markdown(),
            "Why.\n\nWrong:\n\n```yaml\na:\n  b: 1\n```\n\nRight:\n\n```yaml\nc: 2\n```\n\nMore.\n"
        );
        let examples = page.examples();
        assert_eq!((examples.len(), examples[0].is_wrong), (2, true));
        assert!(!examples[0].is_whole && examples[1].is_whole);
    }
}
