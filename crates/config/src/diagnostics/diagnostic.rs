//! Renders problems as diagnostics: message, position, underlined source line and hint.
//!
//! Diagnostics contain no secrets from the document: source lines are redacted before being stored.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

use crate::diagnostics::code::{Code, Severity};
use crate::diagnostics::lookalike;
use crate::diagnostics::problem::{Findings, Problem};
use crate::diagnostics::secret::{self, REDACTED};
use crate::text::command_line::Suggest;
use crate::text::expression::only_expression;
use crate::text::shown::{quoted, visible};
use crate::text::source::{Position, PositionCache, Span, Text};

/// Maximum number of problems printed per document.
const MAX_PRINTED: usize = 20;
/// Maximum number of identical problems printed in full. The rest are listed by line number.
const MAX_IDENTICAL: usize = 3;
/// Maximum number of line numbers listed for identical problems.
const MAX_LINE_NUMBERS: usize = 4;
/// Maximum width of a source snippet with its line number, in characters.
const MAX_SNIPPET_WIDTH: usize = 80;

/// An error or warning about a document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diagnostic {
    pub severity: Severity,
    pub code: Code,
    /// A one-line description of the problem.
    pub message: String,
    /// The name of the document.
    pub file: String,
    /// `None` if the problem has no location, for example if the file is unreadable.
    pub position: Option<Position>,
    /// The path of the value (`spec.hosts[2].role`).
    pub path: Option<String>,
    /// The source line. Set only for the problems that are printed in full.
    pub snippet: Option<Snippet>,
    /// A suggested fix.
    pub hint: Option<String>,
}

/// A redacted source line and the range to underline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Snippet {
    pub line: String,
    /// The offset of the underline, in characters.
    pub start: usize,
    /// The width of the underline, in characters; at least 1.
    pub width: usize,
}

/// All problems of a document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diagnostics {
    /// At most 1000 problems: errors first, then in document order.
    pub items: Vec<Diagnostic>,
    /// The number of problems omitted from `items`.
    pub more: usize,
}

impl Diagnostic {
    /// Builds a diagnostic with a source snippet, redacting the `hidden` spans.
    pub(crate) fn of(problem: Problem, text: &Text, hidden: &[Span]) -> Self {
        let mut hint = problem.hint.clone();
        let snippet = problem.span.map(|span| {
            let line = text.line_at(span.start);
            let unparsed = || secret::unparsed(text, line);
            let unparsed = problem.is_syntax.then(unparsed).flatten();
            if unparsed.is_some() && problem.code == Code::Syntax {
                hint.get_or_insert_with(|| "quote the value".to_owned());
            }
            if problem.severity == Severity::Error && problem.code != Code::Lookalike {
                hint = lookalike::hint(text.slice(span)).or(hint.take());
            }
            let hidden = hidden.iter().copied().chain(unparsed);
            // The name of a variable is no secret, but a default could be.
            let is_name = problem.code == Code::VariableNotSet
                && only_expression(text.slice(span).trim_matches(['"', '\''])) == Some(None);
            let hidden: Vec<Span> = match is_name {
                true => hidden.flat_map(|mask| outside(mask, span)).collect(),
                false => hidden.collect(),
            };
            Snippet::of(text, line, span, &hidden)
        });
        let problem = Problem { hint, ..problem };
        Self {
            snippet: snippet.filter(|snippet| !snippet.line.trim().is_empty()),
            ..Self::brief(problem, &mut PositionCache::new(text))
        }
    }

    /// Builds a diagnostic without a source snippet.
    fn brief(problem: Problem, places: &mut PositionCache<'_>) -> Self {
        let mut hint = problem.hint;
        if let Some((other, what)) = problem.also {
            let line = places.text.line_at(other.start) + 1;
            hint.get_or_insert_with(|| format!("{what} {line}"));
        }
        Self {
            severity: problem.severity,
            code: problem.code,
            message: problem.message,
            file: places.text.name.clone(),
            position: problem.span.map(|span| places.position(span.start)),
            path: problem.path,
            snippet: None,
            hint,
        }
    }

    /// Builds a diagnostic for a file that cannot be read as a document.
    pub fn of_file(code: Code, file: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            severity: code.severity(),
            code,
            message: message.into(),
            file: file.into(),
            position: None,
            path: None,
            snippet: None,
            hint: None,
        }
    }
}

impl Snippet {
    /// Redacts a line and, if it is too long, truncates it around `span`.
    fn of(text: &Text, line: usize, span: Span, hidden: &[Span]) -> Self {
        let (content, start) = text.line(line);
        let end = start + content.len();
        // Indentation is no secret, and the span of a block scalar includes that of the next line.
        let indented = end - content.trim_start_matches(' ').len();
        let hidden: Vec<Span> = hidden
            .iter()
            .copied()
            .chain(secret_comment(content, start))
            .map(|span| Span {
                start: span.start.max(indented),
                ..span
            })
            .filter(|span| span.start < end && span.start < span.end)
            .collect();
        let mut hidden = merged(hidden).into_iter().peekable();
        let shown_end = span.end.clamp(span.start, end.max(span.start));
        let (mut shown, mut from, mut to) = (Vec::new(), None, None);
        let mut skip_until = start;
        for (at, c) in content.char_indices() {
            let at = start + at;
            if at >= span.start && from.is_none() {
                from = Some(shown.len());
            }
            if at >= shown_end && to.is_none() {
                to = Some(shown.len());
            }
            if at < skip_until {
                continue;
            }
            while hidden.next_if(|mask| mask.end <= at).is_some() {}
            if let Some(mask) = hidden.next_if(|mask| mask.start <= at) {
                skip_until = mask.end;
                if from == Some(shown.len()) || from.is_none() && span.start < mask.end {
                    from = Some(shown.len());
                }
                shown.extend(REDACTED.chars());
                if shown_end <= mask.end && shown_end > at {
                    to = Some(shown.len());
                }
                continue;
            }
            shown.push(visible(c));
            // A line can have a million characters, and `cut` keeps only those near the underline.
            if from.is_some_and(|from| shown.len() > from + 2 * MAX_SNIPPET_WIDTH) {
                break;
            }
        }
        let start = from.unwrap_or(shown.len());
        let end = to.unwrap_or(shown.len());
        Self {
            line: shown.iter().collect(),
            start,
            width: end.saturating_sub(start).max(1),
        }
        .cut(&shown, MAX_SNIPPET_WIDTH - format!("{} | ", line + 1).len())
    }

    /// Truncates a line to `columns`, keeping the text around the underlined range.
    fn cut(self, shown: &[char], columns: usize) -> Self {
        if shown.len() <= columns {
            return self;
        }
        // Each `…` takes a column.
        let kept = columns - 2;
        let first = match self.start + self.width <= kept {
            true => 0,
            false => self.start.saturating_sub(kept / 3).min(shown.len() - kept),
        };
        let last = first + kept;
        let mut line: String = shown.get(first..last).unwrap_or_default().iter().collect();
        let mut start = self.start - first;
        if first > 0 {
            line.insert(0, '…');
            start += 1;
        }
        if last < shown.len() {
            line.push('…');
        }
        let width = self.width.min(last.saturating_sub(self.start).max(1));
        Self { line, start, width }
    }
}

/// Returns the parts of `mask` before and after `shown`, except single characters such as quotes.
fn outside(mask: Span, shown: Span) -> impl Iterator<Item = Span> {
    let before = Span {
        end: mask.end.min(shown.start),
        ..mask
    };
    let after = Span {
        start: mask.start.max(shown.end),
        ..mask
    };
    [before, after]
        .into_iter()
        .filter(move |part| *part == mask || part.start + 1 < part.end)
}

/// Sorts spans and merges overlapping ones.
fn merged(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort();
    let mut found: Vec<Span> = Vec::new();
    for span in spans {
        match found.last_mut() {
            Some(last) if span.start < last.end => last.end = last.end.max(span.end),
            Some(_) | None => found.push(span),
        }
    }
    found
}

/// Returns the span of the line's comment if it appears to contain a secret.
fn secret_comment(line: &str, start: usize) -> Option<Span> {
    let comment = |at: &usize| {
        let before = line.get(..*at).unwrap_or_default();
        before.is_empty() || before.ends_with(char::is_whitespace)
    };
    let at = line.match_indices('#').map(|(at, _)| at).find(comment)?;
    let rest = line.get(at..).unwrap_or_default();
    secret::is_secret_text(rest).then_some(Span {
        start: start + at,
        end: start + line.len(),
    })
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}[{}]: {}", self.severity, self.code, self.message)?;
        let line = self.position.map(|at| at.line.to_string());
        let pad = " ".repeat(line.as_ref().map_or(1, String::len));
        match self.position {
            Some(at) => write!(f, "\n{pad}--> {}:{}:{}", self.file, at.line, at.column)?,
            None => write!(f, "\n{pad}--> {}", self.file)?,
        }
        if let (Some(line), Some(snippet)) = (&line, &self.snippet) {
            let before = " ".repeat(snippet.start);
            let under = "^".repeat(snippet.width);
            write!(f, "\n{pad} |\n{line} | {}", snippet.line)?;
            write!(f, "\n{pad} | {before}{under}")?;
        }
        if let Some(path) = &self.path {
            write!(f, "\n{pad} = path: {path}")?;
        }
        if let Some(hint) = &self.hint {
            write!(f, "\n{pad} = hint: {hint}")?;
        }
        Ok(())
    }
}

impl Diagnostics {
    pub fn has_errors(&self) -> bool {
        self.count(Severity::Error) > 0
    }

    /// Counts the items with the given severity. Omitted problems are not included.
    pub fn count(&self, severity: Severity) -> usize {
        let is_it = |item: &&Diagnostic| item.severity == severity;
        self.items.iter().filter(is_it).count()
    }
}

impl fmt::Display for Diagnostics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys = self
            .items
            .iter()
            .map(|item| (item.position.is_some(), item.code, item.message.as_str()));
        let choice = Selection::of(keys);
        for (index, &shown) in choice.shown.iter().enumerate() {
            let gap = if index == 0 { "" } else { "\n\n" };
            let item = &self.items[shown];
            write!(f, "{gap}{item}")?;
            if let Some(others) = choice.folded.get(&shown) {
                let positions = others.iter().filter_map(|at| self.items[*at].position);
                let mut lines: Vec<usize> = positions.map(|position| position.line).collect();
                lines.dedup();
                let pad = " ".repeat(item.position.map_or(1, |at| at.line.to_string().len()));
                write!(f, "\n{pad} = also in {}", in_lines(&lines))?;
            }
        }
        match choice.cut + self.more {
            0 => {}
            1 => write!(f, "\n\nand 1 more problem")?,
            more => write!(f, "\n\nand {more} more problems")?,
        }
        match self.items.first() {
            Some(first) => {
                let code = Some(&*first.code.to_string());
                write!(f, "\n\nto read more: {}", Suggest::Explain { code })
            }
            None => Ok(()),
        }
    }
}

/// Formats a list of line numbers, abbreviating a long list.
fn in_lines(lines: &[usize]) -> String {
    if let [line] = lines {
        return format!("line {line}");
    }
    let first = lines.iter().take(MAX_LINE_NUMBERS).map(usize::to_string);
    let first = first.collect::<Vec<_>>().join(", ");
    match lines.len().saturating_sub(MAX_LINE_NUMBERS) {
        0 => format!("lines {first}"),
        more => format!("lines {first} and {more} more"),
    }
}

/// The selection of problems to print.
#[derive(Default)]
struct Selection {
    /// The indices of the problems that are printed in full.
    shown: Vec<usize>,
    /// Maps a printed problem to the identical problems that are listed under it.
    folded: BTreeMap<usize, Vec<usize>>,
    /// The number of problems that are counted but not printed.
    cut: usize,
}

impl Selection {
    /// Selects the problems to print. Each problem is a `(has_position, code, message)` tuple.
    fn of<'a>(problems: impl Iterator<Item = (bool, Code, &'a str)>) -> Self {
        let mut choice = Self::default();
        let mut equals: BTreeMap<(Code, &str), Vec<usize>> = BTreeMap::new();
        for (index, (has_place, code, message)) in problems.enumerate() {
            let equal = equals.entry((code, message)).or_default();
            match equal.last() {
                Some(last) if has_place && equal.len() >= MAX_IDENTICAL => {
                    choice.folded.entry(*last).or_default().push(index);
                }
                _ if choice.shown.len() < MAX_PRINTED => {
                    equal.push(index);
                    choice.shown.push(index);
                }
                _ => choice.cut += 1,
            }
        }
        choice
    }
}

impl std::error::Error for Diagnostics {}

impl From<Vec<Diagnostic>> for Diagnostics {
    fn from(items: Vec<Diagnostic>) -> Self {
        Self { items, more: 0 }
    }
}

/// Converts findings to diagnostics, adding snippets to the problems that will be printed. Redacts
/// both `secrets` and the spans that `findings` marks as hidden.
pub(crate) fn tell(findings: Findings, text: &Text, secrets: &[Span]) -> Diagnostics {
    let hidden: Vec<Span> = [findings.hidden.as_slice(), secrets].concat();
    let mut places = PositionCache::new(text);
    let keys = findings.problems.iter().map(|problem| {
        (
            problem.span.is_some(),
            problem.code,
            problem.message.as_str(),
        )
    });
    let mut shown = Selection::of(keys).shown.into_iter().peekable();
    let each = findings.problems.into_iter().enumerate();
    let items = each.map(|(index, problem)| {
        // Lines can be long, so build snippets only for the problems that are printed.
        if shown.next_if_eq(&index).is_some() {
            Diagnostic::of(problem, text, &hidden)
        } else {
            Diagnostic::brief(problem, &mut places)
        }
    });
    Diagnostics {
        items: items.collect(),
        more: findings.more,
    }
}

/// Formats a message such as "unknown key `x`".
pub(crate) fn unknown(what: &str, written: &str) -> String {
    format!("unknown {what} {}", quoted(written))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rendered(text: &str, start: usize, end: usize, hidden: &[(usize, usize)]) -> String {
        let text = Text::new("x.yaml".to_owned(), text.to_owned());
        let hidden: Vec<Span> = hidden
            .iter()
            .map(|&(start, end)| Span { start, end })
            .collect();
        let problem = Problem::error(Code::WrongType, Span { start, end }, "wrong");
        let rendered = Diagnostic::of(problem, &text, &hidden).to_string();
        rendered.lines().skip(3).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn underlines_the_span() {
        assert_eq!(rendered("a: bc\n", 3, 5, &[]), "1 | a: bc\n  |    ^^");
        assert_eq!(rendered("a: b\nc: d\n", 5, 9, &[]), "2 | c: d\n  | ^^^^");
        assert_eq!(rendered("a:\n", 2, 2, &[]), "1 | a:\n  |   ^");
        assert_eq!(
            rendered("é: \u{1b}[1m\n", 4, 8, &[]),
            "1 | é: \u{FFFD}[1m\n  |    ^^^^"
        );
    }

    #[test]
    fn redacts_secrets_before_inside_and_after_the_span() {
        let text = "{p: hunter2, q: x}\n";

        assert_eq!(
            rendered(text, 16, 17, &[(4, 11)]),
            "1 | {p: [REDACTED], q: x}\n  |                    ^"
        );
        assert_eq!(
            rendered(text, 4, 11, &[(4, 11)]),
            "1 | {p: [REDACTED], q: x}\n  |     ^^^^^^^^^^"
        );
        assert_eq!(
            rendered(text, 1, 2, &[(4, 11), (4, 11)]),
            "1 | {p: [REDACTED], q: x}\n  |  ^"
        );
        assert_eq!(
            rendered("a: |\n  pem\n", 7, 10, &[(3, 11)]),
            "2 |   [REDACTED]\n  |   ^^^^^^^^^^"
        );
        assert_eq!(
            rendered("a: b # pw=x\n", 3, 4, &[]),
            "1 | a: b [REDACTED]\n  |    ^"
        );
    }

    #[test]
    fn truncates_long_lines_around_the_span() {
        let text = format!("{}X{}", "a".repeat(5000), "b".repeat(5000));

        let rendered = rendered(&text, 5000, 5001, &[]);

        assert!(rendered.len() < 400, "{rendered}");
        let lines: Vec<&str> = rendered.lines().collect();
        let column = lines[1].chars().position(|c| c == '^').unwrap();
        assert_eq!(lines[0].chars().nth(column), Some('X'));
    }

    #[test]
    fn folds_repeated_problems_into_a_list_of_lines() {
        let text = Text::new("x.yaml".to_owned(), "a: 1\n".repeat(40));
        let equal = |line: usize| {
            let start = (line - 1) * 5;
            let span = Span {
                start,
                end: start + 1,
            };
            Problem::error(Code::WrongType, span, "wrong")
        };
        let rendered = |lines: &[usize]| {
            let mut problems: Vec<Problem> = lines.iter().map(|line| equal(*line)).collect();
            let span = Span {
                start: 195,
                end: 196,
            };
            problems.push(Problem::error(Code::WrongType, span, "another"));
            let findings = Findings {
                problems,
                more: 0,
                hidden: Vec::new(),
            };
            tell(findings, &text, &[]).to_string()
        };

        let many = rendered(&(1..=30).collect::<Vec<_>>());
        assert_eq!(many.matches("]: wrong").count(), 3, "{many}");
        let third = "--> x.yaml:3:1\n  |\n3 | a: 1\n  | ^\n  = also in lines 4, 5, 6, 7 and 23 \
                     more\n\n";
        assert!(many.contains(third), "{many}");
        // The 31st problem still gets a snippet.
        assert!(
            many.contains("]: another\n  --> x.yaml:40:1\n   |\n40 | a: 1"),
            "{many}"
        );
        assert!(!many.contains("more problem"), "{many}");

        let four = rendered(&[1, 2, 3, 9]);
        assert!(four.contains("\n  = also in line 9\n\n"), "{four}");
        let three = rendered(&[1, 2, 3]);
        assert!(!three.contains("also"), "{three}");
    }

    #[test]
    fn prints_the_first_problems_and_counts_the_rest() {
        let one = Diagnostic::of_file(Code::Empty, "x", "m");

        let mut all = Diagnostics::from(vec![one; 23]);

        let end = |all: &Diagnostics, count: &str| {
            let end = format!("\n\nand {count}\n\nto read more: launchpad explain LP-C0004");
            let text = all.to_string();
            assert!(text.ends_with(&end), "{text}");
            assert_eq!(text.matches("error[LP-C0004]: m").count(), 20);
        };
        end(&all, "3 more problems");
        all.more = 100;
        end(&all, "103 more problems");
        (all.more, _) = (0, all.items.drain(21..));
        end(&all, "1 more problem");
    }
}
