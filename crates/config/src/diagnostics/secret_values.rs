//! Finds secrets inside other values: in hooks, labels, flags and cloud configurations.

use crate::diagnostics::{command_passwords, secret};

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

/// The [`ENDINGS`] whose value may also be the path of a file or a directory.
const MAY_NAME_FILE: &[&str] = &["pwd", "secret", "token", "key"];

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

/// Replaces `secrets` in a text. Overlapping ones are replaced together, so that no part remains.
pub(crate) fn redact<'s>(text: &str, secrets: impl IntoIterator<Item = &'s str>) -> String {
    let secrets = secrets.into_iter().filter(|secret| !secret.is_empty());
    let mut found: Vec<_> = secrets.flat_map(|it| text.match_indices(it)).collect();
    found.sort_unstable();
    let (mut shown, mut end) = (String::new(), 0);
    for (start, value) in found {
        if start >= end {
            shown.extend([&text[end..start], secret::REDACTED]);
        }
        end = end.max(start + value.len());
    }
    shown + &text[end..]
}

/// Returns the secrets in a command or a label: passwords in URLs, and values as in `token=…`,
/// `--password …` or `"secret": "…"`.
pub(crate) fn in_text(text: &str) -> Vec<&str> {
    let mut found = in_arguments(text);
    found.extend(authorizations(text));
    if text.contains("://") {
        found.extend(secret::passwords(text));
    }
    found.dedup();
    found
}

/// Returns the secrets that are recognised by a name, or by the program that gets them.
fn in_arguments(text: &str) -> Vec<&str> {
    let mut found = assigned(text, Syntax::Shell);
    if text.contains(' ') {
        let passwords = command_passwords::in_script(text).into_iter();
        found.extend(passwords.filter(|value| value.len() >= MIN_LENGTH));
    }
    found
}

/// Returns the secrets in a program and its arguments, such as the command of `exec`.
pub fn secrets_in_command(words: &[String]) -> Vec<String> {
    // One argument may be a whole script or header, or only the value of the flag before it.
    let within = words.iter().flat_map(|word| in_text(word));
    let is_script = |index: usize| {
        let flag = words[..index].last().filter(|flag| !flag.starts_with("--"));
        words[index].contains(' ')
            && flag.is_some_and(|it| it.starts_with('-') && it.ends_with('c'))
    };
    let values = words.iter().enumerate().filter(|(at, _)| !is_script(*at));
    let line: String = values.map(|(_, word)| as_one_word(word)).collect();
    let across = in_arguments(&line).into_iter().map(restore_punctuation);
    // A stand-in is longer than its character.
    let across = across.filter(|value| value.len() >= MIN_LENGTH);
    let mut found = Vec::from_iter(within.map(str::to_owned).chain(across));
    found.retain(|value| !value.contains(secret::REDACTED));
    found.sort_unstable();
    found.dedup();
    found
}

/// Characters that would end or expand a word in a script, but are literal in an argument.
const PUNCTUATION: &str = "\"'&;,|$`\\()<> \t\r\n";

/// The start of the private-use characters that stand in for [`PUNCTUATION`].
const STAND_INS: u32 = 0xf_0000;

/// Formats an argument, after a space, so that it is read as one word. Shell quoting would not do,
/// because it changes the spelling of a value that contains quotes.
fn as_one_word(word: &str) -> String {
    let stand_in =
        |c: char| char::from_u32(STAND_INS + u32::from(c)).filter(|_| PUNCTUATION.contains(c));
    let chars = word.chars().map(|c| stand_in(c).unwrap_or(c));
    format!(" {}", String::from_iter(chars))
}

fn restore_punctuation(value: &str) -> String {
    let original = |c: char| {
        char::from_u32(u32::from(c).checked_sub(STAND_INS)?).filter(|c| PUNCTUATION.contains(*c))
    };
    let restored: String = value.chars().map(|c| original(c).unwrap_or(c)).collect();
    restored.trim().to_owned()
}

/// Returns the values of `Authorization` headers.
fn authorizations(text: &str) -> Vec<&str> {
    let low = text.to_ascii_lowercase();
    let headers = low
        .match_indices("authorization:")
        .filter_map(|(at, name)| {
            let after = text[at + name.len()..].trim_start_matches(' ');
            let value = after.split(['"', '\'', '\n']).next()?;
            value.split(' ').take(2).last()
        });
    let is_literal = |value: &&str| value.len() >= MIN_LENGTH && !value.starts_with(['$', '`']);
    headers.filter(is_literal).collect()
}

/// Like [`in_text`], for a file in JSON, INI or TOML, where an unquoted value ends with its line.
pub(crate) fn in_file(text: &str) -> Vec<&str> {
    let mut found = assigned(text, Syntax::File);
    found.extend(
        text.lines()
            .filter(|line| line.contains("://"))
            .flat_map(secret::passwords),
    );
    found
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    Shell,
    File,
}

fn assigned(text: &str, syntax: Syntax) -> Vec<&str> {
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
        let is_flag = word.starts_with('-') && !word.contains('=');
        let takes_next_word = word.starts_with('-') || ending == "bearer";
        let assignment = after.trim_start_matches(' ').strip_prefix(['=', ':']);
        // In `--password :abc`, the colon is a part of the value.
        let is_next_word =
            |value: &str| is_flag && after.starts_with(' ') && !value.starts_with(' ');
        let written = match assignment.filter(|value| !is_next_word(value)) {
            Some(value) => value,
            None => after.strip_prefix(' ').filter(|_| takes_next_word)?,
        };
        let written = written.trim_start_matches(' ');
        let ends = |c: char| match syntax {
            // A comma separates the items in `url=…,token=…`.
            Syntax::Shell => c.is_whitespace() || "\"'&;".contains(c) || c == ',' && !is_flag,
            Syntax::File => c == '\n',
        };
        let value = unquoted(written, ends);
        let is_reference = match syntax {
            Syntax::Shell => !written.starts_with('\'') && value.starts_with(['$', '`']),
            Syntax::File => value.starts_with("${") || value.starts_with("$("),
        };
        let is_file = MAY_NAME_FILE.contains(&ending) && is_path(value);
        (!is_reference && !is_file && !is_long_flag(value)).then_some(value)
    };
    let values = names.filter_map(value);
    values.filter(|value| value.len() >= MIN_LENGTH).collect()
}

/// Returns whether a value is a path, and not a generated secret that starts like one.
fn is_path(value: &str) -> bool {
    let rest = value.trim_start_matches(['.', '~']).strip_prefix('/');
    let is_random = value.contains(char::is_uppercase) && value.contains(char::is_numeric);
    rest.is_some_and(|rest| rest.contains(['/', '.'])) && !is_random && !has_token(value, "")
}

fn is_long_flag(value: &str) -> bool {
    let name = value.split('=').next().and_then(|it| it.strip_prefix("--"));
    name.is_some_and(|name| name.chars().all(|c| c.is_ascii_lowercase() || c == '-'))
}

/// Returns the value at the start of `text`, without its quotes.
fn unquoted(text: &str, ends_value: impl Fn(char) -> bool) -> &str {
    let Some(quote) = text.chars().next().filter(|c| matches!(c, '"' | '\'')) else {
        return text.split(ends_value).next().unwrap_or_default().trim_end();
    };
    let inner = &text[1..];
    let mut ends = inner.match_indices(quote).map(|(at, _)| inner.split_at(at));
    // A shell spells an apostrophe within single quotes as `'\''`.
    let is_end = |(value, rest): &(&str, &str)| {
        !value.ends_with('\\') && !value.ends_with(r"'\'") && !rest.starts_with(r"'\''")
    };
    ends.find(is_end).map_or(inner, |(value, _)| value)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    /// The forms that the manual promises. `§` is the password.
    const FORMS: &[&str] = &[
        "curl -u ci:§ https://host/",
        "curl -fsSu ci:§ https://host/",
        "curl -sSLuci:§ https://host/",
        "/usr/bin/curl -o file --user ci:§ https://host/",
        "curl -sU ci:§ --proxy-user=ci:§ https://host/",
        "docker login -u ci -p § registry",
        "docker login -p§ registry",
        "docker login --password § registry",
        "docker login --password=§ registry",
        "sshpass -p § ssh host",
        "sshpass -vp§ ssh host",
        "mysql -uroot -p§ shop",
        "mysqldump -qp§ shop",
        "docker exec mariadb mariadb -NBp§",
        "env DB_PASSWORD=§ migrate",
        "agent enrol --token §",
    ];
    /// The forms that need a shell.
    const SCRIPTS: &[&str] = &[
        "echo § | docker login -u ci --password-stdin",
        "true || echo -n §|sudo docker secret create db -",
        "printf %s § | base64 -d | docker secret create db -",
        "printf '%s\\n' § |\n  ssh m1 'docker swarm unlock'",
        "docker swarm unlock <<< §",
        "echo ops:§ | chpasswd",
        "echo § | sudo -kS true",
        "sum=$(curl -fsS \\\n  -u ci:§ https://host/)",
    ];
    /// Random characters around a word that a detector may react to. `K9` marks both sides.
    const PASSWORD: &str =
        "[!-~]K9[!-~]{0,4}(mysql|sshpass|curl| login -p|echo |mariadb|)[ -~]{0,4}K9x";
    /// Passwords that a shell reads literally without quotes.
    const UNQUOTED: &str = "[-/.~+=%@_a-z]K9[a-z]{2}K9";
    const SYNTAX: &str = r#"(curl|-u|mysql|-p|echo|passwd|key|[ |;&<>()`$'"\\:=\né]){0,24}"#;

    fn masked(text: &str, secrets: Vec<String>) -> String {
        redact(text, secrets.iter().map(String::as_str))
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            cases: 1000,
            ..ProptestConfig::default()
        })]

        #[test]
        fn masks_any_password_in_the_arguments_of_a_program(password in PASSWORD) {
            for form in FORMS {
                let words: Vec<_> = form.split(' ').map(|it| it.replace('§', &password)).collect();

                let shown = masked(&words.join(" "), secrets_in_command(&words));

                prop_assert!(!shown.contains("K9"), "{words:?}: {shown}");
            }
        }

        #[test]
        fn masks_any_password_in_a_script(password in PASSWORD, plain in UNQUOTED) {
            let quoted = format!("'{}'", password.replace('\'', r"'\''"));
            let spellings = [quoted, format!("\"{plain}\""), plain];
            for (form, spelling) in FORMS.iter().chain(SCRIPTS).flat_map(|form| {
                spellings.iter().map(move |spelling| (form, spelling))
            }) {
                let script = form.replace('§', spelling);
                let words = ["sh".to_owned(), "-c".to_owned(), script.clone()];

                let shown = masked(&script, secrets_in_command(&words));

                prop_assert!(!shown.contains("K9"), "{script}: {shown}");
            }
        }

        #[test]
        fn accepts_any_text(text in SYNTAX) {
            prop_assert!(in_text(&text).iter().all(|secret| text.contains(secret)));
        }
    }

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
            ("mysql --password --host=database -p -uadmin1", &[]),
            ("curl -output:file.txt https://host/", &[]),
            ("curl -fsSu 't0k3nABC:' https://host/", &["t0k3nABC"]),
            ("echo harmless || docker swarm unlock", &[]),
            ("echo harmless | docker swarm unlock-key", &[]),
            ("su -c 'curl -su ci:s3cr3t host' ops", &["s3cr3t"]),
            (
                "docker secret create db - <<'END'\ns3cr3t\nEND\nreload",
                &["s3cr3t"],
            ),
        ] {
            assert_eq!(in_text(text), secrets, "{text}");
        }
        let file =
            "password = a b,c&d\r\n{\"aadClientSecret\": \"s3\\\"cr3t\", \"id\": \"public\"}";
        assert_eq!(in_file(file), ["a b,c&d", "s3\\\"cr3t"]);
    }
}
