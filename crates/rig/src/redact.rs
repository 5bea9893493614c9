//! Removes known secrets, and those in URLs, from text. This is a second line of defence; the first is storing secrets
//! in types that cannot be printed.

mod index;
mod spelling;
mod urls;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError, RwLock};

use secrecy::{ExposeSecret, SecretString};

use self::index::Index;
use self::spelling::Spelling;
use crate::hash::sha256;

/// The replacement for a secret.
pub const REDACTED: &str = "[REDACTED]";

/// Minimum length of a secret to redact. Replacing shorter strings would garble unrelated text.
const MIN_SECRET_LENGTH: usize = 4;

/// Minimum length for a line of a multi-line secret to be redacted on its own. This is needed
/// because logs are processed line by line.
const MIN_LINE_LENGTH: usize = 16;

/// The set of secrets in a run. Cheap to clone; all clones share the same set.
#[derive(Clone, Default)]
pub struct Redactor {
    secrets: Arc<RwLock<Secrets>>,
    is_off: bool,
}

#[derive(Default)]
struct Secrets {
    hashes: BTreeSet<String>,
    /// Indexed by the next search, so that many additions cost one update.
    added: Vec<Spelling>,
    index: Index,
}

impl std::fmt::Debug for Redactor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Redactor(..)")
    }
}

impl Redactor {
    /// Creates a redactor without any secrets.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a redactor that leaves all text unchanged (`--disable-redact`).
    pub fn off() -> Self {
        Self {
            is_off: true,
            ..Self::default()
        }
    }

    /// Registers a secret. It is matched literally, and in its shell, JSON, YAML, URL, systemd and
    /// base64 encodings.
    pub fn add(&self, secret: &SecretString) {
        let text = secret.expose_secret();
        self.add_text(text);
        if let Some(plain) = spelling::percent_decode(text) {
            self.add_text(&plain);
        }
        let lines = text.trim().lines().map(str::trim);
        // Match only lines that look like key material, not ordinary text.
        let is_of_key = |line: &&str| line.len() >= MIN_LINE_LENGTH && !line.contains([' ', '=']);
        if text.trim().contains('\n') {
            lines.filter(is_of_key).for_each(|line| self.add_text(line));
        }
    }

    fn add_text(&self, text: &str) {
        if self.is_off || text.len() < MIN_SECRET_LENGTH {
            return;
        }
        let mut secrets = self.secrets.write().unwrap_or_else(PoisonError::into_inner);
        if secrets.hashes.insert(sha256(text)) {
            secrets.added.extend(Spelling::all(text));
        }
    }

    /// Replaces all known secrets in `text`, and the logins and tokens of URLs.
    pub fn apply<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let known = replace(Cow::Borrowed(text), self.find(text));
        if self.is_off {
            return known;
        }
        let in_urls = urls::find(&known);
        replace(known, in_urls)
    }

    fn find(&self, text: &str) -> Vec<(usize, usize)> {
        let secrets = self.secrets.read().unwrap_or_else(PoisonError::into_inner);
        if secrets.added.is_empty() {
            return secrets.index.find(text);
        }
        drop(secrets);
        let mut secrets = self.secrets.write().unwrap_or_else(PoisonError::into_inner);
        let added = std::mem::take(&mut secrets.added);
        secrets.index.extend(added);
        secrets.index.find(text)
    }
}

/// Replaces ranges of `text`, which may overlap.
fn replace(text: Cow<'_, str>, mut found: Vec<(usize, usize)>) -> Cow<'_, str> {
    if found.is_empty() {
        return text;
    }
    found.sort_unstable();
    let (mut without, mut last) = (String::new(), 0);
    for (start, end) in found {
        if start >= last {
            without.extend([&text[last..start], REDACTED]);
        }
        last = last.max(end);
    }
    Cow::Owned(without + &text[last..])
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};

    use super::*;

    const SECRET: &str = "pa'ss\"w&o\\rd%7";

    fn redactor() -> Redactor {
        let redactor = Redactor::new();
        redactor.add(&SecretString::from(SECRET));
        redactor
    }

    #[test]
    fn redacts_every_encoding() {
        let quote = |text: &str| crate::shell::quote(text).unwrap();
        let json = serde_json::to_string(SECRET).unwrap();
        for text in [
            SECRET.to_owned(),
            quote(SECRET),
            // A program passed to sudo.
            quote(&quote(SECRET)),
            quote(&quote(&quote(SECRET))),
            json.clone(),
            // `daemon.json` on the standard input of a script.
            quote(&json),
            serde_json::to_string(&json).unwrap(),
            // Go escapes HTML characters in JSON.
            json.replace('&', "\\u0026"),
            format!("password: '{}'", SECRET.replace('\'', "''")),
            format!("{SECRET:?}"),
            "http://bob:pa%27ss%22w%26o%5Crd%257@proxy.lab:3128".to_owned(),
            "password=pa%27ss%22w%26o%5crd%257&user=bob".to_owned(),
            "http://bob:pa'ss%22w&o%5Crd%257@proxy.lab:3128".to_owned(),
            format!("Environment=\"P={}\"", SECRET.replace('%', "%%")),
            STANDARD.encode(SECRET),
            format!(
                "Authorization: Basic {}",
                STANDARD.encode(format!("bob:{SECRET}"))
            ),
            STANDARD.encode(format!("{{\"auths\": [\"{SECRET}\"]}}")),
            URL_SAFE_NO_PAD.encode(format!("b:{SECRET}")),
        ] {
            let redacted = redactor().apply(&format!("x {text} y")).into_owned();

            assert!(redacted.contains(REDACTED), "{text}");
            assert!(
                redacted.starts_with("x ") && redacted.ends_with(" y"),
                "{redacted}"
            );
            for piece in ["&o", "26o", "o\\", "cGEn"] {
                assert!(!redacted.contains(piece), "{piece}: {text}: {redacted}");
            }
        }
    }

    #[test]
    fn redacts_the_decoded_form_of_a_percent_encoded_secret() {
        let redactor = Redactor::new();
        redactor.add(&SecretString::from("s3cr%40t"));

        for text in ["P=http://bob:s3cr%%40t@proxy", "bob has s3cr@t", "s3cr%40t"] {
            let redacted = redactor.apply(text);

            assert!(!redacted.contains("s3cr"), "{redacted}");
        }
    }

    #[test]
    fn redacts_individual_lines_of_a_key() {
        let redactor = Redactor::new();
        let key =
            "-----BEGIN KEY-----\nMIIEvQIBADANBgkqhkiG\n9w0BAQEFAASCBKcwggSj\n-----END KEY-----\n";
        redactor.add(&SecretString::from(key));

        let whole = redactor
            .apply(&format!("data: |\n  {}", key.replace('\n', "\n  ")))
            .into_owned();
        let line = redactor.apply("> 9w0BAQEFAASCBKcwggSj");

        assert!(
            !whole.contains("MIIE") && !whole.contains("9w0B"),
            "{whole}"
        );
        assert_eq!(line, format!("> {REDACTED}"));
    }

    #[test]
    fn redacts_secrets_whose_first_characters_are_encoded() {
        for (secret, text) in [
            ("abcd", "%61bcd"),
            ("abcd", "a%62cd"),
            ("abcd", "\\u0061bcd"),
            ("a$cd", "a\\$cd"),
            (" bcd", "+bcd"),
            ("a cd", "a+cd"),
            ("%bcd", "%%bcd"),
            ("'bcd", "''bcd"),
            ("\nbcd", "\n  bcd"),
            ("äöü", "ä%C3%B6ü"),
            ("???>>>???", "Pz8_Pj4-Pz8_"),
        ] {
            let redactor = Redactor::new();
            redactor.add(&SecretString::from(secret));

            assert_eq!(
                redactor.apply(&format!("ö{text}")),
                format!("ö{REDACTED}"),
                "{text}"
            );
        }
    }

    #[test]
    fn redacts_nothing_if_disabled() {
        let redactor = Redactor::off();
        redactor.add(&SecretString::from("hunter2"));

        assert_eq!(redactor.apply("hunter2"), "hunter2");
    }

    #[test]
    fn ignores_short_secrets_and_unrelated_text() {
        let redactor = redactor();
        redactor.add(&SecretString::from("a"));

        for text in [
            "a banana",
            "pa''ss",
            "%%%%",
            "\\\\\\'''",
            "pä'ss\"w&o\\rd",
            "",
        ] {
            assert_eq!(redactor.apply(text), text);
        }
    }

    #[test]
    fn redacts_overlapping_secrets_that_are_added_between_searches() {
        let redactor = Redactor::new();
        for (secret, left) in [
            ("two-three", "one-*-four"),
            ("two-", "one-*-four"),
            ("one-two", "*-four"),
            ("two-three-four", "*"),
        ] {
            redactor.add(&SecretString::from(secret));

            assert_eq!(
                redactor.apply("one-two-three-four"),
                left.replace('*', REDACTED)
            );
        }
    }
}
