//! Finds secrets inside other values: in hooks, labels, flags and cloud configurations.

use crate::diagnostics::secret;

/// Minimum length of a secret that is detected by a name. Shorter values, as in `USE_AUTH: yes`, are
/// not secrets.
pub(crate) const MIN_LENGTH: usize = 6;

/// The endings of names that are assigned a secret inside a text. This is stricter than
/// [`secret::is_secret_name`], which would take the argument after `--password-stdin` for a secret.
const ENDINGS: &[&str] = &[
    "password",
    "passwd",
    "pass",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "key",
    "bearer",
];

/// Commands for which `-p` gives a password. Elsewhere, it is a port or means "parents".
const PASSWORD_PROGRAMS: &[&str] = &[" login", "sshpass", "mysql", "mariadb"];

/// Commands that read a password from their standard input.
const PASSWORD_READERS: &[&str] = &["--password-stdin", "passwd", "sudo -S"];

/// The last words of the names of variables and labels that hold a secret.
const LAST_WORDS: &[&str] = &[
    "KEY", "PASS", "PW", "AUTH", "WEBHOOK", "PAT", "CREDS", "DSN",
];

/// Minimum length of a word that is taken for a generated token.
const MIN_TOKEN_LENGTH: usize = 10;

/// Returns whether a substituted variable or a label with this name holds a secret. This is stricter than
/// [`secret::is_secret_host_variable`], because a variable such as `KEYCLOAK_HOST` may supply an
/// address, which must stay readable.
pub(crate) fn supplies_secret(name: &str) -> bool {
    let upper = name.to_uppercase();
    let last = upper
        .rsplit(['_', '-', '.', '/'])
        .next()
        .unwrap_or_default();
    secret::is_secret_name(name) || LAST_WORDS.contains(&last)
}

/// Returns whether the value of a label is hidden. Unlike [`supplies_secret`], this tests every word
/// of the name, because the value is hidden only under that name.
pub(crate) fn is_secret_label(name: &str) -> bool {
    let upper = name.to_uppercase();
    let is_secret =
        |word: &str| LAST_WORDS.contains(&word) || word.ends_with("PASS") || word.ends_with("KEY");
    secret::is_secret_name(name) || upper.split(['_', '-', '.', '/']).any(is_secret)
}

/// Returns whether `text` has a word that looks generated and is not in `public`.
pub fn has_token(text: &str, public: &str) -> bool {
    let is_random = |c: char| c.is_ascii_digit() || c.is_ascii_uppercase();
    text.split(|c: char| !c.is_ascii_alphanumeric())
        .any(|word| {
            word.len() >= MIN_TOKEN_LENGTH
                && word.chars().skip(1).any(is_random)
                && word.chars().any(|c| c.is_ascii_alphabetic())
                && !public.contains(word)
        })
}

/// Returns the secrets in a command or a label: passwords in URLs, and values as in `token=…`,
/// `--password …` or `"secret": "…"`.
pub(crate) fn in_text(text: &str) -> Vec<&str> {
    let mut found = assigned(text, ends_word);
    if text.contains(' ') {
        found.extend(after_short_flag(text));
        let others = http_credentials(text).into_iter().chain(piped(text));
        found.extend(others.filter(|value| is_literal(value)));
    }
    if text.contains("://") {
        found.extend(secret::passwords(text));
    }
    found.dedup();
    found
}

/// Returns the secrets in a program and its arguments, such as the command of `exec`.
pub fn secrets_in_command(words: &[String]) -> Vec<String> {
    // One argument may be a whole script or header, or only the value of the flag before it.
    let within = words.iter().flat_map(|word| in_text(word));
    let line: String = words.iter().map(|word| as_one_word(word)).collect();
    let across = in_text(&line).into_iter().map(restore_punctuation);
    let mut found = Vec::from_iter(within.map(str::to_owned).chain(across));
    found.retain(|value| !value.contains(secret::REDACTED));
    found.sort_unstable();
    found.dedup();
    found
}

/// Characters that would end or expand a word in a script, but are literal in an argument.
const PUNCTUATION: [char; 8] = ['"', '\'', '&', ';', ',', '|', '$', '`'];

/// The start of the private-use characters that stand in for [`PUNCTUATION`].
const STAND_INS: u32 = 0xf_0000;

/// Formats an argument, after a space, so that [`in_text`] reads it as one word. Shell quoting would
/// not do: it hides the flag in `'-pa&b'`, and splits a value that contains quotes.
fn as_one_word(word: &str) -> String {
    if word.contains(char::is_whitespace) {
        let quote = if word.contains('\'') { '"' } else { '\'' };
        return format!(" {quote}{word}{quote}");
    }
    let stand_in =
        |c: char| char::from_u32(STAND_INS + u32::from(c)).filter(|_| PUNCTUATION.contains(&c));
    let chars = word.chars().map(|c| stand_in(c).unwrap_or(c));
    format!(" {}", String::from_iter(chars))
}

fn restore_punctuation(value: &str) -> String {
    let original = |c: char| {
        char::from_u32(u32::from(c).checked_sub(STAND_INS)?).filter(|c| PUNCTUATION.contains(c))
    };
    value.chars().map(|c| original(c).unwrap_or(c)).collect()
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

/// Returns the passwords of `curl --user name:password`, and the values of `Authorization` headers.
fn http_credentials(text: &str) -> Vec<&str> {
    let low = text.to_ascii_lowercase();
    let after =
        |(at, start): (usize, &str)| text[at + start.len()..].trim_start_matches([' ', '=']);
    // For other programs, such as `docker run`, the same flags give a user and a group.
    let is_of_curl = |(at, _): &(usize, &str)| {
        let command = low[..*at].rsplit([';', '|']).next();
        command
            .and_then(|it| it.rsplit("&&").next())
            .is_some_and(|it| it.contains("curl"))
    };
    let flags = [" -u", " --user", " --proxy-user"].into_iter();
    let users = flags
        .flat_map(|flag| low.match_indices(flag))
        .filter(is_of_curl);
    let passwords = users.filter_map(|flag| unquoted(after(flag), ends_word).split_once(':'));
    let headers = low.match_indices("authorization:").filter_map(|header| {
        let value = after(header).split(['"', '\'', '\n']).next()?;
        value.split(' ').take(2).last()
    });
    passwords
        .map(|(_, password)| password)
        .chain(headers)
        .collect()
}

/// Returns the passwords that `echo`, `printf` or `<<<` pass to one of [`PASSWORD_READERS`].
fn piped(text: &str) -> impl Iterator<Item = &str> {
    let sources = [""].into_iter().chain(text.split('|'));
    sources.zip(text.split('|')).filter_map(|(source, reader)| {
        let command = reader
            .split([';', '&', '\n'])
            .next()?
            .replace("/etc/passwd", "");
        PASSWORD_READERS
            .iter()
            .find(|name| command.contains(**name))?;
        let value = match reader.split_once("<<<") {
            Some((_, input)) => unquoted(input.trim_start(), ends_word),
            None => last_word(
                source
                    .rsplit_once("echo ")
                    .or(source.rsplit_once("printf "))?
                    .1,
            )?,
        };
        let account = value
            .split_once(':')
            .filter(|_| command.contains("chpasswd"));
        Some(account.map_or(value, |(_, password)| password))
    })
}

/// Returns the last word of a command, without its quotes.
fn last_word(command: &str) -> Option<&str> {
    let command = command.trim_end();
    match command.chars().next_back()? {
        quote @ ('"' | '\'') => command.rsplit(quote).nth(1),
        _ => command.rsplit(' ').next(),
    }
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
        if ending == "pass" && word.ends_with("by") {
            return None;
        }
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
    fn finds_whole_secrets_in_arguments() {
        for (words, secrets) in [
            (
                &["docker", "login", "-p", "a&b;c'd\"e"][..],
                &["a&b;c'd\"e"][..],
            ),
            (&["docker", "login", "-p", "it's two"], &["it's two"]),
            (&["mysql", "-uroot", "-p$ecret,1"], &["$ecret,1"]),
            (&["curl", "--user", "ci:pa|ssw", "host"], &["pa|ssw"]),
            (
                &[
                    "curl",
                    "-H",
                    "Authorization: Basic Ym9iOng=",
                    "https://host",
                ],
                &["Ym9iOng="],
            ),
            (&["sh", "-c", "TOKEN=s3cr3t run && other"], &["s3cr3t"]),
            (&["sh", "-c", "curl --user ci:$PASSWORD host"], &[]),
            (
                &["docker", "swarm", "join-token", "--rotate", "manager"],
                &[],
            ),
            (&["docker", "login", "-p", "[REDACTED]"], &[]),
        ] {
            let words = Vec::from_iter(words.iter().copied().map(str::to_owned));
            assert_eq!(secrets_in_command(&words), secrets, "{words:?}");
        }
    }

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
            ("curl --user bob:s3cr3t host", &["s3cr3t"]),
            ("curl -O x && docker run --user nobody:nogroup x", &[]),
            (
                "wget --header 'Authorization: Basic Ym9iOng=' x",
                &["Ym9iOng="],
            ),
            (
                "echo -n s3cr3t | docker login --password-stdin",
                &["s3cr3t"],
            ),
            ("docker login --password-stdin <<< s3cr3t", &["s3cr3t"]),
            ("cat secrets | docker login --password-stdin", &[]),
            ("echo 'ops:two words' | sudo chpasswd", &["two words"]),
            ("echo account | tee -a /etc/passwd", &[]),
            (
                "DB_PASS=s3cr3t run pass=second bypass=public",
                &["s3cr3t", "second"],
            ),
            (
                "http://eve:s3/cr3t@proxy http://eve:12/34@proxy:3128",
                &["s3/cr3t", "12/34"],
            ),
            ("https://registry:5000/image@sha256:abc", &[]),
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
