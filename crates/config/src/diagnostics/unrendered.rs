//! Detects unrendered templates, and configurations wrapped in the output of another program.

use crate::diagnostics::code::Code;
use crate::diagnostics::problem::Problem;
use crate::text::node::{Kind, Node};
use crate::text::source::{Span, Text};

/// A message and a hint.
type Cause = (&'static str, &'static str);

const FENCE: Cause = (
    "a code fence is not a part of the configuration",
    "keep only the text between the fences",
);
const OUTPUT: Cause = (
    "this is `terraform output` text with its delimiters still around it",
    "`terraform output -raw NAME` prints only the text",
);
const VALUE: Cause = (
    "this is a value in the display format of `terraform output`",
    "`terraform output -json NAME` prints it as JSON, which launchpad reads",
);
const ALL_OUTPUTS: Cause = (
    "`terraform output -json` without a name prints all outputs, not a configuration",
    "name the output: `terraform output -raw NAME` for text, or `-json NAME` for an object",
);
const MESSAGE: Cause = (
    "this is a Terraform message, not a Terraform output",
    "run `terraform output` by itself, and read the message",
);
const TERRAFORM: Cause = (
    "this is an unrendered Terraform template",
    "render it with `templatefile` first",
);
const JINJA: Cause = (
    "this is an unrendered Jinja template",
    "render it first, for example with Ansible's `template`",
);
const TEMPLATE: Cause = (
    "this is an unrendered template",
    "render it first, with the program that it was written for",
);

/// Line prefixes that indicate a template or wrapped output, each with its cause.
const STARTS: &[(&str, Cause)] = &[
    ("```", FENCE),
    ("~~~", FENCE),
    ("<<", OUTPUT),
    ("╷", MESSAGE),
    ("│", MESSAGE),
    ("%{", TERRAFORM),
    ("{%", JINJA),
    ("{#", JINJA),
    ("<%", TEMPLATE),
];

/// Finds the underlying cause of a YAML syntax error. Checks the failing line, the previous line,
/// and then all earlier lines.
pub(crate) fn in_syntax(text: &Text, failed: usize) -> Option<Problem> {
    let lines = [failed, failed.saturating_sub(1)].into_iter();
    let near = lines.clone().find_map(|index| {
        let cause = of_start(text.line(index).0).or_else(|| of_line(text.line(index).0))?;
        Some((index, cause))
    });
    let above = || (0..failed).find_map(|index| Some((index, of_start(text.line(index).0)?)));
    let (index, cause) = near.or_else(above)?;
    let (line, start) = text.line(index);
    let start = start + line.len() - line.trim_start().len();
    let end = start + line.trim().len();
    Some(problem(Span { start, end }, cause).in_syntax())
}

fn of_start(line: &str) -> Option<Cause> {
    let line = line.trim_start();
    let mut starts = STARTS.iter();
    starts.find_map(|(start, cause)| line.starts_with(start).then_some(*cause))
}

/// Classifies a line by its content.
fn of_line(line: &str) -> Option<Cause> {
    let is_template = line
        .split_once("{{")
        .is_some_and(|(_, rest)| rest.contains("}}"));
    if is_template {
        return Some(TEMPLATE);
    }
    if line.contains("{%") && line.contains("%}") {
        return Some(JINJA);
    }
    let (name, value) = line.split_once(" = ")?;
    let is_name = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '"');
    if !name.trim().chars().all(is_name) {
        return None;
    }
    Some(if value.starts_with("<<") {
        OUTPUT
    } else {
        VALUE
    })
}

/// Detects `terraform output` text in a document that consists of a single string.
pub(crate) fn of_whole(text: &str, span: Span) -> Option<Problem> {
    let is_output = text.contains("apiVersion") || text == "<sensitive>";
    is_output.then(|| problem(span, OUTPUT))
}

/// Detects the document that `terraform output -json` prints without the name of an output.
pub(crate) fn of_outputs(root: &Node) -> Option<Problem> {
    let Kind::Map(entries) = &root.kind else {
        return None;
    };
    let first = entries.first()?;
    let keys = ["sensitive", "type", "value"];
    let is_output = keys.iter().all(|key| first.value.field(key).is_some());
    is_output.then(|| problem(first.key_span, ALL_OUTPUTS))
}

/// Detects a value that consists only of a template expression. Strings that embed templates for
/// other programs (`docker ps --format '{{.Names}}'`) are accepted.
pub(crate) fn of_value(text: &str, span: Span) -> Option<Problem> {
    let text = text.trim();
    let inner = text.strip_prefix('$').unwrap_or(text);
    let inner = inner.strip_prefix("{{")?.strip_suffix("}}")?;
    let inner = inner.trim_matches(['-', ' ']);
    let is_name = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.');
    let name = inner.split(|c| !is_name(c)).next().unwrap_or_default();
    let rest = inner.get(name.len()..).unwrap_or_default().trim_start();
    let is_variable = name.starts_with(char::is_alphabetic) || name.starts_with(".Values.");
    let ends = rest.is_empty() || rest.starts_with(['|', '(', '[']);
    (is_variable && ends && !inner.contains("{{")).then(|| problem(span, TEMPLATE))
}

/// Detects an unquoted `{{`, which YAML parses as a mapping whose key is another mapping.
pub(crate) fn of_key(text: &Text, span: Span) -> Option<Problem> {
    let start = span.start.checked_sub(1)?;
    let is_template = text.text.get(start..)?.starts_with("{{");
    let span = Span { start, ..span };
    is_template.then(|| problem(span, TEMPLATE))
}

fn problem(span: Span, (message, hint): Cause) -> Problem {
    Problem::error(Code::Unrendered, span, message).hint(hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_a_template_only_if_it_is_the_entire_value() {
        let is_template = |text| of_value(text, Span::default()).is_some();
        for text in [
            "{{ address }}",
            "{{address}}",
            "{{- password -}}",
            "{{ hostvars['a'].b | default('') }}",
            "{{ lookup('env', 'PW') }}",
            "{{ .Values.password }}",
            "${{ secrets.PASSWORD }}",
        ] {
            assert!(is_template(text), "{text}");
        }
        for text in [
            "{{.Name}}",
            "{{.Name}}/{{.ID}}",
            "{{json .}}",
            "{{ with .X }}{{ end }}",
            "docker ps --format '{{ x }}'",
            "{{",
            "${A}",
        ] {
            assert!(!is_template(text), "{text}");
        }
    }
}
