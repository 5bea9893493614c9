//! Expands variable expressions such as `${NAME:-default}` in a string.
//!
//! The rules match the Go Launchpad, with two differences: an unset variable without a default is
//! an error, and `$1` is not a variable.

/// Returns whether `text` contains a variable expression.
pub(crate) fn has_expression(text: &str) -> bool {
    let expanded = expand(text, &|_| Some(String::new()));
    expanded.has_value || !expanded.issues.is_empty()
}

/// Expands `text` as if no variable were set, leaving only literal text and defaults.
pub(crate) fn without_variables(text: &str) -> String {
    expand_with(text, &|_| None)
}

/// Returns whether `text` takes any text from a default when no variable is set.
pub(crate) fn uses_default(text: &str) -> bool {
    // The value must not be empty, or `:-` would select the default.
    let fixed = expand_with(text, &|_| Some("\0".to_owned())).replace('\0', "");
    without_variables(text).len() > fixed.len()
}

/// Expands `text`, ignoring invalid expressions.
pub(crate) fn expand_with(text: &str, lookup: Lookup<'_>) -> String {
    expand(text, lookup).text
}

/// Returns `None` unless `text` is a single expression. The inner option is its default value.
pub(crate) fn only_expression(text: &str) -> Option<Option<&str>> {
    let rest = text.strip_prefix('$')?;
    if let Some(braced) = rest.strip_prefix('{') {
        let name = name_of(braced)?;
        let after = braced.get(name.len()..)?;
        let body = body_of(after)?;
        if after.len() != body.len() + 1 {
            return None;
        }
        let default = [":-", ":=", "-", "="]
            .iter()
            .find_map(|sign| body.strip_prefix(sign));
        let has_none = body.is_empty() || reason_of(body).is_some();
        return (has_none || default.is_some()).then_some(default);
    }
    (name_of(rest)?.len() == rest.len()).then_some(None)
}

/// The result of expanding a string.
pub(crate) struct Expanded {
    pub(crate) text: String,
    /// Whether a variable or a default was substituted.
    pub(crate) has_value: bool,
    pub(crate) issues: Vec<Issue>,
}

/// A problem in an expression, and its byte range in the string.
pub(crate) struct Issue {
    pub(crate) at: (usize, usize),
    pub(crate) kind: IssueKind,
}

pub(crate) enum IssueKind {
    /// The variable is not set and has no default.
    Unset(String),
    /// A required variable has no value. Holds its name and the user-defined error message.
    Required(String, String),
    /// The closing brace is missing.
    Unclosed,
    /// A default value mixes a variable with other text, which does not expand as expected.
    Nested,
    /// The expression uses a shell operator that has never been supported.
    Operator(String),
}

type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Expands all expressions in `text`.
pub(crate) fn expand(text: &str, lookup: Lookup<'_>) -> Expanded {
    let mut expanded = Expanded {
        text: String::new(),
        has_value: false,
        issues: Vec::new(),
    };
    let mut at = 0;
    while let Some(found) = text.get(at..).and_then(|rest| rest.find('$')) {
        let start = at + found;
        expanded.text += text.get(at..start).unwrap_or_default();
        at = start + expanded.expression(text, start, lookup);
    }
    expanded.text += text.get(at..).unwrap_or_default();
    expanded
}

/// Returns the variable name at the start of `text`. A name cannot be `_` or start with a digit.
fn name_of(text: &str) -> Option<&str> {
    let end = text
        .find(|c: char| !(c.is_alphabetic() || c.is_numeric() || c == '_'))
        .unwrap_or(text.len());
    let name = text.get(..end)?;
    let is_name = !name.is_empty() && name != "_" && !name.starts_with(char::is_numeric);
    is_name.then_some(name)
}

impl Expanded {
    /// Expands the expression that starts with the `$` at `start`, and returns its length.
    fn expression(&mut self, text: &str, start: usize, lookup: Lookup<'_>) -> usize {
        let rest = text.get(start + 1..).unwrap_or_default();
        if rest.starts_with('$') {
            self.text.push('$');
            return 2;
        }
        if let Some(name) = name_of(rest) {
            let length = 1 + name.len();
            let value = self.value(name, (start, start + length), lookup);
            self.put(&value);
            return length;
        }
        let braced = rest.strip_prefix('{').unwrap_or_default();
        let Some(name) = name_of(braced) else {
            self.text.push('$');
            return 1;
        };
        let after = braced.get(name.len()..).unwrap_or_default();
        let Some(body) = body_of(after) else {
            let line = text.get(start..).and_then(|rest| rest.lines().next());
            let length = line.map_or(1, str::len);
            self.issue((start, start + length), IssueKind::Unclosed);
            return length;
        };
        let length = 2 + name.len() + body.len() + 1;
        let value = self.braced(name, body, (start, start + length), lookup);
        self.put(&value);
        length
    }

    /// Returns the value of `${NAME<body>}`.
    fn braced(&mut self, name: &str, body: &str, at: (usize, usize), lookup: Lookup<'_>) -> String {
        let value = lookup(name);
        let is_empty = value.as_ref().is_none_or(String::is_empty);
        if let Some(reason) = reason_of(body)
            && (value.is_none() || is_empty && body.starts_with(':'))
        {
            let kind = IssueKind::Required(name.to_owned(), reason.to_owned());
            self.issue(at, kind);
            return String::new();
        }
        let operators = [":-", ":=", ":+", "-", "=", "+"];
        let found = operators
            .iter()
            .find_map(|operator| Some((*operator, body.strip_prefix(operator)?)));
        match (found, value) {
            (Some((":+" | "+", word)), Some(_)) => self.word(word, at, lookup),
            (Some((":+" | "+", _)), None) => String::new(),
            (Some((":-" | ":=", word)), _) if is_empty => self.word(word, at, lookup),
            (Some((_, word)), None) => self.word(word, at, lookup),
            (None, Some(value)) => {
                // Ignore the operator, as the Go Launchpad does: existing clusters were installed
                // with the unmodified value.
                if !body.is_empty() && reason_of(body).is_none() {
                    self.issue(at, IssueKind::Operator(name.to_owned()));
                }
                value
            }
            (_, Some(value)) => value,
            (None, None) => self.value(name, at, lookup),
        }
    }

    /// Expands the operand of an operator: literal text or a single variable.
    fn word(&mut self, word: &str, at: (usize, usize), lookup: Lookup<'_>) -> String {
        let mut text = String::new();
        let mut rest = word;
        while let Some((before, after)) = rest.split_once('$') {
            text += before;
            if let Some(after) = after.strip_prefix('$') {
                text.push('$');
                rest = after;
            } else if after.starts_with('{') {
                self.issue(at, IssueKind::Nested);
                return String::new();
            } else if let Some(name) = name_of(after) {
                let after = after.get(name.len()..).unwrap_or_default();
                if after.is_empty() && text.is_empty() {
                    return self.value(name, at, lookup);
                }
                // The Go Launchpad drops the variable and any operator that follows it.
                self.issue(at, IssueKind::Nested);
                let after = after.strip_prefix(':').unwrap_or(after);
                rest = after.strip_prefix(['-', '=', '+']).unwrap_or(after);
            } else {
                text.push('$');
                rest = after;
            }
        }
        text + rest
    }

    fn value(&mut self, name: &str, at: (usize, usize), lookup: Lookup<'_>) -> String {
        lookup(name).unwrap_or_else(|| {
            self.issue(at, IssueKind::Unset(name.to_owned()));
            String::new()
        })
    }

    fn put(&mut self, value: &str) {
        self.text += value;
        self.has_value = true;
    }

    fn issue(&mut self, at: (usize, usize), kind: IssueKind) {
        self.issues.push(Issue { at, kind });
    }
}

/// Returns the error message in `${NAME:?text}` or `${NAME?text}`.
fn reason_of(body: &str) -> Option<&str> {
    body.strip_prefix(":?").or_else(|| body.strip_prefix('?'))
}

/// Returns the text up to the matching closing brace, or `None` if the line ends first. An inner
/// `${` does not open a brace, because expressions cannot be nested.
fn body_of(text: &str) -> Option<&str> {
    let mut open = 0_usize;
    let mut before = ' ';
    for (at, c) in text.char_indices() {
        match c {
            '\n' | '\r' => return None,
            '{' if before != '$' => open += 1,
            '}' if open == 0 => return text.get(..at),
            '}' => open -= 1,
            _ => {}
        }
        before = c;
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn environment(name: &str) -> Option<String> {
        let value = match name {
            "N" => "value",
            "N_b" => "other",
            "EMPTY" => "",
            "A" | "B" => "b",
            "É" => "accent",
            "TRICK" => "${N} $N: [x] # y",
            _ => return None,
        };
        Some(value.to_owned())
    }

    fn text(text: &str) -> String {
        expand(text, &environment).text
    }

    #[test]
    fn expands_variables_operators_and_escapes() {
        for (written, becomes) in [
            ("$N", "value"),
            ("${N}", "value"),
            ("a${N}b$N-c", "avaluebvalue-c"),
            ("${U-word}", "word"),
            ("${EMPTY-word}", ""),
            ("${U:-word}", "word"),
            ("${EMPTY:-word}", "word"),
            ("${N:-word}", "value"),
            ("${U=word}", "word"),
            ("${EMPTY=word}", ""),
            ("${U:=word}", "word"),
            ("${EMPTY:=word}", "word"),
            ("${N+word}", "word"),
            ("${EMPTY+word}", "word"),
            ("${U+word}", ""),
            ("${N:+word}", "word"),
            ("${EMPTY:+word}", "word"),
            ("${U:+word}", ""),
            ("${U:-a b:/c {x} d}", "a b:/c {x} d"),
            ("${U:-}", ""),
            ("${U:-$B}", "b"),
            ("${U:-$B-x}", "x"),
            ("${U:-${B}}", "}"),
            ("${U:-$$A}", "$A"),
            ("${U:-a$}", "a$"),
            ("$$N", "$N"),
            ("$$$N", "$value"),
            ("$$$$N", "$$N"),
            ("$${N}", "${N}"),
            ("$1", "$1"),
            ("${1}", "${1}"),
            ("$1N", "$1N"),
            ("pa$ word", "pa$ word"),
            ("end$", "end$"),
            ("$(cmd)", "$(cmd)"),
            ("$-x", "$-x"),
            ("${}", "${}"),
            ("${-a}", "${-a}"),
            ("$_", "$_"),
            ("${_", "${_"),
            ("${N:0:2}", "value"),
            ("${N?err}", "value"),
            ("$N_b", "other"),
            ("$É", "accent"),
            ("$TRICK", "${N} $N: [x] # y"),
        ] {
            assert_eq!(text(written), becomes, "{written}");
        }
    }

    #[test]
    fn reports_only_unsupported_operators() {
        for (written, is_reported) in [
            ("${N:0:2}", true),
            ("${N: -2}", true),
            ("${N//a/b}", true),
            ("${N^^}", true),
            ("${N%x}", true),
            ("${N#x}", true),
            ("${N[0]}", true),
            ("${N:}", true),
            ("${N}", false),
            ("${N:-x}", false),
            ("${N=x}", false),
            ("${N:+x}", false),
            ("${N:?x}", false),
        ] {
            let issues = expand(written, &environment).issues;
            let found = issues
                .iter()
                .any(|issue| matches!(&issue.kind, IssueKind::Operator(name) if name == "N"));
            assert_eq!(found, is_reported, "{written}");
            assert_eq!(issues.len(), usize::from(is_reported), "{written}");
        }
    }

    #[test]
    fn reports_the_name_and_range_of_an_unset_variable() {
        for (written, name, at) in [
            ("a $U", "U", (2, 4)),
            ("${U}", "U", (0, 4)),
            ("${U:0:2}", "U", (0, 8)),
            ("${U:-$V}", "V", (0, 8)),
            ("$_x", "_x", (0, 3)),
        ] {
            let issues = expand(written, &environment).issues;
            assert_eq!(issues.len(), 1, "{written}");
            assert_eq!(issues[0].at, at, "{written}");
            let IssueKind::Unset(found) = &issues[0].kind else {
                panic!("{written}")
            };
            assert_eq!(found, name);
        }
    }

    #[test]
    fn reports_the_message_of_a_required_variable() {
        for (written, expected) in [
            ("${U:?ask Anna}", Some("ask Anna")),
            ("${U?ask $B {x}}", Some("ask $B {x}")),
            ("${U:?}", Some("")),
            ("${EMPTY:?ask}", Some("ask")),
            ("${EMPTY?ask}", None),
            ("${N:?ask}", None),
        ] {
            let issues = expand(written, &environment).issues;
            let reason = issues.first().map(|issue| match &issue.kind {
                IssueKind::Required(_, reason) => reason.as_str(),
                _ => panic!("{written}"),
            });
            assert_eq!(reason, expected, "{written}");
        }
    }

    #[test]
    fn reports_a_brace_that_is_not_closed_on_the_same_line() {
        for written in ["${N", "${N\n}", "${N:-a\nb}", "${N:-{x}"] {
            let issues = expand(written, &environment).issues;
            assert_eq!(issues.len(), 1, "{written}");
            assert!(matches!(issues[0].kind, IssueKind::Unclosed), "{written}");
        }
    }

    #[test]
    fn tracks_whether_a_value_was_substituted() {
        assert!(expand("$N", &environment).has_value);
        assert!(expand("${U:-x}", &environment).has_value);
        assert!(!expand("$$N $1 $(x)", &environment).has_value);
    }

    proptest! {
        #[test]
        fn problem_ranges_are_valid_for_any_input(written in "[$${}a-zN:=+\\-_1\\n é]{0,30}") {
            let expanded = expand(&written, &environment);
            for issue in expanded.issues {
                prop_assert!(written.get(issue.at.0..issue.at.1).is_some());
            }
        }

        #[test]
        fn escaping_round_trips(written in any::<String>()) {
            prop_assert_eq!(text(&written.replace('$', "$$")), written);
        }
    }
}
