//! Finds the values that `describe config` has masked. A run would install the mask as a password.

use crate::diagnostics::code::Code;
use crate::diagnostics::problem::{Problem, Problems};
use crate::diagnostics::secret::REDACTED;
use crate::text::node::{Kind, Node, Scalar};
use crate::text::source::Span;

pub(super) fn check(node: &Node, problems: &Problems) {
    match &node.kind {
        Kind::List(items) => items.iter().for_each(|item| check(item, problems)),
        Kind::Map(entries) => entries
            .iter()
            .for_each(|entry| check(&entry.value, problems)),
        Kind::Scalar(scalar) => {
            if let Some(problem) = problem(scalar, node.span) {
                problems.add(problem);
            }
        }
    }
}

fn problem(scalar: &Scalar, span: Span) -> Option<Problem> {
    let text = scalar.written.as_ref().unwrap_or(&scalar.text);
    let (before, after) = text.split_once(REDACTED)?;
    let is_whole_value = after.is_empty() && (before.is_empty() || before.ends_with('='));
    let is_url_password = before.ends_with(':') && after.starts_with('@');
    // In other places, a hook or a file may really have this text, for example to filter a log.
    let problem = if is_whole_value || is_url_password {
        let message = format!("the value contains the text `{REDACTED}` instead of a secret");
        Problem::error(Code::Redacted, span, message)
    } else {
        let message = format!("the text `{REDACTED}` in this value may stand for a secret");
        Problem::warning(Code::Redacted, span, message)
    };
    Some(problem.hint("use the original file, or the output of `describe config --show-secrets`"))
}
