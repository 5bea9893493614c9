//! Reads a document of any API version into a tree.

use crate::diagnostics::code::Code;
use crate::diagnostics::diagnostic::{Diagnostics, tell};
use crate::diagnostics::lookalike;
use crate::diagnostics::problem::{Problem, Problems};
use crate::diagnostics::unrendered;
use crate::migration::api::{self, Version};
use crate::parsing::parse::{Duplicates, Parsed, parse};
use crate::schema;
use crate::text::CURRENT;
use crate::text::node::{Kind, Node, Style};
use crate::text::source::{Span, Text};

/// Parses a document, applying the parsing rules of its API version.
pub(crate) fn read(text: &Text, problems: &Problems) -> Result<(Node, Version), Diagnostics> {
    let mut parsed = parsed(text, Duplicates::Refused)?;
    check_pasted_text(&parsed, text, problems)?;
    let is_map = matches!(parsed.root.kind, Kind::Map(_));
    let version = if is_map {
        api::version(&parsed.root, problems)
    } else {
        Version::Unknown
    };
    let has_duplicates = || {
        let mut problems = parsed.problems.iter();
        problems.any(|problem| problem.code == Code::DuplicateKey)
    };
    if matches!(version, Version::Older(_)) && has_duplicates() {
        // Free the first tree before building the second, because both may be large.
        drop(parsed);
        parsed = self::parsed(text, Duplicates::LastCounts)?;
    }
    let Parsed {
        root,
        problems: found,
        dropped,
    } = parsed;
    found.into_iter().for_each(|problem| problems.add(problem));
    dropped.into_iter().for_each(|span| problems.hide(span));
    check_mapping(&root, problems);
    Ok((root, version))
}

/// Parses `text`, converting a fatal problem to diagnostics.
pub(crate) fn parsed(text: &Text, duplicates: Duplicates) -> Result<Parsed, Diagnostics> {
    parse(text, duplicates).map_err(|problem| {
        let problems = Problems::default();
        problems.add(*problem);
        tell(problems.finish(), text, &[])
    })
}

/// Checks for copy-and-paste errors: unrendered templates and lookalikes of YAML syntax.
///
/// # Errors
///
/// Fails if any check finds an error, reporting only these problems to avoid follow-on errors.
pub(crate) fn check_pasted_text(
    parsed: &Parsed,
    text: &Text,
    problems: &Problems,
) -> Result<(), Diagnostics> {
    let found = Problems::default();
    let keys = parsed.problems.iter();
    let keys = keys.filter(|problem| problem.code == Code::KeyNotText);
    let keys = keys.filter_map(|problem| unrendered::of_key(text, problem.span?));
    let keys = keys.chain(unrendered::of_outputs(&parsed.root));
    keys.for_each(|problem| found.add(problem));
    find_pasted_text(&parsed.root, text, &found);
    if !found.has_errors() {
        let warnings = found.finish().problems;
        warnings
            .into_iter()
            .for_each(|problem| problems.add(problem));
        return Ok(());
    }
    // Variable names in a template are not secrets.
    let is_name = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.');
    let dropped = parsed.dropped.iter();
    let dropped = dropped.filter(|span| !text.slice(**span).chars().all(is_name));
    dropped.for_each(|span| found.hide(*span));
    Err(failed(found, text, &parsed.root))
}

fn find_pasted_text(node: &Node, text: &Text, found: &Problems) {
    match &node.kind {
        Kind::List(items) => items
            .iter()
            .for_each(|item| find_pasted_text(item, text, found)),
        Kind::Map(entries) => {
            for entry in entries {
                if lookalike::has_lookalike_prefix(&entry.key) {
                    let problem = lookalike::problem(text, entry.key_span.start);
                    problem.into_iter().for_each(|problem| found.add(problem));
                }
                find_pasted_text(&entry.value, text, found);
            }
        }
        Kind::Scalar(scalar) => {
            if let Some(problem) = unrendered::of_value(&scalar.text, node.span) {
                found.add(problem);
            }
            let around = lookalike::around(&scalar.text);
            if let Some(what) = around.filter(|_| scalar.style == Style::Plain) {
                let message = format!("the value begins or ends with {what}");
                let problem = Problem::warning(Code::TypographicDelimiter, node.span, message);
                found.add(problem.hint("retype it, or quote the value if this is intended"));
            }
        }
    }
}

/// Reports an error if the document root is not a mapping.
fn check_mapping(root: &Node, problems: &Problems) {
    if matches!(root.kind, Kind::Map(_)) {
        return;
    }
    let whole = root.scalar();
    if let Some(problem) = whole.and_then(|it| unrendered::of_whole(&it.text, root.span)) {
        problems.add(problem);
        return;
    }
    let start = root.span.start;
    let message = format!("expected a mapping, found {}", root.describe());
    let problem = Problem::error(Code::WrongType, Span { start, end: start }, message);
    problems.add(problem.hint(format!("start with `apiVersion: {}`", CURRENT)));
}

/// Converts all recorded problems to diagnostics.
pub(crate) fn failed(problems: Problems, text: &Text, root: &Node) -> Diagnostics {
    tell(problems.finish(), text, &schema::secrets::spans(root))
}
