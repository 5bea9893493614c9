//! Finds the values that the redactor must know, including secrets inside other values: in hooks,
//! labels, flags and cloud configurations.

use std::cell::RefCell;
use std::collections::BTreeSet;

use percent_encoding::percent_decode_str;
use secrecy::SecretString;

use crate::node::{Kind, Node};
use crate::secret;
use crate::substitute::expand_with;
use crate::world::World;

/// Minimum length of a secret that is detected by a name. Shorter values, as in `USE_AUTH: yes`, are
/// not secrets.
pub(crate) const MIN_LENGTH: usize = 6;

/// Keys and flags whose values are launchpad's own passwords and licenses.
const OWN: &[&str] = &[
    "adminPassword",
    "password",
    "license",
    "keyData",
    "--admin-password",
    "--ucp-password",
    "--registry-password",
    "--license",
];

/// The endings of names that are assigned a secret inside a text. This is stricter than
/// [`secret::is_secret_name`], which would take the argument after `--password-stdin` for a secret.
const ENDINGS: &[&str] = &[
    "password",
    "passwd",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "key",
    "bearer",
];

/// Commands for which `-p` gives a password. Elsewhere, it is a port or means "parents".
const PASSWORD_PROGRAMS: &[&str] = &[" login", "sshpass", "mysql", "mariadb"];

/// The secrets in the values of a document.
#[derive(Default)]
pub(crate) struct Embedded {
    pub(crate) values: Vec<SecretString>,
    /// The environment variables that hold launchpad's own passwords and licenses.
    pub(crate) own_variables: BTreeSet<String>,
}

impl Embedded {
    /// Searches a document after variable substitution.
    pub(crate) fn find(root: &Node, world: &dyn World) -> Self {
        let (mut found, mut values) = (Self::default(), BTreeSet::new());
        visit(root, "", &mut |key, text, written| {
            values.extend(in_text(text).into_iter().map(str::to_owned));
            // The URL of a proxy needs no scheme.
            if key.to_ascii_lowercase().ends_with("proxy") {
                values.extend(secret::passwords(text).into_iter().map(str::to_owned));
            }
            let flag = text.split(['=', ' ']).next().unwrap_or_default();
            let is_own = OWN.contains(&key) || OWN.contains(&flag);
            // A variable such as `SSH_KEY` may hold the path of a secret.
            let is_path = key.ends_with("Path") || key.ends_with("File");
            for (name, value) in written
                .map(|text| variables(text, world))
                .unwrap_or_default()
            {
                let is_secret = is_own || !is_path && supplies_secret(&name);
                if is_secret && value.len() >= MIN_LENGTH {
                    values.insert(value);
                }
                found.own_variables.extend(is_own.then_some(name));
            }
        });
        let decoded = values
            .iter()
            .map(|value| percent_decode_str(value).decode_utf8());
        let decoded: Vec<String> = decoded.flatten().map(String::from).collect();
        values.extend(decoded);
        found.values = values.into_iter().map(SecretString::from).collect();
        found
    }
}

/// Returns whether a substituted variable or a label with this name holds a secret. This is stricter than
/// [`secret::is_secret_host_variable`], because a variable such as `KEYCLOAK_HOST` may supply an
/// address, which must stay readable.
pub(crate) fn supplies_secret(name: &str) -> bool {
    let upper = name.to_uppercase();
    let last = upper
        .rsplit(['_', '-', '.', '/'])
        .next()
        .unwrap_or_default();
    secret::is_secret_name(name) || ["KEY", "PASS", "PW", "AUTH", "WEBHOOK"].contains(&last)
}

/// Calls `take` with the key, the text and the text before substitution of each scalar.
fn visit(node: &Node, key: &str, take: &mut impl FnMut(&str, &str, Option<&str>)) {
    match &node.kind {
        Kind::Scalar(scalar) => take(key, &scalar.text, scalar.written.as_deref()),
        Kind::List(items) => items.iter().for_each(|item| visit(item, key, take)),
        Kind::Map(entries) => entries
            .iter()
            .for_each(|one| visit(&one.value, &one.key, take)),
    }
}

/// Returns the names and values of the variables that `text` uses.
fn variables(text: &str, world: &dyn World) -> Vec<(String, String)> {
    let used = RefCell::new(Vec::new());
    expand_with(text, &|name| {
        let value = world.var(name)?;
        used.borrow_mut().push((name.to_owned(), value.clone()));
        Some(value)
    });
    used.into_inner()
}

/// Returns the secrets in a command or a label: passwords in URLs, and values as in `token=…`,
/// `--password …` or `"secret": "…"`.
pub(crate) fn in_text(text: &str) -> Vec<&str> {
    let mut found = assigned(text, ends_word);
    found.extend(after_short_flag(text));
    if text.contains("://") {
        found.extend(secret::passwords(text));
    }
    found
}

fn ends_word(c: char) -> bool {
    c.is_whitespace() || "\"'&;,".contains(c)
}

/// Returns the value of the first `-p` after each of [`PASSWORD_PROGRAMS`].
fn after_short_flag(text: &str) -> impl Iterator<Item = &str> {
    let programs = PASSWORD_PROGRAMS.iter();
    let calls = programs.flat_map(|program| text.split(program).skip(1));
    let values = calls.filter_map(|rest| {
        let (before, value) = rest.split_once(" -p")?;
        let is_same_command = !before.contains(['\n', ';', '|', '&']);
        is_same_command.then(|| unquoted(value.trim_start_matches([' ', '=']), ends_word))
    });
    let is_port = |value: &str| value.contains(':') && !value.contains(char::is_alphabetic);
    values.filter(move |value| is_literal(value) && !is_port(value))
}

/// Returns whether a value may be a secret. Paths, flags and shell expansions only refer to one.
fn is_literal(value: &str) -> bool {
    value.len() >= MIN_LENGTH && !value.starts_with(['/', '~', '.', '-', '$', '`'])
}

/// Like [`in_text`], for a file in JSON, INI or TOML, where an unquoted value ends with its line.
pub(crate) fn in_file(text: &str) -> Vec<&str> {
    let mut found = assigned(text, |c| c == '\n');
    found.extend(
        text.lines()
            .filter(|line| line.contains("://"))
            .flat_map(secret::passwords),
    );
    found
}

fn assigned(text: &str, ends_value: fn(char) -> bool) -> Vec<&str> {
    if !text.contains(['=', ':', ' ']) {
        return Vec::new();
    }
    let low = text.to_ascii_lowercase();
    let names = ENDINGS.iter().flat_map(|ending| low.match_indices(ending));
    let value = |(at, ending): (usize, &str)| {
        let after = text[at + ending.len()..].trim_start_matches(['"', '\'']);
        let word = low[..at]
            .rsplit(char::is_whitespace)
            .next()
            .unwrap_or_default();
        let takes_next_word = word.starts_with('-') || ending == "bearer";
        let value = match after.trim_start_matches(' ').strip_prefix(['=', ':']) {
            Some(value) => value,
            None => after.strip_prefix(' ').filter(|_| takes_next_word)?,
        };
        Some(unquoted(value.trim_start_matches(' '), ends_value))
    };
    let values = names.filter_map(value);
    values.filter(|value| is_literal(value)).collect()
}

/// Returns the value at the start of `text`, without its quotes.
fn unquoted(text: &str, ends_value: fn(char) -> bool) -> &str {
    let Some(quote) = text.chars().next().filter(|c| matches!(c, '"' | '\'')) else {
        return text.split(ends_value).next().unwrap_or_default().trim_end();
    };
    let inner = &text[1..];
    let mut ends = inner.match_indices(quote).map(|(at, _)| &inner[..at]);
    ends.find(|value| !value.ends_with('\\')).unwrap_or(inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_assigned_secrets_but_not_references_to_them() {
        for (text, secrets) in [
            (
                "swarm update --external-ca url=https://ca,token=s3cr3t,x=y",
                &["s3cr3t"][..],
            ),
            ("login --password 'two words' host", &["two words"]),
            (
                "curl -H 'Authorization: Bearer abcdef' https://a:pw@b",
                &["abcdef", "pw"],
            ),
            ("docker login --password-stdin registry.example.com", &[]),
            ("docker secret create settings", &[]),
            ("docker login -u me -p 'two words' host", &["two words"]),
            ("sshpass -p s3cr3t ssh -p 222222 host", &["s3cr3t"]),
            ("docker run --name mysql -p 3306:3306 image", &[]),
            ("systemctl stop mysql; mkdir -p backups", &[]),
            ("tool --key /etc/tool.pem --token=$(cat file)", &[]),
        ] {
            assert_eq!(in_text(text), secrets, "{text}");
        }
        let file =
            "password = a b,c&d\r\n{\"aadClientSecret\": \"s3\\\"cr3t\", \"id\": \"public\"}";
        assert_eq!(in_file(file), ["a b,c&d", "s3\\\"cr3t"]);
    }
}
