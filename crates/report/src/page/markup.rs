//! An HTML builder. Tags must be string literals, and all other content is escaped.

use crate::printable::printable;

/// Table cells of at most this many characters are not wrapped.
const SHORT: usize = 24;

/// An HTML document under construction.
#[derive(Debug, Default)]
pub(super) struct Markup(String);

impl Markup {
    /// Appends raw markup.
    pub(super) fn tags(&mut self, tags: &'static str) -> &mut Self {
        self.0.push_str(tags);
        self
    }

    /// Appends escaped text. Also safe inside a quoted attribute value.
    pub(super) fn text(&mut self, text: &str) -> &mut Self {
        for char in printable(text).chars() {
            match char {
                '<' => self.0.push_str("&lt;"),
                '>' => self.0.push_str("&gt;"),
                '&' => self.0.push_str("&amp;"),
                '"' => self.0.push_str("&quot;"),
                '\'' => self.0.push_str("&#39;"),
                other => self.0.push(other),
            }
        }
        self
    }

    /// Appends escaped text, rendering spans in backticks as code.
    pub(super) fn prose(&mut self, text: &str) -> &mut Self {
        if text.matches('`').count() % 2 == 1 {
            return self.text(text);
        }
        for (index, part) in text.split('`').enumerate() {
            match index % 2 {
                0 => self.phrase(part),
                _ => self.element("code", part),
            };
        }
        self
    }

    /// Appends an element that contains `text`.
    pub(super) fn element(&mut self, name: &'static str, text: &str) -> &mut Self {
        self.tags("<").tags(name).tags(">").text(text);
        self.tags("</").tags(name).tags(">")
    }

    /// Appends a table row.
    pub(super) fn row(&mut self, cells: &[&str]) -> &mut Self {
        self.tags("<tr>").cells(cells).tags("</tr>\n")
    }

    /// Appends cells to an open row.
    pub(super) fn cells(&mut self, cells: &[&str]) -> &mut Self {
        for cell in cells {
            // Keep names, numbers and times on one line.
            let is_short = cell.chars().count() <= SHORT;
            self.tags(if is_short {
                "<td>"
            } else {
                "<td class=\"long\">"
            });
            self.prose(cell).tags("</td>");
        }
        self
    }

    /// Opens a table with a header.
    pub(super) fn table(&mut self, header: &[&'static str]) -> &mut Self {
        self.tags("<table><thead><tr>");
        for name in header {
            self.tags("<th scope=\"col\">").tags(name).tags("</th>");
        }
        self.tags("</tr></thead><tbody>\n")
    }

    pub(super) fn finish(self) -> String {
        self.0
    }

    /// Appends escaped text, preserving a trailing space.
    fn phrase(&mut self, text: &str) -> &mut Self {
        self.text(text);
        // `printable` trims trailing whitespace.
        if text.ends_with(' ') {
            self.0.push(' ');
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(write: impl FnOnce(&mut Markup)) -> String {
        let mut markup = Markup::default();
        write(&mut markup);
        markup.finish()
    }

    #[test]
    fn text_is_escaped() {
        let text = "<script>alert('1')</script> & \"\u{1b}[31mred\u{1b}[0m\" \u{202e}abc";

        let html = written(|page| {
            page.text(text);
        });

        assert_eq!(
            html,
            "&lt;script&gt;alert(&#39;1&#39;)&lt;/script&gt; &amp; &quot;red&quot; abc"
        );
    }

    #[test]
    fn renders_backtick_spans_as_code() {
        let prose = |text: &str| {
            written(|page| {
                page.prose(text);
            })
        };

        assert_eq!(prose("run `a<b` now"), "run <code>a&lt;b</code> now");
        assert_eq!(prose("an odd ` stays"), "an odd ` stays");
    }
}
