//! Collects the problems in a document before they are rendered as diagnostics.

use std::cell::{Cell, RefCell};

use crate::diagnostics::code::{Code, Severity};
use crate::diagnostics::secret;
use crate::text::node::Node;
use crate::text::source::Span;

/// Maximum number of problems stored per severity. Further problems are only counted.
pub(crate) const MAX_STORED: usize = 1000;

/// An error or warning and its location.
#[derive(Clone)]
pub(crate) struct Problem {
    pub(crate) code: Code,
    pub(crate) severity: Severity,
    /// The range to underline; `None` if the problem has no location in the text.
    pub(crate) span: Option<Span>,
    pub(crate) message: String,
    /// A suggested fix.
    pub(crate) hint: Option<String>,
    /// The path of the value.
    pub(crate) path: Option<String>,
    /// A related span, and the text to print before its line number.
    pub(crate) also: Option<(Span, &'static str)>,
    /// Whether parsing failed, in which case no tree is available to locate secrets.
    pub(crate) is_syntax: bool,
}

impl Problem {
    pub(crate) fn error(code: Code, span: Span, message: impl Into<String>) -> Self {
        Self {
            code,
            severity: Severity::Error,
            span: Some(span),
            message: message.into(),
            hint: None,
            path: None,
            also: None,
            is_syntax: false,
        }
    }

    pub(crate) fn warning(code: Code, span: Span, message: impl Into<String>) -> Self {
        Self {
            severity: Severity::Warning,
            ..Self::error(code, span, message)
        }
    }

    /// Creates an error that applies to the whole document.
    pub(crate) fn whole(code: Code, message: impl Into<String>) -> Self {
        Self {
            span: None,
            ..Self::error(code, Span::default(), message)
        }
    }

    #[must_use]
    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    #[must_use]
    pub(crate) fn path(mut self, path: impl Into<String>) -> Self {
        self.path = Some(path.into()).filter(|path| !path.is_empty());
        self
    }

    /// Attaches a related span. The hint shows `what`, followed by the span's line number.
    #[must_use]
    pub(crate) fn also(mut self, span: Span, what: &'static str) -> Self {
        self.also = Some((span, what));
        self
    }

    /// Marks the problem as a parse failure.
    #[must_use]
    pub(crate) fn in_syntax(mut self) -> Self {
        self.is_syntax = true;
        self
    }
}

/// An unordered collection of problems, and the spans to redact when they are printed.
#[derive(Default)]
pub(crate) struct Problems {
    found: RefCell<Vec<Problem>>,
    hidden: RefCell<Vec<Span>>,
    errors: Cell<usize>,
    warnings: Cell<usize>,
    left_out: Cell<&'static [Code]>,
}

/// The final list of problems in a document.
pub(crate) struct Findings {
    /// The deduplicated problems: errors first, then in document order.
    pub(crate) problems: Vec<Problem>,
    /// The number of problems omitted from `problems`.
    pub(crate) more: usize,
    /// The spans to redact.
    pub(crate) hidden: Vec<Span>,
}

impl Problems {
    /// Ignores any problems with these codes that are added later.
    pub(crate) fn ignore_codes(&self, codes: &'static [Code]) {
        self.left_out.set(codes);
    }

    /// Records a problem.
    pub(crate) fn add(&self, problem: Problem) {
        if self.left_out.get().contains(&problem.code) {
            return;
        }
        self.add_with(problem.severity, || problem);
    }

    /// Records a problem lazily: `problem` is called only if the result will be stored.
    pub(crate) fn add_with(&self, severity: Severity, problem: impl FnOnce() -> Problem) {
        let count = match severity {
            Severity::Error => &self.errors,
            Severity::Warning => &self.warnings,
        };
        count.set(count.get() + 1);
        // The limit is per severity, so that warnings cannot crowd out an error.
        if count.get() <= MAX_STORED {
            self.found.borrow_mut().push(problem());
        }
    }

    /// Marks a span for redaction.
    pub(crate) fn hide(&self, span: Span) {
        self.hidden.borrow_mut().push(span);
    }

    /// Marks a value and all of its descendants for redaction.
    pub(crate) fn hide_all(&self, value: &Node) {
        secret::hide(value, &mut self.hidden.borrow_mut());
    }

    /// Rewrites problem paths to the paths that the user wrote. `names` maps a span to its current
    /// and original paths.
    pub(crate) fn rewrite_paths<'p>(&self, names: impl Fn(Span) -> Option<(&'p str, &'p str)>) {
        for problem in self.found.borrow_mut().iter_mut() {
            let known = problem.span.and_then(&names);
            if let (Some(path), Some((now, written))) = (&mut problem.path, known)
                && let Some(rest) = path.strip_prefix(now)
            {
                *path = format!("{written}{rest}");
            }
        }
    }

    /// Replaces the hint of every problem with this code.
    pub(crate) fn replace_hint(&self, code: Code, hint: &str) {
        for problem in self.found.borrow_mut().iter_mut() {
            if problem.code == code {
                problem.hint = Some(hint.to_owned());
            }
        }
    }

    /// Removes and returns the errors for which `counts` returns `false`. Removes nothing if the
    /// storage limit was exceeded, because the errors that were not stored cannot be checked.
    pub(crate) fn take_errors(&self, counts: impl Fn(&Problem) -> bool) -> Vec<Problem> {
        if self.errors.get() > MAX_STORED {
            return Vec::new();
        }
        let is_taken = |problem: &Problem| problem.severity == Severity::Error && !counts(problem);
        let (taken, kept): (Vec<Problem>, Vec<Problem>) =
            self.found.take().into_iter().partition(is_taken);
        self.found.replace(kept);
        self.errors.set(self.errors.get() - taken.len());
        taken
    }

    pub(crate) fn has_errors(&self) -> bool {
        self.errors.get() > 0
    }

    /// Sorts, deduplicates and truncates the problems.
    pub(crate) fn finish(self) -> Findings {
        let mut problems = self.found.into_inner();
        let more = self.errors.get() + self.warnings.get() - problems.len();
        problems.sort_by_key(|problem| (problem.severity, problem.span));
        let mut seen = std::collections::BTreeSet::new();
        problems.retain(|problem| seen.insert((problem.span, problem.message.clone())));
        let cut = problems.len().saturating_sub(MAX_STORED);
        problems.truncate(MAX_STORED);
        Findings {
            problems,
            more: more + cut,
            hidden: self.hidden.into_inner(),
        }
    }
}
