//! Detects secrets in a document by key name, flag name or content.
//!
//! The heuristics err on the side of redacting too much.

use serde_json::Value as Json;

use crate::diagnostics::secret_values::in_text;
use crate::text::node::{Entry, Kind, Node};
use crate::text::source::{Span, Text};

/// The placeholder for a redacted secret.
pub(crate) const REDACTED: &str = "[REDACTED]";

/// Substrings that mark a name as referring to a secret.
const WORDS: &[&str] = &[
    "passw",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "license",
    "credential",
    "apikey",
    "api-key",
    "api_key",
    "access-key",
    "access_key",
    "privatekey",
    "private-key",
    "private_key",
    "keydata",
    "certdata",
    "configdata",
];

/// Shorter substrings that also match misspelled names of secrets.
const PIECES: &[&str] = &[
    "pass", "pasw", "pwd", "pw", "secret", "token", "licen", "cred", "key", "auth", "data", "cert",
    "content",
];

/// Returns whether a key or flag with this name holds a secret.
pub(crate) fn is_secret_name(name: &str) -> bool {
    let low = name.to_lowercase();
    if low.ends_with("path") || low.ends_with("file") {
        return false;
    }
    let is_word = WORDS.iter().any(|word| low.contains(word));
    is_word || matches!(low.as_str(), "key" | "pw" | "pass") || low.ends_with("-key")
}

/// Returns whether a host environment variable with this name holds a secret.
pub(crate) fn is_secret_host_variable(name: &str) -> bool {
    let low = name.to_lowercase();
    is_secret_name(name)
        || ["pass", "key", "auth", "cred", "webhook"]
            .iter()
            .any(|word| low.contains(word))
        || low.ends_with("pw")
}

/// Returns whether `text` appears to contain a secret.
pub(crate) fn is_secret_text(text: &str) -> bool {
    // Every pattern below contains one of these characters, and most values contain none.
    if !text.bytes().any(|byte| b"-:=".contains(&byte)) {
        return false;
    }
    let low = text.to_lowercase();
    low.contains("-----begin") || has_user_info(&low) || names_secret(&low)
}

/// Returns whether `text` contains credentials in a URL or in a `-u user:password` option.
fn has_user_info(text: &str) -> bool {
    text.split("://").skip(1).any(|rest| {
        let end = rest.find(['/', ' ', '?', '#', '"']).unwrap_or(rest.len());
        rest.get(..end)
            .is_some_and(|authority| authority.contains('@'))
    }) || text.split(" -u ").skip(1).any(|rest| {
        let word = rest.split_whitespace().next().unwrap_or_default();
        word.contains(':')
    })
}

/// Returns the passwords in the URLs in `text` (`http://user:password@proxy:3128`). The scheme is
/// optional, because clients also accept addresses without it.
pub(crate) fn passwords(text: &str) -> Vec<&str> {
    let skipped = usize::from(text.contains("://"));
    let addresses = text.split("://").skip(skipped);
    addresses.filter_map(password).collect()
}

fn password(address: &str) -> Option<&str> {
    let authority = address.split(['/', '?', '#', ' ', '"']).next()?;
    let user = authority.rsplit_once('@').map(|(user, _)| user);
    let (_, password) = user
        .or_else(|| unescaped_user(address, authority))?
        .split_once(':')?;
    (!password.is_empty()).then_some(password)
}

/// Returns `user:password` if an unescaped `/`, `?` or `#` in the password has ended `authority`.
fn unescaped_user<'a>(address: &'a str, authority: &str) -> Option<&'a str> {
    let has_port = |host: &str| {
        host.rsplit_once(':')
            .is_some_and(|(_, port)| port.parse::<u16>().is_ok())
    };
    let (user, rest) = address.split([' ', '"', '\n']).next()?.rsplit_once('@')?;
    let is_user = authority.contains(':') && !authority.starts_with('[');
    (is_user && (!has_port(authority) || has_port(rest.split('/').next()?))).then_some(user)
}

/// Removes the line end that a password has if it comes from a file.
pub fn without_line_end(password: &str) -> &str {
    password.trim_end_matches(['\r', '\n'])
}

/// Redacts the password in a URL, for display.
pub fn without_password(address: &str) -> String {
    let mut shown = address.to_owned();
    for password in passwords(address) {
        shown = shown.replace(&format!(":{password}@"), &format!(":{REDACTED}@"));
    }
    shown
}

/// Collects the secrets in a JSON value, detected by key name or as URL passwords.
pub(crate) fn in_json<'v>(key: &str, value: &'v Json, found: &mut Vec<&'v str>) {
    match value {
        Json::Object(entries) => {
            let each = entries.iter();
            each.for_each(|(key, value)| in_json(key, value, found));
        }
        Json::Array(items) => items.iter().for_each(|item| in_json(key, item, found)),
        Json::String(text) if is_secret_name(key) => found.push(text),
        Json::String(text) => found.extend(passwords(text).into_iter().chain(in_text(text))),
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}

/// Returns whether the text assigns a value to a secret (`--password=x`, `TOKEN: x`, `--pwd x`).
fn names_secret(low: &str) -> bool {
    let words = [
        "passwd",
        "password",
        "passphrase",
        "pwd",
        "pw",
        "secret",
        "token",
        "license",
        "key",
    ];
    words.iter().any(|word| {
        let has_flag = || low.contains(&format!("-{word} "));
        low.match_indices(word).any(|(at, _)| {
            let rest = low.get(at + word.len()..).unwrap_or_default();
            let rest = rest.trim_start_matches(['"', '\'']);
            let value = rest.trim_start_matches(|c: char| c.is_whitespace());
            let is_set = rest.starts_with(['=', ':']);
            let is_flag = || !value.is_empty() && value.len() < rest.len() && has_flag();
            (is_set && rest.len() > 1) || is_flag()
        })
    })
}

/// Returns whether a flag sets a secret (`--admin-password=x`).
fn is_secret_flag(text: &str) -> bool {
    let text = text.trim_start_matches(['"', '\'']);
    let end = text.find(|c: char| c == '=' || c.is_whitespace());
    let name = text.get(..end.unwrap_or(text.len())).unwrap_or(text);
    name.starts_with('-') && is_secret_name(name)
}

/// Returns whether a flag sets a literal secret, without variables or command substitution.
pub(crate) fn is_plain_flag(text: &str) -> bool {
    let value = text.split_once(['=', ' ', '\t']).map(|(_, value)| value);
    let is_plain = |value: &str| !value.trim().is_empty() && !value.contains(['$', '`']);
    is_secret_flag(text) && value.is_some_and(is_plain)
}

/// Returns the spans of the values that look like secrets. The schema declares further ones.
pub(crate) fn spans(root: &Node) -> Vec<Span> {
    let mut found = Vec::new();
    collect(root, "", &mut found);
    found
}

fn collect(node: &Node, parent: &str, found: &mut Vec<Span>) {
    match &node.kind {
        Kind::Scalar(scalar) => {
            let written = scalar.written.as_ref().unwrap_or(&scalar.text);
            if is_secret_flag(written) || is_secret_text(written) {
                hide(node, found);
            }
        }
        Kind::List(items) => {
            let mut is_value = false;
            for item in items {
                let text = item.scalar().map_or("", |scalar| scalar.text.trim());
                if is_value && !text.starts_with('-') {
                    hide(item, found);
                }
                is_value = is_secret_flag(text) && !text.contains(['=', ' ', '\t']);
                collect(item, parent, found);
            }
        }
        Kind::Map(entries) => {
            for Entry { key, value, .. } in entries {
                let is_variable = parent == "environment"
                    && (is_secret_host_variable(key) || has_default(value) || has_password(value));
                if is_variable || is_secret_name(key) {
                    hide(value, found);
                } else {
                    collect(value, key, found);
                }
            }
        }
    }
}

/// Returns whether a value contains a variable with an inline default (`${X:-default}`).
fn has_default(value: &Node) -> bool {
    let written = value.scalar().and_then(|scalar| scalar.written.as_ref());
    written.is_some_and(|text| text.contains("${") && text.contains(['-', '=', '+']))
}

/// Returns whether a value is a URL that contains a password. The scheme is optional.
fn has_password(value: &Node) -> bool {
    let scalar = value.scalar();
    scalar.is_some_and(|scalar| !passwords(&scalar.text).is_empty())
}

/// Marks a value and its descendants for redaction, including the anchored source of an alias.
pub(crate) fn hide(node: &Node, found: &mut Vec<Span>) {
    found.push(node.span);
    found.extend(node.origin);
    match &node.kind {
        Kind::Scalar(_) => {}
        Kind::List(items) => items.iter().for_each(|item| hide(item, found)),
        Kind::Map(entries) => {
            for entry in entries {
                found.push(entry.key_span);
                hide(&entry.value, found);
            }
        }
    }
}

/// Returns the span to redact in a line of a document that failed to parse. This is the text after
/// a secret's name, or the whole line if it may be part of a multi-line secret.
pub(crate) fn unparsed(text: &Text, line: usize) -> Option<Span> {
    let (content, start) = text.line(line);
    let end = start + content.len();
    let whole = Some(Span { start, end });
    if let Some(after) = after_secret(content)
        .into_iter()
        .chain(first_password(content))
        .min()
    {
        let start = start + after;
        return Some(Span { start, end });
    }
    let trimmed = content.trim();
    let is_blob = trimmed.len() >= 40 && !trimmed.contains(' ');
    if is_blob || is_secret_text(content) || continues_secret(text, line) {
        return whole;
    }
    None
}

/// Returns the offset of the first password in a URL.
fn first_password(line: &str) -> Option<usize> {
    let mut words = line.split([' ', '\t', '"', '\'']);
    let password = words.find_map(|word| passwords(word).into_iter().next())?;
    line.find(&format!("{password}@"))
}

/// Returns the offset of the value that follows a secret's name. Stray quotes in the name are
/// ignored, so that a typo does not prevent detection.
fn after_secret(line: &str) -> Option<usize> {
    let (mut low, mut places) = (String::new(), Vec::new());
    for (at, c) in line.char_indices().filter(|(_, c)| !"\"'".contains(*c)) {
        low.push(c.to_ascii_lowercase());
        places.resize(low.len(), at);
    }
    let first = PIECES.iter().filter_map(|piece| low.find(piece)).min()?;
    let rest = low.get(first..).unwrap_or_default();
    let separator = rest.find(|c: char| matches!(c, ':' | '=') || c.is_whitespace());
    let value = first + separator.map_or(0, |at| at + 1);
    Some(places.get(value).copied().unwrap_or(line.len()))
}

/// Returns whether `line` may continue a secret value that starts on an earlier line.
fn continues_secret(text: &Text, line: usize) -> bool {
    let found = (0..line).rev().find_map(|index| {
        let (content, start) = text.line(index);
        after_secret(content).map(|after| (index, content, start + after))
    });
    let Some((index, content, value)) = found else {
        return false;
    };
    let (_, start) = text.line(line);
    let between = text.text.get(value..start).unwrap_or_default();
    let is_odd = |quote: char| between.matches(quote).count() % 2 == 1;
    if is_odd('"') || is_odd('\'') || between.trim().is_empty() {
        return true;
    }
    let indent = |line: &str| line.len() - line.trim_start_matches([' ', '-']).len();
    let limit = indent(content);
    // A line of a block scalar may be the error because of its indentation.
    let is_stray =
        between.trim_start().starts_with(['|', '>']) && !text.line(line).0.contains(": ");
    (index + 1..=line - usize::from(is_stray)).all(|index| {
        let content = text.line(index).0;
        content.trim().is_empty() || indent(content) > limit
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_secrets_by_name() {
        for name in [
            "adminPassword",
            "password",
            "license",
            "keyData",
            "--ucp-password",
            "--dtr-key",
            "caCertData",
            "apiToken",
            "key",
            "client_secret",
        ] {
            assert!(is_secret_name(name), "{name}");
        }
        for name in [
            "keyPath",
            "licenseFilePath",
            "configFile",
            "hostKey",
            "name",
            "--san",
        ] {
            assert!(!is_secret_name(name), "{name}");
        }
        assert!(is_secret_host_variable("AWS_ACCESS_KEY_ID"));
        assert!(!is_secret_host_variable("NO_PROXY"));
    }

    #[test]
    fn detects_secrets_by_content() {
        for text in [
            "http://user:pw@proxy:3128",
            "docker login --password hunter2",
            "PASSWORD=x ./run",
            "curl -u admin:x https://a",
            "-----BEGIN PRIVATE KEY-----",
            "${PW:-hunter2}",
            "echo \"token\": \"x\"",
        ] {
            assert!(is_secret_text(text), "{text}");
        }
        for text in [
            "http://proxy:3128",
            "docker login --password-stdin",
            "uptime",
            "a@b",
        ] {
            assert!(!is_secret_text(text), "{text}");
        }
    }

    fn hidden(text: &str, line: usize) -> Option<String> {
        let text = Text::new("x".to_owned(), text.to_owned());
        unparsed(&text, line).map(|span| text.slice(span).to_owned())
    }

    #[test]
    fn redacts_secrets_in_unparsed_lines() {
        assert_eq!(hidden("a: b: c\n", 0), None);
        assert_eq!(hidden("x: --p\"assword h x", 0).as_deref(), Some("h x"));
        assert_eq!(hidden("adminPasword: h: x", 0).as_deref(), Some(" h: x"));
        assert_eq!(hidden("password: \"a\nb: c\n", 1).as_deref(), Some("b: c"));
        assert_eq!(hidden("key: |\n  b: c\n", 1).as_deref(), Some("  b: c"));
        assert_eq!(hidden("{password:\nx: y}\n", 1).as_deref(), Some("x: y}"));
        assert_eq!(hidden("password: x\nrole: [\n", 1), None);
        for line in [" A: http://eve:h@p/key: x", " A: 'eve:h@p/key: x"] {
            assert_eq!(hidden(line, 0).as_deref(), Some("h@p/key: x"));
        }
    }
}
