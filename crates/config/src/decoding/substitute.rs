//! Substitutes environment variables in the values of a document.
//!
//! Substitution operates on individual scalars, so a value can never change the structure of the
//! document.

use std::collections::BTreeSet;

use crate::decoding::world::World;
use crate::diagnostics::code::Code;
use crate::diagnostics::problem::{Problem, Problems};
use crate::schema;
use crate::sys::LocalShell;
use crate::text::expression::{Issue, IssueKind, expand, only_expression};
use crate::text::node::{Kind, Node, Scalar};
use crate::text::shown::line;
use crate::text::source::{Span, Text};

/// Variables that describe the machine or the session in which launchpad runs.
const LOCAL_VARIABLES: &[&str] = &[
    "COMPUTERNAME",
    "HOME",
    "HOSTNAME",
    "LOGNAME",
    "PATH",
    "PWD",
    "SHELL",
    "TMPDIR",
    "UID",
    "USER",
    "USERPROFILE",
];

/// Recursively substitutes variables in all values of `node`.
pub(crate) fn substitute(node: &mut Node, text: &Text, world: &dyn World, problems: &Problems) {
    let secrets = schema::secrets::spans(node).into_iter().collect();
    check_local_variables(node, None, world, problems);
    visit(node, text, world, &secrets, problems);
}

/// Warns about [`LOCAL_VARIABLES`] in values that are used on hosts. `section` is the key of such
/// values that `node` is below.
fn check_local_variables(
    node: &Node,
    section: Option<&str>,
    world: &dyn World,
    problems: &Problems,
) {
    match (&node.kind, section) {
        (Kind::List(items), _) => {
            for item in items {
                check_local_variables(item, section, world, problems);
            }
        }
        (Kind::Map(entries), _) => {
            for entry in entries {
                let key = entry.key.as_str();
                let begins = ["hooks", "environment", "data"].contains(&key);
                let section = section.or(begins.then_some(key));
                check_local_variables(&entry.value, section, world, problems);
            }
        }
        (Kind::Scalar(scalar), Some(section)) => {
            expand(&scalar.text, &|name| {
                let value = world.var(name)?;
                if LOCAL_VARIABLES.contains(&name) {
                    let place = node.origin.unwrap_or(node.span);
                    problems.add(local_variable(name, section, place));
                }
                Some(value)
            });
        }
        (Kind::Scalar(_), None) => {}
    }
}

fn local_variable(name: &str, section: &str, place: Span) -> Problem {
    let message =
        format!("`${name}` in `{section}` gets the value of this machine, not that of the host");
    let hint = match (section, name) {
        ("environment", _) => format!(
            "write the value itself; `$${name}` keeps the text `${name}`, which hosts do not expand"
        ),
        ("hooks", "HOSTNAME") => "write `$(hostname)`, or `$$HOSTNAME` if the host's `/bin/sh` \
                                  sets that variable"
            .to_owned(),
        _ => format!("write `$${name}` to send `${name}` to the host"),
    };
    Problem::warning(Code::LocalVariable, place, message).hint(hint)
}

fn visit(
    node: &mut Node,
    text: &Text,
    world: &dyn World,
    secrets: &BTreeSet<Span>,
    problems: &Problems,
) {
    match &mut node.kind {
        Kind::List(items) => {
            for item in items {
                visit(item, text, world, secrets, problems);
            }
        }
        Kind::Map(entries) => {
            for entry in entries {
                visit(&mut entry.value, text, world, secrets, problems);
            }
        }
        Kind::Scalar(scalar) => {
            if !scalar.text.contains('$') {
                return;
            }
            let place = node.origin.unwrap_or(node.span);
            let expanded = expand(&scalar.text, &|name| world.var(name));
            for issue in expanded.issues {
                let span = within(scalar, place, text, issue.at);
                problems.add(match (&issue.kind, secrets.contains(&place)) {
                    (_, true) if issue.may_be_text(&scalar.text) => unnamed_variable(place),
                    // The usual hint suggests a default, which would put the secret in the file.
                    (IssueKind::Unset(name), true) => {
                        let set = LocalShell::OWN.set(name);
                        let hint = format!("set it: `{set}`; write `$$` for a dollar sign");
                        issue.problem(span).hint(hint)
                    }
                    _ => issue.problem(span),
                });
            }
            let before = std::mem::replace(&mut scalar.text, expanded.text);
            if expanded.has_value {
                scalar.written = Some(before);
            }
        }
    }
}

/// Reports an unset variable without its name, which may be the rest of a password.
fn unnamed_variable(place: Span) -> Problem {
    let message = "a `$` in this secret starts an environment variable that is not set";
    Problem::error(Code::VariableNotSet, place, message)
        .hint("write `$$` for a dollar sign, or `${NAME}` for a variable")
}

/// Returns whether `text` expands to nothing because of an empty variable that has no default.
pub(crate) fn is_emptied(text: &str, world: &dyn World) -> bool {
    let expanded = expand(text, &|name| world.var(name));
    let has_default = only_expression(text).flatten().is_some();
    expanded.has_value && expanded.text.is_empty() && expanded.issues.is_empty() && !has_default
}

/// Maps a range in a scalar to a source span. Falls back to `place` if the scalar does not appear
/// verbatim in the source.
fn within(scalar: &Scalar, place: Span, text: &Text, at: (usize, usize)) -> Span {
    let slice = text.slice(place);
    let offset = slice.find(&scalar.text).filter(|offset| *offset <= 1);
    offset.map_or(place, |offset| Span {
        start: place.start + offset + at.0,
        end: place.start + offset + at.1,
    })
}

impl Issue {
    /// Returns whether this is an unset `$NAME` that is only a part of a value, or of a flag's value.
    fn may_be_text(&self, text: &str) -> bool {
        let flag = text
            .split_once(['=', ' '])
            .filter(|_| text.starts_with('-'));
        let value = flag.map_or(text, |(_, value)| value.trim_matches(['"', '\'']));
        let written = text.get(self.at.0..self.at.1).unwrap_or_default();
        matches!(self.kind, IssueKind::Unset(_)) && !written.starts_with("${") && written != value
    }

    fn problem(self, span: Span) -> Problem {
        match self.kind {
            IssueKind::Unset(name) => Problem::error(
                Code::VariableNotSet,
                span,
                format!("the environment variable `{name}` is not set"),
            )
            .hint(format!(
                "set it, write `${{{name}:-default}}`, or `$${name}` for literal text"
            )),
            IssueKind::Required(name, reason) => {
                let reason = match reason.trim() {
                    "" => "it is required",
                    reason => reason,
                };
                let message = format!(
                    "the environment variable `{name}` is not set: {}",
                    line(reason)
                );
                Problem::error(Code::VariableNotSet, span, message)
                    .hint(format!("set it: `{}`", LocalShell::OWN.set(&name)))
            }
            IssueKind::Unclosed => {
                let message = "the closing brace of `${` is missing";
                Problem::error(Code::UnclosedBrace, span, message)
                    .hint("close it, or write `$${` for literal text")
            }
            IssueKind::Nested => {
                let message = "a default must be either text or one variable, not both";
                Problem::warning(Code::NestedDefault, span, message).hint("write `${A:-$B}`")
            }
            IssueKind::Operator(name) => {
                let message = format!(
                    "the part after `{name}` is not supported: the whole value of `{name}` is used"
                );
                Problem::warning(Code::UnknownOperator, span, message).hint(format!(
                    "write `${{{name}}}`, and put the value that you need into a separate variable"
                ))
            }
        }
    }
}
